"""The parts of tools/test and tools/lint that decide what to check, run the linters and word the verdict."""

import os
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "troupe" / "lint"


def report_not_run(check: str) -> None:
    """Records a check that was left out, for the verdict of tools/test."""
    if path := os.environ.get("TROUPE_NOT_RUN"):
        with open(path, "a", encoding="utf-8") as file:
            print(check, file=file)
    else:
        print(f"not run: {check}")
