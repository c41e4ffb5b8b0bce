"""Trainer::parameter_servers(), compared with PyTorch."""

import unittest

from support.waiting import wait_until

from regression import TIMEOUT_SECONDS, Reference, RegressionCase


class ParameterServers(RegressionCase):
    def test_synchronous_steps_equal_one_process_also_if_a_worker_dies(self):
        reference = Reference()
        for _ in range(10):
            reference.step()
        result = self.result_of(self.start("a", "ranks=3 servers=2 kill=4"))
        self.assertEqual((result["restarts"], len(result["steps"])), (1, 10))
        self.assert_matches(result, reference)
        # A single worker is never stale.
        self.assert_matches(self.result_of(self.start("b", "ranks=1 servers=3 async=1")), reference)

    def steps_while_a_worker_is_held(self, name, arguments, last_step):
        process = self.start(name, f"ranks=2 servers=2 steps=40 hold=3 {arguments}")
        events = self.root / name / "events"
        wait_until(
            lambda: (
                process.poll() is not None
                or (events.exists() and str(last_step) in events.read_text().split())
            ),
            timeout=TIMEOUT_SECONDS,
        )
        (self.root / name / "release").touch()
        result = self.result_of(process)
        self.assertLess(result["steps"][-1][0], result["steps"][0][0] / 4)
        lines = events.read_text().split()
        self.assertEqual(len(lines), 80)
        return max(map(int, lines[: lines.index("released")]))

    def test_a_worker_is_ahead_by_at_most_the_staleness(self):
        self.assertEqual(self.steps_while_a_worker_is_held("synchronous", "staleness=0", 3), 3)
        self.assertEqual(self.steps_while_a_worker_is_held("bounded", "staleness=2", 5), 5)

    def test_an_asynchronous_worker_never_waits(self):
        process = self.start("a", "ranks=2 servers=2 steps=40 hold=3 async=1")
        events = self.root / "a/events"
        wait_until(
            lambda: process.poll() is not None or (events.exists() and "39" in events.read_text().split()),
            timeout=TIMEOUT_SECONDS,
        )
        (self.root / "a/release").touch()
        self.assertEqual(len(self.result_of(process)["steps"]), 40)

    def test_unsupported_options_are_refused(self):
        self.assertIn(
            "cannot be combined with checkpoint_dir()", self.error_of(self.start("a", "servers=1 dir=run"))
        )
        self.assertIn("6 parameter servers need", self.error_of(self.start("a", "servers=6")))


if __name__ == "__main__":
    unittest.main()
