"""Generated programs give the same results as a serial run. TROUPE_TEST_SEED selects other programs."""

import asyncio
import collections
import copy
import hashlib
import os
import random
import signal
import sys
import threading
import unittest

import numpy
from python_case import TIMEOUT

import troupe

SEED = os.environ.get("TROUPE_TEST_SEED", "1")
PROGRAMS, STEPS = 6, 60
TREES, DEPTH = 8, 3
HABITS = ["random", "numpy", "global", "signal", "loop", "thread", "large"]
Pair = collections.namedtuple("Pair", "first second")


class Failed(Exception):
    def __init__(self, code, *, detail):
        super().__init__(f"code {code}")
        self.detail = detail


class Local:
    """The serial run's ObjectRef."""

    def __init__(self, compute):
        try:
            self.value, self.error = copy.deepcopy(compute()), None
        except Failed as error:
            self.value, self.error = None, error

    def __deepcopy__(self, memo):
        return self

    def get(self, timeout=None):
        if self.error:
            raise self.error
        return self.value


def digest(value):
    """Follows references, and tells all types of equal values apart."""
    if isinstance(value, Local | troupe.ObjectRef):
        try:
            return f"reference {digest(value.get(TIMEOUT))}"
        except Failed as error:
            return f"failed {error.args} {error.detail}"
    if isinstance(value, numpy.ndarray):
        value = value.astype(value.dtype.newbyteorder("="))  # NumPy's own pickles may swap the bytes.
        return f"{value.dtype} {value.shape} {hashlib.sha1(repr(value.tolist()).encode() if value.dtype == object else value.tobytes()).hexdigest()}"
    parts = (
        map(digest, value.items() if isinstance(value, dict) else value)
        if isinstance(value, dict | list | tuple)
        else [ascii(value)]
    )
    return f"{type(value).__name__} {hashlib.sha1(' '.join(parts).encode()).hexdigest()}"


def make_value(generator, references, depth=0):
    size = generator.choice([0, 3, 9000, 40_000])
    array = (
        numpy.arange(2 * size)
        .astype(generator.choice(["f", ">i4", "u1", "c16", "M8[s]", "U2"]))
        .reshape(2, size)
    )
    leaves = [
        None,
        True,
        0,
        -(2**63),
        2**63,
        -0.0,
        "",
        "é\ud800",
        "a" * 3 * size,
        b"\0" * 3 * size,
        bytearray(size),
        array,
        array.T,
        array[:, ::2],
        array[1],
        numpy.array([{}, 1]),
    ]
    if depth < 2 and generator.random() < 0.5:
        first, second = (make_value(generator, references, depth + 1) for _ in range(2))
        return generator.choice(
            [[first, second], (first,), {"key": first, 2: second}, Pair(first, second), [first] * 3]
        )
    return (
        generator.choice(references)
        if references and generator.random() < 0.4
        else leaves[generator.randrange(len(leaves))]
    )


def combine(mode, first, second=None):
    if mode == "raise":
        raise Failed(7, detail=digest(first))
    return Pair(first, second) if mode == "echo" else Pair(digest(first), digest(second))


class Log:
    def __init__(self, first):
        self.history = digest(first)

    def step(self, mode, first, second=None):
        self.history = digest((self.history, first))
        return Pair(self.history, combine(mode, first, second))

    def items(self, *values):
        yield from values


class AsyncLog(Log):
    async def items(self, *values):
        for value in values:
            await asyncio.sleep(0)
            yield value


class Serial:
    def put(self, value):
        return Local(lambda: value)

    def run(self, function, results, *args, **kwargs):
        def value_of(one):
            return one.get() if isinstance(one, Local) else one

        whole = Local(
            lambda: function(
                *[value_of(one) for one in args], **{name: value_of(one) for name, one in kwargs.items()}
            )
        )
        return (
            [whole]
            if results == 1
            else [Local(lambda index=index: whole.get()[index]) for index in range(results)]
        )

    def spawn(self, cls, value):
        return Log(value)

    def call(self, actor, *args, **kwargs):
        return self.run(actor.step, *args, **kwargs)

    def stream(self, actor, *args):
        (whole,) = self.run(lambda *values: values, 1, *args)
        return [whole] if whole.error else [*map(self.put, whole.value)]


class Distributed:
    put = staticmethod(troupe.put)

    def run(self, function, results, *args, **kwargs):
        return self.send(troupe.remote(function), results, args, kwargs)

    def spawn(self, cls, value):
        return troupe.remote(cls, max_concurrency=1).remote(value)

    def call(self, actor, results, *args, **kwargs):
        return self.send(actor.step, results, args, kwargs)

    def send(self, target, results, args, kwargs):
        refs = target.options(num_returns=results).remote(*args, **kwargs)
        return [refs] if results == 1 else refs

    def stream(self, actor, *args):
        return list(actor.items.remote(*args))


