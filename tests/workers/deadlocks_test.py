"""Deadlocks of C++ programs that only the head can see. The cases run together, because each takes about 10 s."""

import unittest

from support.cluster import ClusterCase


class Deadlocks(ClusterCase):
    def test_deadlocks_are_broken_unless_a_timer_may_end_them(self):
        self.start_head("--deadlock-timeout", "2s")
        self.start_node("--resource", "gang=1", "--resource", "timer=1")
        with_timer = self.start("worker_deadlocks", "timer")
        programs = {case: self.start("worker_deadlocks", case) for case in ("any", "thread", "slots", "gang")}
        for case, program in programs.items():
            with self.subTest(case):
                self.assertRegex(self.finish(program), r"deadlock: .* waits for .* fails after 2s")
        (self.work / "go").touch()
        self.assertNotIn("deadlock:", self.finish(with_timer))


if __name__ == "__main__":
    unittest.main()
