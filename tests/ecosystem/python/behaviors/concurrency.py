"""Async and threaded actors, `await` and futures."""

import asyncio
import concurrent.futures
import threading

from ..framework import TIMEOUT_SECONDS, AsyncRunner, Behaviors, Counter, api, get, identity, is_pending


class Concurrency(Behaviors):
    def assert_limit(self, actor, hold, gate, limit):
        refs = [actor.run.remote(hold, index) for index in range(limit + 1)]
        gate.arrivals.wait(limit)
        self.assertTrue(is_pending(refs[-1]))
        self.assertEqual(gate.arrivals.count(), limit)
        gate.open()
        self.assertEqual(get(refs), list(range(limit + 1)))

    def test_async_actor_runs_a_thousand_calls_at_a_time(self):
        class Meeting:
            def __init__(self):
                self.barrier = asyncio.Barrier(1000)

            async def join(self):
                return await self.barrier.wait()

        meeting = self.actor(Meeting)
        self.assertEqual(sorted(get([meeting.join.remote() for _ in range(1000)])), list(range(1000)))

    def test_max_concurrency_limits_coroutines(self):
        gate = self.gate()
        self.assert_limit(self.actor(AsyncRunner, max_concurrency=2), gate.hold_async, gate, 2)

    def test_max_concurrency_gives_a_plain_actor_threads(self):
        gate = self.gate()
        self.assert_limit(self.actor(Counter, max_concurrency=3), gate.hold, gate, 3)

    def test_max_concurrency_cannot_be_negative(self):
        self.assertRaises(ValueError, self.actor, max_concurrency=-1)

    def test_one_coroutine_wakes_another(self):
        class Signal:
            def __init__(self):
                self.event = asyncio.Event()

            async def wait(self):
                return await self.event.wait()

            def send(self):
                self.event.set()

        signal = self.actor(Signal)
        waiting = signal.wait.remote()
        self.assertTrue(is_pending(waiting))
        signal.send.remote()
        self.assertTrue(get(waiting))

    def test_coroutines_share_one_thread_and_loop(self):
        async def place():
            await asyncio.sleep(0)
            return threading.get_ident(), id(asyncio.get_running_loop())

        actor = self.actor(AsyncRunner)
        self.assertEqual(len(set(get([actor.run.remote(place) for _ in range(20)]))), 1)

    def test_blocking_coroutine_delays_the_others(self):
        async def block(gate):
            gate.hold()

        gate, actor = self.gate(), self.actor(AsyncRunner)
        actor.run.remote(block, gate)
        gate.arrivals.wait()
        ref = actor.run.remote(asyncio.sleep, 0, "done")
        self.assertTrue(is_pending(ref))
        gate.open()
        self.assertEqual(get(ref), "done")

    def test_pending_argument_does_not_delay_later_calls_of_an_async_actor(self):
        gate, actor = self.gate(), self.actor(AsyncRunner)
        delayed = actor.run.remote(asyncio.sleep, 0, self.task(gate.hold, "first"))
        self.assertEqual(get(actor.run.remote(asyncio.sleep, 0, "second")), "second")
        gate.open()
        self.assertEqual(get(delayed), "first")

    def test_async_actor_awaits_a_call_to_itself(self):
        async def call_self():
            return await api.get_runtime_context().current_actor.run.remote(asyncio.sleep, 0, "inner")

        self.assertEqual(get(self.actor(AsyncRunner).run.remote(call_self)), "inner")

    def test_background_task_continues_between_calls(self):
        class Background:
            async def start(self, gate, ends):
                self.task = asyncio.create_task(gate.hold_async())
                self.task.add_done_callback(lambda _: ends.add())

        gate, ends = self.gate(), self.events()
        get(self.actor(Background).start.remote(gate, ends))
        gate.open()
        ends.wait()

    def test_concurrency_group_has_its_own_threads(self):
        decorate = api.remote(concurrency_groups={"io": 1})
        gate, counter = self.gate(), decorate(Counter).remote()
        counter.run.options(concurrency_group="io").remote(gate.hold)
        gate.arrivals.wait()
        self.assertEqual(get(counter.add.remote()), 1)

    def test_await_gives_the_value_or_raises(self):
        async def main():
            self.assertEqual(await self.task(identity, 1), 1)
            with self.assertRaises(ZeroDivisionError):
                await self.task(divmod, 1, 0)

        asyncio.run(main())

    def test_asyncio_gathers_references(self):
        async def main():
            return await asyncio.gather(self.task(identity, 1), api.put(2))

        self.assertEqual(asyncio.run(main()), [1, 2])

    def test_asyncio_waits_for_the_futures_of_references(self):
        async def main():
            refs = [self.task(identity, 1), self.task(self.gate().hold)]
            done, pending = await asyncio.wait(
                [asyncio.wrap_future(ref.future()) for ref in refs], return_when=asyncio.FIRST_COMPLETED
            )
            return [await one for one in done], len(pending)

        self.assertEqual(asyncio.run(main()), ([1], 1))

    def test_reference_becomes_a_concurrent_future(self):
        gate = self.gate()
        slow, fast = self.task(gate.hold, 1).future(), self.task(divmod, 1, 0).future()
        self.assertIs(next(concurrent.futures.as_completed([slow, fast], TIMEOUT_SECONDS)), fast)
        self.assertIsInstance(fast.exception(), ZeroDivisionError)
        gate.open()
        self.assertEqual(slow.result(TIMEOUT_SECONDS), 1)

    def test_threads_of_the_driver_submit_and_get(self):
        function = api.remote(identity)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual(
                list(pool.map(lambda value: get(function.remote(api.put(value))), range(40))), list(range(40))
            )
