"""cancel() of functions and methods."""

import asyncio


from ..differences import differs
from ..framework import ON_RAY, AsyncRunner, Behaviors, api, get, identity, wait_until


def run_until_canceled(starts, ends):
    starts.add()
    wait_until(api.get_runtime_context().is_canceled, "the cancellation")
    ends.add()


class Cancellation(Behaviors):
    def assert_canceled(self, ref):
        self.assert_fails(ref, api.exceptions.TaskCancelledError)

    def cancel_waiting_call(self, ref):
        """Cancels a call of a function whose argument is not ready."""
        if ON_RAY:
            # Ray's driver aborts later if cancel() overtakes the submission, which another thread handles. Submissions keep their order.
            get(self.task(identity, None))
        api.cancel(ref)

    def test_call_that_has_not_started_never_runs(self):
        gate, runs = self.gate(), self.events()
        argument = self.task(gate.hold)
        ref = self.task(lambda _: runs.add(), argument)
        self.cancel_waiting_call(ref)
        self.assert_canceled(ref)
        gate.open()
        get(self.task(identity, argument))
        self.assertEqual(runs.count(), 0)

    def test_finished_call_keeps_its_result(self):
        ref = self.task(identity, 1)
        get(self.task(identity, ref))  # Ray's driver can crash if cancel() comes directly after the result.
        api.cancel(ref)
        self.assertEqual(get(ref), 1)

    def test_running_function_is_stopped(self):
        def run(gate, interrupts):
            try:
                gate.hold()
            except KeyboardInterrupt:
                interrupts.add()
                raise

        gate, interrupts = self.gate(), self.events()
        ref = self.task(run, gate, interrupts)
        gate.arrivals.wait()
        api.cancel(ref)
        self.assert_canceled(ref)
        interrupts.wait()

    def test_force_ends_a_function_without_a_retry(self):
        gate = self.gate()
        ref = self.task(gate.hold, max_retries=-1, retry_exceptions=True)
        gate.arrivals.wait()
        api.cancel(ref, force=True)
        self.assert_canceled(ref)
        self.assertEqual(gate.arrivals.count(), 1)

    def test_call_that_depends_on_a_canceled_one_fails(self):
        ref = self.task(identity, self.task(self.gate().hold))
        dependent = self.task(identity, ref)
        self.cancel_waiting_call(ref)
        self.assert_canceled(dependent)

    def test_nested_calls_are_canceled_too(self):
        async def hold(gate, cancellations):
            try:
                await gate.hold_async()
            except asyncio.CancelledError:
                cancellations.add()
                raise

        gate, cancellations, actor = self.gate(), self.events(), self.actor(AsyncRunner)
        ref = self.task(lambda: get(actor.run.remote(hold, gate, cancellations)))
        gate.arrivals.wait()
        api.cancel(ref)
        cancellations.wait()

    @differs("force and recursive")
    def test_nested_calls_continue_without_recursive(self):
        gate, ends = self.gate(), self.events()
        child = api.remote(lambda: gate.hold(ends).add())
        ref = self.task(lambda: get(child.remote()))
        gate.arrivals.wait()
        if ON_RAY:
            api.cancel(ref, recursive=False)
            self.assert_canceled(ref)
        else:
            self.assertRaisesRegex(ValueError, "recursive", api.cancel, ref, recursive=False)
        gate.open()
        ends.wait()

    def test_method_that_has_not_started_never_runs(self):
        async def record(runs, _):
            return runs.add()

        gate, runs, actor = self.gate(), self.events(), self.actor(AsyncRunner)
        argument = self.task(gate.hold)
        ref = actor.run.remote(record, runs, argument)
        api.cancel(ref)
        gate.open()
        self.assert_canceled(ref)
        self.assertEqual(get(actor.run.remote(record, runs, argument)), 1)

    def test_running_method_sees_a_flag_and_its_actor_survives(self):
        starts, ends, counter = self.events(), self.events(), self.actor()
        counter.add.remote()
        ref = counter.run.remote(run_until_canceled, starts, ends)
        starts.wait()
        api.cancel(ref)
        ends.wait()
        self.assert_canceled(ref)
        self.assertEqual(get(counter.add.remote()), 2)

    def test_canceled_coroutine_frees_its_slot(self):
        gate, actor = self.gate(), self.actor(AsyncRunner, max_concurrency=1)
        ref = actor.run.remote(gate.hold_async)
        gate.arrivals.wait()
        api.cancel(ref)
        self.assert_canceled(ref)
        self.assertEqual(get(actor.run.remote(asyncio.sleep, 0, "next")), "next")

    @differs("force and recursive")
    def test_force_is_refused_for_a_method(self):
        gate = self.gate()
        ref = self.actor().run.remote(gate.hold)
        gate.arrivals.wait()
        if ON_RAY:
            self.assertRaises(ValueError, api.cancel, ref, force=True)
        else:
            api.cancel(ref, force=True)
            self.assert_canceled(ref)

    def test_cancel_takes_only_references(self):
        self.assertRaises(TypeError, api.cancel, "call")
