"""A call behaves as in a plain Python process, and its values are those that pickle would deliver."""

import asyncio
import contextvars
import os
import pickle
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

import numpy
from python_case import TIMEOUT
from support.processes import is_running
from support.waiting import wait_until

import troupe
from troupe.exceptions import TaskCancelledError, WorkerCrashedError


class Runner:
    def __init__(self, *values):
        self.values = values

    def run(self, function):
        return function(*self.values)


def hold(marks, wait=lambda: time.sleep(TIMEOUT)):
    try:
        (marks / "started").write_text(str(os.getpid()))
        wait()
    except BaseException as error:
        (marks / type(error).__name__).touch()
        raise


def hold_after_an_item(marks):
    yield 1
    hold(marks)


def described(value):
    if isinstance(value, numpy.ma.MaskedArray):
        return described(value.data), described(value.mask), value.fill_value
    return type(value), value.dtype, value.dtype.str, value.shape, value.strides, value.tolist()


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        troupe.init("local", num_cpus=2, num_gpus=2, resources={"only": 1}, object_store_memory=1 << 30)
        cls.addClassCleanup(troupe.shutdown)

    def setUp(self):
        self.marks = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def wait_for(self, mark):
        wait_until((self.marks / mark).exists)

    def started_process(self):
        return int(
            wait_until(lambda: (self.marks / "started").exists() and (self.marks / "started").read_text())
        )


class Processes(Case):
    def test_an_actor_stays_on_the_main_thread(self):
        class Database:
            def __init__(self):
                self.connection = sqlite3.connect(":memory:")
                signal.signal(signal.SIGUSR2, signal.SIG_IGN)

            def rows(self):
                troupe.remote(abs).remote(1).get()
                yield self.connection.execute("select 1").fetchone(), threading.get_native_id() == os.getpid()

        self.assertEqual(
            [ref.get(TIMEOUT) for ref in troupe.remote(Database).remote().rows.remote()], [((1,), True)]
        )

    def test_a_signal_interrupts_a_wait(self):
        def wait(sleeper):
            signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
            ref = sleeper.run.remote(lambda: time.sleep(TIMEOUT))
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            ref.get()

        sleeper = troupe.remote(Runner).remote()
        self.addCleanup(troupe.kill, sleeper)
        self.assertRaises(ZeroDivisionError, troupe.remote(wait).remote(sleeper).get, TIMEOUT / 2)

    def test_each_level_of_a_recursion_has_a_process_up_to_a_limit(self):
        @troupe.remote(resources={"only": 1})  # No other worker can start.
        def descend(depth):
            try:
                return [os.getpid(), *(descend.remote(depth - 1).get() if depth else ["no limit"])]
            except troupe.exceptions.InvalidArgumentError as error:
                return [os.getpid(), str(error)]

        *processes, end = descend.remote(310).get(TIMEOUT)  # A call lists at most 256 callers.
        self.assertIn("at most 300 levels", end)
        self.assertEqual(len(set(processes)), 301)

    def test_a_wide_recursion_reuses_its_processes(self):
        @troupe.remote
        def spread(depth):
            return {os.getpid()}.union(
                *troupe.get([spread.remote(depth - 1) for _ in range(2 if depth else 0)])
            )

        self.assertLess(len(spread.remote(9).get(TIMEOUT)), 200)

    def test_a_child_uses_the_gpus_of_its_waiting_parent(self):
        def look(*counts):
            own = os.getpid(), troupe.get_gpu_ids(), os.environ["CUDA_VISIBLE_DEVICES"]
            return [own, *(troupe.remote(look, gpus=counts[0]).remote(*counts[1:]).get() if counts else [])]

        processes, slots, devices = zip(
            *troupe.remote(look, gpus=2).remote(2, 1, 0).get(TIMEOUT), strict=True
        )
        self.assertEqual(
            (len(set(processes)), slots, devices), (4, ([0, 1], [0, 1], [0], []), ("0,1", "0,1", "0", ""))
        )

    def test_max_calls(self):
        function = troupe.remote(os.getpid, max_calls=3, cpus=2)
        processes = troupe.get([function.remote() for _ in range(12)], timeout=TIMEOUT)
        self.assertLessEqual(max(map(processes.count, processes)), 3)

    def test_options_share_one_definition(self):
        class Transient(Exception):
            pass

        def look():
            captured[1] += 1
            if captured[1] == 1:
                raise Transient
            return captured[0], weights[0], os.getpid()

        captured, weights, function, results = ["first", 0], numpy.ones(1 << 16), troupe.remote(look), []
        for _ in range(6):
            results.append(
                function.options(gpus=2, max_calls=3, retry_exceptions=[Transient]).remote().get(TIMEOUT)
            )
            captured[0] = "later"
        self.assertEqual({result[:2] for result in results}, {("first", 1)})
        self.assertLessEqual(max(map(results.count, results)), 2)

    def test_children_in_other_sessions_end_with_their_actor(self):
        def start():
            daemon = subprocess.check_output("setsid sleep 1000 >/dev/null & echo $!", shell=True)
            return int(daemon), subprocess.Popen(["sleep", "1000"], start_new_session=True).pid

        for end in (troupe.kill, lambda actor: troupe.wait([actor.run.remote(lambda: os._exit(1))])):
            actor, other = troupe.remote(Runner).remote(), troupe.remote(Runner).remote()
            children, others = troupe.get([actor.run.remote(start), other.run.remote(start)], timeout=TIMEOUT)
            end(actor)
            wait_until(lambda children=children: not any(map(is_running, children)))
            self.assertTrue(all(map(is_running, others)))


