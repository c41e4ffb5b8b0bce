"""The steps of tools/test that need more than a shell. They pass files to each other through a scratch directory.

plan    writes the targets to build, the base of the linters and whether the run counts as whole
run     runs the tests, prints their costs and records those that did not run; the exit status is 1 if any failed
passed  records the tested files, so that later runs check only what has changed since

The tiers are `quick`, which is the default, `full`, which adds the extended tests, and those of the options of tools/test."""

import argparse
import dataclasses
import functools
import json
import re
import signal
import sys
from pathlib import Path

from checks import TOP, report_not_run
from checks.build_graph import Dependencies, Unit, read_units
from checks.changes import LAST_PASSED, LINTED_COMMIT, QUICK_PASSED, VERIFIED_COMMIT, Repository
from checks.proofs import proof_tests
from checks.selection import (
    Filters,
    affected_components,
    affected_files,
    affected_targets,
    components_for_ci,
    select_suites,
)
from checks.suites import NOT_BUILT, Suite, gtest_names, read_suites, read_tests
from checks.test_run import LAST_FAILED, METER, Plan, run_tests

# The options that are passed to ctest unchanged. ctest ignores the words that it does not know, so all others are refused.
CTEST_FLAGS = (
    "-V",
    "--verbose",
    "-VV",
    "--progress",
    "--schedule-random",
    "--stop-on-failure",
    "--rerun-failed",
)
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
    parser = argparse.ArgumentParser(
        "tools/test", usage="tools/test --help", add_help=False, allow_abbrev=False
    )
    parser.add_argument("-R", "--tests-regex", dest="name", type=regular_expression)
    parser.add_argument("-E", "--exclude-regex", dest="excluded_name", type=regular_expression)
    parser.add_argument(
        "-L", "--label-regex", dest="labels", type=regular_expression, action="append", default=[]
    )
    parser.add_argument(
        "-LE", "--label-exclude", dest="excluded_labels", type=regular_expression, action="append", default=[]
    )
    parser.set_defaults(others=[])
    for flag in CTEST_FLAGS:
        parser.add_argument(flag, dest="others", action="append_const", const=[flag])
    for option in CTEST_VALUES:
        parser.add_argument(
            option, dest="others", action="append", type=functools.partial(with_value, option)
        )
    known = vars(parser.parse_args(words))
    others = [word for group in known.pop("others") for word in group]
    return Filters(**known), others


class TestNames:
    """Finds the names of a suite's tests without building it."""

    def __init__(self, build: Path, units: list[Unit]) -> None:
        self.build, self.units = build, units

    @functools.cached_property
    def listed(self) -> dict[Suite, set[str]]:
        return {
            suite: {test.name for test in tests}
            for suite, tests in read_tests(self.build, read_suites(self.build)).items()
        }

    def __call__(self, suite: Suite) -> set[str]:
        if not suite.is_gtest:
            return {suite.name}
        program = suite.needs[0]
        text = "".join(
            (TOP / name).read_text() for unit in self.units if unit.target == program for name in unit.sources
        )
        defined = {suite.name + name for name in gtest_names(text) if suite.has_gtest(name)}
        return self.listed[suite] | defined | {NOT_BUILT.format(program)}


def write_lines(path: Path, lines: list[str]) -> None:
    path.write_text("".join(f"{line}\n" for line in lines))


def failed_tests(build: Path) -> Filters:
    names = (build / LAST_FAILED).read_text().splitlines() if (build / LAST_FAILED).exists() else []
    if not names:
        sys.exit("test: --rerun-failed found no failed test in this build directory")
    if proofs := sorted({test.name for test in proof_tests(build)}.intersection(names)):
        sys.exit(
            f"test: --rerun-failed cannot run {', '.join(proofs)}; repeat --all, which skips the tests that have passed"
        )
    return Filters(f"^({'|'.join(map(re.escape, names))})$")


