"""Computes the cache key of a Python step without importing it."""

import ast
import hashlib
import json
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .messages import InputError, Reply, Request

MAX_FILES_PER_ARGUMENT = 10_000
INITIAL_PATH = [
    Path(entry) for entry in sys.path[1:]
]  # Steps can change sys.path, and its first entry is Troupe's.


def is_installed(path: Path) -> bool:
    return path.is_relative_to(sysconfig.get_path("stdlib")) or any(
        part.endswith("-packages") for part in path.parts
    )


def source_directory(step: Request) -> Path:
    """Returns the directory that the step's own imports are relative to."""
    place = step["target"].rpartition(":")[0]
    return Path(step["directory"], place).parent if place.endswith(".py") else Path(step["directory"])


def module_files(name: str, roots: list[Path]) -> Iterator[Path]:
    """Yields the files that importing a dotted name can run."""
    parts = [part for part in name.split(".") if part]
    for root in roots:
        for count in range(1, len(parts) + 1):
            path = root.joinpath(*parts[:count])
            yield from (
                file for file in (path / "__init__.py", path.with_name(path.name + ".py")) if file.is_file()
            )


def imported_files(file: Path, source: bytes, roots: list[Path]) -> Iterator[Path]:
    try:
        tree = ast.parse(source, str(file))
    except SyntaxError as error:
        raise InputError(f"{file}:{error.lineno}: {error.msg}") from error
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield from module_files(alias.name, roots)
        elif isinstance(node, ast.ImportFrom):
            bases = list(file.parents)[node.level - 1 : node.level] if node.level else roots
            for alias in node.names:
                yield from module_files(f"{node.module or ''}.{alias.name}", bases)


def sources_of(step: Request) -> dict[str, str]:
    """Returns the hashes of the step's file and of the modules that it imports, except for installed packages."""
    roots = [source_directory(step), *(path for path in INITIAL_PATH if not is_installed(path))]
    place = step["target"].rpartition(":")[0]
    pending = [Path(step["directory"], place)] if place.endswith(".py") else list(module_files(place, roots))
    hashes: dict[str, str] = {}
    while pending:
        file = pending.pop()
        if str(file) in hashes:
            continue
        try:
            source = file.read_bytes()
        except OSError as error:
            raise InputError(f"cannot read {file}: {error.strerror}") from error
        hashes[str(file)] = hashlib.sha256(source).hexdigest()
        pending += imported_files(file, source, roots)
    return hashes


def installed_packages() -> list[tuple[str, int]]:
    return sorted(
        (found.name, found.stat().st_mtime_ns) for entry in INITIAL_PATH for found in entry.glob("*.*-info")
    )


def files_named_by(value: Any, directory: Path) -> Iterator[tuple[str, int, int]]:
    """Yields the state of the files that an argument names, such as the weights of a model."""
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from files_named_by(item, directory)
    elif isinstance(value, str) and value.strip("./"):
        try:
            path = directory / value
            files = path.rglob("*") if path.is_dir() else iter([path])
            for _, file in zip(range(MAX_FILES_PER_ARGUMENT), files, strict=False):
                if file.is_file():
                    yield str(file), file.stat().st_size, file.stat().st_ctime_ns
        except (OSError, ValueError):
            return  # The argument is not a path.


def fingerprint(step: Request, _: bytes) -> Reply:
    files = sorted(files_named_by(step["arguments"], Path(step["directory"])))
    state = [sys.version, installed_packages(), files]
    return {
        "sources": sources_of(step),
        "environment": hashlib.sha256(json.dumps(state).encode()).hexdigest(),
    }, b""
