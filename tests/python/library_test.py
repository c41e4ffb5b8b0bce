"""Arrays, collectives, jobs and threads, on one cluster."""

import ast
import asyncio
import concurrent.futures
import subprocess
import sys
import threading
import unittest
from pathlib import Path

import numpy
from python_case import PACKAGES, TIMEOUT
from support.waiting import wait_until

import troupe

LARGE = 1 << 20


def without_types(function):
    """Returns the name of a parsed function, the parameters that can be passed by name, and the number of defaults."""
    return (
        function.name,
        [parameter.arg for parameter in function.args.args + function.args.kwonlyargs],
        len(function.args.defaults),
    )


def mapped_file(array):
    """Returns the inode and the offset of the array's memory."""
    address = array.__array_interface__["data"][0]
    for line in Path("/proc/self/maps").read_text().splitlines():
        addresses, _, offset, _, inode, *_ = line.split()
        begin, end = (int(one, 16) for one in addresses.split("-"))
        if begin <= address < end:
            return int(inode), int(offset, 16) + address - begin


@troupe.remote
class Rank:
    def run(self, group):
        group.join()
        own = numpy.full(3, group.rank + 1.0)
        total, all_values, part, exchanged, first = (
            own.copy(),
            numpy.empty(6),
            numpy.empty(3),
            numpy.empty(6),
            own.copy(),
        )
        group.all_reduce(total)
        group.all_gather(own, all_values)
        group.reduce_scatter(all_values, part, "max")
        group.all_to_all(all_values * 10**group.rank, exchanged)
        group.broadcast(first, 0)
        group.send(own, 1) if group.rank == 0 else group.recv(own, 0)
        group.barrier()
        return [one[::3].tolist() for one in (total, all_values, part, exchanged, first, own)]

    def reduce(self, group, array):
        group.all_reduce(array)


