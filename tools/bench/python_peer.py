"""Usage: python_peer.py troupe|ray CASE. Runs one case of `python_calls` on a new local cluster, and prints its result."""

import importlib
import os
import subprocess
import sys
import time
from collections.abc import Callable

SECONDS, IN_FLIGHT = 2, 1000


class Counter:
    value = 0

    def add(self, n: int) -> int:
        self.value += n
        return self.value


def increment(n: int) -> int:
    return n + 1


def rate(work: Callable[[], object], calls: int) -> float:
    """The first round warms up."""
    for _ in range(2):
        begin, rounds = time.perf_counter(), 0
        while (seconds := time.perf_counter() - begin) < SECONDS:
            work()
            rounds += 1
    return rounds * calls / seconds


def main(framework: str, case: str) -> None:
    begin = time.perf_counter()
    api = importlib.import_module(framework)
    options = {"include_dashboard": False, "logging_level": "ERROR", "_node_ip_address": "127.0.0.1"} if framework == "ray" else {}
    api.init(address="local", num_cpus=len(os.sched_getaffinity(0)), **options)
    if case == "functions":
        function = api.remote(increment)
        print("result", rate(lambda: api.get([function.remote(1) for _ in range(IN_FLIGHT)]), IN_FLIGHT))
    elif case == "to_cpp":
        with subprocess.Popen(["troupe-bench-counter"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
            floor = float(next(iter(program.stdout or ())))
            counter = api.find("counter")
            print("result", rate(lambda: [counter.add.remote(1).get() for _ in range(100)], 100), floor)
    else:
        counter = api.remote(Counter).remote()
        api.get(counter.add.remote(1))
        if case == "start":
            print("result", time.perf_counter() - begin)
        elif case == "sync":
            print("result", rate(lambda: [api.get(counter.add.remote(1)) for _ in range(100)], 100))
        else:
            print("result", rate(lambda: api.get([counter.add.remote(1) for _ in range(IN_FLIGHT)]), IN_FLIGHT))
    api.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
