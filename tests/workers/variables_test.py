"""Runs the cases of variables.cpp."""

import unittest

from worker_case import WorkerCase


class Variables(WorkerCase):
    program = "worker_variables"

    def test_children_and_restarts_inherit_variables(self) -> None:
        self.run_case("inheritance")

    def test_what_cannot_be_honored_is_refused(self) -> None:
        self.run_case("refusals")
        self.run_case("in_process", TEST_IN_PROCESS="1")


if __name__ == "__main__":
    unittest.main()
