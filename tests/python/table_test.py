"""Each value of tests/integration/values/table.h arrives equal in both directions, or is refused by name."""

import dataclasses
import struct
import unittest

from python_case import TIMEOUT, PeerCase

import troupe


@dataclasses.dataclass
class Refused:
    message: str


def evaluate(column):
    def nan_with_payload(payload):
        return struct.unpack("d", struct.pack("Q", 0x7FF8 << 48 | payload))[0]

    return eval(column, {"refused": Refused, "nan_with_payload": nan_with_payload})


def exactly(value):
    """Unlike ==, it tells 1, 1.0 and True apart, and compares the bits of a float."""
    if isinstance(value, float):
        return struct.pack("d", value)
    if isinstance(value, dict):
        return {key: exactly(one) for key, one in value.items()}
    return (type(value), [*map(exactly, value)]) if isinstance(value, list | tuple) else (type(value), value)


def make_echo(columns):
    def echo_of(column):
        def echo(self, value):
            assert exactly(value) == exactly(evaluate(column)), f"got {value!r} in Python"
            return evaluate(column)

        return echo

    return troupe.remote(
        type("Echo", (), {f"echo_{name}": echo_of(column) for name, column in columns.items()})
    ).remote()


class Table(PeerCase):
    program = "python_table_peer"
    # Objects of these hold structs as they are in memory, padding included.
    STORED_AS_IN_MEMORY = {"Points", "Complex"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.columns = dict(line.split(" ", 2)[1:] for line in cls.lines)
        cls.mirror = troupe.find("mirror")

    def rows(self, prefix):
        self.assertGreater(len(self.columns), 50)
        return [
            (name, evaluate(column), getattr(self.mirror, f"{prefix}_{name}"))
            for name, column in self.columns.items()
        ]

    def assert_refused(self, message, method):
        with self.assertRaises(TypeError) as raised:
            method.remote(None)
        self.assertIn(message, str(raised.exception))

    def test_python_calls_cpp(self):
        for name, value, reflect in self.rows("reflect"):
            with self.subTest(name):
                if isinstance(value, Refused):
                    self.assert_refused(value.message, reflect)
                else:
                    self.assertEqual(exactly(reflect.remote(value).get(TIMEOUT)), exactly(value))

    def test_cpp_calls_python(self):
        echo = make_echo(self.columns)
        for name, value, ask in self.rows("ask"):
            with self.subTest(name):
                if isinstance(value, Refused):
                    with self.assertRaises(troupe.exceptions.TaskError) as raised:
                        ask.remote(echo).get(TIMEOUT)
                    self.assertIn(value.message, str(raised.exception))
                else:
                    self.assertIsNone(ask.remote(echo).get(TIMEOUT))

    def test_objects_in_both_directions(self):
        for name, value, store in self.rows("store"):
            with self.subTest(name):
                if isinstance(value, Refused) or name in self.STORED_AS_IN_MEMORY:
                    with self.assertRaisesRegex(TypeError, f"Python cannot call TableMirror.store_{name}"):
                        store.remote(None)
                    continue
                ref = store.remote(troupe.put(value)).get(TIMEOUT)
                stored = store.remote(ref).get(TIMEOUT).get(TIMEOUT)
                # A vector of numbers is read in place, as an array.
                self.assertEqual(
                    exactly(type(value)(stored.tolist()) if hasattr(stored, "tolist") else stored),
                    exactly(value),
                )


if __name__ == "__main__":
    unittest.main()
