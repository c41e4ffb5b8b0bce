"""Inputs in an S3 bucket, which this test serves on the loopback interface."""

import gzip
import random
import unittest

from support.packages import require_packages

from pipeline_case import PipelineCase, json_lines

require_packages("moto[s3]", "flask", "flask-cors")
import pyarrow as pa  # noqa: E402
from pyarrow import parquet  # noqa: E402

from support.s3_server import Store, isolated_environment  # noqa: E402


class S3(PipelineCase):
    def setUp(self):
        super().setUp()
        self.store = Store()
        self.addCleanup(self.store.close)
        own = {name: self.environment[name] for name in ("PYTHONPATH", "TROUPE_PYTHON", "TROUPE_BLOBS")}
        self.environment = isolated_environment(self.directory) | self.store.variables() | own

    def put(self, key, content):
        self.store.send("PUT", f"/runs/{key}", content, {"content-type": "application/octet-stream"})

    def test_objects_prefixes_and_patterns(self):
        chance = random.Random(1)
        records = [{"id": i, "text": chance.randbytes(200).hex()} for i in range(3000)]
        table = pa.BufferOutputStream()
        parquet.write_table(pa.Table.from_pylist(records[:1000]), table)
        self.put("set/train/a.parquet", table.getvalue().to_pybytes())
        self.put("set/train/b.jsonl.gz", gzip.compress(json_lines(records[1000:2000]).encode()))
        self.put("set/train/deep/c.jsonl", json_lines(records[2000:]).encode())
        self.put("set/README.md", b"about")
        self.put("set2/other.jsonl", b'{"id": -1}')
        self.assertEqual(self.convert(input="s3://runs/set/train/?*"), records)
        self.assertEqual(self.convert(input="s3://runs/set", read={"ignore": "**/*.parquet"}), records[1000:])
        self.assertIn("s3://runs/set/README.md", self.messages)
        self.assertEqual(self.convert(input="s3://runs/set/**/*.jsonl"), records[2000:])
        self.assertEqual(self.convert(input="s3://runs/set2/other.jsonl"), [{"id": -1}])
        self.assertIn("no input files found at s3://runs/se", self.error(input="s3://runs/se"))
        self.assertIn("the bucket absent does not exist", self.error(input="s3://absent/set"))
        self.assertEqual(self.store.refused, [])

    def test_output(self):
        records = [{"id": i, "text": "x" * 100} for i in range(200)]
        self.write("in.jsonl", json_lines(records))
        pipeline = {
            "input": "in.jsonl",
            "validation": {"fraction": 0.5},
            "output": {"directory": "s3://runs/cleaned", "shard_size": "4KiB"},
        }
        self.assertIn("records to s3://runs/cleaned/train", self.prepare(**pipeline).stdout)
        self.assertEqual(
            self.convert(input="s3://runs/cleaned", split="all", steps=[{"sort": "id"}]), records
        )
        self.assertIn("pass --overwrite", self.error(**pipeline))
        del pipeline["output"]["shard_size"]
        self.prepare("--overwrite", **pipeline)
        self.assertEqual(
            sorted(key for key in self.store.objects() if key.startswith("cleaned")),
            [
                f"cleaned/{split}/{name}"
                for split in ("train", "validation")
                for name in ("_SUCCESS", "part-00000.parquet")
            ],
        )
        self.assertIn(
            "must be outside the input",
            self.error(
                input="s3://runs/cleaned", split="train", output={"directory": "s3://runs/cleaned/more"}
            ),
        )
        self.assertIn(
            "must be empty, but has train",
            self.error(input="in.jsonl", output={"directory": "s3://runs/cleaned"}),
        )
        self.put("cleaned/train/_INCOMPLETE", b"troupe shards 1\n")
        self.assertIn("is incomplete", self.error(input="s3://runs/cleaned"))
        self.assertEqual(self.store.refused, [])


if __name__ == "__main__":
    unittest.main()
