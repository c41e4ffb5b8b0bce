"""The steps of tools/test that need more than a shell. They pass files to each other through a scratch directory.

plan    writes the targets to build, the options of ctest, the base of the linters and whether the run counts as whole
report  prints the slowest tests, records the tests that did not run, and fails if none ran
passed  records the tested files, so that later runs check only what has changed since"""

import argparse
import functools
import re
import sys
from pathlib import Path

from checks import TOP, report_not_run
from checks.build_graph import Dependencies, Unit, read_units
from checks.changes import LAST_PASSED, VERIFIED_COMMIT, Repository
from checks.results import describe_skipped, describe_slowest, describe_unselected, read_results
from checks.selection import Filters, affected_components, affected_targets, neighbors, select_suites
from checks.suites import Suite, gtest_names, read_ctest_tests, read_suites

# ctest lists this test in place of the tests of a GoogleTest program that has not been built.
NOT_BUILT = "{}_NOT_BUILT"
# The options that are passed to ctest unchanged. ctest ignores the words that it does not know, so all others are refused.
CTEST_FLAGS = ("-V", "--verbose", "-VV", "--progress", "--schedule-random", "--stop-on-failure", "--rerun-failed")
CTEST_VALUES = ("-j", "--parallel", "--timeout", "--repeat", "--repeat-until-fail")


def regular_expression(text: str) -> str:
    try:
        re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"expected a regular expression, got {text!r}: {error}") from error
    return text


def with_value(option: str, value: str) -> list[str]:
    return [option, value]


def parse_filters(words: list[str]) -> tuple[Filters, list[str]]:
    """Returns the filters among the options of ctest, and the other options."""
    parser = argparse.ArgumentParser("tools/test", usage="tools/test --help", add_help=False, allow_abbrev=False)
    parser.add_argument("-R", "--tests-regex", dest="name", type=regular_expression)
    parser.add_argument("-E", "--exclude-regex", dest="excluded_name", type=regular_expression)
    parser.add_argument("-L", "--label-regex", dest="labels", type=regular_expression, action="append", default=[])
    parser.add_argument("-LE", "--label-exclude", dest="excluded_labels", type=regular_expression, action="append", default=[])
    parser.set_defaults(others=[])
    for flag in CTEST_FLAGS:
        parser.add_argument(flag, dest="others", action="append_const", const=[flag])
    for option in CTEST_VALUES:
        parser.add_argument(option, dest="others", action="append", type=functools.partial(with_value, option))
    known = vars(parser.parse_args(words))
    others = [word for group in known.pop("others") for word in group]
    return Filters(**known), others


def listed_tests(build: Path) -> dict[str, tuple[str, tuple[str, ...]]]:
    """Returns the program and the labels of each test that ctest knows."""
    tests = {}
    for test in read_ctest_tests(build):
        labels: list[str] = next((one["value"] for one in test.get("properties", []) if one["name"] == "LABELS"), [])
        tests[test["name"]] = (Path(test.get("command", [""])[0]).name, tuple(labels))
    return tests


class TestNames:
    """Finds the names of a suite's tests without building it."""

    def __init__(self, build: Path, units: list[Unit]) -> None:
        self.units = units
        self.listed = listed_tests(build)

    def __call__(self, suite: Suite) -> set[str]:
        if not suite.is_gtest:
            return {suite.name}
        program = suite.needs[0]
        listed = {name for name, entry in self.listed.items() if entry == (program, suite.labels)}
        text = "".join((TOP / name).read_text() for unit in self.units if unit.target == program for name in unit.sources)
        return listed | {suite.name + name for name in gtest_names(text)} | {NOT_BUILT.format(program)}


def write_lines(path: Path, lines: list[str]) -> None:
    path.write_text("".join(f"{line}\n" for line in lines))


