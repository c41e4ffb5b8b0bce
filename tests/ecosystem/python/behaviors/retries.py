"""Retries of functions and methods, and restarts of actors."""

import os
import sys

from ..differences import differs
from ..framework import ON_RAY, ActorError, Behaviors, Counter, api, get, wait_until


def crash(attempts, times):
    """Returns the number of the first attempt that does not crash."""
    if (attempt := attempts.add()) <= times:
        os._exit(1)
    return attempt


def fail(attempts, *error_classes):
    if (attempt := attempts.add()) <= len(error_classes):
        raise error_classes[attempt - 1]
    return attempt


def answer_after_restart(method):
    """A call without retries may fail while its actor restarts."""

    def answer():
        try:
            return [get(method.remote())]
        except ActorError:
            return None

    return wait_until(answer, "the restart")[0]


class Retries(Behaviors):
    def test_crashed_function_is_retried_three_times(self):
        attempts = self.events()
        self.assert_fails(self.task(crash, attempts, 100), api.exceptions.WorkerCrashedError)
        self.assertEqual(attempts.count(), 4)

    def test_zero_max_retries_disable_retries(self):
        self.assert_fails(
            self.task(crash, self.events(), 1, max_retries=0), api.exceptions.WorkerCrashedError
        )

    def test_sys_exit_in_a_function_counts_as_a_crash(self):
        attempts = self.events()
        self.assertEqual(get(self.task(lambda: sys.exit(1) if attempts.add() == 1 else "retried")), "retried")

    def test_exception_is_not_retried_by_default(self):
        self.assert_fails(self.task(fail, self.events(), KeyError), KeyError)

    def test_retry_exceptions_retries_up_to_the_limit(self):
        self.assertEqual(
            get(self.task(fail, self.events(), KeyError, OSError, retry_exceptions=True, max_retries=2)), 3
        )
        self.assert_fails(
            self.task(fail, self.events(), KeyError, OSError, retry_exceptions=True, max_retries=1), OSError
        )

    def test_minus_one_retries_without_a_limit(self):
        self.assertEqual(
            get(self.task(fail, self.events(), *[KeyError] * 6, retry_exceptions=True, max_retries=-1)), 7
        )

    def test_list_retries_only_its_classes(self):
        self.assert_fails(
            self.task(fail, self.events(), KeyError, OSError, retry_exceptions=[LookupError]), OSError
        )

    def test_actor_is_not_restarted_by_default(self):
        counter = self.actor()
        self.assert_fails(counter.run.remote(os._exit, 1), ActorError)
        self.assert_fails(counter.add.remote(), api.exceptions.ActorDiedError)

    def test_restart_reruns_the_constructor_but_not_the_call(self):
        attempts, counter = self.events(), self.actor(Counter, 10, max_restarts=1)
        self.assertEqual(get(counter.add.remote()), 11)
        self.assert_fails(counter.run.remote(crash, attempts, 1), ActorError)
        self.assertEqual((answer_after_restart(counter.add), attempts.count()), (11, 1))

    def test_actor_stays_dead_after_its_last_restart(self):
        attempts, counter = self.events(), self.actor(max_restarts=1, max_task_retries=-1)
        self.assert_fails(counter.run.remote(crash, attempts, 100), api.exceptions.ActorDiedError)
        self.assertEqual(attempts.count(), 2)

    def test_max_task_retries_repeats_running_and_queued_calls(self):
        counter = self.actor(max_restarts=-1, max_task_retries=-1)
        refs = [counter.run.remote(crash, self.events(), 1), *(counter.add.remote() for _ in range(5))]
        self.assertEqual((get(refs[0]), sorted(get(refs[1:]))), (2, [1, 2, 3, 4, 5]))

    def test_max_task_retries_of_a_call_overrides_the_actor(self):
        counter = self.actor(max_restarts=1, max_task_retries=-1)
        self.assert_fails(counter.run.options(max_task_retries=0).remote(crash, self.events(), 1), ActorError)

    def test_method_retries_exceptions_on_request(self):
        counter = self.actor(max_task_retries=2)
        self.assert_fails(counter.run.remote(fail, self.events(), KeyError), KeyError)
        self.assertEqual(
            get(counter.run.options(retry_exceptions=True).remote(fail, self.events(), KeyError, OSError)), 3
        )

    @differs("list of exception classes")
    def test_method_retries_only_the_listed_classes(self):
        if not ON_RAY:
            self.assertRaisesRegex(
                ValueError, "retry_exceptions", self.actor().run.options, retry_exceptions=[KeyError]
            )
            return
        method = self.actor().run.options(max_task_retries=3, retry_exceptions=[KeyError])
        self.assert_fails(method.remote(fail, self.events(), KeyError, OSError), OSError)

    def test_kill_restarts_only_on_request(self):
        counter = self.actor(max_restarts=-1, max_task_retries=-1)
        pid = get(counter.run.remote(os.getpid))
        api.kill(counter, no_restart=False)
        wait_until(lambda: get(counter.run.remote(os.getpid)) != pid, "the restart")
        api.kill(counter)
        self.assert_fails(counter.run.remote(self.gate().hold), ActorError)

    def test_restarted_actor_keeps_its_name_and_knows_of_the_restart(self):
        def was_restarted():
            return api.get_runtime_context().was_current_actor_reconstructed

        counter = self.actor(name="restarted", max_restarts=1, max_task_retries=1)
        self.assertFalse(get(counter.run.remote(was_restarted)))
        get(counter.run.remote(crash, self.events(), 1))
        self.assertTrue(get(api.get_actor("restarted").run.remote(was_restarted)))
