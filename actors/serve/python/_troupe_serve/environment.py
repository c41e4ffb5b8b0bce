"""The packages of a model: a cached virtual environment for its requirements file. Uses only the standard library."""

from __future__ import annotations

import importlib
import importlib.util
import os
import pathlib
import sys
from typing import Any, NoReturn

import troupe_requirements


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


def prepare(requirements: pathlib.Path) -> pathlib.Path:
    """Returns the environment's directory. Replicas that start at the same time wait for one installation."""
    cache = (
        pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
        / "troupe"
        / "environments"
    )
    extras = ["numpy"] * (importlib.util.find_spec("numpy") is None)
    try:
        return pathlib.Path(troupe_requirements.prepare(requirements, cache, "", extras))
    except troupe_requirements.InstallationFailed:
        sys.exit(
            f"pip cannot install {requirements}; correct the file, or set `requirements: false` in the deployment file to"
            " use the installed packages"
        )
    except OSError as error:
        sys.exit(f"cannot create an environment for {requirements}: {error}; set XDG_CACHE_HOME under `env`")


def restart_in(directory: pathlib.Path) -> NoReturn:
    python = str(directory / "bin" / "python")
    troupe_requirements.activate(directory)
    os.execv(python, [python, "-u", *sys.argv])
