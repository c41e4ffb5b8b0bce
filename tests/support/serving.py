"""What the tests of serving share: packages of PyPI, and the `troupe` command."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parents[2]
SKIPPED = 77  # for ctest
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "troupe" / "pypi"
sys.path.insert(0, str(TOP / "examples" / "serve_digits"))


def need(*packages: str, dependencies: bool = True) -> str:
    """Installs them once for this interpreter, and makes them known here. The folder."""
    folder = CACHE / f"{sys.version_info.major}.{sys.version_info.minor}" / "_".join(packages).replace("[", "-").replace("]", "")
    if not folder.exists():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as aside:
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target", aside + "/all"]
            pip += [] if dependencies else ["--no-deps"]
            if subprocess.run([*pip, *packages], check=False).returncode != 0:
                print("skipped: PyPI cannot be reached, which has", *packages)
                sys.exit(SKIPPED)
            with contextlib.suppress(OSError):  # another test was quicker
                Path(aside, "all").rename(folder)
    sys.path.insert(0, str(folder))
    return str(folder)


def run(*words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(["troupe", *words], capture_output=True, text=True, check=False)
    if check and done.returncode != 0:
        raise AssertionError(f"troupe {' '.join(words)}: {done.stdout}{done.stderr}")
    return done


def deploy(*words: str) -> str:
    """The address of the deployment."""
    return json.loads(run("serve", "deploy", *words, "--json").stdout)["address"]


def refusal(plan: str) -> str:
    """The message of a deployment that must fail."""
    done = run("serve", "deploy", plan, "--port", "0", check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def status_of(name: str) -> dict[str, Any]:
    return next(found for found in map(json.loads, run("serve", "status", "--json").stdout.splitlines()) if found["name"] == name)


def plain(address: str) -> str:
    """The address of a deployment's plain HTTP handler."""
    return address.replace("/v2/models", "")


def push(name: str, files: dict[str, str]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        for file, text in files.items():
            (Path(folder) / file).write_text(text)
        run("model", "push", name, folder)


def push_digits(steps: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        file = str(Path(folder) / "model")
        subprocess.run(["digits", "--steps", str(steps), "--save", file], check=True, stdout=subprocess.DEVNULL)
        run("model", "push", "digits", file)


def ask(address: str, body: object = None, **fields: str) -> tuple[int, str]:
    data = body if isinstance(body, bytes) else json.dumps(body).encode() if body is not None else None
    try:
        with urllib.request.urlopen(urllib.request.Request(address, data, fields), timeout=120) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read().decode()


def eventually(condition: Callable[[], bool], seconds: float = 60) -> bool:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(OSError):
            if condition():
                return True
        time.sleep(0.05)
    return False


def pid_of(kind: str) -> int:
    """The process of the actor whose class ends so; 0: it has none now."""
    for actor in json.loads(run("list", "actors", "--json").stdout):
        if actor["class"].endswith(kind) and actor["phase"] == "alive":
            return actor["pid"]
    return 0


def address_of(name: str) -> str:
    return status_of(name)["addresses"][0]


def python_plan(model: str, *lines: str) -> str:
    """A deployment's file for a Python model, which this interpreter runs."""
    file = Path(tempfile.mkdtemp(dir=os.environ.get("TROUPE_BLOBS"))) / "plan.yaml"
    file.write_text("\n".join((f"model: {model}", f"python: {sys.executable}", *lines)))
    return str(file)


def scratch() -> Path:
    """A new folder, which goes with the test."""
    return Path(tempfile.mkdtemp(dir=os.environ["TROUPE_BLOBS"]))
