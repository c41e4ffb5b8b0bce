"""troupe.data. tests/ecosystem/python/data_test.py compares it with Ray Data.

The generated pipelines must give what the same steps give in pyarrow in memory. TROUPE_TEST_SEEDS=FIRST..LAST selects their seeds."""

import contextlib
import datetime
import functools
import io
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from python_case import TIMEOUT
from support.packages import require_packages
from support.waiting import wait_until

os.environ["PYTHONPATH"] += os.pathsep + require_packages("pyarrow==27.0.0", "numpy==2.4.6", "pandas==3.1.2")

import numpy
import pyarrow as pa
import pyarrow.compute as pc
from pyarrow import parquet
from support.arrow_tables import assert_same_table, generate_table, take

import troupe
from troupe import data

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..8").split(".."))
ROWS = 120


def check_rows(numbers, bad, victim, marker):
    if victim in numbers and not marker.exists():
        marker.touch()
        os.kill(os.getpid(), signal.SIGKILL)
    if failing := set(bad) & set(numbers):
        raise KeyError(f"bad row {min(failing)}")


def add_to_row(name, check, row):
    check([row["id"]])
    return {**row, name: row["id"] * 2}


class AddToBatch:
    def __init__(self, name, check):
        self.name, self.check = name, check

    def __call__(self, batch):
        self.check(numpy.asarray(batch["id"]).tolist())
        return (
            batch.append_column(self.name, pc.multiply(batch["id"], 2))
            if isinstance(batch, pa.Table)
            else {**batch, self.name: batch["id"] * 2}
        )


