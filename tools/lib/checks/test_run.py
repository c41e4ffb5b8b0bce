"""The step of tools/test that runs the selected tests, continues a long check, and reports what they cost."""

import os
import shutil
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from checks import TOP, costs, report_not_run
from checks.changes import Repository
from checks.ctest_run import run_ctest, write_test_file
from checks.progress import PassedTests, describe_progress, remaining_seconds
from checks.proofs import ECOSYSTEM, proof_tests
from checks.results import Result, describe_skipped, describe_unselected, read_results
from checks.schedule import SLOTS_PER_CPU, expected_cost, scheduled
from checks.selection import Filters
from checks.suites import Test, read_suites, read_tests

METER = "cpu_meter"
# In a build directory: the tests that failed in the last run, those that a long check has passed, and what these left out.
LAST_FAILED = "last_failed"
PASSED_TESTS = "passed_tests"
LEFT_OUT = "left_out"
# In the scratch directory, this file tells tools/test that the run cannot verify the commit.
INCOMPLETE = "incomplete"

TREE_CHECK_SECONDS = 5
PROGRESS_SECONDS = 30
# These variables do not change what a test checks.
NEUTRAL_VARIABLES = ("TROUPE_JOBS", "TROUPE_NOT_RUN")


@dataclass(frozen=True)
class Plan:
    tier: str
    tree: str  # The snapshot of the files before the build.
    stamp: str  # Their stamp at that time.
    is_whole: bool
    filters: Filters
    ctest_options: list[str]

    @property
    def is_long_check(self) -> bool:
        return self.is_whole and self.tier in ("full", "all")

    def have_files_changed(self) -> bool:
        return Repository(TOP).stamp() != self.stamp


class Watcher:
    """Shows the progress of a run, and keeps the record of a long check for as long as no file changes."""

    def __init__(
        self, plan: Plan, record: PassedTests | None, durations: dict[str, float], earlier: int, parallel: int
    ) -> None:
        self.plan, self.record, self.earlier, self.parallel = plan, record, earlier, parallel
        self.waiting, self.count, self.whole = dict(durations), len(durations), sum(durations.values())
        self.passed = 0
        self.started = time.monotonic()
        self.next_check = self.next_report = self.started

    def on_result(self, test: Test, has_passed: bool) -> None:
        if self.waiting.pop(test.name, None) is not None and has_passed:
            self.passed += 1
            if self.record:
                self.record.add(test.name)

    def on_tick(self) -> None:
        now = time.monotonic()
        if now >= self.next_check:
            self.next_check = now + TREE_CHECK_SECONDS
            self.check_tree()
        if now >= self.next_report and self.waiting:
            self.next_report = now + PROGRESS_SECONDS
            remaining = sum(self.waiting.values())
            left = remaining_seconds(self.whole - remaining, remaining, now - self.started, self.parallel)
            print(describe_progress(self.earlier + self.passed, self.earlier + self.count, left), flush=True)

    def check_tree(self) -> None:
        if self.record and self.record.is_recording and self.plan.have_files_changed():
            print(
                "== files have changed since this run began, so the next run starts from the beginning",
                flush=True,
            )
            self.record.discard()


def open_record(plan: Plan, build: Path) -> PassedTests | None:
    if plan.have_files_changed():
        print("== this run neither reuses nor records results, because files were changed during the build")
        return None
    settings = {
        name: value
        for name, value in os.environ.items()
        if name.startswith("TROUPE_") or name.endswith("SAN_OPTIONS")
    }
    record = PassedTests(
        build / PASSED_TESTS,
        plan.tree,
        {name: settings[name] for name in settings.keys() - NEUTRAL_VARIABLES},
    )
    if record.earlier:
        print(
            f"== continuing: {len(record.earlier)} tests have passed with these files; delete {record.path} to run them again"
        )
    elif record.is_outdated:
        print("== starting from the beginning, because files or settings have changed since the last run")
    if not record.earlier:
        (build / LEFT_OUT).write_text("")
    return record


def left_out_file(build: Path, scratch: Path, record: PassedTests | None) -> Path:
    """Returns the file in which tests name what they leave out. That of a long check lasts as long as its record."""
    path = (build if record else scratch) / LEFT_OUT
    path.touch()
    return path


