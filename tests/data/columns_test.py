"""A pipeline file gives what the same steps give in pyarrow in memory, although rows fail and processes are killed.

The tables and the steps are generated. TROUPE_TEST_SEEDS=FIRST..LAST selects the seeds."""

import json
import os
import random
import unittest

from pipeline_case import PipelineCase

import pyarrow as pa  # isort: skip
import pyarrow.compute as pc
from pyarrow import parquet
from support.arrow_tables import assert_same_table, generate_table, take

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..8").split(".."))
ROWS = 90

STEPS = """
import os, signal

def check(number, bad, victim):
    if number == victim and not os.path.exists(f"killed {victim}"):
        open(f"killed {victim}", "w").close()
        os.kill(os.getpid(), signal.SIGKILL)
    if number in bad:
        raise ValueError(f"bad row {number}")

def of_row(record, name, bad, victim):
    check(record["id"], bad, victim)
    return {name: record["id"] * 2}

def of_batch(batch, name, bad, victim):
    for number in batch["id"]:
        check(number, bad, victim)
    return {**batch, name: [number * 2 for number in batch["id"]]}

def is_kept(record, divisor): return record["id"] % divisor != 0
def twice(record): return [record, record]
"""


class Model:
    """Generates steps, and applies them to a table."""

    def __init__(self, chance, table):
        self.chance, self.table = chance, table
        self.steps, self.bad = [], []

    def key(self):
        return self.chance.choice([name for name in self.table.column_names if name.startswith("key")])

    def function(self):
        ids, name = self.table["id"].to_pylist(), f"added {len(self.steps)}"
        bad = (
            self.chance.sample(ids, min(self.chance.choice([0, 2]), len(ids) - 1))
            if len(set(ids)) > 2
            else []
        )
        arguments = {"name": name, "bad": bad, "victim": self.chance.choice([-1, self.chance.choice(ids)])}
        self.bad += [number for number in ids if number in bad]
        self.table = take(self.table, [index for index, number in enumerate(ids) if number not in bad])
        self.table = self.table.append_column(name, pc.multiply(self.table["id"], 2))
        batches = {
            "python": "steps.py:of_batch",
            "arguments": arguments,
            "batch_size": self.chance.choice([7, 64]),
            "cpus": 0,
        }
        return self.chance.choice(
            [{"map": {"python": "steps.py:of_row", "arguments": arguments}}, {"map_batches": batches}]
        )

    def filter(self):
        divisor = self.chance.randint(3, 9)
        self.table = take(
            self.table,
            [index for index, number in enumerate(self.table["id"].to_pylist()) if number % divisor],
        )
        return {"filter": {"python": "steps.py:is_kept", "arguments": {"divisor": divisor}}}

    def flat_map(self):
        self.table = take(self.table, [index // 2 for index in range(2 * len(self.table))])
        return {"flat_map": "steps.py:twice"}

    def sort(self):
        key, descending = self.key(), self.chance.random() < 0.5
        column = self.table[key]
        column = pc.if_else(pc.is_nan(column), None, column) if pa.types.is_floating(column.type) else column
        self.table = take(
            self.table,
            pc.array_sort_indices(
                column.combine_chunks(), order="descending" if descending else "ascending"
            ).to_pylist(),
        )
        return {"sort": {"field": key, "descending": descending}}

    def drop(self):
        self.table = self.table.drop_columns(key := self.key())
        return {"drop": [key]}

    def rename(self):
        self.table = self.table.rename_columns({(key := self.key()): f"{key} again"})
        return {"rename": {key: f"{key} again"}}


class Columns(PipelineCase):
    def setUp(self):
        super().setUp()
        self.write("steps.py", STEPS)

    def check(self, seed):
        chance = random.Random(seed)
        table = generate_table(chance, ROWS, True)
        for number in range(3):
            parquet.write_table(
                table.slice(number * ROWS // 3, ROWS // 3),
                self.write(f"in{seed}/{number}.parquet", ""),
                row_group_size=chance.choice([7, ROWS]),
            )
        model = Model(chance, parquet.read_table(self.directory / f"in{seed}"))
        for make in chance.sample(
            [
                model.function,
                model.function,
                model.filter,
                model.flat_map,
                model.sort,
                model.drop,
                model.rename,
            ],
            4,
        ):
            model.steps.append(make())
        pipeline = {"input": f"in{seed}", "steps": model.steps, "output": {"directory": f"out{seed}"}}
        if model.bad:
            self.assertIn("bad row", self.prepare(status=1, **pipeline).stderr)
            self.assertFalse(list(self.directory.glob(f"out{seed}/[!.]*")))
        self.prepare(max_dropped_fraction=0.2, read={"bad_records_path": f"bad{seed}.jsonl"}, **pipeline)
        assert_same_table(self, parquet.read_table(self.directory / f"out{seed}"), model.table)
        aside = (
            list(map(json.loads, (self.directory / f"bad{seed}.jsonl").read_text().splitlines()))
            if model.bad
            else []
        )
        self.assertCountEqual(
            [(json.loads(one["text"])["id"], one["problem"].rpartition(": ")[2]) for one in aside],
            [(number, f"bad row {number}") for number in model.bad],
        )

    def test_generated_pipelines(self):
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            with self.subTest(seed=seed):
                self.check(seed)

    def test_limits_compare_as_their_column_does(self):
        moments = pa.array(["2024-10-27T00:30:00Z", "2024-10-27T01:15:00Z", None]).cast(
            pa.timestamp("ms", "Europe/Paris")
        )
        table = pa.table(
            {
                "id": [0, 1, 2],
                "day": pa.array([9, 10, None], pa.date32()),
                "at": moments,
                "price": pa.array([9, 10, None], pa.decimal128(5, 2)),
                "score": pa.array([0.05, 0.1, None], pa.float32()),
            }
        )
        parquet.write_table(table, self.directory / "in.parquet")
        for field, limit in (
            ("day", "1970-01-11"),
            ("at", "2024-10-27T02:00:00+01:00"),
            ("price", 9.5),
            ("score", 0.1),
        ):
            with self.subTest(field):
                self.assertEqual(
                    self.convert(
                        input="in.parquet",
                        steps=[{"filter": {"field": field, "min": limit}}, {"select": "id"}],
                    ),
                    [{"id": 1}],
                )
        self.assertIn(
            "has the type date32",
            self.error(input="in.parquet", steps=[{"filter": {"field": "day", "min": "2024-13-45"}}]),
        )

    def test_arrays_keep_their_type_between_functions(self):
        self.write(
            "arrays.py",
            "import numpy\ndef make(record): return {'x': numpy.full((2, 2), record['id'], 'float32')}\ndef add(batch): return {'y': batch['x'] + 1}",
        )
        self.write("in.jsonl", '{"id": 1}\n{"id": 2}')
        self.prepare(
            input="in.jsonl",
            steps=[
                {"map": "arrays.py:make"},
                {"map_batches": {"python": "arrays.py:add", "batch_format": "numpy"}},
            ],
            output={"directory": "out"},
        )
        column = parquet.read_table(self.directory / "out")["y"]
        self.assertEqual(
            (column.type, column.to_pylist()),
            (pa.list_(pa.list_(pa.float32())), [[[2, 2], [2, 2]], [[3, 3], [3, 3]]]),
        )

    def test_a_directory_of_media_files(self):
        for name in ("photos/cat/1.png", "photos/dog/2.JPG"):
            self.write(name, name)
        self.write("photos/README.md", "about")
        self.prepare(input="photos", output={"directory": "out"})
        rows = parquet.read_table(self.directory / "out").to_pylist()
        self.assertEqual(
            [(row["image"]["bytes"], row["label"]) for row in rows],
            [(b"photos/cat/1.png", "cat"), (b"photos/dog/2.JPG", "dog")],
        )

    def test_a_cpp_step_gets_and_returns_arrow_arrays(self):
        table = generate_table(random.Random(1), ROWS, True)
        parquet.write_table(table, self.directory / "in.parquet", row_group_size=20)
        self.call("data_probe", "api", "columns", "in.parquet", "out")
        expected = parquet.read_table(self.directory / "in.parquet").append_column(
            "half", pa.array([number / 2 for number in range(ROWS)], pa.float32())
        )
        assert_same_table(self, parquet.read_table(self.directory / "out"), expected)


if __name__ == "__main__":
    unittest.main()
