"""A pipeline of records repeats no work that is still valid, and reuses none that is not."""

import collections
import gzip
import json
import signal
import subprocess
import unittest

from support.waiting import wait_until

from pipeline_case import PipelineCase, json_lines

STEPS = """
import os, time

def log(ids):
    with open("calls", "a") as file:
        file.write("".join(f"{value}\\n" for value in ids))
    while any(os.path.exists(f"hold-{value}") for value in ids):
        time.sleep(0.05)

def keep(record, blocklist=None):
    from rules import MIN_ID
    log([record["id"]])
    return record["id"] >= MIN_ID and not (blocklist and str(record["id"]) in open(blocklist).read().split())

def embed(batch):
    log(batch["id"])
    return {"double": [2 * value for value in batch["id"]]}
"""


class Resume(PipelineCase):
    def setUp(self):
        super().setUp()
        self.write("steps.py", STEPS)
        self.write("rules.py", "MIN_ID = 0")
        self.tokenize = {"tokenizer": self.byte_tokenizer(), "length": 8, "keep": "id"}

    def shard(self, name, ids, size=1):
        lines = json_lines({"id": i, "text": "a", "filler": "x" * size} for i in ids).encode()
        self.write(f"set/{name}", gzip.compress(lines, 1) if name.endswith(".gz") else lines)

    def calls(self):
        path = self.directory / "calls"
        found = sorted(map(int, path.read_text().split())) if path.exists() else []
        path.unlink(missing_ok=True)
        return found

    def ids(self, *options, steps=({"filter": "steps.py:keep"},), **more):
        self.messages = self.prepare(
            *options, input="set", steps=steps, tokenize=self.tokenize, **more
        ).stderr
        return [item["id"] for item in self.dataset()]

    def interrupt(self, held_id, is_far_enough, number, **pipeline):
        """Stops a run while a function is busy with one record."""
        hold = self.write(f"hold-{held_id}", "")
        self.write("pipeline.yaml", json.dumps(pipeline))
        temporary = self.directory / "tmp"
        temporary.mkdir(exist_ok=True)
        environment = {**self.environment, "TMPDIR": str(temporary)}
        with subprocess.Popen(
            ["troupe", "data", "prepare", "pipeline.yaml"], cwd=self.directory, env=environment
        ) as run:
            try:
                wait_until(
                    lambda: (
                        str(held_id) in (self.directory / "calls").read_text().split() and is_far_enough()
                    ),
                    timeout=200,
                )
            finally:
                run.send_signal(number)
        self.assertEqual(run.returncode, -number if number == signal.SIGKILL else 128 + number)
        hold.unlink()
        return temporary

    def cached_blocks(self):
        return [path for path in self.directory.glob("blobs/data-blocks/*/*") if path.stat().st_size > 0]

    def test_a_new_shard_costs_only_its_own_work(self):
        steps = [
            {"filter": "steps.py:keep"},
            {"deduplicate": "id"},
            {"map_batches": {"python": "steps.py:embed", "batch_size": 7}},
        ]
        self.shard("b.jsonl", range(100, 200))
        self.shard("c.jsonl.gz", range(200, 300))
        self.assertEqual(
            (self.ids(steps=steps), self.calls()), ([*range(100, 300)], sorted([*range(100, 300)] * 2))
        )
        self.shard("a.jsonl", range(100))
        self.assertEqual((self.ids(steps=steps), self.calls()), ([*range(300)], sorted([*range(100)] * 2)))
        self.assertIn("reused", self.messages)
        self.assertEqual((self.ids(steps=steps), self.calls()), ([*range(300)], []))
        self.assertRegex(self.messages, r"(?s)using 300 cached rows.*deduplicate id: 300 -> 300")
        self.assertEqual((self.ids("--rebuild", steps=steps), len(self.calls())), ([*range(300)], 600))

    def test_code_and_files_of_a_python_step_enter_the_key(self):
        self.shard("a.jsonl", range(5))
        self.write("blocked", "")
        steps = [{"filter": {"python": "steps.py:keep", "arguments": {"blocklist": "blocked"}}}]
        self.assertEqual(self.ids(steps=steps), [0, 1, 2, 3, 4])
        self.write("rules.py", "MIN_ID = 1")
        self.assertEqual(self.ids(steps=steps), [1, 2, 3, 4])
        self.write("blocked", "3")
        self.assertEqual(self.ids(steps=steps), [1, 2, 4])
        for content in ("old", "new"):
            self.calls()
            self.ids(steps=steps, depends_on=self.write("other", content).name)
            self.assertEqual(self.calls(), [0, 1, 2, 3, 4])

    def test_a_damaged_block_is_computed_again(self):
        self.shard("a.jsonl", range(5))
        self.ids()
        (block,) = self.cached_blocks()
        block.write_bytes(block.read_bytes()[:-1] + b"!")
        self.shard("b.jsonl", [5])
        self.assertEqual(self.ids(), [*range(6)])

    def test_an_interrupted_run_resumes_within_a_file(self):
        for name, number in (("a.jsonl", signal.SIGKILL), ("a.jsonl.gz", signal.SIGINT)):
            with self.subTest(name):
                self.setUp()
                self.shard(name, range(80), size=100_000)
                pipeline = {"input": "set", "steps": [{"filter": "steps.py:keep"}], "tokenize": self.tokenize}
                temporary = self.interrupt(50, lambda: len(self.cached_blocks()) >= 2, number, **pipeline)
                self.assertEqual(self.ids(), [*range(80)])
                self.assertEqual(collections.Counter(self.calls())[0], 1)
                self.assertEqual(list(temporary.glob("troupe-rows-*")), [])

    def test_interrupted_inference_resumes_and_leaves_no_files(self):
        self.shard("a.jsonl", range(100))
        steps = [{"map_batches": {"python": "steps.py:embed", "batch_size": 10}}]
        output = {"directory": "out", "format": "jsonl"}
        self.interrupt(
            50,
            lambda: len(self.cached_blocks()) == 5,
            signal.SIGTERM,
            input="set",
            steps=steps,
            output=output,
        )
        self.assertFalse((self.directory / "out").exists())
        self.assertEqual(
            [record["double"] for record in self.convert(input="set", steps=steps)], [*range(0, 200, 2)]
        )
        counts = collections.Counter(self.calls())
        self.assertEqual([counts[value] for value in range(50)], [1] * 50)
        self.assertEqual(self.cached_blocks(), [])

    def test_splits_share_the_results_of_inference(self):
        self.shard("a.jsonl", range(100))
        self.convert(
            input="set",
            steps=[{"map_batches": "steps.py:embed"}],
            validation={"fraction": 0.5, "field": "id"},
        )
        self.assertEqual(self.calls(), [*range(100)])

    def test_an_import_that_the_key_misses_is_reported(self):
        self.shard("a.jsonl", [1])
        self.write("lib/hidden.py", "")
        self.write("other.py", "import sys\nsys.path.append('lib')\nimport hidden\nkeep = len")
        run = self.prepare(
            input="set",
            steps=[{"filter": "other.py:keep"}, {"filter": "steps.py:keep"}],
            tokenize=self.tokenize,
        )
        self.assertEqual(run.stderr.count("listed in depends_on"), 1)
        self.assertIn("hidden.py", run.stderr)

    def test_a_function_that_hangs_times_out(self):
        self.shard("a.jsonl", [1])
        self.write("hold-1", "")
        self.environment["TROUPE_DATA_TIMEOUT"] = "10s"
        self.assertIn(
            "timed out after 10s (TROUPE_DATA_TIMEOUT)",
            self.error(input="set", steps=[{"filter": "steps.py:keep"}]),
        )


if __name__ == "__main__":
    unittest.main()
