"""Imports from outside the tests: packages of PyPI, and Python files of the repository."""

import contextlib
import importlib.util
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from support import TOP, skip_script

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "troupe" / "pypi"


def require_packages(*packages, dependencies=True):
    """Installs the packages once for this version of Python, makes them importable, and returns their directory."""
    directory = CACHE / f"{sys.version_info.major}.{sys.version_info.minor}" / "_".join(packages).replace("[", "-").replace("]", "")
    if not directory.exists():
        directory.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=directory.parent) as staging:
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target", staging + "/all"]
            pip += [] if dependencies else ["--no-deps"]
            if subprocess.run([*pip, *packages], check=False).returncode != 0:
                skip_script(f"cannot install {' '.join(packages)} from PyPI")
            with contextlib.suppress(OSError):  # Another test may have installed them in the meantime.
                Path(staging, "all").rename(directory)
    sys.path.insert(0, str(directory))
    return str(directory)


def import_file(path):
    """Imports a module by its path in the repository."""
    spec = importlib.util.spec_from_file_location(Path(path).stem, TOP / path)
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
