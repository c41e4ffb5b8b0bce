"""Calls between Python and the C++ actors of peer.cpp."""

import asyncio
import dataclasses
import json
import os
import pickle
import signal
import subprocess
import unittest

import numpy
from python_case import TIMEOUT, PeerCase
from support.waiting import wait_until

import troupe

ROUTE = {"name": "a", "points": [{"x": 1, "y": 2}, {"x": 3, "y": 4}]}
LARGE = 1 << 18


def address_of(array):
    return array.__array_interface__["data"][0]


class PlainPolicy:
    def __init__(self):
        self.notes = []

    def act(self, observations):
        return observations.argmax(-1)

    def length(self, route):
        if route["name"] == "raise":
            raise KeyError("no such route")
        return "long" if route["name"] == "text" else len(route["points"]) + sum(self.notes)

    def words(self, count):
        yield from map(str, range(count))

    def note(self, number):
        self.notes.append(number)


class AsyncPolicy(PlainPolicy):
    async def words(self, count):
        for number in range(count):
            await asyncio.sleep(0)
            yield str(number)


POLICIES = [troupe.remote(type("Policy", (base,), {})) for base in (PlainPolicy, AsyncPolicy)]


class Cpp(PeerCase):
    def setUp(self):
        self.toolbox = troupe.find("toolbox")

    def call(self, name, *arguments):
        return getattr(self.toolbox, name).remote(*arguments).get(TIMEOUT)

    def test_the_counter_of_the_readme(self):
        counter = troupe.find("counter")
        first = counter.add.remote(0).get(TIMEOUT)
        self.assertEqual(
            troupe.get([counter.add.remote(2) for _ in range(100)], timeout=TIMEOUT),
            list(range(first + 2, first + 202, 2)),
        )
        with self.assertRaisesRegex(AttributeError, "Counter has no method 'subtract'; it has add"):
            counter.subtract.remote(1)

    def test_a_wrong_argument_is_named(self):
        cases = [
            ("scaled", ([1], "2"), r"Toolbox.scaled\(\): parameter 2 must be float32, got str '2'"),
            ("scaled", ([1, None], 2), r"parameter 1\[1\] must be float32, got None"),
            ("scaled", ([1e300], 2), "in the range of float32"),
            ("scaled", (numpy.array([1j]), 2), "must be float32"),
            ("scaled", (numpy.array([1j], "F"), 2), "must be float32"),
            ("same", (numpy.ma.array([1], mask=[True]),), "got MaskedArray"),
            ("scaled", ("12", 2), r"must be \[float32\], got str"),
            ("scaled", ([1],), r"takes 2 arguments \(\[float32\], float32\), got 1"),
            ("diagonal", (2**31,), "int32, from -2147483648 to 2147483647, got int 2147483648"),
            ("diagonal", (1.0,), "must be int32, got float 1.0"),
            (
                "reversed",
                ({"name": "a", "points": [{"x": 1, "y": "2"}]},),
                r"parameter 1.points\[0\].y must be int32",
            ),
            (
                "reversed",
                ({"name": "a"},),
                r"Route, a dict with the keys \[name, points\], got the keys \['name'\]",
            ),
            ("reversed", (ROUTE | {"color": 1},), "got the keys"),
            ("same", ([1.0],), "must be an array or a tensor of numbers, got a list"),
            ("same", (numpy.array([1j]),), "unsupported DLPack dtype"),
            ("forward", (None,), "a reference to an incomplete type"),
            ("is_last", ({"next": 1},), "parameter 1.next must be Link"),
            ("add_to", ("counter", 1), "must be an actor handle"),
            ("kind", ([],), "exactly one overload"),
            ("twice", (2**63 + 1,), "must be int64"),
        ]
        for name, arguments, message in cases:
            with self.subTest(message), self.assertRaisesRegex(TypeError, message):
                getattr(self.toolbox, name).remote(*arguments)
        with self.assertRaisesRegex(TypeError, "no keyword arguments"):
            self.toolbox.diagonal.remote(count=1)

    def test_related_types_are_converted(self):
        point = dataclasses.make_dataclass("Point", ["x", "y"])
        self.assertEqual(
            self.call("reversed", {"points": (point(3, numpy.int64(4)), point(1, 2)), "name": b"a"}), ROUTE
        )
        for values in (range(3), numpy.arange(3), numpy.arange(6, dtype="f")[::2] / 2, troupe.put([0, 1, 2])):
            self.assertEqual(self.call("scaled", values, 2), [0.0, 2.0, 4.0])

    def test_overloads_and_templates(self):
        self.assertEqual(
            [self.call("kind", one) for one in (1, 1.0, "1", numpy.float32(1))],
            ["int", "double", "text", "double"],
        )
        self.assertEqual(
            [repr(self.call("twice", one)) for one in (2, 2.0, troupe.put(2))], ["4", "4.0", "4"]
        )

    def test_an_exception_has_its_cpp_type(self):
        with self.assertRaisesRegex(troupe.exceptions.TaskError, "std::out_of_range: too far") as raised:
            self.call("fail", "too far")
        self.assertEqual((raised.exception.type_name, raised.exception.cause), ("std::out_of_range", None))

    def test_a_stream(self):
        self.assertEqual(
            [ref.get() for ref in self.toolbox.diagonal.remote(200)], [{"x": i, "y": i} for i in range(200)]
        )

    def test_tensors_keep_their_type_and_shape(self):
        arrays = [numpy.arange(24).astype(dtype).reshape(2, 3, 4) for dtype in "?bBhHiIqQefd"]
        arrays += [
            arrays[-1].T,
            arrays[-1][::-1],
            numpy.zeros((0, 3)),
            numpy.array(5),
            numpy.arange(LARGE),
            numpy.ones(80 << 20, "u1"),
        ]
        for array in arrays:
            result = self.call("same", array)
            self.assertEqual(
                (result.dtype, result.shape, result.flags.writeable), (array.dtype, array.shape, False)
            )
            self.assertTrue(numpy.array_equal(result, array))

    def test_a_stored_array_is_never_copied(self):
        ref = troupe.put(numpy.full(LARGE, 3, "f").reshape(2, -1))
        self.assertEqual(self.call("first_of", ref), 3)
        stored, returned = ref.get(), self.call("same_object", ref).get()
        self.assertEqual((address_of(returned), returned.shape), (address_of(stored), stored.shape))
        with self.assertRaises(ValueError):
            returned.flags.writeable = True

    def test_results_of_cpp_are_arguments_for_python(self):
        unpack = troupe.remote(lambda route, nested: (route, troupe.get(nested[0]).sum()))
        result = unpack.remote(
            self.toolbox.reversed.remote(ROUTE), [self.toolbox.same.remote(numpy.ones(LARGE))]
        )
        self.assertEqual(result.get(TIMEOUT), (ROUTE | {"points": ROUTE["points"][::-1]}, LARGE))

    def test_handles_of_cpp_actors_are_counted(self):
        def counters():
            listed = json.loads(subprocess.check_output(["troupe", "list", "actors", "--json"]))
            return sum(actor["class"] == "Counter" and actor["phase"] == "alive" for actor in listed)

        counter = self.call("new_counter")
        self.assertEqual(self.call("add_to", counter, 2), 2)
        self.assertEqual(
            troupe.remote(lambda handle: handle.add.remote(3).get()).remote(counter).get(TIMEOUT), 5
        )
        self.assertEqual(counters(), 2)
        del counter
        wait_until(lambda: counters() == 1)

    def test_a_restart_keeps_the_handle_valid(self):
        first = self.call("pid")
        os.kill(first, signal.SIGKILL)
        self.assertNotEqual(self.toolbox.pid.options(max_task_retries=3).remote().get(TIMEOUT), first)

    def test_a_durable_actor_runs_each_call_once(self):
        account = troupe.find("account")
        refs = [account.deposit.remote(1) for _ in range(500)]
        troupe.kill(account, no_restart=False)
        self.assertEqual(troupe.get(refs, timeout=TIMEOUT), list(range(1, 501)))

    def test_each_key_has_its_own_actor(self):
        accounts = [troupe.find("accounts", key=key) for key in ("ada", "bob", "cy", b"ada")]
        self.assertEqual(len(set(accounts)), 3)
        accounts += [troupe.get(troupe.put(accounts[0])), pickle.loads(pickle.dumps(accounts[0]))]
        self.assertEqual(
            [troupe.get(account.deposit.remote(1), timeout=TIMEOUT) for account in accounts],
            [1, 1, 1, 2, 3, 4],
        )
        with self.assertRaisesRegex(troupe.exceptions.TroupeError, "handle of one key"):
            troupe.kill(accounts[0])

    def test_cpp_calls_python(self):
        for index, cls in enumerate(POLICIES):
            with self.subTest(index):
                policy = cls.options(name=f"policy{index}").remote()
                self.assertEqual(
                    self.call("act_by_name", f"policy{index}", numpy.eye(300, dtype="f")).tolist(),
                    list(range(300)),
                )
                self.assertEqual(self.call("words_of", policy, 100), [*map(str, range(100))])
                self.assertEqual(self.call("length_by", policy, ROUTE), "9")
                # The field between the last two bars would hold a pickle.
                self.assertRegex(
                    self.call("length_by", policy, ROUTE | {"name": "raise"}),
                    r"^KeyError\|'no such route'\|\|Traceback.*raise KeyError",
                )
                self.assertIn(
                    "the result must be int32, got str 'long'",
                    self.call("length_by", policy, ROUTE | {"name": "text"}),
                )
                troupe.kill(policy)

    def test_a_missing_python_method_is_an_error_of_the_call(self):
        with self.assertRaisesRegex(troupe.exceptions.TaskError, "has no method 'add'"):
            self.call("add_to", POLICIES[0].remote(), 1)


if __name__ == "__main__":
    unittest.main()
