#!/usr/bin/env python3
"""Checks the includes against the layering rules of docs/architecture.md. The exit status is 0 if they hold."""

import pathlib
import re
import sys
from collections.abc import Iterator

TOP = pathlib.Path(__file__).resolve().parents[2]
MAY_USE = {
    "core": {"core"},
    "gcs": {"gcs", "core"},
    "runtime": {"runtime", "core"},
    "actors": {"actors", "runtime", "core"},
    "tools": {"tools", "actors", "runtime", "gcs", "core"},
    "examples": {"examples", "actors"},
}
# Libraries that users could have written. They include the public headers, actors/support and their own files.
ON_PUBLIC_HEADERS = ("actors/data/", "actors/serve/", "actors/support/", "actors/sweep/", "actors/train/")
# They may also include these, which know nothing of clusters.
UTILITIES = {
    "core/base/backoff.h",
    "core/base/clock.h",
    "core/base/concurrently.h",
    "core/base/labels.h",
    "core/blobs/directory_listing.h",
    "core/blobs/hash.h",
    "core/config/kept_files.h",
    "core/config/written_files.h",
    "core/os/capture.h",
    "core/os/files.h",
    "core/os/process.h",
    "core/os/signals.h",
    "core/os/torchrun.h",
    "core/programs/elf_file.h",
    "core/text/csv.h",
    "core/text/json.h",
    "core/text/local_time.h",
    "core/text/strings.h",
    "runtime/agent/visible_gpus.h",
    "runtime/environment/description.h",
}
COMMANDS = "tools/troupe/"
# The directory of the troupe command that is not a command itself, and that every command may include.
SHARED_BY_COMMANDS = "tools/troupe/cli"
# The only permitted cycle.
KNOWN_CYCLE = {"runtime/call", "runtime/durable", "runtime/lane"}

Graph = dict[str, dict[str, str]]  # directory -> directory that it includes -> a file that does


def layer_of(path: str) -> str:
    """Returns the layer of an included path, or an empty string for a third-party header."""
    first = path.split("/")[0]
    if first == "troupe":
        return "actors"
    return first if first in MAY_USE else ""


def directory_of(path: str) -> str:
    """Returns the node of the include graph: a top directory of core, gcs or runtime, or any directory elsewhere."""
    parts = path.split("/")
    if parts[0] in ("core", "gcs", "runtime"):
        return "/".join(parts[:2])
    if parts[0] == "troupe" or (parts[0] == "actors" and "troupe" in parts):
        return "the public headers"
    return SHARED_BY_COMMANDS if path.startswith("tools/troupe/command.") else "/".join(parts[:-1])


def includes(top: pathlib.Path) -> Iterator[tuple[str, str]]:
    """Yields (file, included path) for each include of a header of this project."""
    for layer in MAY_USE:
        for file in sorted((top / layer).rglob("*")):
            if file.suffix in (".h", ".cpp"):
                for used in re.findall(r'^#include ["<]([^">]+)[">]', file.read_text(), re.MULTILINE):
                    if "/" in used and layer_of(used):
                        yield file.relative_to(top).as_posix(), used


def violation(name: str, used: str) -> str:
    """Returns the rule that the include breaks, or an empty string."""
    allowed = MAY_USE[layer_of(name)]
    if layer_of(used) not in allowed:
        return f"{layer_of(name)} may include only {', '.join(sorted(allowed))}"
    library = next((one for one in ON_PUBLIC_HEADERS if name.startswith(one)), None)
    if library and not used.startswith(("troupe/", "actors/support/", library)) and used not in UTILITIES:
        return f"{library} may include only <troupe/...>, actors/support, its own files and {', '.join(sorted(UTILITIES))}"
    if used.startswith(COMMANDS) and not name.startswith(COMMANDS):
        return "a library may not include the troupe command"
    is_of_command = used.startswith(COMMANDS) and directory_of(used) != SHARED_BY_COMMANDS
    if is_of_command and directory_of(used) != directory_of(name) and name != COMMANDS + "main.cpp":
        return (
            "only a command itself and main.cpp may include its directory; move the shared code to a library"
        )
    return ""


def reachable(graph: Graph, start: str) -> set[str]:
    found: set[str] = set()
    waiting = [start]
    while waiting:
        for directory in graph.get(waiting.pop(), {}):
            if directory not in found:
                found.add(directory)
                waiting.append(directory)
    return found


def cycles(graph: Graph) -> set[frozenset[str]]:
    reach = {directory: reachable(graph, directory) for directory in graph}
    found = {frozenset(other for other in reach[one] if one in reach.get(other, set())) for one in graph}
    return {cycle for cycle in found if len(cycle) > 1}


def find_problems(top: pathlib.Path) -> list[str]:
    problems: list[str] = []
    graph: Graph = {}
    for name, used in includes(top):
        if rule := violation(name, used):
            problems.append(f"{name} includes {used}: {rule}")
        if directory_of(used) != directory_of(name):
            graph.setdefault(directory_of(name), {}).setdefault(directory_of(used), name)
    for cycle in cycles(graph):
        if not cycle <= KNOWN_CYCLE:
            edges = [
                f"{graph[a][b]} includes {b}" for a in sorted(cycle) for b in sorted(graph[a]) if b in cycle
            ]
            problems.append(f"a cycle between {', '.join(sorted(cycle))}:\n  " + "\n  ".join(edges))
    return problems


def main() -> int:
    problems = find_problems(TOP)
    for line in problems:
        print(line)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
