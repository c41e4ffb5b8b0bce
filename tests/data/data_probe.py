"""Runs the program data_probe, which calls troupe::data."""

import json
from typing import Any, NamedTuple

from support.processes import run


class Read(NamedTuple):
    texts: list[str]
    report: dict[str, Any]


def probe(*arguments: str, status: int = 0) -> str:
    done = run("data_probe", *arguments, status=status)
    return done.stdout if status == 0 else done.stderr


def records(*arguments: str) -> Read:
    *texts, report = (json.loads(line) for line in probe("records", *arguments).splitlines())
    return Read(texts, report)
