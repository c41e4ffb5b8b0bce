#!/usr/bin/env python3
"""The rules of the house, read off the includes: core <- gcs, core <- runtime <- actors <- tools, examples, and no circle
between rooms (the folders of core, gcs and runtime). Exit status: 0 when they hold."""

import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
MAY_USE = {
    "core": {"core"},
    "gcs": {"gcs", "core"},
    "runtime": {"runtime", "core"},
    "actors": {"actors", "runtime", "core"},
    "tools": {"tools", "actors", "runtime", "gcs", "core"},
    "examples": {"examples", "actors"},
}
# Libraries that users could have written: they see the public headers and themselves.
ON_PUBLIC_HEADERS = ("actors/data", "actors/support", "actors/serve", "actors/sweep", "actors/train", "actors/workflow")
# They grew together, and nothing may join them.
KNOWN_CIRCLE = {"runtime/call", "runtime/durable", "runtime/lane"}

Rooms = dict[str, dict[str, str]]  # room -> room that it uses -> a file that does


def layer_of(path: str) -> str:
    """The folder at the top that an include names; empty: none of ours."""
    first = path.split("/")[0]
    if first == "troupe":
        return "actors"
    return first if first in MAY_USE else ""


def room_of(path: str) -> str:
    parts = path.split("/")
    return "/".join(parts[:2]) if parts[0] in ("core", "gcs", "runtime") else layer_of(path)


def read_includes(top: pathlib.Path) -> tuple[list[str], Rooms]:
    """What runs against the layers, and who uses whom."""
    wrong: list[str] = []
    rooms: Rooms = {}
    for layer, allowed in MAY_USE.items():
        for file in sorted((top / layer).rglob("*")):
            if file.suffix not in (".h", ".cpp"):
                continue
            name = file.relative_to(top).as_posix()
            for used in re.findall(r'^#include ["<]([^">]+)[">]', file.read_text(), re.MULTILINE):
                target = layer_of(used) if "/" in used else ""
                if not target:
                    continue
                own = next((one for one in ON_PUBLIC_HEADERS if name.startswith(one)), None)
                if own and not used.startswith(("troupe/", "actors/support/", own)):
                    wrong.append(f"{name} includes {used}: {own} may use <troupe/…>, actors/support and itself only")
                if target not in allowed:
                    wrong.append(f"{name} includes {used}: {layer} may use {', '.join(sorted(allowed))} only")
                if room_of(used) != room_of(name):
                    rooms.setdefault(room_of(name), {}).setdefault(room_of(used), name)
    return wrong, rooms


def reachable(rooms: Rooms, start: str) -> set[str]:
    found: set[str] = set()
    waiting = [start]
    while waiting:
        for room in rooms.get(waiting.pop(), {}):
            if room not in found:
                found.add(room)
                waiting.append(room)
    return found


def circles(rooms: Rooms) -> set[frozenset[str]]:
    reach = {room: reachable(rooms, room) for room in rooms}
    found = {frozenset(other for other in reach[room] if room in reach.get(other, set())) for room in rooms}
    return {circle for circle in found if len(circle) > 1}


def main() -> int:
    wrong, rooms = read_includes(TOP)
    for circle in circles(rooms):
        if circle <= KNOWN_CIRCLE:
            continue
        uses = [f"{rooms[a][b]} uses {b}" for a in sorted(circle) for b in sorted(rooms[a]) if b in circle]
        wrong.append(f"a circle between {', '.join(sorted(circle))}: {'; '.join(uses)}")
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
