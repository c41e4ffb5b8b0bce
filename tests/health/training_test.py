"""Checkpoints in memory, stragglers, and the alerts of a training's invariants."""

import os
import re
import signal
import unittest

from support.processes import wait_for_output
from support.waiting import wait_until

from health_case import HealthCase

STATE_MIB = int(os.environ.get("TROUPE_PEER_STATE_MIB", "12"))


class Training(HealthCase):
    def setUp(self):
        super().setUp()
        self.start_head()
        self.nodes = {name: self.add_node(name) for name in "ab"}

    def test_the_loss_of_a_node_and_of_all_ranks_costs_a_few_steps(self):
        expected = self.probe("train", "steps=8")["weight"]
        # A parameter has 12 bytes of state.
        training = self.start(
            "health_probe", "train", f"steps=8 peers=3 hold=7 size={(STATE_MIB << 20) // 12}"
        )
        ranks = self.held(2)
        self.add_node("c")
        self.nodes["a"].kill()
        os.kill(dict(ranks)["b"], signal.SIGKILL)
        self.held(4)
        self.touch("release")
        result = self.result(training)
        self.assertEqual((result["weight"], set(result["nodes"])), (expected, {"b", "c"}))
        print(wait_for_output(training, "restored step 6 from the peers' memory in .*")[0])

    def test_a_slow_rank_moves_to_a_spare_node(self):
        training = self.start("health_probe", "train", "slow=a ms=50 steps=100000 until_stop")
        wait_for_output(training, "the ranks are on")
        spare = self.add_node("c")
        wait_for_output(training, r"training is replacing rank \d on a ")
        wait_for_output(training, "the ranks are on (bc|cb)")
        spare.kill()
        wait_for_output(training, "(?s)the ranks are on (bc|cb).*the ranks are on (ab|ba)")
        self.touch("stop")
        self.result(training)
        self.assertNotIn("rolled back", training.output())

    def alerted(self, options, expected):
        training = self.start("health_probe", "train", f"{options} hold=25")
        self.status_shows(expected)
        self.touch("release")
        self.result(training)
        wait_until(lambda: expected in self.call("troupe", "events"))
        wait_until(lambda: expected not in self.call("troupe", "status"))
        return re.findall("training alert: .*", training.output())

    def test_replicas_that_disagree(self):
        self.assertEqual(len(self.alerted("flip=5", "the replicas of a training disagreed")), 1)

    def test_samples_that_are_seen_twice_or_never(self):
        self.assertEqual(len(self.alerted("grow=5 until_stop", "repeated or omitted samples")), 1)

    def test_a_run_without_progress(self):
        self.alerted("stall", "training has made no progress")

    def test_an_overdue_checkpoint(self):
        training = self.start("health_probe", "train", "dir=run every=5 hold=12 ms=5 steps=100000 until_stop")
        self.held(2)
        (self.directory / "run").rename(self.directory / "moved")
        self.touch("run")
        self.touch("release")
        self.status_shows("is overdue")
        (self.directory / "run").unlink()
        (self.directory / "moved").rename(self.directory / "run")
        wait_until(lambda: "is overdue" not in self.call("troupe", "status"))
        self.touch("stop")
        self.result(training)

    def test_healthy_steps_raise_no_alert(self):
        training = self.start("health_probe", "train", "steps=10000 dir=run every=1000 peers=500")
        self.result(training)
        self.assertNotRegex(training.output(), "alert|peer checkpoint|recovering")


if __name__ == "__main__":
    unittest.main()
