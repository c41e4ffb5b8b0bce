"""Writes the command reference from the help texts."""

import re
from collections.abc import Iterator

from manual.help_text import Help, all_commands
from manual.markdown import escape


def prose(text: str) -> str:
    """Formats options, variables and quoted commands as code."""
    parts = re.split(r"(`[^`]*`|(?<![\w-])--[a-z][\w-]*|\$[A-Z_]+[\w/]*|[\w+]+://\S*[^\s,.;)])", text)
    return "".join(f"`{part.strip('`')}`" if index % 2 else escape(part) for index, part in enumerate(parts))


def sentence(text: str) -> str:
    return prose(text[0].upper() + text[1:].removesuffix(".") + ".")


def section(command: Help) -> Iterator[str]:
    is_root = len(command.words) == 1
    if not is_root:
        yield f"{'#' * (len(command.words) - 1)} {' '.join(command.words)}"
        yield sentence(command.description)
    yield f"```text\n{command.usage}\n```"
    for heading, listed in command.subcommands.items():
        target = "cli/{0}.md" if is_root else f"#{'-'.join(command.words)}-{{0}}"
        if is_root:
            yield f"## {heading}"
        rows = (f"| [`{name}`]({target.format(name)}) | {sentence(text)} |" for name, text in listed)
        yield "\n".join(["| Command | Description |", "|---|---|", *rows])
    if command.arguments:
        rows = (f"| `{name}` | {sentence(text)} |" for name, text in command.arguments)
        yield "\n".join(["| Argument | Description |", "|---|---|", *rows])
    yield from map(prose, command.notes)
    yield "\n".join(["```sh", *command.examples, "```"])


def reference(troupe: str) -> tuple[str, dict[str, str]]:
    """Returns the index of all commands, and a page for each top-level command by its name."""
    root, *commands = all_commands(troupe)
    pages: dict[str, str] = {}
    for command in commands:
        pages[command.words[1]] = pages.get(command.words[1], "") + "\n\n".join(section(command)) + "\n\n"
    return "\n\n".join(section(root)) + "\n", pages
