"""The tests that tests/register.cmake records, with their labels and the targets that they need."""

import fnmatch
import json
import re
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

# The labels of the tests that the quick tier leaves out. CI runs the extended tests, and only `--all` runs the slow ones.
EXTENDED = "extended"
SLOW = "slow"
# ctest lists this test in place of the tests of a GoogleTest program that has not been built.
NOT_BUILT = "{}_NOT_BUILT"
TEST_MACRO = re.compile(r"^(TEST|TEST_F|TEST_P|TYPED_TEST)\(\s*(\w+),\s*(\w+)", re.MULTILINE)
INSTANTIATION = re.compile(r"^INSTANTIATE_TEST_SUITE_P\(\s*(\w*),\s*(\w+)", re.MULTILINE)


@dataclass(frozen=True)
class Suite:
    """One test of ctest, or the tests of a GoogleTest program that match a filter."""

    name: str  # For a GoogleTest program, the prefix of its tests' names.
    labels: tuple[str, ...]  # The first is the component.
    needs: tuple[str, ...]  # For a GoogleTest program, the first is the program.
    gtest_filter: str = ""  # Empty unless the suite belongs to a GoogleTest program.

    @property
    def is_gtest(self) -> bool:
        return bool(self.gtest_filter)

    def has_gtest(self, name: str) -> bool:
        """`name` is the name that GoogleTest uses, without the suite's prefix."""
        included, _, excluded = self.gtest_filter.partition("-")

        def matches(patterns: str) -> bool:
            return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns.split(":"))

        return matches(included or "*") and not matches(excluded)


@dataclass(frozen=True)
class Test:
    name: str
    labels: tuple[str, ...]  # The first is the component.
    command: tuple[str, ...] = ()  # Empty if the program has not been built.
    properties: dict[str, Any] = field(default_factory=dict, compare=False)  # Those of ctest.

    @property
    def component(self) -> str:
        return self.labels[0]


def read_suites(build: Path) -> list[Suite]:
    suites = []
    for line in (build / "tests.tsv").read_text().splitlines():
        name, labels, needs, gtest_filter = line.split("\t")
        suites.append(
            Suite(name, tuple(labels.split(";")), tuple(filter(None, needs.split(";"))), gtest_filter)
        )
    return suites


def read_tests(build: Path, suites: list[Suite]) -> dict[Suite, list[Test]]:
    """Returns the tests of each suite. A GoogleTest program that has not been built has one test, which fails."""
    scripts = {suite.name: suite for suite in suites if not suite.is_gtest}
    programs = [suite for suite in suites if suite.is_gtest]
    tests: dict[Suite, list[Test]] = {suite: [] for suite in suites}
    commands: dict[str, tuple[str, ...]] = {}
    for entry in read_ctest_tests(build):
        name, command = entry["name"], tuple(entry.get("command", ()))
        if commands.setdefault(name, command) != command:
            sys.exit(f"test: the name of a test must be unique, but two have the name {name}")
        if name in scripts:
            owners = [scripts[name]]
        elif command and not any(word.startswith("--gtest_filter=") for word in command):
            sys.exit(f"test: {name} must be registered with a function of tests/register.cmake")
        elif len(command) < 2:
            owners = [suite for suite in programs if name == NOT_BUILT.format(suite.needs[0])]
        else:
            program, own_name = Path(command[0]).name, command[1].removeprefix("--gtest_filter=")
            candidates = [
                suite for suite in programs if suite.needs[0] == program and name.startswith(suite.name)
            ]
            # A program may be registered twice, with and without a prefix.
            owners = sorted(
                (suite for suite in candidates if suite.has_gtest(own_name)),
                key=lambda suite: len(suite.name),
            )[-1:]
        properties = {one["name"]: one["value"] for one in entry.get("properties", [])}
        for suite in owners:
            if (test := Test(name, suite.labels, command, properties)) not in tests[suite]:
                tests[suite].append(test)
    return tests


def read_ctest_tests(build: Path) -> list[dict[str, Any]]:
    """Returns ctest's description of each test that it knows."""
    listing = subprocess.run(
        ["ctest", "--test-dir", str(build), "--show-only=json-v1"], stdout=subprocess.PIPE, check=True
    ).stdout
    return list(json.loads(listing[listing.index(b"{") :])["tests"])


def gtest_names(text: str) -> set[str]:
    """Returns the tests that C++ sources define. The names of parameterized tests lack their parameters."""
    prefixes: dict[str, list[str]] = {}
    for prefix, suite in INSTANTIATION.findall(text):
        prefixes.setdefault(suite, []).append(f"{prefix}/" if prefix else "")
    names = set()
    for macro, suite, test in TEST_MACRO.findall(text):
        if macro == "TEST_P":
            names |= {f"{prefix}{suite}.{test}/" for prefix in prefixes.get(suite, ())}
        else:
            names.add(f"{suite}.{test}")
    return names