def plan(options: argparse.Namespace, words: list[str]) -> None:
    filters, others = parse_filters(words)
    if "--rerun-failed" in others:  # ctest would ignore the filters, or run every test.
        if filters != Filters() or options.tier != "default":
            sys.exit("test: --rerun-failed cannot be combined with --changed, --all, -R, -E, -L or -LE")
        if not (options.build / "Testing/Temporary/LastTestsFailed.log").exists():
            sys.exit("test: --rerun-failed found no failed test in this build directory")
    is_whole = filters == Filters() and not {"--rerun-failed", "--repeat"}.intersection(others)
    repository = Repository(TOP)
    tree = repository.snapshot()
    suites, units = read_suites(options.build), read_units(TOP, options.build)
    targets = {"all"} if filters == Filters() else set()
    if options.tier != "all" and not filters.requests_slow():
        filters.exclude_slow()
    if options.tier == "changed":
        base, description = (options.since, options.since) if options.since else repository.base_of_changes(options.build)
        if base is not None and repository.resolve(base) is None:
            sys.exit(f"test: --since must name a commit of this clone, got {base!r}")
        changed = repository.changed(base, tree)
        if not changed:
            sys.exit(f"test: nothing was tested, because no file has changed since {description}; use --since COMMIT or omit --changed")
        files = repository.files(tree)
        affected = Dependencies(TOP, files | changed).with_dependents(changed)
        affected.update(*(neighbors(name, units) for name in changed - files if name.endswith(".cpp")))
        components = affected_components(affected, units, suites)
        print(f"== files changed since {description}: {len(changed)}; components: {', '.join(sorted(components))}")
        filters.require_one_of(components)
        targets = affected_targets(affected, units)
        write_lines(options.scratch / "lint_options", ["--since", base] if base else ["--all"])
    selected = select_suites(suites, filters, TestNames(options.build, units))
    if not selected:
        labels = ", ".join(sorted({label for suite in suites for label in suite.labels}))
        sys.exit(
            f"test: no test matches {' '.join(words)}. The labels are {labels}, and a test must match every -L. Slow tests need "
            "--all, -R or -L slow. The parameters of a GoogleTest test are known only after its program has been built."
        )
    targets.update(*(suite.needs for suite in selected))
    write_lines(options.scratch / "targets", ["all"] if "all" in targets else sorted(targets))
    write_lines(options.scratch / "ctest_options", filters.ctest_options() + others)
    write_lines(options.scratch / "tree", [tree])
    write_lines(options.scratch / "is_whole", ["yes" if is_whole else "no"])


def report(options: argparse.Namespace) -> None:
    results = read_results(options.scratch / "results.xml")
    print("== slowest tests", *describe_slowest(results), sep="\n")
    suites, listed = read_suites(options.build), listed_tests(options.build)
    # ctest sorts the labels, so the component of a test comes from the suites.
    tests = [(suite.name, suite.labels) for suite in suites if not suite.is_gtest]
    scripts = {name for name, _ in tests}
    tests += [(name, labels) for name, (_, labels) in listed.items() if labels and name not in scripts]
    tests += [(name, suite.labels) for suite in suites if suite.is_gtest and (name := NOT_BUILT.format(suite.needs[0])) in listed]
    for part in describe_unselected(tests, results) + describe_skipped(results):
        report_not_run(part)
    if all(result.is_skipped for result in results):
        sys.exit("test: no test ran, because the selected tests were skipped or no longer exist")


def passed(options: argparse.Namespace) -> None:
    tree = (options.scratch / "tree").read_text().strip()
    if Repository(TOP).snapshot() != tree:
        print("== this run is not recorded as passed, because files were changed while it ran")
        return
    write_lines(options.build / LAST_PASSED, [tree])
    if options.tier != "all":
        return
    if Repository(TOP).record_verified(tree):
        print(f"== {VERIFIED_COMMIT} now names HEAD; commit that file")
    else:
        print(f"== {VERIFIED_COMMIT} is unchanged, because the tested files differ from HEAD")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("step", choices=("plan", "report", "passed"))
    parser.add_argument("build", type=lambda text: Path(text).resolve())
    parser.add_argument("scratch", type=Path)
    parser.add_argument("tier", choices=("changed", "default", "all"))
    parser.add_argument("since", help="base of the tier `changed`, or an empty string")
    options = parser.parse_args(sys.argv[1:6])
    if options.step == "plan":
        plan(options, sys.argv[6:])
    elif options.step == "report":
        report(options)
    else:
        passed(options)


if __name__ == "__main__":
    main()
