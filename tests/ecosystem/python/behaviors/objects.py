"""put(), get(), wait(), references and serialization."""

import dataclasses
import pickle
import threading

import numpy as np

from ..differences import differs
from ..framework import BRIEFLY, HAS_RAY_NAMES, TIMEOUT_SECONDS, Behaviors, api, get, identity

LARGE = 1 << 18


class Objects(Behaviors):
    def test_put_keeps_the_value_and_its_type(self):
        for value in (None, True, 1 << 80, 0.5, 2j, "é", b"\0", (1, [2]), {1: {2}}, range(3)):
            self.assertEqual(repr(get(api.put(value))), repr(value))

    def test_later_changes_do_not_reach_a_stored_object(self):
        value = {"items": [1], "array": np.zeros(LARGE)}
        ref = api.put(value)
        value["items"].append(2)
        value["array"][:] = 1
        self.assertEqual((get(ref)["items"], get(ref)["array"].sum()), ([1], 0))

    def test_each_get_returns_its_own_copy(self):
        ref = api.put([1])
        get(ref).append(2)
        self.assertEqual(get(ref), [1])

    def test_put_refuses_a_reference(self):
        self.assertRaises(TypeError, api.put, api.put(1))

    def test_stored_object_keeps_its_inner_references_alive(self):
        outer = api.put([api.put(np.ones(LARGE))])
        self.assertEqual(get(get(outer)[0]).sum(), LARGE)

    def test_function_returns_a_reference_from_put(self):
        self.assertEqual(get(get(self.task(lambda: [api.put(np.ones(LARGE))]))[0]).sum(), LARGE)

    def test_pending_call_keeps_its_argument_alive(self):
        gate = self.gate()
        ref = self.task(lambda _, array: array.sum(), self.task(gate.hold), api.put(np.ones(LARGE)))
        gate.open()
        self.assertEqual(get(ref), LARGE)

    def test_actor_keeps_a_borrowed_reference_alive(self):
        class Borrower:
            def keep(self, refs):
                self.refs = refs

            def total(self):
                return get(self.refs[0]).sum()

        borrower = self.actor(Borrower)
        get(borrower.keep.remote([api.put(np.ones(LARGE))]))
        self.assertEqual(get(borrower.total.remote()), LARGE)

    def test_reference_is_equal_after_a_round_trip(self):
        ref = api.put(1)
        self.assertEqual({ref: "found"}.get(get(self.task(identity, [ref]))[0]), "found")
        self.assertNotEqual(ref, api.put(1))

    def test_objects_beyond_the_capacity_of_the_store_are_spilled(self):
        refs = [api.put(np.full(32 << 20, index, np.uint8)) for index in range(10)]
        self.assertEqual([int(get(ref)[-1]) for ref in refs], list(range(10)))

    def test_get_keeps_the_order_of_its_list(self):
        first, second = api.put(1), self.task(identity, 2)
        self.assertEqual(get([second, first, second]), [2, 1, 2])
        self.assertEqual(get([]), [])

    def test_get_refuses_other_values(self):
        self.assertRaises(ValueError, get, 1)
        self.assertRaises(TypeError, get, [1])

    def test_get_times_out_and_the_call_continues(self):
        gate = self.gate()
        ref = self.task(gate.hold, 1)
        with self.assertRaises(api.exceptions.GetTimeoutError) as caught:
            api.get([api.put(0), ref], timeout=BRIEFLY)
        self.assertIsInstance(caught.exception, TimeoutError)
        gate.open()
        self.assertEqual(get(ref), 1)

    def test_get_with_a_zero_timeout_returns_only_what_is_available(self):
        self.assertEqual(api.get(api.put(1), timeout=0), 1)
        self.assertRaises(api.exceptions.GetTimeoutError, api.get, self.task(self.gate().hold), timeout=0)

    def test_get_of_a_list_raises_without_waiting_for_the_others(self):
        self.assert_fails([self.task(self.gate().hold), self.task(divmod, 1, 0)], ZeroDivisionError)

    def test_wait_returns_one_reference_by_default(self):
        refs = [api.put(index) for index in range(3)]
        ready, others = api.wait(refs)
        self.assertEqual((len(ready), set(ready + others)), (1, set(refs)))

    def test_wait_keeps_the_order_in_both_lists(self):
        gate = self.gate()
        refs = [self.task(gate.hold), self.task(identity, 1), self.task(gate.hold), api.put(2)]
        self.assertEqual(api.wait(refs, num_returns=2), (refs[1::2], refs[::2]))

    def test_wait_returns_fewer_after_its_timeout(self):
        done, pending = api.put(1), self.task(self.gate().hold)
        for timeout in (BRIEFLY, 0):
            self.assertEqual(api.wait([pending, done], num_returns=2, timeout=timeout), ([done], [pending]))

    def test_wait_counts_a_failed_call_as_ready(self):
        ref = self.task(divmod, 1, 0)
        self.assertEqual(api.wait([ref], timeout=TIMEOUT_SECONDS), ([ref], []))

    def test_wait_without_fetching_reports_a_large_result(self):
        ref = self.task(np.ones, LARGE)
        self.assertEqual(api.wait([ref], fetch_local=False), ([ref], []))

    def test_wait_refuses_duplicates(self):
        self.assertRaises(ValueError, api.wait, [api.put(1)] * 2)

    def test_wait_refuses_invalid_arguments(self):
        ref = api.put(1)
        self.assertRaises(TypeError, api.wait, ref)
        self.assertRaises(TypeError, api.wait, [1])
        self.assertRaises(ValueError, api.wait, [ref], num_returns=2)
        self.assertRaises(ValueError, api.wait, [ref], timeout=-1)

    def test_stored_array_is_read_only(self):
        for size in (4, LARGE):
            array = get(api.put(np.zeros(size)))
            self.assertRaisesRegex(ValueError, "read-only", array.fill, 1)
            array.copy().fill(1)

    def test_array_argument_is_read_only(self):
        for size in (4, LARGE):
            self.assertFalse(get(self.task(lambda array: array.flags.writeable, np.zeros(size))))

    def test_readers_share_the_memory_of_an_array(self):
        for ref in (api.put({"array": np.ones(LARGE)}), self.task(lambda: {"array": np.ones(LARGE)})):
            self.assertTrue(np.shares_memory(get(ref)["array"], get(ref)["array"]))

    def test_array_outlives_its_reference(self):
        array = get(api.put(np.ones(LARGE)))
        for _ in range(20):
            api.put(np.zeros(LARGE))
        self.assertEqual(array.sum(), LARGE)

    def test_arrays_keep_their_type_and_shape(self):
        grid = np.arange(LARGE).reshape(512, -1)
        for array in (
            grid.T,
            grid[::2, ::3],
            np.zeros((0, 3), np.float16),
            np.array(["a", "bc"]),
            np.array([{}, None]),
            np.ones(2, "i4,f8"),
        ):
            np.testing.assert_array_equal(get(self.task(identity, array)), array, strict=True)

    def test_shared_and_cyclic_parts_keep_their_identity(self):
        part = [0]
        value = [part, part]
        value.append(value)
        copy = get(self.task(identity, value))
        self.assertIs(copy[0], copy[1])
        self.assertIs(copy[2], copy)

    def test_lambdas_and_local_classes_are_values(self):
        @dataclasses.dataclass
        class Point:
            x: int

        self.assertEqual(get(self.task(lambda make, x: make(x), lambda x: Point(x + 1), 1)), Point(2))

    def test_reduce_customizes_serialization(self):
        class Connection:
            def __init__(self, address):
                self.address, self.lock = address, threading.Lock()

            def __reduce__(self):
                return type(self), (self.address,)

        self.assertEqual(get(self.task(lambda connection: connection.address, Connection("db"))), "db")

    def test_value_that_cannot_be_pickled_is_refused_at_once(self):
        self.assertRaises(TypeError, api.put, threading.Lock())
        self.assertRaises(TypeError, self.task, identity, threading.Lock())

    @differs("out-of-band pickling")
    def test_reference_is_pickled_by_the_program(self):
        ref = api.put(1)
        if HAS_RAY_NAMES:
            self.assertEqual(get(pickle.loads(api.cloudpickle.dumps(ref))), 1)
        else:
            self.assertRaises(TypeError, pickle.dumps, ref)
