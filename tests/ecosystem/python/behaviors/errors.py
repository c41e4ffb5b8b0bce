"""How exceptions reach the caller."""

import threading

from ..framework import ActorError, Behaviors, Counter, TaskError, api, get, identity


def throw(error):
    raise error


class Errors(Behaviors):
    def test_exception_is_a_task_error_and_has_its_own_class(self):
        self.assertIsInstance(self.assert_fails(self.task(throw, KeyError("key")), KeyError), TaskError)

    def test_cause_is_the_original_exception(self):
        cause = self.assert_fails(self.task(throw, ValueError("bad", 3)), TaskError).cause
        self.assertEqual((type(cause), cause.args), (ValueError, ("bad", 3)))

    def test_message_has_the_remote_traceback(self):
        def deep_inside():
            raise ValueError("out of " + "range")

        self.assertRegex(
            str(self.assert_fails(self.task(deep_inside), ValueError)),
            r"(?s)errors\.py.*in deep_inside.*ValueError: out of range",
        )

    def test_custom_exception_keeps_its_attributes(self):
        class QuotaError(Exception):
            def __init__(self, limit):
                super().__init__(limit)
                self.limit = limit

        self.assertEqual(self.assert_fails(self.task(lambda: throw(QuotaError(7))), QuotaError).limit, 7)

    def test_class_without_subclasses_arrives_as_the_cause(self):
        class FinalError(Exception):
            def __init_subclass__(cls):
                raise TypeError("this class is final")

        self.assertIsInstance(
            self.assert_fails(self.task(lambda: throw(FinalError())), TaskError).cause, FinalError
        )

    def test_exception_that_cannot_be_pickled_keeps_its_message(self):
        error = self.assert_fails(
            self.task(lambda: throw(ValueError("locked " + "out", threading.Lock()))), TaskError
        )
        self.assertIn("locked out", str(error))

    def test_each_get_raises_again(self):
        ref = self.task(divmod, 1, 0)
        for _ in range(2):
            self.assert_fails(ref, ZeroDivisionError)

    def test_failed_argument_fails_the_call_without_running_it(self):
        runs = self.events()
        self.assert_fails(self.task(lambda _: runs.add(), self.task(divmod, 1, 0)), ZeroDivisionError)
        self.assertEqual(runs.count(), 0)

    def test_failed_reference_in_a_list_does_not_fail_the_call(self):
        self.assertEqual(get(self.task(len, [self.task(divmod, 1, 0)])), 1)

    def test_exception_passes_through_nested_calls(self):
        inner = api.remote(throw)
        self.assert_fails(self.task(lambda: get(inner.remote(KeyError("key")))), KeyError)

    def test_exception_reaches_each_of_several_results(self):
        for ref in self.task(divmod, 1, 0, num_returns=2):
            self.assert_fails(ref, ZeroDivisionError)

    def test_returned_exception_is_a_value(self):
        self.assertIsInstance(get(self.task(identity, KeyError("key"))), KeyError)

    def test_result_that_cannot_be_pickled_fails_the_call(self):
        self.assert_fails(self.task(lambda: threading.Lock()), TypeError)

    def test_actor_survives_an_exception_and_a_failed_argument(self):
        counter = self.actor(Counter, 5)
        self.assert_fails(counter.run.remote(throw, KeyError("key")), KeyError)
        self.assert_fails(counter.add.remote(self.task(divmod, 1, 0)), ZeroDivisionError)
        self.assertEqual(get(counter.add.remote()), 6)

    def test_exception_in_the_constructor_kills_the_actor(self):
        class Broken(Counter):
            def __init__(self):
                raise ValueError("no " + "weights")

        self.assertIn("no weights", str(self.assert_fails(self.actor(Broken).add.remote(), ActorError)))

    def test_failed_argument_of_the_constructor_kills_the_actor(self):
        self.assert_fails(self.actor(Counter, self.task(divmod, 1, 0)).add.remote(), ActorError)
