"""Asks the `troupe` command for its subcommands and flags. A section is a command, and a flag that takes a value ends with =."""

import re
from collections.abc import Iterator

from interface.command import UNKNOWN, Command
from interface.entries import Entries

MAX_POSITIONALS = 3
SUBCOMMAND_SECTION = r"(?m)^(?!Options|Positionals|Examples)[A-Z][\w ]*:\n((?:  .*\n)+)"


def help_of(troupe: Command, words: list[str]) -> str | None:
    """Returns None if there is no such command. Release 0.2 prints the help of the parent in that case."""
    done = troupe.run(*words, "--help")
    is_own = not words or re.search(rf"(?m)^Usage: .*\b{re.escape(words[-1])}\b", done.stdout)
    return done.stdout if done.returncode == 0 and is_own else None


def flags_in(text: str) -> set[str]:
    flags = set()
    for names, value in re.findall(r"(?m)^  (-[\w-]+(?:, ?-[\w-]+)*)( (?!Needs:|Excludes:)[A-Z\[{])?", text):
        flags |= {name.strip() + ("=" if value else "") for name in names.split(",")}
    return flags


def record(troupe: Command, words: tuple[str, ...] = ()) -> Entries:
    text = troupe.output(*words, "--help")
    entries = {" ".join(words): flags_in(text) - {"-h"}}
    for name in re.findall(r"(?m)^  (\w[\w-]*)", "\n".join(re.findall(SUBCOMMAND_SECTION, text))):
        entries |= record(troupe, (*words, name))
    return entries


def accepts_hidden(troupe: Command, words: list[str], flag: str) -> bool:
    """The help omits older spellings. The parser knows one if it does not refuse it as it refuses an unknown flag."""
    for count in range(MAX_POSITIONALS + 1):
        rest = [f"--{UNKNOWN}", *["1"] * count]
        refusal, name, _ = troupe.run(*words, *rest).stdout.partition(f"--{UNKNOWN}")
        if name:
            probe = flag + "1" if flag.endswith("=") else flag
            return not troupe.run(*words, probe, *rest).stdout.startswith(refusal + flag.rstrip("="))
    # The command requires other flags. The parser reports a missing value before it reports those.
    return troupe.run(*words, f"--{UNKNOWN}", flag.rstrip("=")).stdout != troupe.run(*words, f"--{UNKNOWN}").stdout


def find_breaks(recorded: Entries, troupe: Command) -> Iterator[tuple[str, str]]:
    for command, flags in sorted(recorded.items()):
        text = help_of(troupe, command.split())
        if text is None:
            yield command, "the command"
            continue
        listed = flags_in(text)
        names = {flag.rstrip("=") for flag in listed}
        for flag in sorted(flags - listed):
            if flag.rstrip("=") in names or not accepts_hidden(troupe, command.split(), flag):
                yield command, flag
