"""How actors end: dropped handles, kill(), exit_actor(), and the death of an owner."""

import atexit
import os

from support.processes import is_running

from ..differences import differs
from ..framework import (
    HAS_RAY_NAMES,
    ON_RAY,
    ActorError,
    Behaviors,
    Counter,
    api,
    exit_actor,
    get,
    is_pending,
    wait_until,
)


def wait_for_exit(pid):
    wait_until(lambda: not is_running(pid), f"the exit of process {pid}")


def is_known(name):
    try:
        api.get_actor(name)
    except ValueError:
        return False
    return True


class Tidy(Counter):
    def __init__(self, exits):
        super().__init__()
        atexit.register(exits.add)


class Parent:
    def start_child(self, options):
        self.child = api.remote(Counter).options(**options).remote()
        return self.child, get(self.child.run.remote(os.getpid)), os.getpid()


class Lifetimes(Behaviors):
    def test_actor_ends_with_its_last_handle_and_runs_exit_handlers(self):
        exits = self.events()
        actor = api.remote(Tidy).remote(exits)
        pid = get(actor.run.remote(os.getpid))
        del actor
        wait_for_exit(pid)
        self.assertEqual(exits.count(), 1)

    def test_pending_calls_finish_after_the_handle_is_dropped(self):
        gate, counter = self.gate(), api.remote(Counter).remote()
        refs = [counter.run.remote(gate.hold, 0), counter.add.remote()]
        del counter
        gate.open()
        self.assertEqual(get(refs), [0, 1])

    def test_handle_in_another_process_keeps_the_actor_alive(self):
        gate = self.gate()
        ref = self.task(lambda counter: get(gate.hold(counter).add.remote()), api.remote(Counter).remote())
        gate.arrivals.wait()
        self.assertTrue(is_pending(ref))
        gate.open()
        self.assertEqual(get(ref), 1)

    def test_handle_in_a_stored_object_keeps_the_actor_alive(self):
        counter = api.remote(Counter).remote()
        get(counter.add.remote())
        ref = api.put([counter])
        del counter
        self.assertEqual(get(self.task(lambda handles: get(handles[0].add.remote()), ref)), 2)

    def test_named_actor_without_handles(self):
        pid = get(
            api.remote(Counter)
            .options(name="dropped", num_cpus=None if HAS_RAY_NAMES else 1)
            .remote()
            .run.remote(os.getpid)
        )
        wait_for_exit(pid)

    def test_actor_dies_with_its_owner_despite_restarts(self):
        parent = self.actor(Parent)
        child, pid, _ = get(parent.start_child.remote({"max_restarts": -1}))
        api.kill(parent)
        wait_for_exit(pid)
        self.assert_fails(child.add.remote(), ActorError)

    def test_detached_actor_outlives_its_creator(self):
        parent = self.actor(Parent)
        _, pid, parent_pid = get(parent.start_child.remote({"name": "detached", "lifetime": "detached"}))
        api.kill(parent)
        wait_for_exit(parent_pid)
        child = api.get_actor("detached")
        self.addCleanup(api.kill, child)
        self.assertEqual(get(child.run.remote(os.getpid)), pid)

    def test_kill_fails_running_queued_and_later_calls(self):
        gate, counter = self.gate(), self.actor()
        refs = [counter.run.remote(gate.hold), counter.add.remote()]
        gate.arrivals.wait()
        api.kill(counter)
        for ref in (*refs, counter.add.remote()):
            self.assert_fails(ref, ActorError)

    @differs("kill is graceful")
    def test_exit_handlers_after_kill(self):
        exits = self.events()
        actor = self.actor(Tidy, exits)
        pid = get(actor.run.remote(os.getpid))
        api.kill(actor)
        wait_for_exit(pid)
        self.assertEqual(exits.count(), 0 if ON_RAY else 1)

    def test_kill_frees_the_name(self):
        api.kill(self.actor(Counter, 10, name="reused", lifetime="detached"))
        wait_until(lambda: not is_known("reused"), "the name to become free")
        self.assertEqual(get(self.actor(Counter, 20, name="reused").add.remote()), 21)

    def test_kill_takes_only_actors(self):
        self.assertRaises(ValueError, api.kill, api.put(1))

    def test_result_outlives_its_actor(self):
        counter = self.actor()
        pid, ref = get(counter.run.remote(os.getpid)), counter.run.remote(bytes, 1 << 20)
        api.wait([ref], fetch_local=False)
        api.kill(counter)
        wait_for_exit(pid)
        self.assertEqual(len(get(ref)), 1 << 20)

    def test_exit_actor_ends_the_actor_without_a_restart(self):
        actor = self.actor(max_restarts=-1)
        earlier, leaving = actor.add.remote(), actor.run.remote(exit_actor)
        self.assertEqual(get(earlier), 1)
        self.assert_fails(leaving, ActorError)
        self.assert_fails(actor.add.remote(), ActorError)

    def test_exit_actor_runs_exit_handlers(self):
        exits = self.events()
        self.actor(Tidy, exits).run.remote(exit_actor)
        exits.wait()

    def test_exit_actor_works_in_a_coroutine(self):
        class Leaver:
            async def leave(self):
                exit_actor()

        self.assert_fails(self.actor(Leaver).leave.remote(), ActorError)

    def test_exit_actor_is_refused_outside_an_actor(self):
        self.assertRaises(TypeError, exit_actor)
        self.assert_fails(self.task(exit_actor), TypeError)