def execute(
    plan: Plan, tests: list[Test], build: Path, scratch: Path, record: PassedTests | None
) -> tuple[bool, list[Result]]:
    """Returns whether ctest succeeded, and its results."""
    cpus = int(os.environ["TROUPE_JOBS"])
    recorded = costs.read_costs(TOP / costs.DURATIONS)
    known = recorded | costs.read_costs(build / costs.MEASURED)
    costs.write_costs(
        build / costs.MEASURED, costs.read_costs(build / costs.MEASURED)
    )  # This drops the outdated lines.
    if not {"-j", "--parallel"}.intersection(plan.ctest_options):
        tests = [scheduled(test, recorded, known, is_optimized=build.name == "release") for test in tests]
    write_test_file(scratch, tests, [str(build / "bin" / METER), str(build / costs.MEASURED)])
    durations = {test.name: expected_cost(test, known).wall_seconds for test in tests}
    watcher = Watcher(plan, record, durations, len(record.earlier) if record else 0, 2 * cpus)
    junit = scratch / "results.xml"
    options = ["-j", str(cpus * SLOTS_PER_CPU), "--output-junit", str(junit), *plan.ctest_options]
    succeeded = run_ctest(
        scratch, tests, options, {"TROUPE_NOT_RUN": str(left_out_file(build, scratch, record))}, watcher
    )
    watcher.check_tree()
    if not junit.exists():
        sys.exit("test: ctest ended without results")
    shutil.copy(junit, build)
    return succeeded, read_results(junit)


def report_costs(plan: Plan, tests: list[Test], build: Path, record_budget: bool) -> None:
    measured = costs.read_costs(build / costs.MEASURED)
    print(*costs.describe_costs(tests, measured), sep="\n")
    totals = costs.totals_by_component(tests, measured)
    if record_budget:
        costs.write_budget(TOP / costs.BUDGET, totals)
        existing = {test.name for found in read_tests(build, read_suites(build)).values() for test in found}
        known = costs.read_costs(TOP / costs.DURATIONS) | measured
        costs.write_durations(TOP / costs.DURATIONS, {name: known[name] for name in known.keys() & existing})
        print(f"== wrote {costs.BUDGET} and {costs.DURATIONS}")
    elif plan.tier == "quick" and plan.is_whole and build.name == "release":
        for warning in costs.budget_warnings(totals, costs.read_budget(TOP / costs.BUDGET)):
            print(
                f"== warning: {warning}; move tests to the extended tier, or accept the growth with --record-budget"
            )


def run_tests(plan: Plan, build: Path, scratch: Path, record_budget: bool) -> bool:
    """Returns whether the selected tests have passed, now or in an earlier part of the same long check."""
    every_test = [test for tests in read_tests(build, read_suites(build)).values() for test in tests]
    if plan.tier == "all" and plan.is_whole:
        every_test += proof_tests(build)
    selected = list({test.name: test for test in every_test if plan.filters.accepts(test)}.values())
    record = open_record(plan, build) if plan.is_long_check else None
    earlier = record.earlier if record else set()
    succeeded = True
    results: list[Result] = []
    if waiting := [test for test in selected if test.name not in earlier]:
        succeeded, results = execute(plan, waiting, build, scratch, record)
    (build / LAST_FAILED).write_text("".join(f"{result.name}\n" for result in results if result.has_failed))
    results += [Result(name) for name in earlier]
    finished = {result.name for result in results}
    report_costs(
        plan, [test for test in selected if test.name in finished], build, record_budget and succeeded
    )
    left_out = dict.fromkeys(left_out_file(build, scratch, record).read_text().splitlines())
    for part in [*describe_unselected(every_test, results), *describe_skipped(results), *left_out]:
        report_not_run(part)
    may_be_empty = plan.tier == "remaining" and plan.is_whole
    if all(result.is_skipped for result in results) and not may_be_empty:
        sys.exit("test: no test ran, because the selected tests were skipped or no longer exist")
    skipped = {result.name for result in results if result.is_skipped}
    if any(test.component == ECOSYSTEM and test.name in skipped for test in selected):
        print(
            "== the ecosystem tests were skipped, because PyPI is unreachable; the same command continues with them"
        )
        (scratch / INCOMPLETE).touch()
    elif succeeded and record:
        record.discard()
    return succeeded
