"""Checkpoints in memory, stragglers, and the alerts of a training's invariants."""

import os
import re
import signal
import unittest

from clinic import Clinic

STATE_MIB = int(os.environ.get("TROUPE_PEER_STATE_MIB", "12"))


class Training(Clinic):
    def setUp(self):
        super().setUp()
        self.head()
        self.nodes = {name: self.add(name) for name in "ab"}

    def test_the_loss_of_a_node_and_of_all_ranks_costs_a_few_steps(self):
        expected = self.probe("train", "steps=8")["weight"]
        # A parameter has 12 bytes of state.
        training = self.start("health_probe", "train", f"steps=8 peers=3 hold=7 size={(STATE_MIB << 20) // 12}")
        ranks = self.held(2)
        self.add("c")
        self.nodes["a"].kill()
        os.kill(dict(ranks)["b"], signal.SIGKILL)
        self.held(4)
        self.touch("release")
        result = self.result(training)
        self.assertEqual((result["weight"], set(result["nodes"])), (expected, {"b", "c"}))
        print(self.says(training, "restored step 6 from the peers' memory in .*")[0])

    def test_a_slow_rank_moves_to_a_spare_node(self):
        training = self.start("health_probe", "train", "slow=a ms=50 steps=100000 until_stop")
        self.says(training, "the ranks are on")
        spare = self.add("c")
        self.says(training, r"training is replacing rank \d on a ")
        self.says(training, "the ranks are on (bc|cb)")
        spare.kill()
        self.says(training, "(?s)the ranks are on (bc|cb).*the ranks are on (ab|ba)")
        self.touch("stop")
        self.result(training)
        self.assertNotIn("rolled back", training.said())

    def alerted(self, options, words):
        training = self.start("health_probe", "train", f"{options} hold=25")
        self.status_shows(words)
        self.touch("release")
        self.result(training)
        self.soon(lambda: words in self.done("troupe", "events"))
        self.soon(lambda: words not in self.done("troupe", "status"))
        return re.findall("training alert: .*", training.said())

    def test_replicas_that_disagree(self):
        self.assertEqual(len(self.alerted("flip=5", "the replicas of a training disagreed")), 1)

    def test_samples_that_are_seen_twice_or_never(self):
        self.assertEqual(len(self.alerted("grow=5 until_stop", "repeated or omitted samples")), 1)

    def test_a_run_without_progress(self):
        self.alerted("stall", "training has made no progress")

    def test_an_overdue_checkpoint(self):
        training = self.start("health_probe", "train", "dir=run every=5 hold=12 ms=5 steps=100000 until_stop")
        self.held(2)
        (self.folder / "run").rename(self.folder / "moved")
        self.touch("run")
        self.touch("release")
        self.status_shows("is overdue")
        (self.folder / "run").unlink()
        (self.folder / "moved").rename(self.folder / "run")
        self.soon(lambda: "is overdue" not in self.done("troupe", "status"))
        self.touch("stop")
        self.result(training)

    def test_healthy_steps_raise_no_alert(self):
        training = self.start("health_probe", "train", "steps=10000 dir=run every=1000 peers=500")
        self.result(training)
        self.assertNotRegex(training.said(), "alert|peer checkpoint|recovering")


if __name__ == "__main__":
    unittest.main()
