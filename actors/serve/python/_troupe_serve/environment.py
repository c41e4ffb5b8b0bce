"""The packages of a model: a cached virtual environment for its requirements file. Uses only the standard library."""

from __future__ import annotations

import codecs
import fcntl
import hashlib
import importlib
import importlib.util
import os
import pathlib
import re
import shutil
import site
import subprocess
import sys
import sysconfig
import venv
from typing import Any, NoReturn

# It is part of the cache key, so a change of the layout does not reuse old environments.
LAYOUT_VERSION = 1


def require(module: str, package: str = "") -> Any:
    """Imports a module, or exits with a message that says how to install it."""
    try:
        return importlib.import_module(module)
    except ImportError as error:
        sys.exit(
            f"this model needs {package or module}, which {sys.executable} cannot import ({error}); install it, list it in"
            " a requirements.txt in the model's directory, or set another interpreter in the deployment file"
            " (python: /path/to/python3)"
        )


def read_requirements(file: pathlib.Path) -> list[str]:
    """Returns the lines without comments. PowerShell saves the output of `pip freeze` as UTF-16."""
    data = file.read_bytes()
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in data.decode(encoding, "replace").splitlines())
    return [line for line in lines if line]


def add_requirements(digest: Any, file: pathlib.Path, seen: set[pathlib.Path]) -> None:
    """Hashes a requirements file and the model's files that it refers to, such as wheels and included files."""
    if file.resolve() in seen:
        return
    seen.add(file.resolve())
    for line in read_requirements(file):
        digest.update(line.encode() + b"\n")
        option, value = "", line
        if match := re.fullmatch(r"(--[a-z-]+|-[a-z])[ =]*(.*)", line):
            option, value = match.groups()
        if option in ("-r", "--requirement", "-c", "--constraint") and (file.parent / value).is_file():
            add_requirements(digest, file.parent / value, seen)
            continue
        relative = re.split(r"[\s;\[]", value.rpartition("file:")[2])[0]
        paths = [base / relative for base in (pathlib.Path(), file.parent) if relative and not os.path.isabs(relative)]
        found = next((path for path in paths if os.path.exists(path)), None)
        if found is None:
            continue
        if option in ("-e", "--editable"):
            sys.exit(f"{file}: a replica's directory is temporary, so `{line}` cannot be installed; remove {option}")
        if found.is_dir() and not option and "/" not in value and not value.startswith("."):
            continue  # The name of a package on PyPI.
        for path in sorted(found.rglob("*")) if found.is_dir() else [found]:
            if path.is_file() and not any(part in (".troupe", "__pycache__") for part in path.parts):
                digest.update(str(path).encode() + hashlib.sha256(path.read_bytes()).digest())


def create(directory: pathlib.Path, requirements: pathlib.Path) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    venv.create(directory, symlinks=True)
    python = str(directory / "bin" / "python")
    # The option system_site_packages would skip the packages of an interpreter that is itself a virtual environment.
    inherited = [site.getusersitepackages()] * bool(site.ENABLE_USER_SITE) + site.getsitepackages()
    packages = directory / "lib" / f"python{sysconfig.get_python_version()}" / "site-packages"
    (packages / "troupe_inherited.pth").write_text("".join(f"import site; site.addsitedir({path!r})\n" for path in inherited))
    if importlib.util.find_spec("pip") is None and subprocess.call([python, "-m", "ensurepip"]) != 0:
        sys.exit(f"cannot install {requirements}, because {sys.executable} has no pip; install python3-pip")
    command = [python, "-m", "pip", "install", "--disable-pip-version-check", "--no-input", "--no-user", "--quiet"]
    command += ["numpy"] * (importlib.util.find_spec("numpy") is None)
    if subprocess.call([*command, "--requirement", str(requirements)]) != 0:
        sys.exit(
            f"pip cannot install {requirements}; correct the file, or set `requirements: false` in the deployment file to"
            " use the installed packages"
        )


def prepare(requirements: pathlib.Path) -> pathlib.Path:
    """Returns the environment's directory. Replicas that start at the same time wait for one installation."""
    digest = hashlib.sha256(f"{LAYOUT_VERSION} {sys.prefix} {sys.version}\n".encode())
    add_requirements(digest, requirements, set())
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "troupe" / "environments"
    directory = cache / digest.hexdigest()[:16]
    complete = directory / "complete"
    if complete.exists():
        return directory
    try:
        cache.mkdir(parents=True, exist_ok=True)
        lock = directory.with_suffix(".lock").open("w")
    except OSError as error:
        sys.exit(f"cannot create an environment for {requirements}: {error}; set XDG_CACHE_HOME under `env`")
    with lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            print(f"installing {requirements} in {directory}", flush=True)
            create(directory, requirements)
            complete.touch()
    return directory


def restart_in(directory: pathlib.Path) -> NoReturn:
    python = str(directory / "bin" / "python")
    os.environ["VIRTUAL_ENV"] = str(directory)
    os.environ["PATH"] = f"{directory / 'bin'}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
    os.execv(python, [python, "-u", *sys.argv])