def run_program(seed, system):
    generator, references, actors = random.Random(seed), [], []
    for _ in range(STEPS):
        first, second = (make_value(generator, references[-6:]) for _ in range(2))
        arguments = (
            generator.choice([1, 1, 2]),
            generator.choice(["echo", "digest", "digest", "digest", "raise"]),
            first,
        )
        action = (
            generator.choice(["put", "run", "run", "call", "call", "call", "stream"])
            if len(actors) == 2
            else "spawn"
        )
        if action == "spawn":
            actors.append(system.spawn([Log, AsyncLog][len(actors)], [first]))
        elif action == "put":
            references.append(system.put([first]))
        elif action == "run":
            references += system.run(combine, *arguments, second=second)
        elif action == "call":
            references += system.call(generator.choice(actors), *arguments, second=second)
        else:
            references += system.stream(generator.choice(actors), first, second)
        # A call has its arguments as they were when it was made.
        for value in (first, second):
            if isinstance(value, numpy.ndarray):
                value[...] = numpy.zeros((), value.dtype)
            elif isinstance(value, list | dict | bytearray):
                value.clear()
    return [digest(reference) for reference in references]


def use_process(habit, seed):
    """Changes the state of this process, and returns a function that reads it back."""
    if habit == "random":
        random.seed(seed)
        return random.random
    if habit == "numpy":
        numpy.random.seed(seed % 2**32)
        return numpy.random.random
    if habit == "global":
        sys.generated_seed = seed
        return lambda: sys.generated_seed
    if habit == "signal":
        received = []
        signal.signal(signal.SIGUSR1, lambda *_: received.append(seed))
        return lambda: signal.raise_signal(signal.SIGUSR1) or received
    if habit == "loop":
        asyncio.set_event_loop(loop := asyncio.new_event_loop())
        return lambda: (
            asyncio.get_event_loop() is loop,
            loop.run_until_complete(asyncio.sleep(0, seed)),
            loop.close(),
        )
    if habit == "thread":
        return lambda: threading.current_thread() is threading.main_thread()
    large = random.Random(seed).choice([b"b", "s", bytearray(b"a")]) * 150_000
    return lambda: large


def children_of(seed, depth):
    """Returns the kind and the seed of each child."""
    generator = random.Random(seed)
    kinds = generator.choices(
        ["function"] * 4 + ["generator", "method", "constructor"], k=generator.randint(1, 2) if depth else 0
    )
    return [(kind, generator.getrandbits(48)) for kind in kinds]


def grow(habits, seed, depth):
    """Waits for its children between changing its process and looking at it."""
    readers = [use_process(habit, seed) for habit in habits]
    results = troupe.get(
        [start_call(kind, habits, child, depth - 1) for kind, child in children_of(seed, depth)]
    )
    return [[read() for read in readers], *results]


def grow_serially(habits, seed, depth):
    return [
        [use_process(habit, seed)() for habit in habits],
        *(grow_serially(habits, child, depth - 1) for _, child in children_of(seed, depth)),
    ]


def grow_as_item(*arguments):
    yield grow(*arguments)


class Grower:
    def __init__(self, *arguments):
        self.grown = arguments and grow(*arguments)

    def result(self, *arguments):
        return self.grown or grow(*arguments)


def start_call(kind, *arguments):
    if kind == "function":
        return troupe.remote(grow).remote(*arguments)
    if kind == "generator":
        (item,) = troupe.remote(grow_as_item, cpus=0).remote(*arguments)
        return item
    actors = troupe.remote(Grower)
    return (
        actors.remote().result.remote(*arguments)
        if kind == "method"
        else actors.remote(*arguments).result.remote()
    )


class Generated(unittest.TestCase):
    def test_each_call_has_a_process_to_itself(self):
        for index in range(TREES):
            generator = random.Random(f"{SEED} {index}")
            tree = (
                sorted({HABITS[index % len(HABITS)], generator.choice(HABITS)}),
                generator.getrandbits(48),
                DEPTH,
            )
            with self.subTest(tree):
                self.assertEqual(
                    digest(start_call("function", *tree).get(TIMEOUT)), digest(grow_serially(*tree))
                )

    def test_programs_match_a_serial_run(self):
        for index in range(PROGRAMS):
            seed = f"{SEED} {index}"
            with self.subTest(seed):
                self.assertEqual(run_program(seed, Distributed()), run_program(seed, Serial()))


if __name__ == "__main__":
    unittest.main()
