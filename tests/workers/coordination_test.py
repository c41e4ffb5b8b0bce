"""Runs the cases of coordination.cpp."""

import unittest

from worker_case import WorkerCase

CASES = (
    "fair_waits",
    "promises",
    "concurrency_groups",
    "start_hook",
    "broadcasts",
    "queue_basics",
    "queue_loses_nothing",
    "semaphore_basics",
)


class Coordination(WorkerCase):
    program = "worker_coordination"

    def test_on_a_cluster(self) -> None:
        for case in (*CASES, "dead_holder"):
            with self.subTest(case):
                self.assertEqual(self.run_case(case), "")
        self.assertIn("misses 5 earlier calls of add", self.run_case("replacements"))

    def test_in_process(self) -> None:
        for case in CASES:
            with self.subTest(case):
                self.assertEqual(self.run_case(case, TEST_IN_PROCESS="1"), "")


if __name__ == "__main__":
    unittest.main()