class Cancellation(Case):
    def assert_interrupted(self, ref, cancel=troupe.cancel):
        self.wait_for("started")
        cancel(ref)
        self.wait_for("KeyboardInterrupt")
        self.assertRaises(
            TaskCancelledError, lambda: (ref if isinstance(ref, troupe.ObjectRef) else next(ref)).get(TIMEOUT)
        )

    def test_the_worker_survives(self):
        self.assert_interrupted(troupe.remote(hold, cpus=2).remote(self.marks))
        self.assertEqual(troupe.remote(os.getpid, cpus=2).remote().get(TIMEOUT), self.started_process())

    def test_a_worker_is_replaced_after_an_interrupted_import(self):
        def load(marks):
            sys.path.append(str(marks))
            sys.during_import = lambda: hold(marks)
            __import__("slow_module")

        (self.marks / "slow_module.py").write_text("import sys; sys.during_import()")
        self.assert_interrupted(troupe.remote(load, cpus=2).remote(self.marks))
        self.assertNotEqual(troupe.remote(os.getpid, cpus=2).remote().get(TIMEOUT), self.started_process())

    def test_a_waiting_parent_and_its_child(self):
        (inner := self.marks / "inner").mkdir()
        ref = troupe.remote(hold).remote(self.marks, lambda: troupe.remote(hold).remote(inner).get())
        self.wait_for("inner/started")
        self.assert_interrupted(ref)
        self.wait_for("inner/KeyboardInterrupt")

    def test_by_a_receiver_of_the_reference(self):
        self.assert_interrupted(
            troupe.remote(hold).remote(self.marks),
            lambda ref: troupe.remote(lambda refs: troupe.cancel(*refs)).remote([ref]),
        )

    def test_a_nested_call(self):
        self.assert_interrupted(
            *troupe.remote(lambda marks: [troupe.remote(hold).remote(marks)]).remote(self.marks).get(TIMEOUT)
        )

    def test_a_generator(self):
        items = troupe.remote(hold_after_an_item).remote(self.marks)
        self.assertEqual(next(items).get(), 1)
        self.assert_interrupted(items)

    def test_force_kills_a_function_that_ignores_the_interrupt(self):
        def resist(marks):
            while True:
                try:
                    hold(marks, lambda: troupe.remote(time.sleep, cpus=0).remote(TIMEOUT).get())
                except KeyboardInterrupt:
                    pass

        ref = troupe.remote(resist).remote(self.marks)
        process = self.started_process()
        troupe.cancel(ref, force=True)
        wait_until(lambda: not is_running(process))

    def test_no_later_function_is_interrupted(self):
        nap = troupe.remote(time.sleep, cpus=2)
        for number in range(200):
            canceled, later = nap.remote(0.001), nap.remote(0.001)
            time.sleep(number % 10 / 5000)
            troupe.cancel(canceled)
            later.get(TIMEOUT)


