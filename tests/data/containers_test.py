"""Parquet, Arrow, WebDataset, WET, CSV with all its columns, and compressed streams, as Python's tools write them."""

import bz2
import datetime
import decimal
import gzip
import io
import json
import lzma
import tarfile
import unittest

from pipeline_case import PipelineCase, json_lines

import pyarrow as pa  # isort: skip
from pyarrow import parquet  # isort: skip

RECORDS = [
    {"id": i, "text": f"Title {i}\nbody \u00e9 {'x' * 500}", "doc": {"text": f"inner {i}"}}
    for i in range(6000)
]


def tar_of(members):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, content in members:
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return out.getvalue()


def warc_of(kind, url, content):
    return (
        f"WARC/1.0\r\nWARC-Type: {kind}\r\nWARC-Target-URI: {url}\r\nContent-Length: {len(content)}\r\n\r\n".encode()
        + content
        + b"\r\n\r\n"
    )


class Containers(PipelineCase):
    def texts(self, *arguments):
        return [
            json.loads(line)
            for line in self.call("data_probe", "records", *arguments).stdout.splitlines()[:-1]
        ]

    def write_table(self, name, records, **options):
        parquet.write_table(pa.Table.from_pylist(records), self.write(name, ""), **options)
        return self.directory / name

    def test_tables_are_detected_by_content(self):
        table = pa.Table.from_pylist(RECORDS)
        self.write_table("parquet", RECORDS, row_group_size=2500)
        self.write("packed", gzip.compress((self.directory / "parquet").read_bytes(), 1))
        for name, new in (("stream", pa.ipc.new_stream), ("file", pa.ipc.new_file)):
            with new(str(self.directory / name), table.schema) as writer:
                writer.write_table(table, 4000)
        self.assertEqual(self.convert(input=["parquet", "packed", "stream", "file"]), RECORDS * 4)
        self.assertIn("reading 2 Parquet files, 2 Arrow files", self.messages)
        self.assertEqual(self.texts("stream"), [record["text"] for record in RECORDS])
        self.assertEqual(
            self.texts("--column", "doc.text", "parquet"), [record["doc"]["text"] for record in RECORDS]
        )
        self.assertIn(
            "(found: id, text, doc)",
            self.call("data_probe", "records", "--column", "body", "file", status=1).stderr,
        )

    def test_parquet_keeps_its_types_and_values(self):
        moment = datetime.datetime(2024, 2, 29, 1, 2, 3, 456789)
        columns = {
            "int8": ([1, None], pa.int8()),
            "uint64": ([2**64 - 1, 0], pa.uint64()),
            "float32": ([0.1, float("inf")], pa.float32()),
            "bytes": ([b"\0\xff", b""], pa.binary()),
            "large": (["a", None], pa.large_string()),
            "time": ([moment, None], pa.timestamp("us")),
            "zoned": ([1_700_000_000_123_456_789, None], pa.timestamp("ns", "UTC")),
            "date": ([moment.date(), None], pa.date32()),
            "duration": ([5, None], pa.duration("ms")),
            "decimal": ([decimal.Decimal("1.50"), None], pa.decimal128(5, 2)),
            "vector": ([[0.5, 0.1], [1.0, 2.0]], pa.list_(pa.float32(), 2)),
            "image": (
                [{"bytes": b"\x89", "taken": [moment]}, None],
                pa.struct([("bytes", pa.binary()), ("taken", pa.list_(pa.timestamp("us")))]),
            ),
            "map": ([[("a", 1)], []], pa.map_(pa.string(), pa.int32())),
            "category": (["x", "x"], pa.dictionary(pa.int32(), pa.string())),
            "nothing": ([None, None], pa.string()),
        }
        parquet.write_table(
            pa.table({name: pa.array(*column) for name, column in columns.items()}),
            self.directory / "in.parquet",
        )
        self.prepare(input="in.parquet", output={"directory": "out"})
        expected, actual = (parquet.read_table(self.directory / name) for name in ("in.parquet", "out"))
        self.assertEqual(actual.schema, expected.schema)
        self.assertTrue(actual.equals(expected))

    def test_all_shards_have_one_schema(self):
        records = [{"a": None, "b": 1}, {"a": {"x": 1}, "b": 2.5}, {"a": {"y": "z"}, "c": [True]}]
        self.write("in.jsonl", json_lines(records))
        self.prepare(input="in.jsonl", output={"directory": "out", "shard_size": 1})
        shards = [parquet.read_table(path) for path in sorted(self.directory.glob("out/*.parquet"))]
        self.assertEqual(len(shards), 3)
        self.assertEqual(
            pa.concat_tables(shards).to_pydict(),
            {"a": [None, '{"x":1}', '{"y":"z"}'], "b": [1.0, 2.5, None], "c": [None, None, [True]]},
        )
        self.write("in.jsonl", json_lines([{}, {}]))
        self.assertIn("without any field", self.error(input="in.jsonl", output={"directory": "mixed"}))
        self.assertFalse((self.directory / "mixed").exists())

    def test_a_changed_value_is_not_forced_into_its_old_type(self):
        parquet.write_table(
            pa.table({"n": pa.array([1], pa.int8()), "f": pa.array([1], pa.float32())}),
            self.directory / "in.parquet",
        )
        self.write("steps.py", "def change(record): return {'n': 1.5, 'f': 0.1}")
        self.prepare(input="in.parquet", steps=[{"map": "steps.py:change"}], output={"directory": "out"})
        self.assertEqual(parquet.read_table(self.directory / "out").to_pylist(), [{"n": 1.5, "f": 0.1}])

    def test_a_dataset_directory(self):
        for name in ("train_sft", "test_sft", "unsupervised"):
            self.write_table(f"set/data/{name}-00000-of-00001.parquet", [{"split": name}])
        for name in ("README.md", "loader.py", "state.json", ".gitattributes"):
            self.write(f"set/{name}", "not a record")
        self.convert(input="set")
        found = {
            path.parent.name: json.loads(path.read_text()) for path in self.directory.glob("out/*/part-*")
        }
        self.assertEqual(found, {name: {"split": name} for name in ("train_sft", "test_sft", "unsupervised")})
        self.assertIn("found: test_sft, train_sft, unsupervised", self.error(input="set", split="train"))
        self.write_table("set/subset/train_sft-00000-of-00001.parquet", [{"split": "again"}])
        self.assertIn("belong to no split: subset/train_sft", self.error(input="set", split="train_sft"))
        (self.directory / "set/data").rename(self.directory / "set/all")
        self.assertIn("several configurations (all, subset)", self.error(input="set", split="train_sft"))

    def test_splits_are_not_mixed_because_of_other_files(self):
        for name in ("train.jsonl", "test.jsonl", "stats.json", "convert.py"):
            self.write(f"set/{name}", json_lines([{"file": name}]))
        self.convert(input="set")
        self.assertEqual(
            json.loads((self.directory / "out/train/part-00000.jsonl").read_text()), {"file": "train.jsonl"}
        )
        self.assertIn("set/stats.json", self.messages)
        self.assertIn(
            "several splits (test, train)",
            self.prepare(input="set/*.jsonl", output={"directory": "both"}).stderr,
        )
        self.assertIn("only the splits of this run", self.error(input="set", output={"directory": "both"}))

    def test_shards_of_an_older_version_are_rejected(self):
        for name in ("00000-of-00001", "00000-of-00002", "00001-of-00002"):
            self.write_table(f"set/train-{name}.parquet", [{"id": 1}])
        self.assertIn("shards of two versions", self.error(input="set"))

    def test_partition_directories_are_fields(self):
        records = [
            {"text": "a", "year": 2023, "city": "a/b c"},
            {"text": "b", "year": 2024, "city": "7"},
            {"text": "c", "year": None, "city": "7"},
        ]
        parquet.write_to_dataset(
            pa.Table.from_pylist(records), self.directory / "run=1/set", partition_cols=["year", "city"]
        )
        for location in ("run=1/set", "run=1/set/**/*.parquet"):
            self.assertEqual(self.convert(input=location), records)
        self.assertEqual(
            self.convert(input="run=1/set", steps=[{"select": "year"}]),
            [{"year": record["year"]} for record in records],
        )

    def test_arrays_keep_their_types(self):
        self.write(
            "steps.py",
            "import numpy\ndef embed(batch): return {'vector': numpy.full((len(batch['id']), 2), 0.1, 'float32')}",
        )
        self.prepare(
            input=self.write("in.jsonl", '{"id": 1}').name,
            steps=[{"map_batches": "steps.py:embed"}],
            output={"directory": "out"},
        )
        self.assertEqual(
            parquet.read_table(self.directory / "out").schema.field("vector").type, pa.list_(pa.float32())
        )

    def test_shards_are_not_splits(self):
        for pattern in (
            "train_{:05}-of-00002",
            "shard_{:05}-of-00002",
            "{:05}-of-00002",
            "part-{:05}-of-00002",
        ):
            for number in range(2):
                self.write_table(f"set{pattern[0]}/{pattern.format(number)}.parquet", [{"id": number}])
            self.assertEqual(self.convert(input=f"set{pattern[0]}"), [{"id": 0}, {"id": 1}])

    def test_types_follow_renames_and_casts(self):
        day = pa.array([datetime.date(2024, 1, 2)])
        parquet.write_table(pa.table({"a": day, "b": day}), self.directory / "in.parquet")
        self.prepare(
            input="in.parquet",
            steps=[{"rename": {"a": "c"}}, {"cast": {"b": "string"}}],
            output={"directory": "out"},
        )
        self.assertEqual(
            parquet.read_table(self.directory / "out").to_pylist(), [{"b": "2024-01-02", "c": day[0].as_py()}]
        )

    def test_damaged_tables(self):
        whole = self.write_table("set/a.parquet", RECORDS[:2]).read_bytes()
        for content, cause in (
            (whole[:-9], "has no footer"),
            (whole[:5] + whole[-40:], "corrupt"),
            (b"<html>404</html>", "Parquet format"),
        ):
            self.write("set/b.parquet", content)
            self.assertRegex(self.error(input="set"), f"b.parquet .*{cause}")
            self.assertEqual(self.convert(input="set", read={"skip_damaged_files": True}), RECORDS[:2])
            self.assertIn("b.parquet", self.messages)

    def test_a_missing_package_is_not_damage(self):
        self.write_table("set/a.parquet", RECORDS[:1])
        self.write("set/b.jsonl", json_lines(RECORDS[:1]))
        del self.environment["PYTHONPATH"]
        self.assertIn("pip install pyarrow", self.error(input="set/*.*", read={"skip_damaged_files": True}))

    def test_compressed_streams(self):
        lines = json_lines(RECORDS[:300]).encode()
        for name, compress in (
            ("xz", lzma.compress),
            ("bz2", bz2.compress),
            ("gz", gzip.compress),
            ("lz4", lambda text: pa.compress(text, "lz4", True)),
        ):
            with self.subTest(name):
                self.write(f"a.jsonl.{name}", compress(lines) + compress(lines))
                self.write(f"empty.jsonl.{name}", compress(b""))
                self.assertEqual(
                    self.convert(input=[f"a.jsonl.{name}", f"empty.jsonl.{name}"]), RECORDS[:300] * 2
                )
                self.assertIn(
                    "truncated", self.error(input=self.write(f"cut.jsonl.{name}", compress(lines)[:-12]).name)
                )

    def test_webdataset(self):
        members = [
            ("README.md", b"about"),
            ("./a/1.txt", b"a cat"),
            ("./a/1.cls", b"7"),
            ("./a/1.jpg", b"\xff\xd8"),
            ("a/1.meta.json", b'{\n"w": 2}'),
        ]
        self.write("shard.tar.gz", gzip.compress(tar_of([*members, ("a/2.txt", b"a dog")])))
        self.assertEqual(
            self.convert(input="shard.tar.gz"),
            [
                {
                    "__key__": "a/1",
                    "txt": "a cat",
                    "cls": 7,
                    "jpg": {"$bytes": "/9g="},
                    "meta.json": {"w": 2},
                },
                {"__key__": "a/2", "txt": "a dog"},
            ],
        )
        self.assertEqual(
            self.convert(input="shard.tar.gz", steps=[{"select": "meta.json.w"}])[0], {"meta.json.w": 2}
        )
        self.assertEqual(self.texts("shard.tar.gz"), ["a cat", "a dog"])
        self.assertIn(
            "not a WebDataset shard",
            self.error(input=self.write("b.tar", tar_of([("train.jsonl", b"{}")])).name),
        )
        self.assertIn(
            "truncated", self.error(input=self.write("c.tar", tar_of([("1.txt", b"x" * 5000)])[:2000]).name)
        )

    def test_wet(self):
        pages = [
            warc_of("warcinfo", "", b"software: x"),
            warc_of("conversion", "http://a", b"one\nWARC/1.0\n"),
            warc_of("conversion", "http://b", b"two"),
        ]
        self.write("a.wet.gz", b"".join(map(gzip.compress, pages)))
        found = self.convert(input="a.wet.gz", steps=[{"select": ["url", "text"]}])
        self.assertEqual(
            found, [{"url": "http://a", "text": "one\nWARC/1.0\n"}, {"url": "http://b", "text": "two"}]
        )
        self.assertIn("truncated", self.error(input=self.write("b.wet", pages[1][:-10]).name))
        self.assertIn(
            "use the corresponding WET",
            self.error(input=self.write("c.warc", warc_of("response", "http://a", b"<p>")).name),
        )

    def test_csv_with_all_columns(self):
        expected = [{"id": "1", "body": "a, b\nc"}, {"id": "2", "body": ""}]
        for separator, content in (
            (",", 'id,body\n1,"a, b\nc"\n2,\n'),
            (";", '\ufeffReviews;\r\n;\r\nid;body\r\n1;"a, b\nc"\r\n2;\r\n'),
            ("\t", 'Reviews\nid\tbody\n1\t"a, b\nc"\n2\t\n'),
        ):
            name = self.write("a.csv", content).name
            self.assertEqual(self.convert(input=name, read={"separator": separator}), expected)
            self.assertEqual("skipping the title" in self.messages, "Reviews" in content)
            if separator != ",":
                self.assertIn("read.separator", self.error(input=name))
        self.assertEqual(
            self.convert(input=self.write("a.csv", ",a,a\n0,x,y\n").name),
            [{"Unnamed: 0": "0", "a": "x", "a.1": "y"}],
        )
        self.assertEqual(
            self.convert(input=self.write("a.csv", "prompt\na | b\nc | d\n").name),
            [{"prompt": "a | b"}, {"prompt": "c | d"}],
        )
        self.write("b.tsv", "1\ta, b\n0\tc, d\n")
        self.assertEqual(
            self.convert(input="b.tsv", read={"column_names": ["label", "text"]}),
            [{"label": "1", "text": "a, b"}, {"label": "0", "text": "c, d"}],
        )


if __name__ == "__main__":
    unittest.main()
