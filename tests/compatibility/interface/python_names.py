"""Compares the names and signatures of the Python package with recorded ones. A section is a module or a class.

A parameter that ends with =... has a default. Methods omit `self`, and a property counts as an attribute."""

import ast
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from interface.command import TIMEOUT
from interface.entries import Entries

SOURCES = Path("actors/python")
DESCRIBE = Path(__file__).resolve().with_name("describe_package.py")
FUNCTION = re.compile(r"(.*\bdef \w+)\((.*)\)")


@dataclass(frozen=True)
class Parameters:
    positional: list[str]
    keywords: set[str]  # The parameters that a caller may pass by name.
    required: set[str]
    takes_args: bool
    takes_kwargs: bool


def record(source: Path) -> Entries:
    """Another process imports the package, so that packages of several releases do not meet in this one."""
    command = [sys.executable, "-I", "-B", DESCRIBE, source / SOURCES]
    described = subprocess.run(command, stdout=subprocess.PIPE, timeout=TIMEOUT, check=True).stdout
    return {section: set(lines) for section, lines in json.loads(described).items()}


def parse_parameters(text: str) -> Parameters:
    parsed = ast.parse(f"lambda {text}: None", mode="eval").body.args
    positional = [parameter.arg for parameter in parsed.posonlyargs + parsed.args]
    required = set(positional[: len(positional) - len(parsed.defaults)])
    required |= {parameter.arg for parameter, default in zip(parsed.kwonlyargs, parsed.kw_defaults) if default is None}
    keywords = {parameter.arg for parameter in parsed.args + parsed.kwonlyargs}
    return Parameters(positional, keywords, required, parsed.vararg is not None, parsed.kwarg is not None)


def accepts_all_calls(old: Parameters, new: Parameters) -> bool:
    """A parameter that only *args or **kwargs would receive counts as removed."""
    if len(new.positional) < len(old.positional) or not old.keywords <= new.keywords:
        return False
    if old.takes_args and not (new.takes_args and len(new.positional) == len(old.positional)):
        return False
    if old.takes_kwargs and not new.takes_kwargs:
        return False
    # Only a positional-only parameter may have a new name, which must not be that of another parameter.
    new_names = dict(zip(old.positional, new.positional))
    if any(before != after and {before, after} & old.keywords for before, after in new_names.items()):
        return False
    return new.required <= {new_names.get(name, name) for name in old.required}


def is_present(entry: str, present: set[str]) -> bool:
    old = FUNCTION.fullmatch(entry)
    if not old:
        return entry in present
    namesakes = (new for new in map(FUNCTION.fullmatch, present) if new and new[1] == old[1])
    return any(accepts_all_calls(parse_parameters(old[2]), parse_parameters(new[2])) for new in namesakes)


def find_breaks(recorded: Entries, provided: Entries) -> Iterator[tuple[str, str]]:
    """Yields the section and the text of each recorded entry that is not provided, but not the members of a missing section."""
    for section, lines in sorted(recorded.items()):
        if section in provided:
            yield from ((section, line) for line in sorted(lines) if not is_present(line, provided[section]))
        else:
            yield section, "class" if "class" in lines else "module"
