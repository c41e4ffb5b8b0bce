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


def scheduled(test: Test, recorded: dict[str, Cost], latest: dict[str, Cost], is_optimized: bool) -> Test:
    """ctest starts the tests with the highest COST first. A test's own COST and PROCESSORS, in whole CPUs, take precedence.

    The slots come from the costs that were `recorded` on an idle machine, because under load every test seems to wait."""
    if "PROCESSORS" in test.properties:
        slots = test.properties["PROCESSORS"] * SLOTS_OF_A_BUSY_TEST
    else:
        cost = expected_cost(test, recorded)
        # Beside other tests, a busy one has a CPU for little more than half of its time.
        share = 1.5 * cost.cpu_seconds / cost.wall_seconds
        slots = max(1, round(share * SLOTS_OF_A_BUSY_TEST))
        slots = min(slots if is_optimized else 2 * slots, SLOTS_OF_A_BUSY_TEST)
    properties = {"COST": expected_cost(test, latest).wall_seconds, **test.properties, "PROCESSORS": slots}
    return dataclasses.replace(test, properties=properties)
