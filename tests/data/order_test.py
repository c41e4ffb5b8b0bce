"""The steps shuffle, sample and sort, in memory and through the object stores."""

import math
import random
import unittest

from pipeline_case import PipelineCase, json_lines

VALUES = [
    None,
    math.nan,
    -math.inf,
    -1.5,
    -0.0,
    0,
    1,
    1.0,
    2**53,
    2**53 + 1,
    2**64 - 1,
    -(2**63),
    "",
    "a",
    "a\0",
    "a\0b",
    "ab",
    "B",
    "\u00e9",
    "\U0001f408",
]


def sorted_by(records, field, descending):
    is_null = [record.get(field) is None or record[field] != record[field] for record in records]
    present = [record for record, null in zip(records, is_null, strict=True) if not null]
    present.sort(key=lambda record: (isinstance(record[field], str), record[field]), reverse=descending)
    return present + [record for record, null in zip(records, is_null, strict=True) if null]


class Order(PipelineCase):
    def ids(self, *steps):
        return [record["id"] for record in self.convert(input="in.jsonl", steps=steps)]

    def test_sort_is_stable_and_exact(self):
        chance = random.Random(1)
        records = [
            {"id": i, **{field: chance.choice(VALUES) for field in "ab" if chance.random() < 0.95}}
            for i in range(2000)
        ]
        self.write("in.jsonl", json_lines(records))
        for first, second in ((False, True), (True, False)):
            expected = sorted_by(sorted_by(records, "b", second), "a", first)
            step = {"sort": [{"field": "a", "descending": first}, {"field": "b", "descending": second}]}
            self.assertEqual(self.ids(step), [record["id"] for record in expected])
        self.assertIn("sort: 2000 -> 2000 records", self.messages)

    def test_the_seed_determines_a_shuffle_or_sample(self):
        self.write("in.jsonl", json_lines({"id": i} for i in range(2000)))
        shuffled = self.ids("shuffle")
        self.assertEqual(sorted(shuffled), list(range(2000)))
        self.assertTrue(400 < sum(number < 1000 for number in shuffled[:1000]) < 600)
        self.assertNotEqual(self.ids({"shuffle": {"seed": 1}}), shuffled)
        self.assertEqual(self.ids({"sample": 50}), shuffled[:50])
        self.assertEqual(self.ids({"sample": {"count": 5000}}), shuffled)
        some = self.ids({"sample": {"fraction": 0.1}})
        self.assertEqual(some, sorted(set(some)))
        self.assertTrue(150 < len(some) < 250)

    def test_a_dataset_that_is_larger_than_the_object_store(self):
        count = 16_000
        self.write(
            "in.jsonl", json_lines({"id": i, "group": i % 7, "pad": "x" * 10_000} for i in range(count))
        )
        self.write(
            "large.yaml",
            "{input: in.jsonl, steps: [shuffle, {sort: [group, id]}, {select: id}], output: {directory: out, format: jsonl}}",
        )
        self.call(
            "troupe", "run", "--local", "--object-memory", "128MiB", "troupe", "data", "prepare", "large.yaml"
        )
        expected = json_lines({"id": i} for i in sorted(range(count), key=lambda i: i % 7)).replace(" ", "")
        self.assertTrue((self.directory / "out/part-00000.jsonl").read_text() == expected)


if __name__ == "__main__":
    unittest.main()
