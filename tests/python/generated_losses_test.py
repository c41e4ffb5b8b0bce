"""Generated programs lose the node of their results. What they read then comes from one run. TROUPE_TEST_SEED selects others."""

import os
import random
import time
import unittest

import numpy
from python_case import TIMEOUT
from support.cluster import ClusterCase
from support.waiting import wait_until

import troupe

SEED = os.environ.get("TROUPE_TEST_SEED", "1")
CALLS, LARGE = 40, 30_000
ON_SPOT = {"resources": {"spot": 1}}
PARTS = ["number", "small", "large", "one element", "bytes"]
SHAPES = ["value", "value", "timed", "returns", "puts", "generator", "passed on", "array"]


def make_part(kind, run):
    """Each part shows the run that has made it."""
    if kind == "number":
        return run
    if kind == "bytes":
        return run.to_bytes(8, "little") * LARGE
    array = numpy.full(3 if kind == "small" else LARGE, 0 if kind == "one element" else run)
    array[len(array) // 3] = run
    return array


def runs_in(value):
    if isinstance(value, troupe.ObjectRef):
        return runs_in(value.get(TIMEOUT))
    if isinstance(value, list):
        return set().union(*map(runs_in, value))
    if isinstance(value, float):
        return set()
    return {int.from_bytes(value[:8], "little") if isinstance(value, bytes) else int(numpy.max(value))}


def produce(shape, kinds, is_random):
    run = random.SystemRandom().getrandbits(60) if is_random else 7
    parts = [make_part(kind, run) for kind in kinds]
    if shape == "array":
        return make_part("large", run)
    return (
        [*map(troupe.put, parts)] if shape == "puts" else [*parts, time.time()] if shape == "timed" else parts
    )


def produce_items(*arguments):
    yield from produce(*arguments)


def submit(shape, kinds, is_random):
    """Returns references whose values must all come from one run."""
    if shape == "generator":
        return list(troupe.remote(produce_items, **ON_SPOT).remote(shape, kinds, is_random))
    made = troupe.remote(produce, num_returns=len(kinds) if shape == "returns" else 1, **ON_SPOT).remote(
        shape, kinds, is_random
    )
    if shape == "passed on":
        return [troupe.remote(lambda parts: [*parts, *runs_in(parts)], **ON_SPOT).remote(made)]
    return made if shape == "returns" else [made]


class GeneratedLosses(ClusterCase):
    def test_results_come_from_one_run(self):
        self.start_head("--port", "0", "--heartbeat-timeout", "10000")
        self.start_node("--name", "home", "--object-memory", "128MiB")
        spot = self.start_node("--name", "first", "--resource", "spot=1", "--object-memory", "128MiB")
        self.export_environment()
        troupe.init("auto")
        self.addCleanup(troupe.shutdown)
        generator, programs = random.Random(SEED), []
        for _ in range(CALLS):
            plan = (
                generator.choice(SHAPES),
                generator.sample(["large", *generator.choices(PARTS, k=2)], 3),
                generator.random() < 0.7,
            )
            refs = submit(*plan)
            troupe.wait(refs, num_returns=len(refs), timeout=TIMEOUT)
            # A reader on the same node leaves no copy behind.
            seen = troupe.remote(runs_in, **ON_SPOT).remote(refs[0]).get(TIMEOUT) if len(refs) > 1 else set()
            programs.append((plan, refs, seen))
        self.start_node("--name", "second", "--resource", "spot=1", "--object-memory", "128MiB")
        spot.kill()
        wait_until(lambda: sum(node["Alive"] for node in troupe.nodes()) == 2)
        read_elsewhere = troupe.remote(lambda *values: runs_in(list(values)), node="home")
        for plan, refs, seen in programs:
            shape, _, is_random = plan
            with self.subTest(plan):
                try:
                    runs = (
                        read_elsewhere.remote(*refs).get(TIMEOUT)
                        if generator.random() < 0.5
                        else runs_in(refs)
                    )
                except troupe.exceptions.ObjectLostError:
                    self.assertTrue(
                        shape == "generator" or (is_random and shape in ("returns", "puts")),
                        "it could be recomputed",
                    )
                else:
                    self.assertEqual(len(runs | seen), 1)


if __name__ == "__main__":
    unittest.main()
