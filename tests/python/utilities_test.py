"""Pools, queues, executors, names, concurrency groups and placement, on one cluster."""

import asyncio
import concurrent.futures
import functools
import multiprocessing
import os
import pickle
import queue
import subprocess
import sys
import threading
import unittest

import numpy
from python_case import TIMEOUT
from support.waiting import wait_until

import troupe

total = None


def get(refs):
    return troupe.get(refs, timeout=TIMEOUT)


@troupe.remote
class Worker:
    def run(self, function, *arguments):
        return function(*arguments)


def call(function, *arguments, **options):
    return get(troupe.remote(lambda: function(*arguments)).options(**options).remote())


def start_total(value):
    global total
    total = value


def add_to_total(amount):
    global total
    total += amount
    return total


def double_in_place(array):
    array *= 2
    return array


class ActorPools(unittest.TestCase):
    def test_results_arrive_in_order_or_as_they_are_ready(self):
        pool, gate = troupe.ActorPool([Worker.remote(), Worker.remote()]), troupe.Queue()
        self.assertEqual(
            list(pool.map(lambda worker, x: worker.run.remote(abs, -x), range(9))), list(range(9))
        )
        for function in (gate.get, int, float):
            pool.submit(lambda worker, one: worker.run.remote(one), function)
        self.assertRaises(TimeoutError, pool.get_next, 0.01)
        self.assertEqual([repr(pool.get_next_unordered(TIMEOUT)) for _ in range(2)], ["0", "0.0"])
        idle = pool.pop_idle()
        self.assertEqual((pool.has_free(), pool.pop_idle()), (False, None))
        pool.push(idle)
        self.assertRaisesRegex(ValueError, "already", pool.push, idle)
        gate.put("last")
        self.assertEqual(pool.get_next(TIMEOUT), "last")
        self.assertRaises(StopIteration, pool.get_next)

    def test_a_failed_call_returns_its_actor(self):
        pool = troupe.ActorPool([Worker.remote()])
        for text in ("x", "2"):
            pool.submit(lambda worker, one: worker.run.remote(int, one), text)
        self.assertRaises(ValueError, pool.get_next)
        self.assertEqual(pool.get_next(), 2)
        self.assertRaisesRegex(ValueError, "no actors", troupe.ActorPool([]).map, print, [1])


class Queues(unittest.TestCase):
    def test_limits_and_batches(self):
        items = troupe.Queue(2)
        self.assertRaises(queue.Empty, items.get, timeout=0.01)
        self.assertRaises(queue.Full, items.put_nowait_batch, [1, 2, 3])
        items.put_nowait_batch([None, 2])
        self.assertRaises(queue.Full, items.put, 3, timeout=0.01)
        self.assertRaises(queue.Empty, items.get_nowait_batch, 3)
        self.assertEqual(
            (items.full(), items.get_nowait(), items.get_nowait_batch(1), items.empty()),
            (True, None, [2], True),
        )
        items.shutdown()
        self.assertRaisesRegex(RuntimeError, "shut down", items.get)

    def test_timeouts_lose_no_item(self):
        items, taken = troupe.Queue(3), []
        producer = troupe.remote(lambda: [items.put(number) for number in range(200)]).remote()
        while len(taken) < 200:
            try:
                taken.append(items.get(timeout=0.0002))
            except queue.Empty:
                if troupe.wait([producer], timeout=0)[0] and items.empty():
                    break
        self.assertEqual(taken, list(range(200)))

    def test_coroutines(self):
        async def exchange(items):
            return (await asyncio.gather(items.get_async(), items.put_async("item")))[0], await troupe.put(
                1
            ).as_future()

        self.assertEqual(asyncio.run(exchange(troupe.Queue())), ("item", 1))


