"""The tests that tests/register.cmake records, with their labels and the targets that they need."""

import re
from dataclasses import dataclass
from pathlib import Path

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
