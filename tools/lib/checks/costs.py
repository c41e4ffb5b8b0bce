"""What tests cost: the files of measured times, the totals that a run prints, and the budget of the quick tier."""

import collections
import statistics
from dataclasses import dataclass
from pathlib import Path

from checks.suites import Test

# Each component's share of the CPU time of the quick tier.
BUDGET = "tests/budget.tsv"
# The times of the long tests on an idle machine.
DURATIONS = "tests/durations.tsv"
# In a build directory: the latest times of each test.
MEASURED = "costs.tsv"

ALLOWED_GROWTH = 1.25
# The time of a small component varies by more than a quarter between runs, so growth by less than this share is ignored.
NOISE_SHARE = 0.01
LONG_TEST_SECONDS = 3


@dataclass(frozen=True)
class Cost:
    cpu_seconds: float
    wall_seconds: float


def read_rows(path: Path) -> list[list[str]]:
    lines = path.read_text().splitlines() if path.exists() else []
    return [line.split("\t", 2) for line in lines if line and not line.startswith("#")]


def read_costs(path: Path) -> dict[str, Cost]:
    """Reads the format of cpu_meter. The last line of a test counts."""
    return {name: Cost(float(cpu), float(wall)) for cpu, wall, name in read_rows(path)}


def write_costs(path: Path, costs: dict[str, Cost], heading: str = "") -> None:
    rows = [f"{cost.cpu_seconds:g}\t{cost.wall_seconds:g}\t{name}\n" for name, cost in sorted(costs.items())]
    path.write_text(heading + "".join(rows))


def write_durations(path: Path, costs: dict[str, Cost]) -> None:
    long_tests = {name: cost for name, cost in costs.items() if cost.wall_seconds >= LONG_TEST_SECONDS}
    rounded = {
        name: Cost(round(cost.cpu_seconds), round(cost.wall_seconds)) for name, cost in long_tests.items()
    }
    write_costs(
        path,
        rounded,
        "# CPU and wall seconds, by which a run schedules its tests. `tools/test --record-budget` writes this file.\n",
    )


def totals_by_component(tests: list[Test], costs: dict[str, Cost]) -> dict[str, float]:
    totals: dict[str, float] = collections.defaultdict(float)
    for test in tests:
        if test.name in costs:
            totals[test.component] += costs[test.name].cpu_seconds
    return dict(totals)


def describe_costs(tests: list[Test], costs: dict[str, Cost], count: int = 10) -> list[str]:
    totals = totals_by_component(tests, costs)
    whole = sum(totals.values())
    lines = [f"== CPU time by component, including child processes ({whole:.0f} s in all)"]
    for component, seconds in sorted(totals.items(), key=lambda item: -item[1]):
        lines.append(f"{seconds:8.1f} s {seconds / (whole or 1):6.1%}  {component}")
    lines.append("== most expensive tests (CPU time, wall time)")
    names = sorted(
        (test.name for test in tests if test.name in costs), key=lambda name: -costs[name].cpu_seconds
    )
    return lines + [
        f"{costs[name].cpu_seconds:8.1f} s {costs[name].wall_seconds:7.1f} s  {name}"
        for name in names[:count]
    ]


def read_budget(path: Path) -> dict[str, float]:
    return {component: float(share.removesuffix("%")) / 100 for component, share in read_rows(path)}


def write_budget(path: Path, totals: dict[str, float]) -> None:
    heading = "# Each component's share of the CPU time of `tools/test`. `tools/test --record-budget` writes this file.\n"
    whole = sum(totals.values())
    path.write_text(
        heading
        + "".join(f"{component}\t{seconds / whole:.2%}\n" for component, seconds in sorted(totals.items()))
    )


def budget_warnings(totals: dict[str, float], budget: dict[str, float]) -> list[str]:
    """Returns a warning for each component that has grown by more than a quarter, or that the budget lacks.

    A component that grows also enlarges the whole, which would hide part of its growth. Each component's time and share
    therefore predict a whole, and the median of these predictions stands for the unchanged tier on this machine."""
    predictions = [
        seconds / budget[component]
        for component, seconds in totals.items()
        if budget.get(component, 0) >= NOISE_SHARE
    ]
    whole = statistics.median(predictions or [sum(totals.values())])
    warnings = []
    for component, seconds in sorted(totals.items()):
        expected = budget.get(component, 0) * whole
        if component not in budget:
            warnings.append(f"{component} used {seconds:.0f} CPU seconds, and has no share in {BUDGET}")
        elif seconds > ALLOWED_GROWTH * expected and seconds - expected > NOISE_SHARE * whole:
            warnings.append(
                f"{component} used {seconds:.0f} CPU seconds, but its share of {budget[component]:.1%} in {BUDGET} is {expected:.0f}"
            )
    return warnings
