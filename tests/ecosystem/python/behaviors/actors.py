"""Actor classes, methods, handles, order and names."""

import os
import threading

from ..differences import differs
from ..framework import BRIEFLY, ON_RAY, TIMEOUT_SECONDS, Behaviors, Counter, api, get, identity, is_pending


class Actors(Behaviors):
    def test_calls_share_state_and_run_in_order(self):
        counter = self.actor()
        self.assertEqual(get([counter.add.remote() for _ in range(200)]), list(range(1, 201)))

    def test_each_actor_has_its_own_process_and_state(self):
        first, second = self.actor(Counter, 10), self.actor(Counter, 20)
        self.assertEqual(get([first.add.remote(), second.add.remote()]), [11, 21])
        self.assertEqual(
            len({os.getpid(), *get([first.run.remote(os.getpid), second.run.remote(os.getpid)])}), 3
        )

    def test_handle_is_usable_before_the_constructor_ends(self):
        class Slow(Counter):
            def __init__(self, gate):
                super().__init__(gate.hold(5))

        gate = self.gate()
        ref = self.actor(Slow, gate).add.remote()
        gate.open()
        self.assertEqual(get(ref), 6)

    def test_references_arrive_as_values_in_constructors_and_methods(self):
        counter = api.remote(Counter).remote(value=api.put(5))
        self.assertEqual(get(counter.add.remote(amount=counter.add.remote(api.put(1)))), 12)

    @differs("pending arguments")
    def test_constructor_takes_a_pending_reference(self):
        gate, handles = self.gate(), []
        pending = self.task(gate.hold, 5)
        thread = threading.Thread(target=lambda: handles.append(self.actor(Counter, pending)))
        thread.start()
        thread.join(TIMEOUT_SECONDS if ON_RAY else BRIEFLY)
        self.assertEqual(bool(handles), ON_RAY)
        gate.open()
        thread.join(TIMEOUT_SECONDS)
        self.assertEqual(get(handles[0].add.remote()), 6)

    def test_direct_instantiation_and_direct_calls_are_refused(self):
        self.assertRaisesRegex(TypeError, r"\.remote\(\)", api.remote(Counter))
        self.assertRaisesRegex(TypeError, r"\.remote\(\)", self.actor().add)

    def test_handle_has_only_methods(self):
        counter = self.actor()
        self.assertEqual(
            [hasattr(counter, name) for name in ("add", "value", "subtract")], [True, False, False]
        )

    def test_inherited_static_class_and_special_methods_are_callable(self):
        class Derived(Counter):
            @staticmethod
            def double(value):
                return 2 * value

            @classmethod
            def triple(cls, value):
                return 3 * value

            def __call__(self):
                return self.double(self.add())

        actor = self.actor(Derived)
        self.assertEqual(
            get(
                [actor.add.remote(), actor.double.remote(2), actor.triple.remote(2), actor.__call__.remote()]
            ),
            [1, 4, 6, 4],
        )

    def test_actor_class_cannot_be_a_base_class(self):
        with self.assertRaises(TypeError):

            class Derived(api.remote(Counter)):
                pass

    def test_method_options_come_from_the_decorator_or_the_call(self):
        class Splitter:
            @api.method(num_returns=2)
            def split(self):
                return 1, 2

        splitter = self.actor(Splitter)
        self.assertEqual(get(splitter.split.options(num_returns=1).remote()), (1, 2))
        self.assertEqual(get(splitter.split.remote()), [1, 2])

    def test_methods_run_one_at_a_time(self):
        gate, counter = self.gate(), self.actor()
        counter.run.remote(gate.hold)
        gate.arrivals.wait()
        ref = self.task(lambda: get(counter.add.remote()))
        self.assertTrue(is_pending(ref))
        gate.open()
        self.assertEqual(get(ref), 1)

    def test_pending_argument_delays_later_calls_of_the_same_caller(self):
        gate, counter = self.gate(), self.actor()
        get(counter.add.remote(0))
        refs = [counter.add.remote(self.task(gate.hold, 10)), counter.add.remote(1)]
        self.assertTrue(is_pending(refs[1]))
        gate.open()
        self.assertEqual(get(refs), [10, 11])

    def test_pending_argument_does_not_delay_other_callers(self):
        gate, counter = self.gate(), self.actor()
        delayed = counter.add.remote(self.task(gate.hold, 10))
        self.assertEqual(get(self.task(lambda: get(counter.add.remote(1)))), 1)
        gate.open()
        self.assertEqual(get(delayed), 11)

    def test_handle_is_passed_to_functions_and_actors(self):
        def add(handle):
            return get(handle.add.remote())

        counter = self.actor()
        self.assertEqual([get(self.task(add, counter)), get(self.actor().run.remote(add, counter))], [1, 2])

    def test_handle_is_equal_after_a_round_trip(self):
        counter = self.actor()
        self.assertEqual({counter, get(self.task(identity, counter)), get(api.put([counter]))[0]}, {counter})

    def test_actor_returns_the_handle_of_its_child(self):
        child = get(self.actor().run.remote(lambda: api.remote(Counter).remote(7)))
        self.assertEqual(get(child.add.remote()), 8)

    def test_thread_of_a_plain_method(self):
        self.assertEqual(
            get(self.actor().run.remote(lambda: threading.current_thread() is threading.main_thread())), True
        )

    def test_name_finds_the_actor_in_any_process(self):
        self.actor(name="shared")
        self.assertEqual(get(api.get_actor("shared").add.remote()), 1)
        self.assertEqual(get(self.task(lambda: get(api.get_actor("shared").add.remote()))), 2)

    def test_unknown_name_is_a_value_error(self):
        self.assertRaisesRegex(ValueError, "unknown", api.get_actor, "unknown")

    def test_taken_name_is_a_value_error(self):
        self.actor(name="taken")
        self.assertRaisesRegex(ValueError, "taken", self.actor, name="taken")

    def test_get_if_exists_creates_once_and_then_ignores_the_arguments(self):
        first, second = (self.actor(Counter, start, name="single", get_if_exists=True) for start in (10, 20))
        self.assertEqual([get(first.add.remote()), get(second.add.remote())], [11, 12])

    def test_get_if_exists_requires_a_name(self):
        self.assertRaises(ValueError, self.actor, get_if_exists=True)

    def test_namespace_hides_a_name(self):
        counter = self.actor(name="hidden", namespace="other")
        self.assertRaises(ValueError, api.get_actor, "hidden")
        self.assertEqual(api.get_actor("hidden", namespace="other"), counter)
