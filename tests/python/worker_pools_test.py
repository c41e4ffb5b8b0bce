"""The order in which functions run, and the number of their workers."""

import asyncio
import itertools
import os
import tempfile
import time
import unittest
from pathlib import Path

import python_case

import troupe

TIMEOUT = python_case.TIMEOUT
WORKERS_PER_CPU = 4


@troupe.remote(cpus=0)
class Gate:
    def __init__(self):
        self.is_open, self.arrivals = asyncio.Event(), 0

    async def wait(self, open_at):
        self.arrivals += 1
        if self.arrivals == open_at:
            self.is_open.set()
        await self.is_open.wait()


class WorkerPools(unittest.TestCase):
    def setUp(self):
        troupe.init("local", num_cpus=2)
        self.addCleanup(troupe.shutdown)

    def test_a_reduction_holds_few_results_at_a_time(self):
        marker = Path(self.enterContext(tempfile.TemporaryDirectory())) / "submitted"

        @troupe.remote
        def leaf():
            while not marker.exists():
                time.sleep(0.01)
            time.sleep(0.005)
            return [(time.monotonic(), 1)]

        add = troupe.remote(lambda left, right: [*left, *right, (time.monotonic(), -1)])
        level = [leaf.remote() for _ in range(128)]
        while len(level) > 1:
            level = [add.remote(*pair) for pair in zip(level[::2], level[1::2], strict=True)]
        marker.touch()
        events = sorted(level[0].get(TIMEOUT))
        self.assertLess(max(itertools.accumulate(change for _, change in events)), 32)

    def test_waiting_functions_use_a_bounded_number_of_processes(self):
        @troupe.remote
        class Service:
            def serve(self):
                time.sleep(0.05)

        @troupe.remote
        def call(service):
            service.serve.remote().get()
            return os.getpid()

        service = Service.options(cpus=0).remote()
        service.serve.remote().get(TIMEOUT)
        processes = set(troupe.get([call.remote(service) for _ in range(120)], timeout=TIMEOUT))
        self.assertGreater(len(processes), 2)
        self.assertLessEqual(
            len(processes), 2 * WORKERS_PER_CPU + 4
        )  # Each second of a stalled machine adds one.

    def test_a_barrier_that_exceeds_the_bound_opens(self):
        gate, size = Gate.remote(), 2 * WORKERS_PER_CPU + 5
        arrive = troupe.remote(lambda: gate.wait.remote(size).get())
        troupe.get([arrive.remote() for _ in range(size)], timeout=TIMEOUT)


if __name__ == "__main__":
    unittest.main()
