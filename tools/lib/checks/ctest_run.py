"""Runs a list of tests with ctest, each under tests/support/cpu_meter.cpp."""

import os
import re
import select
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Protocol

from checks.suites import Test

RESULT = re.compile(
    r"^ *\d+/\d+ Test +#(?P<number>\d+): (?P<name>.*?) \.*(?:(?P<passed> +Passed)|\*\*\*.*?) +[\d.]+ sec$"
)
TICK_SECONDS = 5


class Observer(Protocol):
    def on_result(self, test: Test, has_passed: bool) -> None: ...

    def on_tick(self) -> None:
        """Is called at least every TICK_SECONDS."""


def quoted(value: Any) -> str:
    """Returns a value of ctest's JSON listing as one argument in CMake's language."""
    if isinstance(value, list):
        value = ";".join(str(item).replace(";", r"\;") for item in value)
    return f"[====[{value}]====]"


def write_test_file(directory: Path, tests: list[Test], meter: list[str]) -> None:
    """`meter` is the program cpu_meter and the file to which it appends."""
    lines = []
    for test in tests:
        # ctest omits the command of a program that does not exist. The test then fails with the program's absence.
        command = [*meter, test.name, *(test.command or ["the program of this test has not been built"])]
        properties = [
            word
            for name, value in test.properties.items()
            if name != "LABELS"
            for word in (name, quoted(value))
        ]
        lines.append(f"add_test({quoted(test.name)} {' '.join(map(quoted, command))})\n")
        if properties:
            lines.append(f"set_tests_properties({quoted(test.name)} PROPERTIES {' '.join(properties)})\n")
    (directory / "CTestTestfile.cmake").write_text("".join(lines))


def lines_and_ticks(descriptor: int) -> Iterator[bytes]:
    """Yields each line of a stream, and an empty string whenever it has been silent for TICK_SECONDS."""
    rest = b""
    while True:
        if not select.select([descriptor], [], [], TICK_SECONDS)[0]:
            yield b""
            continue
        if not (data := os.read(descriptor, 1 << 16)):
            yield rest
            return
        *lines, rest = (rest + data).split(b"\n")
        yield from (line + b"\n" for line in lines)


def run_ctest(
    directory: Path, tests: list[Test], options: list[str], variables: dict[str, str], observer: Observer
) -> bool:
    """Runs the file that `write_test_file` wrote for `tests`, and returns whether none failed.

    ctest's output goes to standard output and to ctest.log in `directory`."""
    command = ["ctest", "--test-dir", str(directory), "--output-on-failure", "--no-tests=error", *options]
    sys.stdout.flush()
    with (
        # A test's own cluster would otherwise start the developer's durable actors, and add to their kept files.
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home,
        subprocess.Popen(
            command, stdout=subprocess.PIPE, env=os.environ | {"TROUPE_HOME": home} | variables
        ) as ctest,
        open(directory / "ctest.log", "wb") as log,
    ):
        assert ctest.stdout is not None
        for line in lines_and_ticks(ctest.stdout.fileno()):
            if match := RESULT.match(line.decode(errors="replace")):
                # The output of a failed test may contain such a line of another ctest.
                index = int(match["number"]) - 1
                if index < len(tests) and tests[index].name == match["name"]:
                    observer.on_result(tests[index], match["passed"] is not None)
            for stream in (sys.stdout.buffer, log):
                stream.write(line)
                stream.flush()
            observer.on_tick()
    return ctest.returncode == 0
