"""A sample of Ray Data's API. The result has the values, the types or the exception of each case. Arguments select cases by name."""

import dataclasses
import datetime
import decimal
import gzip
import json
import os
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import ray
import soundfile
import torch
from PIL import Image
from pyarrow import csv, parquet
from ray import data
from ray.data import aggregate
from ray.data.datasource import Partitioning
from ray.data.expressions import col, lit


def describe(value):
    if isinstance(value, data.Dataset):
        return describe(value.take_all())
    if isinstance(value, data.Schema):
        return [f"{name}: {kind}" for name, kind in zip(value.names, value.types, strict=True)]
    if isinstance(value, pa.Table):
        return {
            "arrow": [
                f"{field.name}: {field.type} {column.to_pylist()}"
                for field, column in zip(value.schema, value.columns, strict=True)
            ]
        }
    if isinstance(value, pd.DataFrame):
        return {
            "pandas": [
                f"{name}: {column.dtype} {describe(column.tolist())}" for name, column in value.items()
            ],
            "index": str(list(value.index)),
        }
    if isinstance(value, np.ndarray | torch.Tensor):
        return f"{value.dtype} {tuple(value.shape)} {describe(value.tolist())}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {describe(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        return f"{type(value).__name__}[{', '.join(str(describe(item)) for item in value)}]"
    return repr(round(value, 9) if type(value) is float else value).replace(os.getcwd(), "")


def write_inputs():
    texts = {
        "table.csv": 'id,score,name,ok,day,time\n1,0.5,a,true,2024-01-02,2024-01-02 03:04:05\n2,,"b, c",false,2024-02-03,\n3,2,,true,,2024-01-03 00:00:00\n',
        "missing.csv": "a,b,c\nNA,N/A,007\n1,x,010\n",
        "plain.tsv": "1\ta\n2\tb\n",
        "titled.csv": "made today\nby someone\na,b\n1,2\n",
        "header.csv": "a,b\n",
        "late.csv": "a,b\n" + "1,\n" * 3000 + "2.5,x\n",
        "long.csv": "a,b\n1,2\n3,4,5\n",
        "short.csv": "a,b\n1,2\n3\n",
        "numbers.csv": "1,2\n3,4\n",
        "rows.jsonl": '{"a": 1, "b": [1, 2], "c": {"x": "y"}}\n{"a": 2.5, "b": [], "c": {"x": null}, "d": true}\n',
        "members.jsonl": '{"c": {"x": 1}}\n{"c": {"y": 2}}\n',
        "times.jsonl": '{"t": "2024-01-02 03:04:05"}\n',
        "array.json": '[{"a": 1}, {"a": 2}]',
        "broken.jsonl": '{"a": 1}\n{"a": \n',
        "lines.txt": "one\n\n  two \r\n \nthree",
        "empty.txt": "",
        "json.txt": '{"a": 1}\n',
        "texts/b.md": "b\n",
        "texts/a.txt": "a\n",
        "texts/deep/c.log": "c\n",
        "texts/README.md": "readme\n",
        "texts/.hidden": "hidden\n",
        "texts/_SUCCESS": "",
        "hive/year=2024/a.csv": "a\n1\n",
        "hive/year=2025/a.csv": "a\n2\n",
        "splits/train.csv": "a\n1\n",
        "splits/test.csv": "a\n2\n",
        "photos/notes.txt": "not a photo",
        "corrupt/a.png": "not a photo",
    }
    for name, text in (texts | {f"many/{number:02}.txt": str(number) for number in range(12)}).items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    Path("rows.jsonl.gz").write_bytes(gzip.compress(b'{"a": 1}\n'))
    Path("latin.txt").write_text("café\n", encoding="latin-1")
    parquet.write_table(TABLE, "table.parquet")
    parquet.write_table(TABLE.slice(0, 0), "empty.parquet")
    parquet.write_to_dataset(pa.table({"a": [1, 2], "year": [2024, 2025]}), "years", ["year"])
    for name, mode, size in (
        ("cat/a.png", "RGB", (2, 1)),
        ("cat/b.JPG", "L", (1, 2)),
        ("dog/c.png", "RGBA", (2, 2)),
        ("dog/d.gif", "P", (1, 1)),
    ):
        Path("photos", name).parent.mkdir(exist_ok=True)
        Image.frombytes("RGB", size, bytes(range(0, 240, 20))).convert(mode).save(f"photos/{name}")
    Path("sounds").mkdir()
    soundfile.write("sounds/a.wav", np.array([[0.5, -0.5], [0.25, 0], [0, 0.125]]), 8000)
    soundfile.write("sounds/b.flac", np.array([0.5, 0.25]), 16000)


