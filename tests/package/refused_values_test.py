#!/usr/bin/env python3
"""Checks the first compile error of each row of refused_values.cpp, in calls, objects, streams and snapshots.

Usage: refused_values_test.py COMPILER [FLAG...]. It needs g++, which prints the template arguments in an error's line."""

import os
import re
import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).with_name("refused_values.cpp")
PATHS = {"a call": 1, "an object": 2, "a stream": 3, "a snapshot": 4, "an argument": 0}
ROW = re.compile(r"^// (.*)\nnamespace (row_\w+) .*", re.MULTILINE)


def errors_of(command, path):
    """Returns each error with the lines before it, which tell where the template was used."""
    flags = [
        "-std=c++23",
        "-fsyntax-only",
        "-fno-diagnostics-show-caret",
        "-ftemplate-backtrace-limit=0",
        f"-DPATH={path}",
    ]
    result = subprocess.run(
        [*command, *flags, SOURCE],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "LC_ALL": "C"},
    )
    errors, context = [], ""
    for line in result.stderr.splitlines():
        if " error: " in line:
            errors.append((line, context + line))
            context = ""
        elif " note: " not in line:
            context += line + "\n"
    return errors


def main():
    text = SOURCE.read_text()
    findings = []
    for name, path in PATHS.items():
        errors = errors_of(sys.argv[1:], path)
        for row in ROW.finditer(text):
            if ("SEND(" in row[0]) != (path != 0):
                continue
            line = text.count("\n", 0, row.end()) + 1
            first = next(
                (
                    error
                    for error, context in errors
                    if f"{row[2]}::" in context or f"{SOURCE.name}:{line}:" in context
                ),
                "none",
            )
            if not re.search(row[1], first):
                findings.append(f"{row[2]} in {name}: expected an error like `{row[1]}`, got {first[:600]}")
    print("\n".join(findings))
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