class Generators(Case):
    def test_they_reuse_workers(self):
        items = troupe.remote(lambda: (yield os.getpid()), cpus=2)
        self.assertLess(len({ref.get() for _ in range(20) for ref in items.remote()}), 10)

    def test_backpressure(self):
        def count(marks):
            try:
                for number in range(10**6):
                    (marks / "count").write_text(str(number))
                    yield number
            finally:
                (marks / "closed").touch()

        items = troupe.remote(count, backpressure=True).remote(self.marks)
        self.assertEqual([next(items).get() for _ in range(200)], [*range(200)])
        del items
        self.wait_for("closed")
        self.assertLess(int((self.marks / "count").read_text() or 0), 200 + 64)

    def test_a_paused_one_leaves_its_readers_resources_to_other_functions(self):
        def read(count, size):
            items = troupe.remote(
                lambda: (yield from [bytes(size)] * count), cpus=2, gpus=2, backpressure=True
            )
            length = troupe.remote(len, cpus=2, gpus=2)
            return sum(
                length.remote(left).get() + len(right.get())
                for left, right in zip(items.remote(), items.remote(), strict=True)
            )

        for count, size in ((200, 1), (12, 4 << 20)):
            self.assertEqual(
                troupe.remote(read, cpus=2, gpus=2).remote(count, size).get(TIMEOUT), 2 * count * size
            )

    def test_only_a_generator_without_items_is_retried(self):
        def crash(marks):
            if not (marks / "crashed").exists():
                (marks / "crashed").touch()
                os._exit(1)
            yield 1
            wait_until((marks / "read").exists)
            os._exit(1)

        items = troupe.remote(crash).remote(troupe.remote(lambda marks: marks).remote(self.marks))
        self.assertEqual(next(items).get(), 1)
        (self.marks / "read").touch()
        self.assertRaises(WorkerCrashedError, next(items).get)
        self.assertEqual(list(items), [])

    def test_an_asynchronous_one_is_one_task_on_the_main_thread(self):
        async def items():
            (variable := contextvars.ContextVar("variable")).set(5)
            yield await troupe.remote(abs).remote(-1)
            await asyncio.sleep(0.01)
            yield variable.get(), threading.get_native_id() == os.getpid()
            raise KeyError("last")

        *refs, last = troupe.remote(items).remote()
        self.assertEqual(troupe.get(refs), [1, (5, True)])
        self.assertRaises(KeyError, last.get)


class Values(Case):
    def test_arrays_of_any_layout(self):
        echo = troupe.remote(lambda value: value)
        for rows in (3, 3000):
            numbers = numpy.arange(rows * 24).reshape(rows, 4, 6) % 1009
            arrays = [
                numbers.astype(dtype)
                for dtype in (
                    "?",
                    "e",
                    "q",
                    "g",
                    ">f8",
                    ">i2",
                    "c8",
                    "M8[ms]",
                    "m8[s]",
                    "S3",
                    "U3",
                    "O",
                    "i2,f8",
                    "i4,u1,S2",
                )
            ]
            arrays += [
                numpy.ma.masked_less(numbers, 5),
                numbers[:, 0].view(numpy.matrix),
                numbers.view(numpy.recarray),
                numbers.reshape([1] * 20 + [-1]),
            ]
            arrays += [
                numbers,
                numbers.T,
                numbers[::-1],
                numbers[:, ::2],
                numbers.swapaxes(0, 1),
                numbers[:0],
                numbers[0, 0, 0, ...],
                numpy.broadcast_to(1, numbers.shape),
            ]
            for array in arrays:
                with self.subTest(dtype=array.dtype, shape=array.shape, strides=array.strides):
                    expected = pickle.loads(pickle.dumps(pickle.loads(pickle.dumps(array, 5)), 5))
                    self.assertEqual(described(echo.remote(array).get(TIMEOUT)), described(expected))

    def test_an_object_in_several_arguments_stays_one(self):
        def same(first, _, second, *, third):
            return first is second[0] is third["key"]

        for shared in ([1], numpy.ones(100_000)):
            self.assertTrue(
                troupe.remote(same)
                .remote(shared, troupe.put([]), (shared,), third={"key": shared})
                .get(TIMEOUT)
            )

    def test_many_parts(self):
        arrays = [numpy.full(8192, number) for number in range(4200)]
        self.assertEqual(
            [
                one[-1]
                for one in troupe.remote(lambda all: [one + 1 for one in all]).remote(arrays).get(TIMEOUT)
            ],
            [*range(1, 4201)],
        )

    def test_large_values(self):
        def sizes(*values):
            return sum(
                len(one.get() if isinstance(one, troupe.ObjectRef) else one)
                for value in values
                for one in (value if type(value) is tuple else [value])
            )

        piece = b"x" * 90_000
        for values in (
            [b"x" * (70 << 20)],
            ["é" * (10 << 20)],
            [[0.5] * 2_000_000],
            [piece] * 800,
            [(*map(troupe.put, [piece] * 100), numpy.ones(10_000))],
        ):
            with self.subTest(type(values[0]), count=len(values)):
                self.assertEqual(
                    sizes(*troupe.remote(lambda *all: list(all)).remote(*values).get(TIMEOUT)), sizes(*values)
                )
                self.assertEqual(
                    troupe.remote(Runner).remote(*values).run.remote(sizes).get(TIMEOUT), sizes(*values)
                )

    def test_large_arguments_of_a_detached_actor(self):
        detached = troupe.remote(Runner, lifetime="detached", name="large")
        actor = detached.remote(numpy.ones(2_000_000))
        self.addCleanup(troupe.kill, actor)
        self.assertEqual(actor.run.remote(lambda array: array).get(TIMEOUT).sum(), 2_000_000)
        self.assertRaisesRegex(
            ValueError,
            "max_restarts must have at most",
            detached.options(max_restarts=1).remote,
            numpy.ones(2_000_000),
        )


if __name__ == "__main__":
    unittest.main()
