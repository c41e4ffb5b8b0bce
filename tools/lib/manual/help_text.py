"""Parses the output of `troupe COMMAND --help`, for the man page and the command reference."""

import dataclasses
import re
import subprocess
from collections.abc import Iterator

DESCRIPTION_COLUMN = 30
Entry = tuple[str, str]  # A name or synopsis, and its description.


@dataclasses.dataclass
class Help:
    words: tuple[str, ...]  # For example, ("troupe", "job", "submit").
    description: str = ""
    usage: str = ""
    subcommands: dict[str, list[Entry]] = dataclasses.field(default_factory=dict)  # By heading.
    arguments: list[Entry] = dataclasses.field(
        default_factory=list
    )  # Positionals and options, without --help.
    notes: list[str] = dataclasses.field(default_factory=list)
    examples: list[str] = dataclasses.field(default_factory=list)


def output_of(troupe: str, *words: str) -> str:
    return subprocess.run(
        [troupe, *words], stdout=subprocess.PIPE, encoding="utf-8", check=True, timeout=60
    ).stdout


def entries(block: str) -> Iterator[Entry]:
    """A description starts in its column of the same line or of the next line."""
    column = DESCRIPTION_COLUMN
    for entry in re.split(r"\n(?= {1,12}\S)", block)[1:]:
        first, _, rest = entry.partition("\n")
        name, text = (
            (first[:column], f"{first[column:]} {rest}")
            if first[column - 2 : column] == "  "
            else (first, rest)
        )
        yield name.strip(), " ".join(text.split())


def parse(words: tuple[str, ...], text: str) -> Help:
    description, usage, *blocks = text.strip("\n").split("\n\n")
    parsed = Help(words, " ".join(description.split()), usage.removeprefix("Usage: "))
    has_read_options = False
    for block in blocks:
        title, *lines = block.split("\n")
        if title in ("Positionals:", "Options:"):
            parsed.arguments += [entry for entry in entries(block) if "--help" not in entry[0]]
            has_read_options = title == "Options:"
        elif title == "Examples:":
            parsed.examples = [line.strip() for line in lines]
        elif has_read_options:
            parsed.notes += [
                " ".join(note.split())
                for note in re.split(r"(?<=[.:])\n|\n(?=\S+://|[A-Z][a-z]+ [a-z])", block)
            ]
        else:
            parsed.subcommands[title.removesuffix(":")] = list(entries(block))
    return parsed


def all_commands(troupe: str, *command: str) -> Iterator[Help]:
    """Yields the help of a command, and then that of each command below it."""
    parsed = parse(("troupe", *command), output_of(troupe, *command, "--help"))
    yield parsed
    for listed in parsed.subcommands.values():
        for name, _ in listed:
            yield from all_commands(troupe, *command, name)