def table():
    return data.from_arrow(TABLE)


def numbers():
    return data.from_arrow([NUMBERS.slice(0, 3), NUMBERS.slice(3)])


def grouped(method, *arguments, keys="k", **options):
    """Ray does not order the groups."""
    return sorted(getattr(numbers().groupby(keys), method)(*arguments, **options).take_all(), key=str)


def given(method, dataset, **options):
    """Describes what a function gets."""
    text = getattr(dataset, method)(
        lambda value: {"text": str(describe(value)) if method == "map" else [str(describe(value))]}, **options
    )
    return [row["text"] for row in text.take_all()]


def written(dataset, kind, name, **options):
    getattr(dataset, f"write_{kind}")(name, **options)
    files = sorted(Path(name).rglob(f"*.{kind}"))
    return parquet.read_table(name) if kind == "parquet" else [file.read_text() for file in files]


def read_back(dataset, name):
    dataset.write_parquet(name)
    return data.read_parquet(name).take_batch()


def rows_per_file(name, **options):
    data.range(10, override_num_blocks=2).write_parquet(name, **options)
    return sorted(parquet.read_metadata(file).num_rows for file in Path(name).glob("*.parquet"))


def write_twice(mode):
    data.range(2).write_parquet(f"mode {mode}")
    return len(written(data.range(3), "parquet", f"mode {mode}", mode=mode))


def ids(dataset):
    return [row["id"] for row in dataset.iter_rows()]


def count_orders(shuffle):
    dataset = data.read_text("many", shuffle=shuffle)
    orders = {tuple(int(row["text"]) for row in dataset.take_all()) for _ in range(2)}
    return len(orders), [sorted(order) == list(range(12)) != list(order) for order in orders]


def change_in_place(batch):
    batch["id"] += 1
    return batch


def fail(_):
    raise KeyError("on purpose")


def halves(batch):
    yield {"id": batch["id"][:1]}
    yield {"id": batch["id"][1:]}


class Scale:
    def __init__(self, factor, offset=0):
        self.factor, self.offset = factor, offset

    def __call__(self, batch, extra=0):
        return {"id": batch["id"] * self.factor + self.offset + extra}


class Waits:
    async def __call__(self, batch):
        yield {"id": batch["id"] + 1}


class Color:
    def __call__(self, batch):
        return {"color": [os.environ.get("COLOR")]}


class Broken:
    def __init__(self):
        raise KeyError("on purpose")

    def __call__(self, batch):
        return batch


@dataclasses.dataclass
class Point:
    x: int