class Executors(unittest.TestCase):
    def test_values_and_exceptions_are_those_of_a_process_pool(self):
        with troupe.futures.Executor() as executor:
            self.assertEqual(
                list(executor.map(pow, range(2000), [2] * 2000, timeout=TIMEOUT)),
                [x * x for x in range(2000)],
            )
            self.assertEqual(
                double_in_place(executor.submit(double_in_place, numpy.ones(1 << 16)).result(TIMEOUT)).sum(),
                4 << 16,
            )
            self.assertIs(type(executor.submit(int, "x").exception(TIMEOUT)), ValueError)
            self.assertIsInstance(executor.submit(id, threading.Lock()).exception(TIMEOUT), TypeError)
        self.assertRaises(RuntimeError, executor.submit, int)

    def test_only_waiting_calls_can_be_canceled(self):
        gate, executor = troupe.Queue(), troupe.futures.Executor(1)
        running, canceled, last = (
            executor.submit(gate.get),
            executor.submit(gate.put, "never"),
            executor.submit(int),
        )
        self.assertEqual((running.cancel(), canceled.cancel()), (False, True))
        gate.put("open")
        executor.shutdown()
        self.assertEqual((running.result(0), last.result(0), gate.qsize()), ("open", 0, 0))
        self.assertEqual(len(concurrent.futures.wait([running, canceled, last], 0).done), 3)

    def test_a_program_finishes_its_calls_before_it_exits(self):
        program = "import troupe.futures\nexecutor = troupe.futures.Executor(1)\nfor x in range(3): executor.submit(abs, -x).add_done_callback(lambda f: print(f.result()))"
        self.assertEqual(
            subprocess.run(
                [sys.executable, "-c", program], stdout=subprocess.PIPE, timeout=TIMEOUT
            ).stdout.split(),
            [b"0", b"1", b"2"],
        )


