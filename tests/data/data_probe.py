"""What the tests of troupe::data share."""

import json
import subprocess
from typing import Any, NamedTuple


class Read(NamedTuple):
    texts: list[str]
    report: dict[str, Any]


def probe(*words: str, status: int = 0) -> str:
    done = subprocess.run(["data_probe", *words], capture_output=True, text=True, check=False, timeout=280)
    if done.returncode != status:
        raise AssertionError(f"data_probe {' '.join(words)}: {done.returncode}: {done.stdout[-2000:]}{done.stderr[-2000:]}")
    return done.stdout if status == 0 else done.stderr


def records(*words: str) -> Read:
    *texts, report = (json.loads(line) for line in probe("records", *words).splitlines())
    return Read(texts, report)
