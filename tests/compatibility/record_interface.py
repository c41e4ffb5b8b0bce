#!/usr/bin/env python3
"""Usage: record_interface.py RELEASE ITS_BUILD CURRENT_BUILD

Writes the list of a release, from its headers, its Python package and its `troupe` command. releases.py runs it."""

import sys
from pathlib import Path

import old_builds
from interface import command, declarations, entries, file_keys, flags, public_api, python_names, routes


def record(number: str, build: Path, current: Path) -> None:
    """The list omits the entries of earlier releases, which must have been recorded."""
    if not declarations.torch_options(current):
        sys.exit("recording needs libtorch; install libtorch-dev")
    source = Path(old_builds.cached(build, "CMAKE_HOME_DIRECTORY")).resolve()
    options = [*declarations.compiler_options(build), *declarations.torch_options(current)]
    headers = declarations.read_headers(source, declarations.public_headers(source), options)
    plain, torch = public_api.public_entries(headers, source)
    found = {"c++": plain, "torch": torch}
    if (source / python_names.SOURCES).exists():
        found["python"] = python_names.record(source)
    with command.isolated(build / "bin" / "troupe") as troupe:
        found["command"] = flags.record(troupe)
        found["file"] = file_keys.record(troupe, source)
    if "serve" in found["command"]:
        with command.isolated(build / "bin" / "troupe") as troupe:
            found["routes"] = routes.record(troupe, source)
    releases = entries.read_releases()
    earlier = entries.merge(*(listed for other, listed in releases.items() if entries.order(other) < entries.order(number)))
    complete = entries.merge(*(entries.with_kind(listed, kind) for kind, listed in found.items()))
    added = {section: lines - earlier.get(section, set()) for section, lines in complete.items()}
    heading = f"What release {number} added. Do not edit it; `tools/test --compatibility --record {number}` writes it."
    entries.write(entries.RECORDED / f"{number}.txt", heading, added)


if __name__ == "__main__":
    record(sys.argv[1], Path(sys.argv[2]).resolve(), Path(sys.argv[3]).resolve())
