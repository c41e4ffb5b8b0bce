"""Reads and writes the recorded lists. A list has sections, such as [command job submit], with one entry on each line."""

from collections import defaultdict
from pathlib import Path

Entries = dict[str, set[str]]
RECORDED = Path(__file__).resolve().parent / "recorded"


def read(path: Path) -> Entries:
    entries: Entries = defaultdict(set)
    section = ""
    for line in path.read_text().splitlines():
        if line.startswith("["):
            section = line[1:-1]
        elif not line.startswith("#"):
            entries[section].add(line)
    return dict(entries)


def write(path: Path, heading: str, entries: Entries) -> None:
    lines = [f"# {heading}"]
    for section in sorted(entries):
        if entries[section]:
            lines += [f"[{section}]", *sorted(entries[section])]
    path.write_text("\n".join(lines) + "\n")


def order(release: str) -> tuple[int, ...]:
    return tuple(map(int, release.split(".")))


def read_releases() -> dict[str, Entries]:
    """Returns the entries that each release has added, from the oldest release to the newest."""
    paths = sorted(RECORDED.glob("*.txt"), key=lambda path: order(path.stem))
    return {path.stem: read(path) for path in paths}


def merge(*lists: Entries) -> Entries:
    merged: Entries = defaultdict(set)
    for entries in lists:
        for section, lines in entries.items():
            merged[section] |= lines
    return dict(merged)


def of_kind(entries: Entries, kind: str) -> Entries:
    """Returns the sections whose first word is `kind`, without that word."""
    return {section.partition(" ")[2]: lines for section, lines in entries.items() if section.partition(" ")[0] == kind}


def with_kind(entries: Entries, kind: str) -> Entries:
    return {f"{kind} {section}".strip(): lines for section, lines in entries.items()}
