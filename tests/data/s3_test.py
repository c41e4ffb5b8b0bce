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
        self.assertEqual(self.convert(input="s3://runs/set"), records)
        self.assertIn("s3://runs/set/README.md", self.messages)
        self.assertEqual(self.convert(input="s3://runs/set/**/*.jsonl"), records[2000:])
        self.assertEqual(self.convert(input="s3://runs/set2/other.jsonl"), [{"id": -1}])
        self.assertIn("no input files found at s3://runs/se", self.error(input="s3://runs/se"))
        self.assertIn("the bucket absent does not exist", self.error(input="s3://absent/set"))
        self.assertEqual(self.store.refused, [])


if __name__ == "__main__":
    unittest.main()
