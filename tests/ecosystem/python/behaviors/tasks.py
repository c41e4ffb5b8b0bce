"""Remote functions: calls, arguments, options, results and nesting."""

import os

from ..differences import differs
from ..framework import ON_RAY, Behaviors, api, get, identity, is_pending


class Tasks(Behaviors):
    def test_remote_returns_a_reference_before_the_function_ends(self):
        gate = self.gate()
        ref = self.task(gate.hold, "done")
        self.assertIsInstance(ref, api.ObjectRef)
        gate.open()
        self.assertEqual(get(ref), "done")

    def test_function_runs_in_another_process(self):
        self.assertNotEqual(get(self.task(os.getpid)), os.getpid())

    def test_function_runs_although_its_reference_is_dropped(self):
        runs = self.events()
        self.task(runs.add)
        runs.wait()

    def test_calls_run_in_parallel(self):
        gate = self.gate()
        refs = [self.task(gate.hold, index) for index in range(3)]
        gate.arrivals.wait(3)
        gate.open()
        self.assertEqual(get(refs), [0, 1, 2])

    def test_direct_call_is_refused(self):
        with self.assertRaisesRegex(TypeError, r"\.remote\(\)"):
            api.remote(identity)(1)

    def test_arguments_bind_as_in_python(self):
        @api.remote
        def bind(first, second=2, *others, flag=False, **named):
            return first, second, others, flag, named

        self.assertEqual(get(bind.remote(1)), (1, 2, (), False, {}))
        self.assertEqual(
            get(bind.remote(1, 3, 4, flag=True, color="red")), (1, 3, (4,), True, {"color": "red"})
        )

    @differs("wrong argument counts")
    def test_missing_argument_is_a_type_error(self):
        function = api.remote(identity)
        if ON_RAY:
            self.assertRaises(TypeError, function.remote)
        else:
            self.assert_fails(function.remote(), TypeError)

    def test_function_changes_only_a_copy_of_its_argument(self):
        items = [1]
        get(self.task(lambda copy: copy.append(2), items))
        self.assertEqual(items, [1])

    def test_argument_is_copied_at_submission(self):
        gate, items = self.gate(), [1]
        ref = self.task(lambda _, copy: copy, self.task(gate.hold), items)
        items.append(2)
        gate.open()
        self.assertEqual(get(ref), [1])

    def test_reference_argument_arrives_as_its_value(self):
        function = api.remote(lambda first, second: (first, second))
        self.assertEqual(get(function.remote(api.put(1), second=self.task(identity, 2))), (1, 2))

    def test_call_starts_when_its_arguments_are_done(self):
        gate = self.gate()
        ref = self.task(lambda value: value + 1, self.task(gate.hold, 1))
        self.assertTrue(is_pending(ref))
        gate.open()
        self.assertEqual(get(ref), 2)

    def test_reference_in_a_container_stays_a_reference(self):
        ref = api.put("inner")
        received = get(
            self.task(
                lambda box: (isinstance(box["key"][0], api.ObjectRef), get(box["key"][0])), {"key": [ref]}
            )
        )
        self.assertEqual(received, (True, "inner"))

    def test_call_with_a_pending_reference_in_a_list(self):
        gate = self.gate()
        ref = self.task(len, [self.task(gate.hold)])
        self.assertEqual(get(ref), 1)

    def test_closure_keeps_the_values_of_its_first_call(self):
        settings = {"rate": 1}
        function = api.remote(lambda: settings["rate"])
        self.assertEqual(get(function.remote()), 1)
        settings["rate"] = 2
        self.assertEqual(get(function.remote()), 1)

    def test_closure_keeps_a_captured_object_alive(self):
        def make():
            ref = api.put(bytes(1 << 20))
            return api.remote(lambda: len(get(ref)))

        function = make()
        self.assertEqual([get(function.remote()) for _ in range(2)], [1 << 20] * 2)

    def test_redefined_function_runs_its_new_code(self):
        for version in range(3):

            @api.remote
            def current(result=version):
                return result

            self.assertEqual(get(current.remote()), version)

    def test_tuple_is_one_result_by_default(self):
        self.assertEqual(get(self.task(divmod, 7, 2)), (3, 1))

    def test_num_returns_gives_a_reference_for_each_result(self):
        quotient, remainder = self.task(divmod, 7, 2, num_returns=2)
        self.assertEqual((get(remainder), get(quotient)), (1, 3))

    def test_zero_returns_give_no_reference(self):
        runs = self.events()
        self.assertIsNone(self.task(lambda: runs.add() and None, num_returns=0))
        runs.wait()

    def test_wrong_number_of_results_fails_each_reference(self):
        for ref in self.task(divmod, 7, 2, num_returns=3):
            self.assert_fails(ref, ValueError)

    def test_options_override_the_decorator_for_one_call(self):
        @api.remote(num_returns=2)
        def pair():
            return 1, 2

        self.assertEqual(get(pair.options(num_returns=1).remote()), (1, 2))
        self.assertEqual(get(pair.remote()), [1, 2])

    def test_unknown_options_and_those_of_actors_are_refused(self):
        for option in ("color", "max_restarts"):
            with self.assertRaisesRegex(ValueError, option):
                api.remote(**{option: 1})(identity)

    def test_coroutine_function_is_refused(self):
        async def coroutine():
            pass

        with self.assertRaisesRegex(ValueError, "async"):
            api.remote(coroutine).remote()

    def test_function_calls_itself(self):
        @api.remote
        def factorial(n):
            return n * get(factorial.remote(n - 1)) if n > 1 else 1

        self.assertEqual(get(factorial.remote(3)), 6)

    def test_returned_reference_is_not_resolved(self):
        inner = api.remote(identity)
        ref = get(self.task(lambda: inner.remote(5)))
        self.assertIsInstance(ref, api.ObjectRef)
        self.assertEqual(get(ref), 5)

    def test_remote_function_is_an_argument(self):
        self.assertEqual(get(self.task(lambda function: get(function.remote(3)), api.remote(identity))), 3)

    def test_max_calls_replaces_the_worker(self):
        function = api.remote(max_calls=1)(lambda: os.getpid())
        self.assertNotEqual(get(function.remote()), get(function.remote()))
