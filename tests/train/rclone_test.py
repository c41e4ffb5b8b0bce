"""Checkpoints and data behind `rclone serve s3`, the gateway to Azure Blob Storage and Google Cloud Storage.

Its backends here are a directory, and rclone's store in memory, which has buckets and no directories, as those services do."""

import json
import os
import re
import shutil
import signal
import sys
import unittest

from support.cluster import AttachedCase
from support.packages import require_packages, require_programs
from support.processes import wait_for_output
from support.waiting import wait_until

RCLONE = require_programs("rclone") / "rclone"
PYARROW = require_packages("pyarrow==27.0.0", "numpy==2.4.6")
KEY, SECRET = "troupe", "made-up-secret"


class InMemory(AttachedCase):
    def backend(self) -> str:
        return ":memory:"

    def setUp(self) -> None:
        super().setUp()
        self.env = {
            name: value
            for name, value in os.environ.items()
            if not re.match(r"AWS_|RCLONE_|TROUPE_S3_|(?i:.*_proxy$)", name)
        }
        self.env |= {"HOME": str(self.directory), "PYTHONPATH": PYARROW, "TROUPE_PYTHON": sys.executable}
        self.start_gateway()
        self.call(RCLONE, "mkdir", ":s3:runs")

    def start_gateway(self) -> None:
        server = self.start(
            RCLONE,
            "serve",
            "s3",
            "--addr",
            "127.0.0.1:0",
            self.backend(),
            RCLONE_AUTH_KEY=f'"{KEY},{SECRET}"',
        )
        url = wait_for_output(server, r"Starting s3 server on \[(http://127.0.0.1:\d+)")[1]
        self.env |= {"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
        self.env |= {
            "RCLONE_S3_PROVIDER": "Rclone",
            "RCLONE_S3_ENDPOINT": url,
            "RCLONE_S3_ACCESS_KEY_ID": KEY,
            "RCLONE_S3_SECRET_ACCESS_KEY": SECRET,
        }

    def keys(self, prefix: str) -> list[str]:
        return self.call(
            RCLONE, "--quiet", "lsf", "--recursive", "--files-only", f":s3:runs/{prefix}"
        ).splitlines()

    def has_checkpoint(self, run: str) -> bool:
        return any(key.startswith(f"{run}/names/steps/") for key in self.keys(""))

    def prepare(self, status: int = 0, **pipeline: object) -> str:
        (self.directory / "pipeline.yaml").write_text(json.dumps(pipeline))
        return self.call("troupe", "data", "prepare", "pipeline.yaml", "--overwrite", status=status)

    def read(self, **pipeline: object) -> list[object]:
        self.prepare(output={"directory": "out", "format": "jsonl"}, **pipeline)
        return [
            json.loads(line)
            for shard in sorted(self.directory.glob("out/part-*"))
            for line in shard.read_text().splitlines()
        ]

    def test_a_killed_training_resumes(self) -> None:
        self.call("digits", "--steps", "600", "--save", "alone")
        command = ("digits", "--steps", "600", "--checkpoint", "s3://runs/a b+c=d/1")
        program = self.start(*command)
        wait_until(lambda: self.has_checkpoint("a b+c=d/1"), program.output)
        program.kill()
        self.assertEqual(program.wait(), -signal.SIGKILL, "the training finished before it was killed")
        self.assertIn("ignores conditional writes", program.output())
        self.call(*command, "--save", "again")
        self.assertEqual((self.directory / "again").read_bytes(), (self.directory / "alone").read_bytes())
        self.assertIn("600", self.call("troupe", "checkpoint", "list", command[-1]))
        self.assertLessEqual(len(self.keys("a b+c=d/1/names/steps")), 3)

    def test_a_second_program_is_noticed_without_conditional_writes(self) -> None:
        command = ("digits", "--steps", "200000", "--checkpoint", "s3://runs/x")
        both = [self.start(*command)]
        wait_until(lambda: self.has_checkpoint("x"), both[0].output)
        both.append(self.start(*command))
        ended = wait_until(lambda: next((one for one in both if one.poll() is not None), None), timeout=200)
        self.assertIn("another program is training in s3://runs/x", ended.output())

    def test_records_are_written_replaced_and_read(self) -> None:
        records = [{"id": number, "text": "x" * 100} for number in range(200)]
        (self.directory / "in.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))
        for output in ({"shard_size": "4KiB"}, {}):
            self.prepare(
                input="in.jsonl",
                validation={"fraction": 0.5},
                output={"directory": "s3://runs/cleaned", **output},
            )
            self.assertEqual(
                self.read(input="s3://runs/cleaned", split="all", steps=[{"sort": "id"}]), records
            )
        self.assertEqual(sorted(self.keys("cleaned/train")), ["_SUCCESS", "part-00000.parquet"])

    def test_a_listing_of_several_pages_is_complete(self) -> None:
        # The names sort differently as keys than as paths, because '-' precedes '/'.
        names = [f"{directory}/{number:03} +.jsonl" for directory in ("a", "a-b") for number in range(550)]
        for name in names:
            (self.directory / "set" / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / "set" / name).write_text(json.dumps({"name": name}) + "\n")
        self.call(RCLONE, "copy", "--no-check-dest", "set", ":s3:runs/set")
        self.assertCountEqual(self.read(input="s3://runs/set"), [{"name": name} for name in names])

    def test_errors_name_their_cause(self) -> None:
        self.assertIn("bucket none not found", self.call("digits", "--checkpoint", "s3://none/x", status=1))
        self.assertIn(
            "SignatureDoesNotMatch",
            self.call("digits", "--checkpoint", "s3://runs/x", status=1, AWS_SECRET_ACCESS_KEY="no"),
        )
        self.assertIn(
            "no input files found",
            self.prepare(status=1, input="s3://runs/absent", output={"directory": "out"}),
        )


class InADirectory(InMemory):
    def backend(self) -> str:
        (self.directory / "buckets").mkdir(exist_ok=True)
        return str(self.directory / "buckets")

    def test_a_format_that_is_still_being_written_does_not_count_as_another_version(self) -> None:
        marker = self.directory / "buckets/runs/x/format"
        marker.parent.mkdir()
        marker.touch()
        self.start_gateway()
        self.call("digits", "--steps", "1", "--checkpoint", "s3://runs/x")
        self.assertEqual(marker.read_text(), "troupe blobs 1\n")

    def test_an_old_blob_is_not_uploaded_again_because_an_interruption_would_delete_it(self) -> None:
        command = ("digits", "--steps", "20", "--checkpoint", "s3://runs/x")
        self.call(*command)
        shutil.rmtree(self.directory / "buckets/runs/x/names")
        blobs = list(self.directory.glob("buckets/runs/x/files/*/*"))
        for blob in blobs:
            os.utime(blob, (1e9, 1e9))
        self.start_gateway()  # The first one has cached the times.
        self.call(*command)
        self.assertEqual({blob.stat().st_mtime for blob in blobs if blob.exists()}, {1e9})

    def test_an_old_blob_that_is_added_again_is_not_collected_for_a_day(self) -> None:
        def train(*steps: int) -> None:
            """Without the names, the earlier blobs are like those of a checkpoint that is still being written."""
            shutil.rmtree(self.directory / "buckets/runs/x/names", ignore_errors=True)
            self.start_gateway()
            for count in steps:  # The fourth checkpoint starts a collection.
                self.call("digits", "--steps", str(count), "--checkpoint", "s3://runs/x")

        def age_files() -> None:
            for file in self.directory.glob("buckets/runs/x/files/*/*"):
                os.utime(file, (1e9, 1e9))

        train(20)
        age_files()
        train(20)
        records = list(self.directory.glob("buckets/runs/x/files/*/*.reused"))
        largest = max((record.with_suffix("") for record in records), key=lambda blob: blob.stat().st_size)
        train(1, 2, 3, 4)
        self.assertTrue(largest.exists())
        age_files()
        train(1, 2, 3, 4)
        self.assertFalse(largest.exists())
        self.assertFalse(largest.with_suffix(".reused").exists())


if __name__ == "__main__":
    unittest.main()
