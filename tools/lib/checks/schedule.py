"""Tells ctest the order of the tests and the share of a CPU that each uses, so that tests which wait leave no CPU idle."""

import dataclasses

from checks.costs import Cost
from checks.suites import SLOW, Test

# ctest runs this many slots for each CPU. A test that only waits takes one, and a test that only computes takes
# SLOTS_OF_A_BUSY_TEST. The CPUs are therefore slightly overbooked, which covers the pauses of busy tests.
SLOTS_PER_CPU = 6
SLOTS_OF_A_BUSY_TEST = 4


def expected_cost(test: Test, known: dict[str, Cost]) -> Cost:
    """A test without a known cost is short, unless it is slow."""
    return known.get(test.name, Cost(200, 200) if SLOW in test.labels else Cost(0.1, 0.1))


def scheduled(test: Test, cost: Cost) -> Test:
    """ctest starts the tests with the highest COST first. A test's own COST and PROCESSORS, in whole CPUs, take precedence."""
    if "PROCESSORS" in test.properties:
        slots = test.properties["PROCESSORS"] * SLOTS_OF_A_BUSY_TEST
    else:
        # On a loaded machine, a busy test has a CPU for little more than half of its time.
        share = min(1.0, 1.5 * cost.cpu_seconds / max(cost.wall_seconds, 0.001))
        slots = max(1, round(share * SLOTS_OF_A_BUSY_TEST))
    return dataclasses.replace(test, properties={"COST": cost.wall_seconds, **test.properties, "PROCESSORS": slots})
