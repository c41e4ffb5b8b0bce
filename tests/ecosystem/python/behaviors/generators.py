"""Functions and methods that yield their results."""

import asyncio
import os

from ..differences import differs
from ..framework import ON_RAY, TIMEOUT_SECONDS, Behaviors, api, get, identity, is_pending


def count(limit, events=None):
    for index in range(limit):
        if events:
            events.add()
        yield index


def interrupted(gate):
    yield "before"
    yield gate.hold("after")


def values(generator):
    return [get(ref) for ref in generator]


class Source:
    def count(self, limit):
        yield from count(limit)


class Generators(Behaviors):
    def test_function_yields_a_reference_for_each_item(self):
        generator = api.remote(count).remote(api.put(3))
        self.assertIsInstance(generator, api.ObjectRefGenerator)
        self.assertEqual(values(generator), [0, 1, 2])
        self.assertRaises(StopIteration, next, generator)

    def test_empty_generator_yields_nothing(self):
        self.assertEqual(list(api.remote(count).remote(0)), [])

    def test_item_arrives_before_the_generator_ends(self):
        gate = self.gate()
        generator = api.remote(interrupted).remote(gate)
        self.assertEqual(get(next(generator)), "before")
        gate.open()
        self.assertEqual(values(generator), ["after"])

    def test_exception_is_in_the_last_reference(self):
        @api.remote
        def failing():
            yield 1
            raise KeyError("gone")

        first, last = failing.remote()
        self.assertEqual(get(first), 1)
        self.assert_fails(last, KeyError)

    def test_item_is_an_argument_of_another_call(self):
        self.assertEqual(get([self.task(identity, ref) for ref in api.remote(count).remote(3)]), [0, 1, 2])

    def test_methods_of_plain_and_threaded_actors_yield(self):
        for options in ({}, {"max_concurrency": 2}):
            self.assertEqual(values(self.actor(Source, **options).count.remote(3)), [0, 1, 2])

    def test_method_of_an_async_actor_yields(self):
        class AsyncSource:
            async def count(self, limit):
                for index in range(limit):
                    yield await asyncio.sleep(0, index)

        self.assertEqual(values(self.actor(AsyncSource).count.remote(3)), [0, 1, 2])

    def test_later_call_of_a_plain_actor_runs_after_the_generator(self):
        class Progress:
            done = 0

            def work(self):
                for self.done in range(1, 11):
                    yield self.done

            def read(self):
                return self.done

        actor = self.actor(Progress)
        generator = actor.work.remote()
        self.assertEqual(get(actor.read.remote()), 10)
        self.assertEqual(len(values(generator)), 10)

    def test_async_for_reads_a_generator(self):
        async def main():
            return [await ref async for ref in api.remote(count).remote(3)]

        self.assertEqual(asyncio.run(main()), [0, 1, 2])

    def test_wait_reports_a_generator_whose_next_item_is_ready(self):
        gate = self.gate()
        generator, ref = api.remote(interrupted).remote(gate), api.put(1)
        self.assertEqual(
            api.wait([generator, ref], num_returns=2, timeout=TIMEOUT_SECONDS), ([generator, ref], [])
        )
        next(generator)
        self.assertTrue(is_pending(generator))
        gate.open()
        self.assertEqual(api.wait([generator], timeout=TIMEOUT_SECONDS), ([generator], []))

    def test_generator_cannot_be_passed_on(self):
        self.assertRaises(TypeError, self.task, identity, api.remote(count).remote(1))

    @differs("not retried after its first item")
    def test_generator_is_retried_without_repeating_items(self):
        @api.remote
        def crashing(attempts, gate):
            yield from count(2)
            if attempts.add() == 1:
                os._exit(gate.hold(1))
            yield 2

        gate = self.gate()
        generator = crashing.remote(self.events(), gate)
        self.assertEqual(get([next(generator), next(generator)]), [0, 1])
        gate.open()
        if ON_RAY:
            self.assertEqual(values(generator), [2])
        else:
            self.assertRaises(api.exceptions.WorkerCrashedError, values, generator)

    def test_canceled_generator_ends_with_an_error(self):
        gate = self.gate()
        generator = api.remote(interrupted).remote(gate)
        next(generator)
        gate.arrivals.wait()
        api.cancel(generator)
        self.assertRaises(api.exceptions.TaskCancelledError, values, generator)

    def test_generator_fills_a_fixed_number_of_returns(self):
        self.assertEqual(get(api.remote(count).options(num_returns=3).remote(3)), [0, 1, 2])

    def test_generator_runs_ahead_of_its_reader(self):
        items = self.events()
        generator = api.remote(count).remote(200, items)
        items.wait(200)
        self.assertEqual(values(generator), list(range(200)))

    def test_no_other_method_runs_during_a_generator(self):
        @api.remote
        class Table:
            rows = [bytes(200_000)] * 100

            def scan(self):
                yield from (row for row in self.rows)

            def clear(self):
                self.rows.clear()

        table = Table.remote()
        scan = table.scan.remote()
        get(table.clear.remote())
        self.assertEqual(len(values(scan)), 100)

    @differs("dropped generators")
    def test_dropped_generator(self):
        @api.remote
        def watched(gate, items, ends):
            try:
                gate.hold()
                yield from count(200 if ON_RAY else 10**9, items)
            finally:
                ends.add()

        gate, items, ends = self.gate(), self.events(), self.events()
        generator = watched.remote(gate, items, ends)
        gate.arrivals.wait()
        del generator
        gate.open()
        ends.wait()
        self.assertEqual(items.count(), 200) if ON_RAY else self.assertLess(items.count(), 10**9)
