"""A stalled group names the rank at fault. TROUPE_STALL_RUNS sets the number of seeded runs of each fault."""

import json
import os
import signal
import unittest

from support.sanitizers import SANITIZER
from support.waiting import TIMEOUT_SECONDS, wait_until

from health_case import HealthCase

RUNS = int(os.environ.get("TROUPE_STALL_RUNS", "1"))
VERDICTS = {
    "skip": "rank {} did not call all_reduce",
    "other": r"rank {}\b[^;]* broadcast",
    "hang": "rank {} did not call all_reduce",
    "die": r"rank {}\b",
    "stop": "rank {} cannot be reached",
}


class Stalls(HealthCase):
    def test_the_culprit_is_named(self):
        self.start_head()
        self.add_node("a")
        at_once = min(RUNS, 4)
        for seed in range(0, RUNS, at_once):
            runs = [
                json.loads(line)
                for line in self.call("health_probe", "stall", f"seed={seed} runs={at_once}").splitlines()
                if line.startswith("{")
            ]
            self.assertEqual(len(runs), at_once * len(VERDICTS))
            for run in runs:
                with self.subTest(seed=seed, fault=run["fault"]):
                    self.assertRegex(run["error"], VERDICTS[run["fault"]].format(run["culprit"]))
                    if run["fault"] == "hang":
                        self.assertRegex(
                            run["error"],
                            rf"the stack of rank {run['culprit']}:(?s:.*)(wait_for_release|troupe stack)",
                        )

    def test_nodes_that_stall_together_are_reported_and_kept(self):
        self.start_head("--heartbeat-timeout", "4s")
        nodes = [self.add_node(name) for name in "abc"]
        for node in nodes:
            node.send_signal(signal.SIGSTOP)
            self.addCleanup(node.send_signal, signal.SIGCONT)
        wait_until(lambda: "nodes fell silent together" in self.call("troupe", "events"))
        for node in nodes:
            node.send_signal(signal.SIGCONT)
        self.call("troupe", "job", "submit", "--wait", "--nodes", "3", "--launch", "node", "--", "true")
        self.assertNotIn("was lost", self.call("troupe", "events"))

    @unittest.skipIf(
        SANITIZER == "thread",
        "under ThreadSanitizer, a stack trace takes longer than the report waits for it",
    )
    def test_the_report_of_a_hang_includes_the_stack(self):
        self.start_head()
        self.add_node("a")
        wait_until(lambda: "wait_for_release" in self.call("health_probe", "stall", "seed=0 runs=1"))

    def test_stack_shows_an_actor_and_its_driver(self):
        self.start_head()
        self.add_node("a")
        program = self.start("health_probe", "busy")
        wait_until(lambda: [actor for actor in self.listed("actors") if actor["phase"] == "alive"])
        wait_until(
            lambda: "wait_for_release" in self.call("troupe", "stack", "busy"),
            lambda: self.call("troupe", "stack", "busy"),
        )
        self.assertNotRegex(self.call("troupe", "stack", "busy"), "wait_for_release.* at /usr/")
        self.assertIn("main", self.call("troupe", "stack", f"job:{self.listed('jobs')[0]['job']}"))
        self.assertIn("absent", self.call("troupe", "stack", "absent", status=1))
        self.touch("release")
        self.assertEqual(program.wait(TIMEOUT_SECONDS), 0, program.output())


if __name__ == "__main__":
    unittest.main()
