"""The examples `sort` and `reinforcement` continue through failures."""

import os
import signal
import unittest

from graph_case import GraphCase
from support.processes import wait_for_output
from support.waiting import wait_until


class Examples(GraphCase):
    def setUp(self):
        super().setUp()
        for name in ("home", None, None):
            self.add_node(name=name)

    def test_four_times_the_stores_are_sorted_while_a_node_is_lost(self):
        sort = self.start("sort_records", "96", "48")
        wait_until(lambda: self.stores()["n1"]["spills"] > 0 or sort.poll() is not None)
        self.kill_node("n1")
        self.assertIn(f"sorted {96 * 2**20 // 96 // 48 * 48} records", self.finish(sort))

    def test_cartpole_is_solved_while_every_part_is_lost(self):
        training = self.start("reinforcement", "1000000")

        def wait_for_round(ending=""):
            rounds = training.output().count("\n") + 2
            wait_for_output(training, rf"(?s)round {10 * rounds}:.*{ending}\n", self.timeout)

        def live_actors():
            return [actor for actor in self.listed("actors") if actor["phase"] == "alive"]

        for index in range(4):
            wait_until(lambda: len(live_actors()) == 4)
            os.kill(sorted(live_actors(), key=lambda actor: actor["actor"])[index]["pid"], signal.SIGKILL)
            wait_for_round()
        self.kill_node(live_actors()[0]["node"])
        wait_for_round()
        self.kill_head()
        self.start_head("--port", self.head.address.rpartition(":")[2])
        wait_until(lambda: len(live_actors()) == 4)
        os.kill(live_actors()[0]["pid"], signal.SIGKILL)
        wait_for_round("solved")


if __name__ == "__main__":
    unittest.main()
