"""The tests that tests/register.cmake records, with their labels and the targets that they need."""

import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

SLOW = "slow"
TEST_MACRO = re.compile(r"^(TEST|TEST_F|TEST_P|TYPED_TEST)\(\s*(\w+),\s*(\w+)", re.MULTILINE)
INSTANTIATION = re.compile(r"^INSTANTIATE_TEST_SUITE_P\(\s*(\w*),\s*(\w+)", re.MULTILINE)


@dataclass(frozen=True)
class Suite:
    """One test of ctest, or the tests of a GoogleTest program that have the same label."""

    name: str  # For a GoogleTest program, the prefix of its tests' names.
    labels: tuple[str, ...]  # The first is the component.
    needs: tuple[str, ...]  # For a GoogleTest program, the first is the program.
    is_gtest: bool = False


def read_suites(build: Path) -> list[Suite]:
    suites = []
    for line in (build / "tests.tsv").read_text().splitlines():
        kind, name, labels, needs = line.split("\t")
        suites.append(Suite(name, tuple(labels.split(";")), tuple(filter(None, needs.split(";"))), kind == "gtest"))
    return suites


def read_ctest_tests(build: Path) -> list[dict[str, Any]]:
    """Returns ctest's description of each test that it knows."""
    listing = subprocess.run(["ctest", "--test-dir", str(build), "--show-only=json-v1"], stdout=subprocess.PIPE, check=True).stdout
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