TABLE = pa.table(
    {
        "i": pa.array([1, None], pa.int32()),
        "f": pa.array([0.5, None], pa.float32()),
        "s": ["a", None],
        "b": [True, None],
        "raw": [b"a", b""],
        "l": [[1, 2], [3]],
        "st": [{"x": 1}, {"x": 2}],
        "t": [datetime.datetime(2024, 1, 2), None],
        "d": [datetime.date(2024, 1, 2)] * 2,
        "dec": [decimal.Decimal("1.50")] * 2,
        "cat": pa.array(["u", "v"]).dictionary_encode(),
    }
)
NUMBERS = pa.table(
    {
        "k": ["b", "a", "b", "a", "c", "b"],
        "x": [3, -7, None, 2, None, 5],
        "y": [0.5, 1.5, 2.0, -1.0, 4.0, 2.0],
    }
)
VECTORS = pa.table(
    {"l": [[1.0, 2.0], [3.0, 4.0]], "fixed": pa.array([[1, 2], [3, 4]], pa.list_(pa.float32(), 2))}
)
PHOTOS = Partitioning("dir", field_names=["label"], base_dir="photos")
CASES = {
    "range": lambda: (
        data.range(3),
        data.range(3).schema(),
        data.range_tensor(2, shape=(1, 2)),
        data.range(8, override_num_blocks=4).materialize().num_blocks(),
    ),
    "from_items": lambda: (
        data.from_items([1, 2]),
        data.from_items([{"a": 1}, {"a": 2.5}], override_num_blocks=1),
        data.from_items([(1, 2)]),
        data.from_items([Point(1)]),
    ),
    "from_items with differing keys": lambda: data.from_items([{"a": 1}, {"b": "x"}], override_num_blocks=1),
    "from_items with arrays": lambda: data.from_items(
        [{"a": np.ones(2, "float32"), "b": np.int8(1), "c": [1, 2]}] * 2
    ).take_batch(),
    "from_numpy": lambda: (
        data.from_numpy(np.ones((2, 2), "float16")).take_batch(),
        data.from_numpy([np.arange(2), np.arange(1)]),
        data.from_numpy(np.array(["a", "bc"])).take_batch(),
    ),
    "from_pandas": lambda: data.from_pandas(
        pd.DataFrame({"a": [1, 2], "b": ["x", "y"], "c": [0.5, 1]}, index=[5, 6])
    ),
    "from_pandas with missing values": lambda: data.from_pandas(
        pd.DataFrame({"b": ["x", None], "c": [0.5, np.nan]})
    ),
    "from_torch": lambda: [list(row["item"]) for row in data.from_torch([(1, "a"), (2, "b")]).take_all()],
    "rows of all types": table,
    "schema of all types": lambda: (table().schema(), table().columns(), str(numbers().schema())),
    "schema of tensors": lambda: data.range_tensor(2, shape=(2,)).schema(),
    "batch in numpy": lambda: table().take_batch(),
    "batch in pandas": lambda: table().take_batch(batch_format="pandas"),
    "batch in pyarrow": lambda: table().take_batch(batch_format="pyarrow"),
    "batch of lists": lambda: data.from_arrow(VECTORS).take_batch(),
    "batch of tensors in pandas": lambda: [
        np.asarray(value)
        for value in data.range_tensor(2, shape=(2,)).take_batch(batch_format="pandas")["data"]
    ],
    "batch in an unknown format": lambda: table().take_batch(batch_format="excel"),
    "to_pandas": lambda: (numbers().to_pandas().to_dict("list"), numbers().to_pandas().index),
    "to_pandas over its limit": lambda: numbers().to_pandas(2),
    "take": lambda: (
        len(data.range(30).take()),
        data.range(30).take(1),
        data.range(30).count(),
        len(data.range(30).take_batch()["id"]),
    ),
    "take_all over its limit": lambda: data.range(3).take_all(2),
    "iter": lambda: list(data.range(3)),
    "read_parquet": lambda: data.read_parquet("table.parquet").take_batch(batch_format="pyarrow"),
    "read_parquet with columns": lambda: data.read_parquet(
        "table.parquet", columns=["s", "i"], include_paths=True
    ),
    "read_parquet with partitions": lambda: (
        data.read_parquet("years").sort("a"),
        data.read_parquet("years", columns=["year"]).sort("year"),
    ),
    "read_parquet with resources": lambda: data.read_parquet(
        "table.parquet", ray_remote_args={"num_cpus": 0.5}, concurrency=1
    ).count(),
    "read_parquet with shuffled files": lambda: sorted(
        row["a"] for row in data.read_parquet("years", shuffle="files").take_all()
    ),
    "read_text with seeded shuffles": lambda: [
        count_orders(data.FileShuffleConfig(1, is_reseeded)) for is_reseeded in (False, True)
    ],
    "read_parquet without rows": lambda: (
        data.read_parquet("empty.parquet").count(),
        data.read_parquet("empty.parquet").columns(),
    ),
    "read_parquet of a missing file": lambda: data.read_parquet("none.parquet").count(),
    "read_csv": lambda: (data.read_csv("table.csv"), data.read_csv("table.csv").schema()),
    "read_csv with missing values": lambda: (
        data.read_csv("missing.csv"),
        data.read_csv("missing.csv", convert_options=csv.ConvertOptions(strings_can_be_null=True)),
    ),
    "read_csv with types": lambda: data.read_csv(
        "missing.csv",
        convert_options=csv.ConvertOptions(column_types={"c": pa.string()}, include_columns=["c", "a"]),
    ),
    "read_csv with names": lambda: data.read_csv(
        "plain.tsv",
        parse_options=csv.ParseOptions(delimiter="\t"),
        read_options=csv.ReadOptions(column_names=["n", "s"]),
    ),
    "read_csv with skip_rows": lambda: data.read_csv("titled.csv", read_options=csv.ReadOptions(skip_rows=2)),
    "read_csv with partitions": lambda: data.read_csv("hive", include_paths=True),
    "read_csv with late types": lambda: data.read_csv("late.csv").take_all()[2999:],
    "read_csv with a long row": lambda: data.read_csv("long.csv"),
    "read_csv with a short row": lambda: data.read_csv("short.csv"),
    "read_csv with numbers as names": lambda: data.read_csv("numbers.csv"),
    "read_csv without rows": lambda: data.read_csv("header.csv"),
    "read_csv of files that are named as splits": lambda: data.read_csv("splits"),
    "read_csv with a missing path": lambda: data.read_csv(
        ["numbers.csv", "none.csv"], ignore_missing_paths=True
    ),
    "read_json": lambda: (
        data.read_json("rows.jsonl"),
        data.read_json("rows.jsonl").schema(),
        data.read_json("rows.jsonl.gz"),
        data.read_json("array.json"),
    ),
    "read_json with differing members": lambda: data.read_json("members.jsonl"),
    "read_json with times": lambda: data.read_json("times.jsonl"),
    "read_json with a broken line": lambda: data.read_json("broken.jsonl"),
    "read_text": lambda: (
        data.read_text("lines.txt"),
        data.read_text("empty.txt"),
        data.read_text("json.txt"),
        data.read_text("latin.txt", encoding="latin-1"),
    ),
    "read_text with empty lines": lambda: data.read_text("lines.txt", drop_empty_lines=False),
    "read_text of a directory": lambda: (
        data.read_text("texts", include_paths=True),
        data.read_text("texts", file_extensions=["md"]),
    ),
    "read_binary_files": lambda: (
        data.read_binary_files("texts", include_paths=True),
        data.read_binary_files("empty.txt"),
    ),
    "read_binary_files of a compressed file": lambda: data.read_binary_files("rows.jsonl.gz").take_all()[0][
        "bytes"
    ][:2],
    "read_images": lambda: data.read_images("photos", include_paths=True),
    "read_images with size and mode": lambda: data.read_images(
        "photos", size=(2, 3), mode="RGB", partitioning=PHOTOS
    ).take_batch(),
    "read_images of differing sizes": lambda: data.read_images("photos", mode="L").take_batch(),
    "read_images of a corrupt file": lambda: data.read_images("corrupt"),
    "read_audio": lambda: data.read_audio("sounds", include_paths=True),
    "rows of map": lambda: given("map", table()),
    "numpy batches of map_batches": lambda: given("map_batches", table()),
    "nulls in pandas": lambda: numbers().map_batches(
        lambda frame: frame.assign(x=frame["x"] + 2**60), batch_format="pandas", batch_size=6
    ),
    "blocks as batches": lambda: [
        one.map_batches(lambda batch: {"rows": [len(batch["y"])]})
        for one in (numbers(), numbers().repartition(1).materialize())
    ],
    "map": lambda: data.range(2).map(
        lambda row, n: {
            "a": row["id"] + n,
            "b": np.float32(1),
            "c": [1],
            "d": np.ones((1, 2), "uint8"),
            "e": None,
        },
        fn_args=(1,),
    ),
    "map to tensors": lambda: data.range(2).map(lambda row: {"a": torch.ones(2)}).take_batch(),
    "map to lists": lambda: (
        data.range(2).map(lambda row: {"a": [1, 2], "b": [0.5] * (row["id"] + 1)}).take_batch()
    ),
    "map to a number": lambda: data.range(1).map(lambda row: 1),
    "map that fails": lambda: data.range(1).map(fail),
    "flat_map and filter": lambda: (
        data.range(3).flat_map(lambda row: [row] * row["id"]).filter(lambda row: row["id"] > 1)
    ),
    "map_batches to lists": lambda: (
        data.range(1)
        .map_batches(
            lambda _: {
                "a": [1, 2],
                "b": ["x", "y"],
                "c": [[1, 2], [3, 4]],
                "d": [[1], [2, 3]],
                "e": [{"x": 1}, {"x": 2}],
            }
        )
        .take_batch()
    ),
    "map_batches to rows of lists": lambda: data.range(1).map_batches(
        lambda _: {"c": [[1, 2], [3, 4]], "d": [[1], [2, 3]]}
    ),
    "map_batches to arrays": lambda: (
        data.range(1)
        .map_batches(
            lambda _: {
                "a": [np.ones(2, "int8")] * 2,
                "b": [np.ones(1), np.ones(2)],
                "c": np.array(["x", "yz"]),
            }
        )
        .take_batch()
    ),
    "map_batches to tensors": lambda: (
        data.range(1).map_batches(lambda _: {"a": torch.ones(2, 2)}).take_batch()
    ),
    "map_batches to a frame": lambda: data.range(2).map_batches(
        lambda frame: frame.assign(s="x", half=frame["id"] / 2), batch_format="pandas"
    ),
    "map_batches to a list": lambda: data.range(1).map_batches(lambda _: [1]),
    "map_batches to unequal columns": lambda: data.range(1).map_batches(lambda _: {"a": [1], "b": [1, 2]}),
    "map_batches that yields": lambda: data.range(3, override_num_blocks=1).map_batches(halves),
    "map_batches that changes its batch": lambda: data.range(2).map_batches(
        change_in_place, zero_copy_batch=False
    ),
    "map_batches with a pool": lambda: data.range(3).map_batches(
        Scale,
        compute=data.ActorPoolStrategy(size=1),
        fn_constructor_args=[2],
        fn_constructor_kwargs={"offset": 1},
        fn_kwargs={"extra": 10},
    ),
    "map_batches with an async class": lambda: data.range(2).map_batches(
        Waits, concurrency=(1, 2), max_concurrency=2
    ),
    "map_batches with tasks": lambda: data.range(2).map_batches(
        Scale(2), compute=data.TaskPoolStrategy(size=1), batch_size="auto", num_cpus=0.5, memory=1 << 20
    ),
    "map_batches with a runtime_env": lambda: data.range(1).map_batches(
        Color(), runtime_env={"env_vars": {"COLOR": "red"}}
    ),
    "map_batches with a runtime_env for a pool": lambda: data.range(1).map_batches(
        Color, concurrency=1, runtime_env={"env_vars": {"COLOR": "blue"}}
    ),
    "map_batches with a broken class": lambda: data.range(1).map_batches(Broken, concurrency=1),
    "map_batches with GPUs and no batch_size": lambda: data.range(1).map_batches(halves, num_gpus=1),
    "map_batches with a batch_size of 0": lambda: data.range(1).map_batches(halves, batch_size=0),
    "add_column": lambda: numbers().add_column("z", lambda frame: frame["y"] * 2).limit(2),
    "columns": lambda: (
        numbers()
        .drop_columns(["x"])
        .rename_columns({"k": "key"})
        .select_columns(["y", "key"], concurrency=1)
        .limit(1)
    ),
    "select_columns of a missing one": lambda: numbers().select_columns(["z"]),
    "arithmetic": lambda: (
        numbers()
        .with_columns(
            {
                "a": col("x") + 1,
                "b": 2 * col("y") - col("x"),
                "c": col("y") / 2,
                "d": lit("x"),
                "e": col("k") + "!",
            }
        )
        .take_batch(batch_format="pyarrow")
    ),
    "division of integers": lambda: (
        numbers()
        .with_columns({"a": col("x") / 2, "b": col("x") // 2, "c": col("x") % 2})
        .drop_columns(["k", "y"])
        .limit(2)
    ),
    "conditions": lambda: (
        numbers().filter(expr=(col("x") > 2) | col("x").is_null()),
        numbers().filter(expr=~col("k").is_in(["a", "b"])),
        numbers().filter(expr=col("x").not_in([3])),
    ),
    "conditions in text": lambda: numbers().filter(expr="y > 0.5 and k in ['a', 'c']"),
    "functions of expressions": lambda: (
        numbers()
        .with_columns(
            {"a": col("x").abs(), "b": col("y").round(), "c": col("y").floor(), "d": col("y").is_nan()}
        )
        .limit(2)
    ),
    "sort": lambda: (
        numbers().sort(["k", "y"], descending=[True, False]),
        [row["x"] for row in numbers().sort("x", descending=True).take_all()],
    ),
    "sort by a missing column": lambda: numbers().sort("z"),
    "random_shuffle": lambda: (
        sorted(ids(data.range(9).random_shuffle(seed=1))),
        sorted(ids(data.range(9).randomize_block_order())),
        data.range(9).random_sample(1.0).count(),
    ),
    "repartition": lambda: sorted(
        len(batch["id"]) for batch in data.range(10).repartition(3).iter_batches(batch_size=None)
    ),
    "union": lambda: sorted(ids(data.range(2).union(data.range(1)))),
    "reductions": lambda: (
        numbers().sum("x"),
        numbers().min("k"),
        numbers().mean(["x", "y"]),
        numbers().std("y"),
        numbers().max("x", ignore_nulls=False),
        data.range(3).sum(),
    ),
    "unique": lambda: sorted(numbers().unique("x"), key=str),
    "aggregate": lambda: numbers().aggregate(
        aggregate.Count(),
        aggregate.Count("x", ignore_nulls=True),
        aggregate.AbsMax("x"),
        aggregate.Sum("y", alias_name="total"),
    ),
    "aggregate of a user": lambda: grouped(
        "aggregate",
        aggregate.AggregateFn(
            lambda _: 1, lambda a, b: a * b, "product", lambda state, row: state * row["y"]
        ),
    ),
    "groups with count": lambda: (grouped("count"), grouped("count", keys=["k", "x"])),
    "groups with aggregates": lambda: grouped(
        "aggregate", *(kind("x") for kind in (aggregate.Sum, aggregate.Min, aggregate.Mean, aggregate.Std))
    ),
    "groups with all columns": lambda: grouped("max"),
    "map_groups": lambda: grouped("map_groups", lambda group: {"k": group["k"][:1], "y": [group["y"].sum()]}),
    "split": lambda: (
        [ids(one) for one in data.range(7).split(3)],
        [one.count() for one in data.range(7).split(3, equal=True)],
    ),
    "split_at_indices": lambda: [ids(one) for one in data.range(5).split_at_indices([1, 1, 9])],
    "split_proportionately": lambda: [
        [ids(one) for one in data.range(rows).split_proportionately(shares)]
        for rows, shares in ((10, [0.1, 0.7]), (5, [0.5, 0.05]))
    ],
    "train_test_split": lambda: [
        [ids(one) for one in data.range(10).train_test_split(size)] for size in (0.25, 0.01, 3)
    ],
    "train_test_split that would be empty": lambda: data.range(10).train_test_split(0.9),
    "train_test_split that is too large": lambda: data.range(3).train_test_split(3),
    "iter_batches": lambda: [
        [len(batch["id"]) for batch in data.range(600).iter_batches(**options)]
        for options in ({}, {"batch_size": 250, "drop_last": True})
    ],
    "iter_torch_batches": lambda: list(
        data.range(3)
        .map(lambda row: {**row, "f": 0.5, "b": True, "t": np.ones(2, "float32")})
        .iter_torch_batches(batch_size=2)
    ),
    "iter_torch_batches with dtypes": lambda: [
        list(data.range(2).iter_torch_batches(dtypes=dtypes, device="cpu"))
        for dtypes in (torch.float16, {"id": torch.int8})
    ],
    "iter_torch_batches of lists": lambda: list(data.from_arrow(VECTORS).iter_torch_batches()),
    "iter_torch_batches of text": lambda: list(numbers().iter_torch_batches()),
    "iter_torch_batches with collate_fn": lambda: list(
        data.range(2).iter_torch_batches(
            collate_fn=lambda batch: torch.as_tensor(batch["id"] + 1), device="cpu"
        )
    ),
    "write_parquet": lambda: written(table(), "parquet", "parquet", compression="zstd"),
    "write_parquet with partitions": lambda: written(
        numbers(), "parquet", "by k", partition_cols=["k"]
    ).sort_by([("y", "ascending"), ("x", "ascending")]),
    "write_parquet of tensors": lambda: read_back(
        data.range(2, override_num_blocks=1).map(
            lambda row: {"a": np.ones((1, 2), "int8"), "b": np.ones((row["id"] + 1, 1))}
        ),
        "tensors",
    ),
    "write_parquet with min_rows_per_file": lambda: rows_per_file("at least", min_rows_per_file=10),
    "write_parquet with max_rows_per_file": lambda: max(rows_per_file("at most", max_rows_per_file=3)),
    "write_parquet in each mode": lambda: [write_twice(mode) for mode in ("append", "overwrite", "ignore")],
    "write_parquet in the mode error": lambda: write_twice(data.SaveMode.ERROR),
    "write_csv": lambda: written(numbers().repartition(1), "csv", "csv"),
    "write_json": lambda: [
        json.loads(line)
        for line in written(table().select_columns(["f", "s", "b", "l", "st"]), "json", "json")[
            0
        ].splitlines()
    ],
    "write_json of times": lambda: [
        json.loads(line)
        for line in written(table().select_columns(["i", "t"]), "json", "json times")[0].splitlines()
    ],
    "no rows": lambda: [
        (one.count(), one.take(), list(one.iter_batches()), one.to_pandas().shape[0])
        for one in (data.range(0), data.from_items([]), data.range(2).filter(lambda _: False))
    ],
    "no rows in a reduction": lambda: (
        data.range(2).filter(lambda _: False).sum("id"),
        data.range(2).filter(lambda _: False).sort("id").count(),
    ),
    "no rows in a schema": lambda: (
        data.from_arrow(NUMBERS.slice(0, 0)).columns(),
        data.range(2).limit(0).columns(),
    ),
    "no rows in a batch": lambda: data.range(0).take_batch(),
    "no rows in a write": lambda: written(data.range(2).filter(lambda _: False), "csv", "nothing"),
}

if __name__ == "__main__":
    ray.init(num_cpus=4)
    context = data.DataContext.get_current()
    (
        context.execution_options.preserve_order,
        context.enable_progress_bars,
        context.default_hash_shuffle_parallelism,
    ) = True, False, 2
    write_inputs()
    results = {}
    for name in sys.argv[1:] or CASES:
        try:
            results[name] = str(describe(CASES[name]()))
        except Exception as error:
            results[name] = (
                f"raises {next(kind for kind in type(error).__mro__ if kind.__module__ == 'builtins').__name__}"
            )
            print(f"{name}: {type(error).__name__}: {str(error)[-300:]!r}", flush=True)
    print("result", json.dumps(results))