class ProcessPools(unittest.TestCase):
    def test_the_results_are_those_of_multiprocessing(self):
        def results(pool):
            with pool:
                return [
                    pool.map(add_to_total, range(5), 2),
                    pool.apply(functools.partial(add_to_total, 1)),
                    pool.starmap(pow, [(2, 3)]),
                    pool.map(abs, []),
                    list(pool.imap(add_to_total, [1, 2])),
                    list(pool.imap_unordered(add_to_total, [1, 2], 2)),
                    pool.apply(double_in_place, [numpy.ones(2)]).tolist(),
                ]

        self.assertEqual(
            results(troupe.multiprocessing.Pool(1, start_total, [100])),
            [[100, 101, 103, 106, 110], 111, [8], [], [112, 114], [115, 117], [2, 2]],
        )

    def test_failures_reach_the_caller_and_the_pool_continues(self):
        with troupe.multiprocessing.Pool(1) as pool:
            self.assertRaises(ValueError, pool.map, int, ["1", "x"])
            self.assertRaises(troupe.exceptions.ActorDiedError, pool.apply, os._exit, [1])
            self.assertRaises(ZeroDivisionError, list, pool.imap(abs, (1 // x for x in (1, 0))))
            self.assertEqual(pool.apply_async(abs, [-1]).get(TIMEOUT), 1)
            self.assertRaises(
                multiprocessing.TimeoutError, pool.apply_async(lambda: threading.Event().wait()).get, 0.01
            )

    def test_processes_are_replaced_after_their_tasks_and_end_with_the_pool(self):
        pool = troupe.multiprocessing.Pool(1, maxtasksperchild=2)
        pids = pool.map(lambda _: os.getpid(), range(5), 1)
        pool.close()
        pool.join()
        self.assertEqual([pids.count(pid) for pid in dict.fromkeys(pids)], [2, 2, 1])
        wait_until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids))


class Names(unittest.TestCase):
    def test_a_named_actor_with_resources_ends_with_its_handles_and_frees_its_name(self):
        pids = {get(Worker.options(name="stage", cpus=4).remote().run.remote(os.getpid)) for _ in range(2)}
        self.assertEqual((len(pids), call(int)), (2, 0))

    def test_a_handle_from_find_counts_in_the_creating_process(self):
        handle, other = Worker.options(name="found", cpus=0.01).remote(), Worker.remote()
        pid = get(handle.run.remote(os.getpid))
        get(other.run.remote(lambda: setattr(sys, "found", troupe.find("found").run)))
        handle = troupe.find("found")
        handle = troupe.find("found")  # The first handle is gone by now.
        dropped = get(Worker.remote().run.remote(os.getpid))
        wait_until(lambda: not os.path.exists(f"/proc/{dropped}"))
        self.assertEqual(get(handle.run.remote(os.getpid)), pid)
        del handle
        wait_until(lambda: not os.path.exists(f"/proc/{pid}"))
        advice = 'last handle was dropped.*lifetime="job"'
        self.assertRaisesRegex(
            troupe.exceptions.ActorDiedError,
            advice,
            get,
            other.run.remote(lambda: sys.found.remote(int).get()),
        )
        self.assertRaisesRegex(troupe.exceptions.NotFoundError, advice, troupe.find, "found")

    def test_other_lifetimes_outlast_the_handles(self):
        Worker.options(name="unused", cpus=0.01).remote()
        for name, options in {
            "of the job": {"lifetime": "job", "cpus": 0.01},
            "shared": {"get_if_exists": True, "cpus": 0.01},
            "without resources": {},
        }.items():
            pid = get(Worker.options(name=name, **options).remote().run.remote(os.getpid))
            dropped = get(Worker.remote().run.remote(os.getpid))
            wait_until(lambda: not os.path.exists(f"/proc/{dropped}"))
            self.assertEqual(get(troupe.find(name).run.remote(os.getpid)), pid)
            troupe.kill(troupe.find(name))
        self.assertEqual(get(troupe.find("unused").run.remote(int)), 0)
        troupe.kill(troupe.find("unused"))

    def test_namespaces_separate_names(self):
        first, second = (
            Worker.options(name="same", namespace=namespace).remote() for namespace in ("first", "second")
        )
        self.assertEqual([troupe.find("same", "first"), troupe.find("same", "second")], [first, second])
        self.assertRaises(ValueError, troupe.find, "same")
        self.assertEqual(get(first.run.remote(lambda: troupe.get_runtime_context().get_actor_name())), "same")
        self.assertIn({"name": "same", "namespace": "second"}, troupe.list_named_actors(all_namespaces=True))
        self.assertNotIn("same", call(troupe.list_named_actors))

    def test_a_name_may_contain_the_separator_of_namespaces(self):
        for namespace in (None, "first"):
            actor = Worker.options(name="db::main", namespace=namespace).remote()
            self.assertEqual(
                get(actor.run.remote(lambda: troupe.get_runtime_context().actor_name)), "db::main"
            )

    def test_a_detached_actor_can_be_constructed_with_a_handle(self):
        class Holder:
            def __init__(self, worker):
                self.worker = worker

            def ask(self):
                return get(self.worker.run.remote(int, "7"))

        holder = (
            troupe.remote(Holder)
            .options(lifetime="detached")
            .remote(Worker.options(name="held", memory=1 << 30).remote())
        )
        self.addCleanup(troupe.kill, holder)
        self.assertEqual(get(holder.ask.remote()), 7)


class Handles(unittest.TestCase):
    def test_another_program_can_use_a_pickled_handle(self):
        worker = Worker.remote()
        program = "import pickle, sys; print(pickle.load(sys.stdin.buffer).remote(abs, -3).get())"
        data = pickle.dumps(worker.run)
        nonce = worker._troupe_description.nonce.encode()
        del worker
        self.assertEqual(
            subprocess.run(
                [sys.executable, "-c", program], input=data, stdout=subprocess.PIPE, timeout=TIMEOUT
            ).stdout,
            b"3\n",
        )
        with self.assertRaisesRegex(ValueError, "another cluster"):
            pickle.loads(data.replace(nonce, b"0" * len(nonce)))

    def test_built_in_methods(self):
        worker = Worker.options(
            num_cpus=numpy.int64(1), max_restarts=numpy.int32(1), runtime_env=None
        ).remote()
        self.assertIs(get(worker.__ray_ready__.remote()), True)
        self.assertEqual(get(worker.__ray_call__.remote(lambda self, x: self.run(abs, x), -2)), 2)
        self.assertEqual(get(worker.run.options(name="label").remote(int)), 0)
        worker.__ray_terminate__.remote()
        self.assertRaises(troupe.exceptions.ActorDiedError, get, worker.run.remote(int))

    def test_a_custom_serializer(self):
        lock = type(threading.Lock())
        troupe.register_serializer(
            lock, serializer=lambda one: one.locked(), deserializer=lambda is_locked: f"locked: {is_locked}"
        )
        self.assertEqual(get(troupe.put([threading.Lock()])), ["locked: False"])
        troupe.deregister_serializer(lock)
        self.assertRaises(TypeError, troupe.put, threading.Lock())


class ConcurrencyGroups(unittest.TestCase):
    def test_a_full_group_holds_back_only_its_own_calls(self):
        class Threads:
            def __init__(self):
                self.gate, self.started = threading.Event(), 0

            @troupe.method(concurrency_group="io")
            def hold(self):
                self.started += 1
                self.gate.wait()

            def count(self):
                return self.started

            def open(self):
                self.gate.set()

        class Coroutines(Threads):
            @troupe.method(concurrency_group="io")
            async def hold(self):
                self.started += 1
                while not self.gate.is_set():
                    await asyncio.sleep(0.01)

        for cls in (Threads, Coroutines):
            actor = troupe.remote(concurrency_groups={"io": 2, "other": 1})(cls).remote()
            held = [actor.hold.remote() for _ in range(5)] + [
                actor.hold.options(concurrency_group="other").remote()
            ]
            wait_until(lambda: get(actor.count.remote()) >= 3)
            self.assertEqual(get(actor.count.remote()), 3)
            self.assertRaisesRegex(
                ValueError, r"\(io, other\), got 'none'", actor.hold.options, concurrency_group="none"
            )
            actor.open.remote()
            self.assertEqual(get(held), [None] * 6)


class Placement(unittest.TestCase):
    def test_a_group_captures_children_only_on_request(self):
        group = troupe.placement_group([{"CPU": 2}], name="captor")
        self.addCleanup(troupe.remove_placement_group, group)
        current = troupe.get_current_placement_group

        def groups():
            return (
                current(),
                call(current),
                get(Worker.remote().run.remote(current)),
                call(current, scheduling_strategy="DEFAULT"),
            )

        for captures, of_child in ((False, None), (True, group)):
            strategy = troupe.PlacementGroupSchedulingStrategy(group, 0, captures)
            self.assertEqual(call(groups, scheduling_strategy=strategy), (group, of_child, of_child, None))
        self.assertIsNone(
            call(current, scheduling_strategy=troupe.PlacementGroupSchedulingStrategy("default"))
        )
        self.assertEqual(call(troupe.get_placement_group, "captor").bundle_specs, [{"CPU": 2}])

    def test_the_table_follows_a_group(self):
        first, second = (troupe.placement_group([{"CPU": 3}], "STRICT_PACK") for _ in range(2))
        self.addCleanup(troupe.remove_placement_group, second)
        get(first.ready())
        self.assertEqual(
            troupe.placement_group_table(first),
            {
                "placement_group_id": first.id,
                "name": "",
                "strategy": "STRICT_PACK",
                "state": "CREATED",
                "bundles": {0: {"CPU": 3}},
                "bundles_to_node_id": {0: troupe.nodes()[0]["NodeID"]},
            },
        )
        self.assertEqual(troupe.placement_group_table()[second.id]["state"], "PENDING")
        troupe.remove_placement_group(first)
        get(second.ready())
        self.assertEqual(troupe.placement_group_table(first)["state"], "REMOVED")

    def test_a_worker_knows_its_resources_and_variables(self):
        def context():
            return (
                troupe.get_runtime_context().get_assigned_resources(),
                troupe.get_runtime_context().runtime_env,
            )

        self.assertEqual(call(context), ({"CPU": 1}, {}))
        options = {"cpus": 0.5, "memory": 1 << 30, "runtime_env": {"env_vars": {"A": "1"}}}
        self.assertEqual(
            get(Worker.options(**options).remote().run.remote(context)),
            ({"CPU": 0.5, "memory": 1 << 30}, {"env_vars": {"A": "1"}}),
        )


if __name__ == "__main__":
    unittest.main()
