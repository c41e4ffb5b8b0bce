"""Appends lines of JSON to the trial's results file, which the sweep follows."""

from __future__ import annotations

import contextlib
import json
import os
import sys
from collections.abc import Iterator, Mapping

from . import trial

_sent_notices: set[str] = set()


def append(line: Mapping[str, object]) -> None:
    """A single write keeps the lines of several processes apart."""
    data = (json.dumps(line, allow_nan=False) + "\n").encode()
    try:
        file = os.open(trial.RESULTS_PATH, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o666)
        try:
            while data:
                data = data[os.write(file, data) :]
        finally:
            os.close(file)
    except OSError as error:
        print(f"troupe: cannot report to the sweep: {error}", file=sys.stderr)


def notice(text: str) -> None:
    """Shows a message to the user of the sweep."""
    if text not in _sent_notices:
        _sent_notices.add(text)
        append({"_notice": text})


@contextlib.contextmanager
def notice_on_error(what: str) -> Iterator[None]:
    """Keeps an error in Troupe's own work from reaching the script."""
    try:
        yield
    except Exception as error:
        notice(f"{what}: {type(error).__name__}: {error}")
