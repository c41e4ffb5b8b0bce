"""A record that no step changes comes out as it went in, through JSON Lines and Parquet.

The records are generated. TROUPE_TEST_SEEDS=FIRST..LAST selects the seeds."""

import json
import math
import os
import random
import unittest

from pipeline_case import PipelineCase, json_lines

import pyarrow as pa  # isort: skip
from pyarrow import parquet

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..4").split(".."))
SCALARS = [
    [0, -1, 7, 2**53 + 1, -(2**63)],
    [0, 2**64 - 1],
    [0.5, 2.0, -0.0, 1e300, math.nan, math.inf],
    [1, 2.5],
    [True, False],
    ["", "null", "1", '{"a": 1}', "2024-01-02", "caf\u00e9\n\0\U0001f408"],
    [{"$bytes": "AP8="}, {"$bytes": ""}],
    [2**70, "\ud83d", {"$bytes": "not Base64"}, {}],
]


def generate_kind(chance, depth):
    """Returns a function that generates values. Most kinds are regular, as most columns are."""
    choice = chance.random() if depth < 3 else 0
    if choice < 0.45:
        values = chance.choice(SCALARS)
        return lambda: chance.choice(values)
    if choice < 0.55:
        inner = generate_kind(chance, depth + 1)
        return lambda: chance.choice([None, inner()])
    if choice < 0.7:
        item = generate_kind(chance, depth + 1)
        return lambda: [item() for _ in range(chance.randrange(3))]
    members = {
        key: generate_kind(chance, depth + 1)
        for key in chance.sample(["a", "b", "a.b", "", "arguments"], chance.randint(1, 3))
    }
    if choice < 0.85:
        return lambda: {key: member() for key, member in members.items()}
    if choice < 0.93:
        return lambda: {
            key: members[key]() for key in chance.sample(list(members), chance.randint(0, len(members)))
        }
    return lambda: chance.choice(list(members.values()))()


def generate_records(seed):
    chance = random.Random(seed)
    columns = {
        f"column {number}": (generate_kind(chance, 0), chance.choice([1, 1, 0.6])) for number in range(150)
    }
    return [
        {name: kind() for name, (kind, share) in columns.items() if chance.random() < share}
        for _ in range(12)
    ]


class RoundTrip(PipelineCase):
    def assert_same_fields(self, actual, expected):
        """Unlike `assertEqual`, this tells 1, 1.0 and True apart, and it compares the order of nested keys."""
        self.assertEqual(len(actual), len(expected))
        for name in sorted({name for record in actual + expected for name in record}):
            self.assertEqual(
                *(
                    [json.dumps(record[name]) if name in record else "absent" for record in some]
                    for some in (actual, expected)
                ),
                name,
            )

    def test_generated_records(self):
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            with self.subTest(seed=seed):
                records = generate_records(seed)
                self.write("in.jsonl", json_lines(records))
                self.prepare(
                    "--overwrite", input="in.jsonl", output={"directory": "first", "shard_size": "16KiB"}
                )
                self.prepare(
                    "--overwrite", input="first", steps=["deduplicate"], output={"directory": "second"}
                )
                self.assert_same_fields(self.convert(input="second"), records)

    def test_tool_calls_do_not_gain_the_arguments_of_other_tools(self):
        records = [{"call": {"arguments": arguments}} for arguments in ({"city": "Paris"}, {"number": 3})]
        self.prepare(input=self.write("in.jsonl", json_lines(records)).name, output={"directory": "tables"})
        self.assert_same_fields(self.convert(input="tables"), records)

    def test_regular_fields_keep_ordinary_types(self):
        self.write(
            "in.jsonl",
            json_lines(
                [
                    {"score": 1, "meta": {"tags": ["a"], "n": None}, "box": [0, 0.5], "note": "x"},
                    {"score": 2.5, "meta": {"tags": [], "n": 1}},
                ]
            ),
        )
        self.prepare(input="in.jsonl", output={"directory": "out"})
        meta = pa.struct([("tags", pa.list_(pa.string())), ("n", pa.int64())])
        self.assertEqual(
            parquet.read_table(self.directory / "out").schema.types,
            [pa.float64(), meta, pa.list_(pa.float64()), pa.string()],
        )

    def test_the_records_in_a_member_of_a_json_document(self):
        records = [{"text": 'a "data": [', "data": {"x": [1]}}, {"text": "b"}]
        self.write(
            "in.json",
            json.dumps({"note": "data", "meta": {"data": [0]}, "data": records, "end": 1}, indent=1),
        )
        self.assertEqual(self.convert(input="in.json", read={"field": "data"}), records)
        self.assertIn(
            '(found: "note", "meta", "data", "end"), got "rows"',
            self.error(input="in.json", read={"field": "rows"}),
        )

    def test_csv_cells_are_those_of_python(self):
        for text, records in (
            (
                "Review Text\ngood; very good\nbad; very bad\n",
                [{"Review Text": "good; very good"}, {"Review Text": "bad; very bad"}],
            ),
            ("id,text,note\n1,a\n", [{"id": "1", "text": "a", "note": None}]),
            ('id,text\r\n1,"a\r\nb"\r\n', [{"id": "1", "text": "a\r\nb"}]),
        ):
            self.assertEqual(self.convert(input=self.write("in.csv", text).name), records)


if __name__ == "__main__":
    unittest.main()