def scope_of_changes(
    options: argparse.Namespace, tree: str, units: list[Unit], suites: list[Suite]
) -> tuple[set[str], set[str]]:
    """Returns the components and the targets that the changes affect, and writes the options of the linters."""
    repository = Repository(TOP)
    if options.since:
        base, description = options.since, options.since
        if repository.resolve(base) is None:
            sys.exit(f"test: --since must name a commit of this clone, got {base!r}")
    elif options.tier == "remaining":
        base = repository.verified_commit()
        description = (
            f"the verified commit {base[:8]}"
            if base
            else "the first commit, because this clone lacks the verified one"
        )
    else:
        base, description = repository.base_of_changes(options.build)
    changed, files = repository.changed(base, tree), repository.files(tree)
    if not changed and options.tier == "changed":
        sys.exit(
            f"test: nothing was tested, because no file has changed since {description}; use --since COMMIT or omit --changed"
        )
    dependencies = Dependencies(TOP, files | changed)
    affected = affected_files(changed, files, dependencies, units)
    if options.tier == "remaining":
        components = components_for_ci(changed, files, dependencies, units, suites)
    else:
        components = affected_components(affected, units, suites)
    print(
        f"== files changed since {description}: {len(changed)}; components: {', '.join(sorted(components))}"
    )
    lint_base = repository.linted_commit() if options.tier == "remaining" and not options.since else base
    write_lines(options.scratch / "lint_options", ["--since", lint_base] if lint_base else ["--all"])
    is_everything = components >= {suite.labels[0] for suite in suites}
    return components, {"all"} if is_everything else affected_targets(affected, units)


def plan(options: argparse.Namespace, words: list[str]) -> None:
    filters, others = parse_filters(words)
    if "--rerun-failed" in others:
        if filters != Filters() or options.tier not in ("quick", "full"):
            sys.exit(
                "test: --rerun-failed cannot be combined with --changed, --remaining, --all, -R, -E, -L or -LE"
            )
        others.remove("--rerun-failed")
        filters = failed_tests(options.build)
    is_filtered = filters != Filters()
    is_whole = not is_filtered and not {"--repeat", "--repeat-until-fail"}.intersection(others)
    stamp, tree = Repository(TOP).stamp(), Repository(TOP).snapshot()
    suites, units = read_suites(options.build), read_units(TOP, options.build)
    targets = {"all"} if options.tier in ("full", "all") and not is_filtered else set()
    filters.restrict_to_tier(options.tier)
    if options.tier in ("changed", "remaining"):
        components, targets = scope_of_changes(options, tree, units, suites)
        filters.require_one_of(components)
    selected = select_suites(suites, filters, TestNames(options.build, units))
    if not selected and (is_filtered or options.tier != "remaining"):
        labels = ", ".join(sorted({label for suite in suites for label in suite.labels}))
        sys.exit(
            f"test: no test matches {' '.join(words)}. The labels are {labels}, and a test must match every -L. Slow tests need "
            "--all, -R or -L slow. The parameters of a GoogleTest test are known only after its program has been built."
        )
    targets.update([METER], *(suite.needs for suite in selected))
    write_lines(options.scratch / "targets", ["all"] if "all" in targets else sorted(targets))
    write_lines(options.scratch / "is_whole", ["yes" if is_whole else "no"])
    (options.scratch / "plan").write_text(
        json.dumps(dataclasses.asdict(Plan(options.tier, tree, stamp, is_whole, filters, others)))
    )


def read_plan(scratch: Path) -> Plan:
    fields = json.loads((scratch / "plan").read_text())
    return Plan(**fields | {"filters": Filters(**fields["filters"])})


def passed(options: argparse.Namespace) -> None:
    planned, repository = read_plan(options.scratch), Repository(TOP)
    if planned.have_files_changed():
        report_not_run("any test of the changes that were made during the run")
        return
    tree = planned.tree
    if options.tier == "quick":
        write_lines(options.build / QUICK_PASSED, [tree])
    elif options.tier != "remaining" or repository.read_revision(options.build / QUICK_PASSED) == tree:
        write_lines(options.build / LAST_PASSED, [tree])
    if options.tier != "all":
        return
    if repository.record_verified(tree):
        print(f"== {VERIFIED_COMMIT} and {LINTED_COMMIT} now name HEAD; commit these files")
    else:
        print(f"== {VERIFIED_COMMIT} is unchanged, because the tested files differ from HEAD")


def main() -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("step", choices=("plan", "run", "passed"))
    parser.add_argument("build", type=lambda text: Path(text).resolve())
    parser.add_argument("scratch", type=Path)
    parser.add_argument("tier", choices=("quick", "remaining", "changed", "full", "all"))
    parser.add_argument("since", help="base of the tiers `changed` and `remaining`, or an empty string")
    options = parser.parse_args(sys.argv[1:6])
    if options.step == "plan":
        plan(options, sys.argv[6:])
    elif options.step == "run":
        record_budget = sys.argv[6:] == ["--record-budget"]
        sys.exit(
            0 if run_tests(read_plan(options.scratch), options.build, options.scratch, record_budget) else 1
        )
    else:
        passed(options)


if __name__ == "__main__":
    main()
