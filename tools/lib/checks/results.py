"""Reads the results of ctest, and describes the tests that did not run."""

import collections
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from checks.suites import EXTENDED, SLOW, Test


@dataclass(frozen=True)
class Result:
    name: str
    is_skipped: bool = False
    has_failed: bool = False


def read_results(junit: Path) -> list[Result]:
    cases = [case.attrib for case in ElementTree.parse(junit).iter("testcase")]
    return [
        Result(case["name"], case["status"] in ("notrun", "disabled"), case["status"] == "fail")
        for case in cases
    ]


def describe_skipped(results: list[Result]) -> list[str]:
    counts = collections.Counter(result.name.split(".")[0] for result in results if result.is_skipped)
    return (
        ["skipped tests: " + ", ".join(f"{count} in {suite}" for suite, count in sorted(counts.items()))]
        if counts
        else []
    )


def describe_unselected(tests: Iterable[Test], results: list[Result]) -> list[str]:
    """`tests` has every test of the build."""
    selected = {result.name for result in results}
    slow, started = set(), set()
    omitted: dict[str, list[Test]] = collections.defaultdict(list)
    for test in tests:
        if test.name in selected:
            started.add(test.component)
        elif SLOW in test.labels:
            slow.add(test.name)
        else:
            omitted[test.component].append(test)
    partial = omitted.keys() & started
    extended = {
        component for component in partial if all(EXTENDED in test.labels for test in omitted[component])
    }
    parts = {
        "the tests of": omitted.keys() - started,
        "some tests of": partial - extended,
        "extended tests of": extended,
        "the slow tests": slow,
    }
    return [f"{title} {', '.join(sorted(names))}" for title, names in parts.items() if names]
