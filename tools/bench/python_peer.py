"""Usage: python_peer.py troupe|ray|monarch|xoscar CASE. Runs one case of `python_calls` on this machine, and prints its result."""

import asyncio
import importlib
import os
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

SECONDS, IN_FLIGHT, ARRAY_BYTES, TORCH_ACTORS = 2, 1000, 1 << 20, 8


class Counter:
    value = 0

    def add(self, n: int) -> int:
        self.value += n
        return self.value

    def echo(self, value: Any) -> Any:
        return value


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


def work_of(case: str) -> tuple[str, Any, int]:
    """Returns the method of Counter, its argument, and the number of calls in flight."""
    if case == "array":
        return "echo", importlib.import_module("numpy").ones(ARRAY_BYTES, "uint8"), 1
    return "add", 1, IN_FLIGHT if case == "async" else 1


def measure_calls(
    send: Callable[[Any], Any], get: Callable[[Any], Any], get_all: Callable[[list[Any]], Any], case: str
) -> None:
    _, argument, in_flight = work_of(case)
    if in_flight == 1:
        print("result", rate(lambda: [get(send(argument)) is None for _ in range(100)], 100))
    else:
        print("result", rate(lambda: get_all([send(argument) for _ in range(in_flight)]), in_flight))


def measure_spawn(api: Any) -> None:
    """Prints the seconds for the first actors, for each further one, and for an import in a new process."""
    torch = importlib.import_module("torch")

    class Model:
        def __init__(self) -> None:
            self.layer = torch.nn.Linear(4, 4)

        def run(self) -> float:
            return float(self.layer(torch.ones(4)).detach().sum())

    actors: list[Any] = []

    def seconds_to_start(count: int) -> float:
        begin = time.perf_counter()
        actors.extend(api.remote(Model).remote() for _ in range(count))
        api.get([actor.run.remote() for actor in actors[-count:]])
        return time.perf_counter() - begin

    timed_import = "import os, time; begin = time.perf_counter(); import torch; print(time.perf_counter() - begin, flush=True); os._exit(0)"
    floor = float(subprocess.check_output([sys.executable, "-c", timed_import]))
    print(
        "result",
        seconds_to_start(TORCH_ACTORS),
        sum(seconds_to_start(1) for _ in range(TORCH_ACTORS)) / TORCH_ACTORS,
        floor,
    )


def run_monarch(case: str) -> None:
    api: Any = importlib.import_module("monarch.actor")

    class MonarchCounter(api.Actor):  # type: ignore[misc]
        value = 0
        add = api.endpoint(Counter.add)
        echo = api.endpoint(Counter.echo)

    counter = api.this_host().spawn_procs(per_host={"cpus": 1}).spawn("counter", MonarchCounter)
    measure_calls(
        getattr(counter, work_of(case)[0]).call_one,
        lambda future: future.get(),
        lambda futures: [one.get() for one in futures],
        case,
    )


def run_xoscar(case: str) -> None:
    api: Any = importlib.import_module("xoscar")

    class XoscarCounter(api.Actor, Counter):  # type: ignore[misc]
        pass

    asyncio.set_event_loop(loop := asyncio.new_event_loop())
    pool = loop.run_until_complete(api.create_actor_pool("127.0.0.1", n_process=1))
    worker = next(address for address in pool.sub_processes)
    method, argument, in_flight = work_of(case)
    send = getattr(loop.run_until_complete(api.create_actor(XoscarCounter, address=worker)), method)

    async def one_by_one() -> None:
        for _ in range(100):
            await send(argument)

    if in_flight == 1:
        print("result", rate(lambda: loop.run_until_complete(one_by_one()), 100))
    else:
        print(
            "result",
            rate(
                lambda: loop.run_until_complete(asyncio.gather(*(send(argument) for _ in range(in_flight)))),
                in_flight,
            ),
        )
    loop.run_until_complete(pool.stop())


def main(framework: str, case: str) -> None:
    if framework in ("monarch", "xoscar"):
        return (run_monarch if framework == "monarch" else run_xoscar)(case)
    begin = time.perf_counter()
    api = importlib.import_module(framework)
    options = (
        {"include_dashboard": False, "logging_level": "ERROR", "_node_ip_address": "127.0.0.1"}
        if framework == "ray"
        else {}
    )
    api.init(address="local", num_cpus=len(os.sched_getaffinity(0)), **options)
    if case == "functions":
        function = api.remote(increment)
        print("result", rate(lambda: api.get([function.remote(1) for _ in range(IN_FLIGHT)]), IN_FLIGHT))
    elif case == "spawn":
        measure_spawn(api)
    elif case == "to_cpp":
        with subprocess.Popen(
            ["troupe-bench-counter"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as program:
            floor = float(next(iter(program.stdout or ())))
            counter = api.find("counter")
            print("result", rate(lambda: [counter.add.remote(1).get() for _ in range(100)], 100), floor)
    else:
        counter = api.remote(Counter).remote()
        api.get(counter.add.remote(1))
        if case == "start":
            print("result", time.perf_counter() - begin)
        else:
            measure_calls(getattr(counter, work_of(case)[0]).remote, api.get, api.get, case)
    api.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