class Library(unittest.TestCase):
    def test_all_processes_of_a_node_read_the_same_memory(self):
        ref = troupe.put({"array": numpy.arange(LARGE)})
        array = ref.get()["array"]
        place = mapped_file(array)
        self.assertNotEqual(place[0], 0)
        look = troupe.remote(lambda value: (mapped_file(value["array"]), value["array"].flags.writeable))
        # It is not copied either if the value itself is passed on, or is returned.
        for argument in (ref, {"array": array}, troupe.remote(lambda value: value).remote(ref)):
            self.assertEqual(look.remote(argument).get(TIMEOUT), (place, False))
        with self.assertRaises(ValueError):
            array.flags.writeable = True

    def test_collectives(self):
        ranks = [Rank.remote(), Rank.remote()]
        group = troupe.make_group(ranks)
        expected = [[[3], [1, 2], [1], [1, 10], [1], [1]], [[3], [1, 2], [2], [2, 20], [1], [1]]]
        self.assertEqual(troupe.get([rank.run.remote(group) for rank in ranks], timeout=TIMEOUT), expected)
        with self.assertRaisesRegex(TypeError, "needs a writable array"):
            ranks[0].reduce.remote(group, numpy.ones(3)).get(TIMEOUT)

    def test_jobs(self):
        client, output = troupe.jobs.Client(), {False: "", True: ""}
        job = client.submit(
            ["sh", "-c", "echo $WORD; echo bad >&2; exit 3"],
            name="first",
            env={"WORD": "grüß"},
            cpus=0.5,
            time_limit=600,
        )
        status = client.watch(job, lambda text, is_error: output.update({is_error: output[is_error] + text}))
        self.assertEqual(
            (status.name, status.state, status.exit_status, output),
            ("first", "failed", 3, {False: "grüß\n", True: "bad\n"}),
        )
        held = client.submit(
            [sys.executable, "-c", "import troupe; assert troupe.remote(abs).remote(-1).get() == 1"],
            hold=True,
            after_any=[job],
        )
        with self.assertRaises(TimeoutError):
            client.wait(held, timeout=0.01)
        self.assertTrue(client.release(held))
        self.assertEqual(client.wait(held, TIMEOUT).state, "succeeded")
        endless = client.submit(["sleep", "1000"], array="1-2")
        client.stop(endless)
        self.assertEqual([one.state for one in client.wait_all([endless])], ["stopped"] * 2)
        self.assertEqual(client.list()[0].id, client.status(job).id)
        with self.assertRaisesRegex(ValueError, "gpu is not a setting of a job"):
            client.submit(["true"], gpu=1)
        with self.assertRaises(troupe.exceptions.NotFoundError):
            client.status(10**6)

    def test_threads_keep_their_own_order(self):
        class Journal:
            last = {}

            def add(self, thread, number):
                assert self.last.get(thread, -1) == number - 1
                self.last[thread] = number

        journal, identity, barrier = (
            troupe.remote(Journal).remote(),
            troupe.remote(lambda number: number),
            threading.Barrier(4),
        )

        def work(thread):
            barrier.wait(TIMEOUT)
            refs = [
                journal.add.remote(thread, identity.remote(number) if number % 7 == 0 else number)
                for number in range(500)
            ]
            return troupe.get(troupe.wait(refs, num_returns=500, timeout=TIMEOUT)[0])

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual(list(pool.map(work, range(4))), [[None] * 500] * 4)

    def test_an_actor_may_return_a_reference_to_its_own_later_call(self):
        class Planner:
            def plan(self):
                return [troupe.get_runtime_context().current_actor.work.remote()]

            def work(self):
                return 5

        planner = troupe.remote(Planner).remote()
        self.assertEqual(planner.plan.remote().get(TIMEOUT)[0].get(TIMEOUT), 5)

    def test_backpressure_pauses_a_generator(self):
        class Source:
            count = 0

            def items(self):
                while True:
                    self.count += 1
                    yield self.count

            def produced(self):
                return self.count

        source = troupe.remote(Source).remote()
        items = source.items.options(backpressure=True).remote()
        self.assertEqual(source.produced.remote().get(TIMEOUT), 64)
        self.assertEqual([next(items).get() for _ in range(200)], [*range(1, 201)])

    def test_a_failed_argument_is_passed_on_unchanged(self):
        first = last = troupe.remote(lambda: 1 / 0).remote()
        same = troupe.remote(lambda value: value)
        for _ in range(5000):
            last = same.remote(last)
        self.assertEqual(str(last.future().exception(TIMEOUT)), str(first.future().exception(TIMEOUT)))

    def test_a_result_does_not_reset_its_class(self):
        class Settings:
            rate = 1

        ref = troupe.remote(lambda value: value).remote(Settings())
        Settings.rate = 5
        self.assertEqual((type(ref.get(TIMEOUT)), Settings.rate), (Settings, 5))

    def test_a_function_that_cannot_be_pickled_is_named(self):
        lock = threading.Lock()

        def locks():
            return lock.locked()

        with self.assertRaisesRegex(TypeError, "locks.*cannot pickle '_thread.lock'"):
            troupe.remote(locks).remote()

    def test_troupe_stack_shows_python_frames(self):
        class Sleeper:
            def stuck_here(self):
                threading.Event().wait()

        sleeper = troupe.remote(Sleeper, name="sleeper").remote()
        self.addCleanup(troupe.kill, sleeper)
        sleeper.stuck_here.remote()
        wait_until(lambda: "in stuck_here" in subprocess.getoutput("troupe stack sleeper"))

    def test_a_pending_reference_inside_a_value_is_not_awaited(self):
        @troupe.remote
        class Gate:
            def __init__(self):
                self.opened = asyncio.Event()

            async def wait(self):
                await self.opened.wait()
                raise KeyError("late")

            def keep(self, refs):
                return refs

            def open(self):
                self.opened.set()

            async def items(self, first):
                yield first

            async def own_items(self):
                own = troupe.get_runtime_context().current_actor
                return [await ref async for ref in own.items.remote(own.keep.remote(1))]

        gate = Gate.remote()
        pending = gate.wait.remote()
        (returned,) = gate.keep.remote(troupe.put([pending])).get(TIMEOUT)
        self.assertEqual(
            (returned, troupe.wait([returned], timeout=0)[0], gate.own_items.remote().get(TIMEOUT)),
            (pending, [], [1]),
        )
        gate.open.remote()
        with self.assertRaisesRegex(KeyError, "late"):
            returned.get(TIMEOUT)

    def test_a_function_that_awaits_lends_its_cpus(self):
        async def add_one():
            return await troupe.remote(lambda: 1).remote() + 1

        self.assertEqual(troupe.remote(cpus=4)(lambda: asyncio.run(add_one())).remote().get(TIMEOUT), 2)

    def test_unusual_exceptions(self):
        class Slotted(Exception):
            __slots__ = ("code",)

        class Raiser:
            async def throw(self, make):
                raise make()

        def slotted():
            error = Slotted(numpy.ones(4 * LARGE), threading.Lock())
            error.code = 3
            return error

        throw = troupe.remote(Raiser).remote().throw
        with self.assertRaises(Slotted) as raised:
            throw.remote(slotted).get(TIMEOUT)
        self.assertEqual(
            (raised.exception.code, [one[:9] for one in raised.exception.args]), (3, ["<not sent"] * 2)
        )
        with self.assertRaisesRegex(troupe.exceptions.TaskError, "by hand"):
            throw.remote(lambda: troupe.exceptions.TaskError("by hand")).get(TIMEOUT)
        with self.assertRaisesRegex(troupe.exceptions.TaskError, "StopIteration"):
            list(map(troupe.get, [troupe.remote(lambda: next(iter([]))).remote()]))

    def test_a_long_chain_of_references_is_released(self):
        ref = None
        for number in range(100_000):
            ref = troupe.put((number, ref))
        self.assertEqual(ref.get()[1].get()[0], 99_998)

    def test_the_stubs_declare_the_extension(self):
        stubs = (PACKAGES / "troupe/_native.pyi").read_text()
        for name, value in vars(troupe._native).items():
            if not name.startswith("_") and name != "Job":
                for member in [
                    name,
                    *(
                        one
                        for one in (vars(value) if isinstance(value, type) else ())
                        if not one.startswith("_")
                    ),
                ]:
                    self.assertRegex(stubs, rf"(?m)^ *(def |class )?{member}\b")

    def test_the_extension_has_what_the_stubs_of_public_classes_declare(self):
        stubs = ast.parse((PACKAGES / "troupe/_native.pyi").read_text())
        public = troupe.__all__ + troupe.jobs.__all__
        for cls in (node for node in stubs.body if isinstance(node, ast.ClassDef) and node.name in public):
            for declared in cls.body[1:] if ast.get_docstring(cls) else cls.body:
                is_function = isinstance(declared, ast.FunctionDef)
                member = getattr(
                    getattr(troupe._native, cls.name), declared.name if is_function else declared.target.id
                )
                if is_function and declared.args.args[1:]:
                    signature = member.__doc__.splitlines()[0]
                    (bound,) = ast.parse(f"def {signature}: ...").body
                    self.assertEqual(without_types(bound), without_types(declared))


if __name__ == "__main__":
    unittest.main()
