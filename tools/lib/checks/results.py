"""Reads the results of ctest, and describes the slowest tests and those that did not run."""

import collections
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from checks.suites import SLOW


@dataclass(frozen=True)
class Result:
    name: str
    seconds: float
    is_skipped: bool


def read_results(junit: Path) -> list[Result]:
    cases = ElementTree.parse(junit).iter("testcase")
    return [Result(case.attrib["name"], float(case.attrib["time"]), case.attrib["status"] in ("notrun", "disabled")) for case in cases]


def describe_slowest(results: list[Result], count: int = 10) -> list[str]:
    slowest = sorted(results, key=lambda result: result.seconds, reverse=True)[:count]
    return [f"{result.seconds:7.1f} s  {result.name}" for result in slowest]


def describe_skipped(results: list[Result]) -> list[str]:
    counts = collections.Counter(result.name.split(".")[0] for result in results if result.is_skipped)
    return ["skipped tests: " + ", ".join(f"{count} in {suite}" for suite, count in sorted(counts.items()))] if counts else []


def describe_unselected(tests: Iterable[tuple[str, tuple[str, ...]]], results: list[Result]) -> list[str]:
    """`tests` has the name and the labels of every test."""
    selected = {result.name for result in results}
    slow, started, omitted = [], set(), set()
    for name, labels in tests:
        if name in selected:
            started.add(labels[0])
        elif SLOW in labels:
            slow.append(name)
        else:
            omitted.add(labels[0])
    parts = {"the tests of": omitted - started, "some tests of": omitted & started, "the slow tests": set(slow)}
    return [f"{title} {', '.join(sorted(names))}" for title, names in parts.items() if names]
