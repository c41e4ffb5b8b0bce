"""The base class of the tests that run `troupe data`. Importing it installs pyarrow."""

import json
import os
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

from support.packages import import_file, require_packages
from support.processes import run

PYARROW = require_packages("pyarrow==27.0.0", "numpy==2.4.6")

troupe_data = import_file("actors/data/python/troupe_data.py")


def json_lines(records):
    return "".join(json.dumps(record) + "\n" for record in records)


class PipelineCase(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.environment = {
            **os.environ,
            "PYTHONPATH": PYARROW,
            "TROUPE_PYTHON": sys.executable,
            "TROUPE_BLOBS": str(self.directory / "blobs"),
        }

    def write(self, name, content):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def call(self, *command, status=0):
        return run(*command, status=status, cwd=self.directory, env=self.environment)

    def prepare(self, *options, status=0, **pipeline):
        """JSON is YAML too."""
        self.write("pipeline.yaml", json.dumps(pipeline, indent=1))
        return self.call("troupe", "data", "prepare", "pipeline.yaml", *options, status=status)

    def convert(self, **pipeline):
        """Returns the records that a pipeline writes. Its messages are in `self.messages`."""
        self.messages = self.prepare(
            "--overwrite", output={"directory": "out", "format": "jsonl"}, **pipeline
        ).stderr
        return [
            json.loads(line)
            for shard in sorted(self.directory.glob("out/part-*"))
            for line in shard.read_bytes().splitlines()
        ]

    def error(self, **pipeline):
        ending = (
            {}
            if {"tokenize", "output"} & set(pipeline)
            else {"output": {"directory": "rejected", "format": "jsonl"}}
        )
        return self.prepare(status=1, **pipeline, **ending).stderr

    def byte_tokenizer(self):
        """Returns a tokenizer.json with the EOS id 0 and one token for each byte."""
        self.call("data_probe", "learn", "257", "bytes.json", self.write("corpus.txt", "a"))
        return "bytes.json"

    def dataset(self, name="pipeline"):
        return troupe_data.TokenDataset(
            json.loads(self.call("troupe", "data", "show", name, "--json").stdout)["path"]
        )
