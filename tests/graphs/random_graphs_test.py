"""Generated task graphs give the results of a serial run while workers and nodes are lost, and leave nothing behind.

TROUPE_TEST_SEEDS=FIRST..LAST selects the seeds."""

import contextlib
import os
import random
import signal
import subprocess
import sys
import unittest

from graph_case import GraphCase
from support.waiting import wait_until

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..32").split(".."))
ROUND = 8


class RandomGraphs(GraphCase):
    def kill_workers(self, _):
        for actor in self.listed("actors"):
            if actor.get("pid") and actor["phase"] == "alive":
                with contextlib.suppress(ProcessLookupError):
                    os.kill(actor["pid"], signal.SIGKILL)

    def run_round(self, driver, seeds):
        """Returns the failures. One fault happens after a random stage."""
        draw = random.Random(seeds[0])
        fault = draw.choice([self.kill_node] * 4 + [self.kill_workers] * 2 + [self.drain_node])
        stages_before_fault = draw.randint(1, 2 * len(seeds))
        print(*seeds, file=driver.stdin, flush=True)
        failures = []
        while (line := driver.stdout.readline()) != "done\n":
            self.assertTrue(line, "the driver has exited")
            if line != "stage\n":
                failures.append(f"after {fault.__name__}: {line}")
            elif (stages_before_fault := stages_before_fault - 1) == 0:
                fault(draw.choice([name for name in self.nodes if name != "home"]))
                if len(self.nodes) < 3:
                    self.add_node()
        return failures

    def leftovers(self):
        files = [
            str(path)
            for name in self.nodes
            for path in (self.directory / name).glob("**/objects/*")
            if path.is_file()
        ]
        return files + [
            store
            for store in self.stores().values()
            if store["objects"] or store["spilled"] or store["users"]
        ]

    def test_results_equal_those_of_a_serial_run(self):
        self.add_node("--cpus", "1", name="home")
        driver = self.start("random_graphs", stdout=subprocess.PIPE, text=True)
        self.assertEqual(driver.stdout.readline(), "done\n")
        self.add_node()
        self.add_node()
        failures = []
        for first in range(FIRST_SEED, LAST_SEED + 1, ROUND):
            seeds = range(first, min(first + ROUND, LAST_SEED + 1))
            failed = self.run_round(driver, seeds)
            failures += failed
            print(
                *failed,
                f"{seeds[-1] - FIRST_SEED + 1} seeds, {len(failures)} failures",
                sep="",
                file=sys.stderr,
            )
        self.assertEqual(failures, [])
        self.assertGreater(self.stores()["home"]["spills"], 0)
        wait_until(lambda: not self.leftovers(), lambda: str(self.leftovers()))


if __name__ == "__main__":
    unittest.main()
