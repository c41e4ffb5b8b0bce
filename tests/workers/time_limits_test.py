"""Waits that end at a time limit of the runtime. The programs run together, because each takes 5 to 11 s."""

import unittest

from support.processes import wait_for_output
from worker_case import WorkerCase


class TimeLimits(WorkerCase):
    program = "worker_lifecycle"

    def test_time_limits(self) -> None:
        paused = self.start_case("pause")
        hung = self.start_case("hang", TEST_IN_PROCESS="1")
        hung_at_exit = self.start_case("hang_at_exit")
        stalled = self.start_case("stall")
        with self.subTest("a concurrent actor whose slots all wait"):
            wait_for_output(stalled, r"all slots of actor \S+ \(Subject\) have been waiting in wait for 10 s")
            (self.work / "warned").touch()
            self.finish(stalled)
        with self.subTest("code that hangs with in_process()"):
            self.assertRegex(self.finish(hung), r"Subject::run_forever of actor \S+ has not returned")
            self.assertIn("the function hang_in_task has not returned", hung.output())
        with self.subTest("an exit handler that hangs"):
            self.assertIn("exit handlers have not finished within 5 s", self.finish(hung_at_exit))
        with self.subTest("a paused driver"):
            self.finish(paused)


if __name__ == "__main__":
    unittest.main()