class Model:
    """Applies generated steps to a dataset and to a table."""

    def __init__(self, chance, dataset, table, directory):
        self.chance, self.dataset, self.table, self.directory = chance, dataset, table, directory
        self.bad = []

    def key(self):
        return self.chance.choice([name for name in self.table.column_names if name.startswith("key")])

    def keep(self, is_kept):
        self.table = take(
            self.table,
            [index for index, number in enumerate(self.table["id"].to_pylist()) if is_kept(number)],
        )

    def function(self):
        ids, name = self.table["id"].to_pylist(), f"added {self.table.num_columns} {self.chance.random()}"
        bad = self.chance.sample(ids, self.chance.choice([0, 2]))
        check = functools.partial(
            check_rows,
            bad=bad,
            victim=self.chance.choice([-1, self.chance.choice(ids)]),
            marker=self.directory / name,
        )
        self.bad += [number for number in ids if number in bad]
        self.keep(lambda number: number not in bad)
        self.table = self.table.append_column(name, pc.multiply(self.table["id"], 2))
        options = {
            "batch_size": self.chance.choice([None, 7]),
            "batch_format": self.chance.choice(["numpy", "pyarrow"]),
        }
        self.dataset = self.chance.choice(
            [
                self.dataset.map(functools.partial(add_to_row, name, check)),
                self.dataset.map_batches(AddToBatch(name, check), **options),
                self.dataset.map_batches(
                    AddToBatch, fn_constructor_args=(name, check), concurrency=1, **options
                ),
            ]
        )

    def filter(self):
        divisor = self.chance.randint(3, 9)
        self.keep(lambda number: number % divisor)
        self.dataset = self.dataset.filter(lambda row: row["id"] % divisor)

    def flat_map(self):
        self.table = take(self.table, [index // 2 for index in range(2 * len(self.table))])
        self.dataset = self.dataset.flat_map(lambda row: [row, row])

    def sort(self):
        keys = {self.key(): self.chance.random() < 0.5 for _ in range(2)}
        order = pc.sort_indices(
            self.table.select(keys),
            [(key, "descending" if descending else "ascending") for key, descending in keys.items()],
        )
        self.table, self.dataset = (
            take(self.table, order.to_pylist()),
            self.dataset.sort(list(keys), list(keys.values())),
        )

    def shuffle(self):
        order = data.range(len(self.table)).random_shuffle(seed=5).take_all()
        self.table, self.dataset = (
            take(self.table, [row["id"] for row in order]),
            self.dataset.random_shuffle(seed=5),
        )

    def columns(self):
        dropped = self.key()
        self.table = self.table.drop_columns(dropped)
        names = {(key := self.key()): f"{key} again"}
        self.table, self.dataset = (
            self.table.rename_columns(names),
            self.dataset.drop_columns(dropped).rename_columns(names),
        )

    def repartition(self):
        self.dataset = self.dataset.repartition(self.chance.randint(1, 9))


def rows_of(dataset, column="id"):
    return [row[column] for row in dataset.iter_rows()]


class Data(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        troupe.init("local", num_cpus=3, resources={"card": 1})
        cls.addClassCleanup(troupe.shutdown)

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.directory))
        self.messages = self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def check(self, seed):
        chance, is_in_files = random.Random(seed), seed % 2 == 1
        table = generate_table(chance, ROWS, is_in_files)
        if is_in_files:
            parquet.write_table(table, f"{seed}.parquet", row_group_size=chance.choice([13, ROWS]))
            model = Model(
                chance,
                data.read_parquet(f"{seed}.parquet"),
                parquet.read_table(f"{seed}.parquet"),
                self.directory,
            )
        else:
            model = Model(
                chance, data.from_arrow([table.slice(0, 50), table.slice(50)]), table, self.directory
            )
        for step in chance.sample(
            [
                model.function,
                model.function,
                model.filter,
                model.flat_map,
                model.sort,
                model.shuffle,
                model.columns,
                model.repartition,
            ],
            4,
        ):
            step()
        if model.bad:
            self.assertRaisesRegex(KeyError, "bad row", model.dataset.materialize)
        model.dataset.context.max_dropped_fraction, model.dataset.context.bad_records_path = (
            0.2,
            f"bad{seed}.jsonl",
        )
        if is_in_files:
            model.dataset.write_parquet(f"out{seed}")
        result = (
            parquet.read_table(f"out{seed}")
            if is_in_files
            else model.dataset.take_batch(4 * ROWS, batch_format="pyarrow")
        )
        assert_same_table(self, result, model.table)
        aside = list(map(json.loads, Path(f"bad{seed}.jsonl").read_text().splitlines())) if model.bad else []
        self.assertCountEqual(
            [one["problem"].rpartition(": ")[2] for one in aside],
            [f"'bad row {number}'" for number in model.bad],
        )

    def test_generated_pipelines(self):
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            with self.subTest(seed=seed):
                self.check(seed)

    def test_generated_groups(self):
        chance = random.Random(FIRST_SEED)
        table = generate_table(chance, ROWS, False).append_column(
            "x", pa.array([chance.choice([None, chance.randrange(99)]) for _ in range(ROWS)])
        )
        dataset = data.from_arrow([table.slice(start, 30) for start in range(0, ROWS, 30)])
        kinds = {
            "sum": data.aggregate.Sum,
            "min": data.aggregate.Min,
            "max": data.aggregate.Max,
            "mean": data.aggregate.Mean,
            "stddev": data.aggregate.Std,
        }
        for key in chance.sample(
            [
                name
                for name in table.column_names
                if name.startswith("key") and name not in ("key float", "key double")
            ],
            4,
        ):
            expected = (
                table.group_by(key)
                .aggregate(
                    [("x", name, pc.VarianceOptions(ddof=1) if name == "stddev" else None) for name in kinds]
                    + [([], "count_all")]
                )
                .sort_by(key)
            )
            found = (
                dataset.groupby(key)
                .aggregate(*(kind("x") for kind in kinds.values()), data.aggregate.Count())
                .take_batch(ROWS, batch_format="pyarrow")
            )
            self.assertEqual(found[key], expected[key])
            numpy.testing.assert_allclose(found.columns[1:], expected.columns[1:])
            sizes = (
                dataset.select_columns([key, "id"])
                .groupby(key)
                .map_groups(lambda group: {"size": [len(group["id"])]})
            )
            self.assertEqual(rows_of(sizes, "size"), expected["count_all"].to_pylist())

    def test_a_shuffle_is_a_permutation_that_depends_on_the_seed_alone(self):
        first, same, other = (
            rows_of(data.range(500, override_num_blocks=blocks).random_shuffle(seed=seed))
            for seed, blocks in ((1, 2), (1, 7), (2, 2))
        )
        self.assertEqual((first, sorted(first)), (same, list(range(500))))
        self.assertNotEqual(first, other)
        self.assertLess(abs(numpy.corrcoef(first, range(500))[0, 1]), 0.2)

    def test_a_shuffle_that_starts_while_it_reads_has_the_same_order(self):
        for number in range(40):
            parquet.write_table(
                pa.table({"id": range(number * 10, number * 10 + 10)}), f"{number:02}.parquet"
            )
        padded = data.read_parquet(".").map_batches(
            lambda batch: {**batch, "pad": numpy.zeros((len(batch["id"]), 1 << 20), "uint8")}
        )
        self.assertEqual(
            rows_of(padded.random_shuffle(seed=3).select_columns("id")),
            rows_of(data.range(400).random_shuffle(seed=3)),
        )

    def test_values_of_functions_come_back_equal(self):
        values = [
            [1, 2.5],
            [2**70, 1],
            [{"a": 1}, {"b": 2}],
            [datetime.date(2024, 1, 2), None],
            [{1, 2}, range(3)],
            ["a", 1],
            [b"a", None],
            [True, 2],
        ]
        dataset = data.range(2, override_num_blocks=2).map(
            lambda row: {str(index): pair[row["id"]] for index, pair in enumerate(values)}
        )
        self.assertEqual(
            [list(row.values()) for row in dataset.repartition(1).take_all()],
            [list(row) for row in zip(*values, strict=True)],
        )
        images = (
            data.range(3)
            .map(lambda row: {"image": numpy.ones((row["id"] + 1, 2), "uint8")})
            .take_batch()["image"]
        )
        self.assertEqual(
            [(image.shape, image.dtype) for image in images], [((size, 2), "uint8") for size in (1, 2, 3)]
        )

    def test_batches_have_their_size(self):
        dataset = data.range_tensor(100, shape=(2,), override_num_blocks=7)
        self.assertEqual(
            [batch["data"].shape for batch in dataset.iter_batches(batch_size=32)], [(32, 2)] * 3 + [(4, 2)]
        )
        sizes = dataset.map_batches(lambda batch: {"size": [len(batch["data"])]}, batch_size=32)
        self.assertEqual(rows_of(sizes, "size"), [32, 32, 32, 4])
        mixed = numpy.concatenate(
            [
                batch["data"][:, 0]
                for batch in dataset.iter_batches(
                    batch_size=8, local_shuffle_buffer_size=20, local_shuffle_seed=1
                )
            ]
        ).tolist()
        self.assertEqual((sorted(mixed), mixed == sorted(mixed)), (list(range(100)), False))

    def test_splits(self):
        dataset = data.range(23)
        self.assertEqual(
            [rows_of(split) for split in dataset.split_at_indices([2, 22])],
            [[0, 1], list(range(2, 22)), [22]],
        )
        self.assertEqual(
            [split.count() for split in (*dataset.split(3), *dataset.train_test_split(0.25))],
            [8, 8, 7, 17, 6],
        )
        self.assertEqual(rows_of(dataset.limit(2).union(dataset.filter(expr="id > 20"))), [0, 1, 21, 22])

    def test_ranks_share_each_epoch(self):
        @troupe.remote
        def train(split):
            return [rows_of(split) for _ in range(2)]

        # The ranks hold all CPUs.
        ranks = troupe.get(
            [
                train.remote(split)
                for split in data.range(100).random_shuffle().streaming_split(3, equal=True)
            ],
            timeout=TIMEOUT,
        )
        for epoch in zip(*ranks, strict=True):
            self.assertEqual((list(map(len, epoch)), len(set().union(*epoch))), ([33] * 3, 99))
        self.assertNotEqual(*ranks[0])

    def test_the_rows_that_equal_splits_leave_out_are_reported_once(self):
        script = """if True:
            import troupe.data
            train = troupe.remote(lambda split: [len(list(split.iter_rows())) for _ in range(3)])
            assert troupe.get([train.remote(split) for split in troupe.data.range(7).streaming_split(2, equal=True)]) == [[3] * 3] * 2"""
        done = subprocess.run(
            [sys.executable, "-c", script], capture_output=True, text=True, timeout=TIMEOUT, check=True
        )
        self.assertEqual(done.stderr.count("leaves out the last row of an epoch"), 1, done.stderr)

    def test_files(self):
        Path("in.csv").write_text("\ufeffid,name,score\r\n1,a,0.5\r\n2,,1\r\n")
        rows = [{"id": 1, "name": "a", "score": 0.5}, {"id": 2, "name": "", "score": 1.0}]
        dataset = data.read_csv("in.csv")
        self.assertEqual(dataset.take_all(), rows)
        for name in ("csv", "json", "parquet"):
            getattr(dataset, f"write_{name}")(name)
            self.assertEqual(getattr(data, f"read_{name}")(name).take_all(), rows)
        dataset.write_parquet("by id", partition_cols=["id"])
        self.assertEqual(parquet.read_table("by id").sort_by("score").to_pylist(), rows)
        self.assertEqual(rows_of(data.read_text("in.csv"), "text")[1:], ["1,a,0.5", "2,,1"])
        self.assertEqual(
            data.read_binary_files("in.csv", include_paths=True).take_all(),
            [{"bytes": Path("in.csv").read_bytes(), "path": "in.csv"}],
        )

    def test_another_encoding_must_be_named(self):
        for read, text in ((data.read_csv, "text\ngrün\n"), (data.read_json, '{"text": "grün"}\n')):
            Path("wide").write_text(text, encoding="utf-16")
            with self.assertRaisesRegex(ValueError, "the argument encoding in Python"):
                read("wide").count()
            self.assertEqual(read("wide", encoding="utf-16").take_all(), [{"text": "grün"}])

    def test_csv_files_that_differ(self):
        for name, text in {
            "month=01/a.csv": "id,x\n1,1\n",
            "month=02/a.csv": f"id,x\n{2**60 + 1},2.5\n",
        }.items():
            Path("in", name).parent.mkdir(parents=True)
            Path("in", name).write_text(text)
        self.assertEqual(
            data.read_csv("in", include_paths=True).take_all(),
            [
                {"id": 1, "x": 1, "month": "01", "path": "in/month=01/a.csv"},
                {"id": 2**60 + 1, "x": 2.5, "month": "02", "path": "in/month=02/a.csv"},
            ],
        )
        Path("long.csv").write_text("a,b\n1,2\n3,4,5\n")
        self.assertRaisesRegex(
            ValueError, "long.csv:3: the row has 3 fields", lambda: data.read_csv("long.csv").count()
        )
        Path("short.csv").write_text("a,b\n1,2\n3\n")
        self.assertEqual(rows_of(data.read_csv("short.csv"), "b"), [2, None])
        self.assertIn("1 rows with fewer cells than the header", self.messages.getvalue())

    def test_each_epoch_shuffles_the_files(self):
        for number in range(16):
            Path(f"{number:02}.txt").write_text(f"{number}\n")
        first, same = (data.read_text("*.txt", shuffle=data.FileShuffleConfig(seed=1)) for _ in range(2))
        order = rows_of(first, "text")
        self.assertCountEqual(order, map(str, range(16)))
        self.assertEqual(order, rows_of(same, "text"))
        self.assertNotEqual(order, rows_of(first, "text"))

    def test_vectors_are_lists_in_files_and_an_empty_output_can_be_read(self):
        data.range(4).map_batches(
            lambda batch: {"embedding": numpy.ones((len(batch["id"]), 3), "float32")}
        ).write_parquet("out")
        self.assertEqual(parquet.read_table("out").schema.types, [pa.list_(pa.float32(), 3)])
        self.assertEqual(data.read_parquet("out").take_batch()["embedding"].shape, (4, 3))
        data.range(4).filter(expr="id > 9").write_parquet("empty")
        self.assertEqual(data.read_parquet("empty").take_all(), [])

    def test_modes_of_writing(self):
        for mode, count in (("error", 2), ("append", 4), ("ignore", 4), ("overwrite", 2)):
            data.range(2).write_parquet("out", mode=mode)
            self.assertEqual(len(parquet.read_table("out")), count)
        self.assertRaisesRegex(ValueError, "must be empty", data.range(2).write_parquet, "out", mode="error")
        self.assertRaises(
            ZeroDivisionError,
            data.range(3).map(lambda row: {"id": 1 // (2 - row["id"])}).write_parquet,
            "out",
            mode="overwrite",
        )
        self.assertEqual(parquet.read_table("out")["id"].to_pylist(), [0, 1])

    def test_a_function_may_fill_the_same_array_again(self):
        buffers = {}

        def fill(values):
            shared = buffers.setdefault("y", numpy.zeros(2, "int64"))
            shared[:] = values
            return {"y": shared}

        numbers = data.range(128, override_num_blocks=1).materialize()
        self.assertEqual(
            rows_of(numbers.map_batches(lambda batch: fill(batch["id"]), batch_size=2), "y"), list(range(128))
        )
        self.assertEqual(
            [y[0] for y in rows_of(numbers.map(lambda row: fill(row["id"])), "y")], list(range(128))
        )
        yielded = numbers.map_batches(lambda batch: (fill(number) for number in batch["id"]))
        self.assertEqual(rows_of(yielded, "y"), [number // 2 for number in range(256)])

    def test_a_generator_passes_on_its_batches_before_it_ends(self):
        def expand(batch):
            for number in range(12):
                yield {"id": batch["id"] * 100 + number, "pad": numpy.zeros((1, 4 << 20), "uint8")}
                Path(directory, f"yielded {batch['id'][0]} {number}").touch()

        directory = self.directory
        seen = (
            data.range(2)
            .map_batches(expand)
            .map(
                lambda row: {
                    "id": row["id"],
                    "has_ended": Path(directory, f"yielded {row['id'] // 100} 11").exists(),
                }
            )
            .take_all()
        )
        self.assertEqual(
            ([row["id"] for row in seen], seen[0]["has_ended"]), ([*range(12), *range(100, 112)], False)
        )

    def test_numbers_stay_exact(self):
        Path("a.csv").write_text(f"id,x\n{2**60 + 1},1\n")
        Path("b.csv").write_text(f"id,x\n{2**60 + 2},1.5\n")
        self.assertEqual(
            data.read_csv(["a.csv", "b.csv"]).take_all(),
            [{"id": 2**60 + 1, "x": 1}, {"id": 2**60 + 2, "x": 1.5}],
        )
        self.assertEqual(data.from_items([{"a": 2**62}] * 4).sum("a"), 2**64)
        table = pa.table(
            {"id": [2**60 + 1, None, 3], "at": pa.array([1, 2, 3], pa.timestamp("s", "Europe/Paris"))}
        )
        first_two = data.from_arrow(table).map_batches(
            lambda batch: {name: values[:2] for name, values in batch.items()}, batch_size=3
        )
        self.assertEqual(first_two.take_batch(batch_format="pyarrow"), table[:2])

    def test_a_pool_gives_way_to_a_step_that_needs_its_resources(self):
        class Same:
            def __call__(self, batch):
                return batch

        card = {"resources": {"card": 1}, "num_cpus": 0}
        for _ in data.range(64, override_num_blocks=64).map_batches(Same, **card).iter_batches(batch_size=1):
            self.assertEqual(data.range(3).map_batches(Same, **card).count(), 3)
            break

    def test_each_copy_in_a_union_gets_its_own_random_values(self):
        sampled = data.range(20).map(lambda row: {"value": os.urandom(8)})
        sampled.union(sampled).write_parquet("out")
        self.assertEqual(len(parquet.read_table("out")["value"].unique()), 40)

    def test_a_run_that_a_function_has_failed_starts_over(self):
        def look_up(row):
            return {"value": 1 // parquet.read_table(path)["divisor"][row["id"] // 99].as_py()}

        path = self.directory / "divisors.parquet"
        parquet.write_table(pa.table({"divisor": [1, 0]}), path)
        self.assertRaises(ZeroDivisionError, data.range(100).map(look_up).write_parquet, "out")
        parquet.write_table(pa.table({"divisor": [-1, -1]}), path)
        data.range(100).map(look_up).write_parquet("out")
        self.assertEqual(parquet.read_table("out")["value"].to_pylist(), [-1] * 100)

    def test_the_statistics_name_the_slowest_step(self):
        def slow(row):
            subprocess.run(["sleep", "0.1"], check=True)
            return row

        dataset = data.from_items(range(40)).map(slow).limit(40)
        self.assertEqual(dataset.count(), 40)
        self.assertIn("map(slow): 40 -> 40 rows", dataset.stats())
        self.assertIn("The slowest step is map(slow).", dataset.stats())

    def test_an_interrupted_run_continues_from_its_finished_blocks(self):
        Path("in").mkdir()
        for number in range(24):
            parquet.write_table(pa.table({"id": [number]}), f"in/{number:02}.parquet")
        Path("main.py").write_text(RESUMED)
        command, environment = (
            [sys.executable, "main.py"],
            {name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")},
        )
        environment |= {
            "TROUPE_HOME": str(self.directory / "home"),
            "TROUPE_BLOBS": str(self.directory / "blobs"),
        }
        for output, factor in (("same model", 1), ("new model", 2)):
            parquet.write_table(pa.table({"factor": [1]}), "model.parquet")
            Path("hold").touch()
            Path("held").unlink(missing_ok=True)
            with subprocess.Popen([*command, output], env=environment) as first:
                wait_until(Path("held").exists)
                first.kill()
            Path("hold").unlink()
            Path("calls").unlink()
            if factor != 1:
                parquet.write_table(pa.table({"factor": [factor]}), "model.parquet")
            subprocess.run([*command, output], env=environment, check=True, timeout=TIMEOUT)
            self.assertEqual(
                parquet.read_table(output)["id"].to_pylist(), list(range(0, 24 * factor, factor))
            )
            self.assertEqual("0" in Path("calls").read_text().split(), factor != 1)


RESUMED = """
import os, sys, time, troupe
from pyarrow import parquet

class Model:
    def __init__(self):
        self.factor = parquet.read_table("model.parquet")["factor"][0].as_py()

    def __call__(self, batch):
        while 23 in batch["id"] and os.path.exists("hold"):
            os.close(os.open("held", os.O_CREAT))
            time.sleep(0.01)
        with open("calls", "a") as calls:
            print(*batch["id"], file=calls)
        return {"id": batch["id"] * self.factor}

troupe.init("local", num_cpus=2)
troupe.data.read_parquet("in").map_batches(Model, concurrency=1, batch_size=1).write_parquet(sys.argv[1])
"""

if __name__ == "__main__":
    unittest.main()
