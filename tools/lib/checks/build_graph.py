"""What the build compiles, and which files use which. It needs a configured build directory, but nothing built."""

import json
import os
import re
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

INCLUDE_DIRECTORIES = ("", "actors", "actors/torch")
INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.MULTILINE)
IMPORT = re.compile(r"^\s*(?:from ([\w.]+) )?import (\([^)]*\)|.*)", re.MULTILINE)


@dataclass(frozen=True)
class Unit:
    """One run of the compiler."""

    target: str
    path: Path
    sources: tuple[str, ...]  # Relative to the repository. A batch has several, and a generated file none.
    compiler: str
    flags: tuple[str, ...]  # With the precompiled header, but without the input and the output.

    @property
    def is_batch(self) -> bool:
        return self.path.parent.parent.name == "batches"


def read_units(top: Path, build: Path) -> list[Unit]:
    units = []
    for entry in json.loads((build / "compile_commands.json").read_text()):
        compiler, *flags, _, output, _, _ = shlex.split(entry["command"])  # … -o OUTPUT -c FILE
        path = Path(entry["file"])
        if path.parent.parent.name == "batches":
            sources = [name for name in INCLUDE.findall(path.read_text()) if not (build / name).exists()]
        else:
            sources = [] if path.is_relative_to(build) else [os.path.relpath(path, top)]
        target = output.split("CMakeFiles/")[1].split(".dir/")[0]
        units.append(Unit(target, path, tuple(sources), compiler, tuple(flags)))
    return units


class Dependencies:
    """The includes of the C++ files, and the imports among the Python files of the tests.

    It reads the text and ignores conditions, so it may report more dependencies than a compiler would, but not fewer."""

    def __init__(self, top: Path, files: set[str]) -> None:
        self.uses: dict[str, set[str]] = {}
        for name in files:
            if not name.endswith((".h", ".cpp", ".py")) or not (top / name).is_file():
                continue
            text = (top / name).read_text(errors="replace")
            if not name.endswith(".py"):
                self.uses[name] = {
                    path for header in INCLUDE.findall(text) for path in candidates(name, header)
                } & files
            elif name.startswith("tests/"):
                self.uses[name] = {
                    path for module in imported_modules(text) for path in module_candidates(name, module)
                } & files
        self.used_by: dict[str, set[str]] = {}
        for name, used in self.uses.items():
            for other in used:
                self.used_by.setdefault(other, set()).add(name)

    def with_dependencies(self, names: Iterable[str]) -> set[str]:
        return reachable(self.uses, names)

    def with_dependents(self, names: Iterable[str]) -> set[str]:
        return reachable(self.used_by, names)


def candidates(includer: str, header: str) -> list[str]:
    header = re.sub(r"\.capnp\.h$", ".capnp", header)
    return [
        os.path.normpath(os.path.join(directory, header))
        for directory in (os.path.dirname(includer), *INCLUDE_DIRECTORIES)
    ]


def imported_modules(text: str) -> set[str]:
    """Returns the dotted names that a Python file imports, and their packages. Some of the names are not modules."""
    modules = set()
    for package, names in IMPORT.findall(text):
        for name in re.findall(r"[\w.]+", names):
            parts = [part for part in f"{package}.{name}".split(".") if part]
            modules |= {".".join(parts[:count]) for count in range(1, len(parts) + 1)}
    return modules


def module_candidates(importer: str, module: str) -> list[str]:
    """A test imports from its own directory, and from the directory tests."""
    path = module.replace(".", "/")
    return [
        f"{directory}/{path}{suffix}"
        for directory in (os.path.dirname(importer), "tests")
        for suffix in (".py", "/__init__.py")
    ]


def reachable(edges: dict[str, set[str]], start: Iterable[str]) -> set[str]:
    found = set(start)
    waiting = list(found)
    while waiting:
        for other in edges.get(waiting.pop(), set()) - found:
            found.add(other)
            waiting.append(other)
    return found
