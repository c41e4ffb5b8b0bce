"""Models, deployments and HTTP requests on the cluster of `tests/run --cluster`."""

import atexit
import json
import os
import shutil
import sys
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from support.packages import import_file
from support.processes import run, troupe
from support.sanitizers import SANITIZER

Load = import_file("examples/serve_digits/load.py").Load
SCRATCH = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
atexit.register(SCRATCH.cleanup)


def temporary_directory():
    """Returns a new directory, which is removed when this process exits."""
    return Path(tempfile.mkdtemp(dir=SCRATCH.name))


def package_setting():
    """Returns the setting with which replicas import this build's Python package. Skips the test if they cannot."""
    package = Path(shutil.which("troupe")).parents[1] / "python"
    if SANITIZER == "thread":
        raise unittest.SkipTest("the interpreter has no ThreadSanitizer")
    if not package.exists():
        raise unittest.SkipTest("the Python package was not built")
    variables = {"PYTHONPATH": str(package)}
    if preload := os.environ.get("TROUPE_TEST_PRELOAD"):
        variables |= {"LD_PRELOAD": preload, "ASAN_OPTIONS": "detect_leaks=0", "PYTHONMALLOC": "malloc"}
    return f"env: {json.dumps(variables)}"


def push(name, files):
    """Pushes a model version. `files` maps the names of its files to their text."""
    with tempfile.TemporaryDirectory() as directory:
        for file, text in files.items():
            (Path(directory) / file).write_text(text)
        troupe("model", "push", name, directory)


def push_digits(steps):
    with tempfile.TemporaryDirectory() as directory:
        run("digits", "--steps", steps, "--save", Path(directory) / "model")
        troupe("model", "push", "digits", Path(directory) / "model")


def write_config(*lines):
    """Writes a deployment file, and returns its path."""
    file = temporary_directory() / "deployment.yaml"
    file.write_text("\n".join(lines))
    return str(file)


def python_config(model, *lines):
    """Writes the deployment file of a Python model that runs on this interpreter."""
    return write_config(f"model: {model}", f"python: {sys.executable}", *lines)


def deploy(*arguments):
    """Returns the address of the deployment."""
    return json.loads(troupe("serve", "deploy", *arguments, "--json").stdout)["address"]


def deploy_error(config):
    """Returns the message of a deployment that must fail."""
    return troupe("serve", "deploy", config, "--port", "0", status=1).stderr


def status_of(name):
    return next(
        found
        for found in map(json.loads, troupe("serve", "status", "--json").stdout.splitlines())
        if found["name"] == name
    )


def address_of(name):
    return status_of(name)["addresses"][0]


def handler_address(address):
    """Returns the address of a deployment's plain HTTP handler."""
    return address.replace("/v2/models", "")


def pid_of(class_suffix):
    """Returns the process of the live actor whose class name has this suffix, or 0 if there is none."""
    for actor in json.loads(troupe("list", "actors", "--json").stdout):
        if actor["class"].endswith(class_suffix) and actor["phase"] == "alive":
            return actor["pid"]
    return 0


def fetch(address, body=None, **headers):
    """Returns the status and the text of the response. A body makes it a POST request, and is sent as JSON unless it is bytes."""
    data = body if isinstance(body, bytes) else json.dumps(body).encode() if body is not None else None
    try:
        with urllib.request.urlopen(urllib.request.Request(address, data, headers), timeout=120) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
