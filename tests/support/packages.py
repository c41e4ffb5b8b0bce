"""Imports from outside the tests: packages of PyPI, programs of conda-forge, and Python files of the repository."""

import contextlib
import hashlib
import importlib.util
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from support import TOP, skip_script

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "troupe" / "pypi"


def install(name, arguments):
    """Runs pip once for this version of Python, and returns the directory of the packages."""
    directory = CACHE / f"{sys.version_info.major}.{sys.version_info.minor}" / name
    if not directory.exists():
        directory.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=directory.parent) as staging:
            pip = [
                sys.executable,
                "-m",
                "pip",
                "install",
                "--quiet",
                "--disable-pip-version-check",
                "--target",
                staging + "/all",
            ]
            if subprocess.run([*pip, *arguments], check=False).returncode != 0:
                skip_script(f"cannot install {' '.join(arguments)} from PyPI")
            with contextlib.suppress(OSError):  # Another test may have installed them in the meantime.
                Path(staging, "all").rename(directory)
    return str(directory)


def install_requirements(path):
    """Installs exactly the packages of a requirements file, and returns their directory, which this process does not import from."""
    lines = "".join(line for line in path.read_text().splitlines(keepends=True) if not line.startswith("#"))
    return install(
        f"requirements-{hashlib.sha256(lines.encode()).hexdigest()[:16]}",
        ["--no-deps", "--no-compile", "--requirement", str(path)],
    )


def require_packages(*packages, dependencies=True):
    """Installs the packages, makes them importable, and returns their directory."""
    directory = install(
        "_".join(packages).replace("[", "-").replace("]", ""),
        [*([] if dependencies else ["--no-deps"]), *packages],
    )
    sys.path.insert(0, directory)
    return directory


def require_programs(name):
    """Installs a set of tools/lib/conda_programs, and returns the directory of its programs."""
    done = subprocess.run(
        [TOP / "tools/lib/conda_programs", name], stdout=subprocess.PIPE, text=True, check=False
    )
    if done.returncode != 0:
        skip_script(f"cannot install the {name} programs from conda-forge")
    return Path(done.stdout.strip())


def import_file(path):
    """Imports a module by its path in the repository."""
    spec = importlib.util.spec_from_file_location(Path(path).stem, TOP / path)
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
