"""Runs ruff on Python files, and mypy on those outside tests/."""

import concurrent.futures
import os
import subprocess
import sys
from pathlib import Path

from checks import CACHE, TOP

RUFF = "ruff==0.17.9"
CONFIGURATION = {"pyproject.toml", "tools/lib/mypy.ini", "tools/lib/checks/python_lint.py"}


def is_python(name: str) -> bool:
    path = TOP / name
    if name.endswith(".py"):
        return True
    return (
        path.is_file()
        and "." not in path.name
        and path.read_bytes()[:64].startswith(b"#!/usr/bin/env python3")
    )


def run_ruff(command: str, *arguments: str) -> bool:
    tools = CACHE / RUFF
    if not tools.exists():
        install = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
        subprocess.run([*install, "--target", str(tools), RUFF], check=True)
    return (
        subprocess.run(
            [str(tools / "bin" / "ruff"), command, "--quiet", "--no-cache", *arguments], cwd=TOP, check=False
        ).returncode
        == 0
    )


def run_mypy(scripts: list[str]) -> bool:
    """The scripts are in one directory. Each directory has its own cache, because module names repeat."""
    cache = CACHE / "mypy" / os.path.dirname(scripts[0])
    strict = ["mypy", "--strict", "--ignore-missing-imports", "--scripts-are-modules", "--no-error-summary"]
    command = [*strict, "--config-file", "tools/lib/mypy.ini", "--cache-dir", str(cache), *scripts]
    return subprocess.run(command, cwd=TOP, check=False).returncode == 0


def check_python(linted: set[str], changed: set[str], jobs: int) -> bool:
    """Checks the changed files among `linted`. mypy also checks their neighbors, which may import them."""
    scripts = sorted(filter(is_python, linted))
    selected = scripts if changed & CONFIGURATION else [name for name in scripts if name in changed]
    if not selected:
        return True
    directories = sorted({Path(name).parent for name in selected if not name.startswith("tests/")})
    groups = [[name for name in scripts if Path(name).parent == directory] for directory in directories]
    print(f"lint: {len(selected)} Python files", flush=True)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        return all([run_ruff("check", *selected), *pool.map(run_mypy, groups)])
