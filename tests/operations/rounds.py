"""Runs generated histories in rounds. The histories of a round share a cluster, which suffers faults meanwhile.

TROUPE_TEST_SEEDS=FIRST..LAST selects the seeds. A seed determines the history, but not the timing of the processes.
"""

import concurrent.futures
import contextlib
import os
import random
import signal
import sys
import time

from support.cluster import ClusterCase
from support.waiting import wait_until

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..24").split(".."))
ROUND = 24
STEPS = 7
TIMEOUT_SECONDS = int(os.environ.get("TROUPE_TEST_TIMEOUT", "120"))


class Violation(Exception):
    pass


class RoundsCase(ClusterCase):
    def setUp(self):
        super().setUp()
        self.start_head()
        self.nodes = {name: self.start_node("--name", name) for name in ("n1", "n2")}
        self.node_epoch = self.finished_steps = 0  # The epoch is odd while a node is down.

    def lost_node_since(self, epoch):
        return epoch % 2 == 1 or self.node_epoch != epoch

    def kill_worker(self, pid):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)

    def wait_for_exit(self, pid):
        while os.path.exists(f"/proc/{pid}"):
            time.sleep(0.005)

    def wait_for_loss(self, name):
        wait_until(lambda: not any(node["name"] == name and node["alive"] for node in self.listed("nodes")))

    def restart_head(self, _):
        port = self.head.address.rpartition(":")[2]
        self.kill_head()
        self.start_head("--port", port)

    def restart_node(self, name):
        self.node_epoch += 1
        self.nodes[name].kill()
        self.nodes[name].wait()
        self.wait_for_loss(name)
        self.nodes[name] = self.start_node("--name", name)
        self.node_epoch += 1

    def run_round(self, seeds, history_class, faults):
        draw = random.Random(seeds[0])
        self.finished_steps = 0
        faults = draw.sample(faults, len(faults))
        with concurrent.futures.ThreadPoolExecutor(len(seeds)) as pool:
            running = [pool.submit(history_class(self, seed).run) for seed in seeds]
            for fault, step in zip(
                faults, sorted(draw.sample(range(STEPS * len(seeds)), len(faults))), strict=True
            ):
                while self.finished_steps < step and concurrent.futures.wait(running, 0.01).not_done:
                    pass
                fault(draw.choice(list(self.nodes)))
            return [history for future in running if (history := future.result()).violations]

    def check_histories(self, history_class, faults):
        failed = []
        for first in range(FIRST_SEED, LAST_SEED + 1, ROUND):
            seeds = range(first, min(first + ROUND, LAST_SEED + 1))
            for history in self.run_round(seeds, history_class, faults):
                failed.append(history.seed)
                print(
                    f"seed {history.seed}:", *history.steps, *history.violations, sep="\n  ", file=sys.stderr
                )
            print(f"{seeds[-1] - FIRST_SEED + 1} seeds, {len(failed)} failed", file=sys.stderr)
        self.call("troupe", "down", "--forget")
        self.assertEqual(failed, [])
