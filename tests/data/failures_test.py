"""A step that failed or did nothing is not a success, and the cache keeps neither failures nor outdated results."""

import unittest

from pipeline_case import PipelineCase, json_lines

STEPS = """
import asyncio, os

def fails_above(record, limit): return {"x": 1 if record["id"] < limit else misspelled}
def needs_service(record): return {"x": 1 / (record["id"] > 2 or not os.path.exists("outage"))}
def yields(record): yield False

async def is_small(record):
    await asyncio.sleep(0)
    return record["id"] < 2

async def twice(record):
    for _ in range(2):
        yield {"id": record["id"]}

async def negated(batch): return {"id": [-value for value in batch["id"]]}
"""


class Failures(PipelineCase):
    def setUp(self):
        super().setUp()
        self.write("steps.py", STEPS)
        self.write(
            "in.jsonl", json_lines({"id": i, "text": f"t{i}", "tags": ["a"], "url": None} for i in range(10))
        )

    def rows(self, *steps):
        self.prepare(
            input="in.jsonl",
            steps=steps,
            max_dropped_fraction=0.5,
            tokenize={"tokenizer": "bytes.json", "length": 8},
        )
        return len(self.dataset())

    def test_a_step_that_finds_nothing_to_work_on(self):
        for step, message in (
            ({"drop": ["id", "emial"]}, 'drop: no record has the field "emial" (found: id, text, tags, url)'),
            ({"select": ["txet"]}, 'select: no record has the field "txet"'),
            ({"sort": "di"}, 'sort: no record has the field "di"'),
            ({"sort": "url"}, 'the field "url" is null in all records'),
            ({"deduplicate": "url"}, 'the field "url" is null in all records'),
            ({"filter": {"field": "tags", "none_of": ["a"]}}, "must be a single value for none_of"),
            ({"filter": "steps.py:yields"}, "must return true or false, got generator"),
        ):
            with self.subTest(step):
                self.assertIn(message, self.error(input="in.jsonl", steps=[step, {"take": 5}]))
                self.assertFalse((self.directory / "rejected").exists())
        self.assertIn(
            'no record has the field "lable"',
            self.error(
                input="in.jsonl", tokenize={"tokenizer": self.byte_tokenizer(), "length": 8, "keep": "lable"}
            ),
        )

    def test_the_share_of_dropped_records_is_limited(self):
        steps = [
            {"map": {"python": "steps.py:fails_above", "arguments": {"limit": limit}}} for limit in (7, 4)
        ]
        self.assertRegex(
            self.error(input="in.jsonl", steps=steps[:1]),
            "(?s)in.jsonl:8: .*misspelled.*set max_dropped_fraction",
        )
        self.assertRegex(
            self.error(input="in.jsonl", steps=steps, max_dropped_fraction=0.5),
            "60% of the records were dropped .* is 0.5; .*in.jsonl:8: .*misspelled",
        )
        self.assertEqual(len(self.convert(input="in.jsonl", steps=steps, max_dropped_fraction=0.6)), 4)
        self.assertEqual(
            len(
                self.convert(
                    input="in.jsonl", steps=[{"filter": {"field": "id", "max": 0}}], max_dropped_fraction=0
                )
            ),
            1,
        )

    def test_asynchronous_functions_are_awaited(self):
        steps = [
            {"filter": "steps.py:is_small"},
            {"flat_map": "steps.py:twice"},
            {"map_batches": "steps.py:negated"},
        ]
        self.assertEqual(
            [record["id"] for record in self.convert(input="in.jsonl", steps=steps)], [0, 0, -1, -1]
        )

    def test_large_integers_are_compared_exactly(self):
        self.write(
            "in.jsonl",
            json_lines([{"id": 2**62}, {"id": 2**62 + 1}, {"id": str(2**62 + 1)}, {"id": 2**62 + 2}]),
        )
        kept = self.convert(
            input="in.jsonl", steps=[{"filter": {"field": "id", "min": 2**62 + 1, "max": 2**62 + 1}}]
        )
        self.assertEqual([int(record["id"]) for record in kept], [2**62 + 1] * 2)

    def test_failed_records_are_processed_again(self):
        self.byte_tokenizer()
        outage = self.write("outage", "")
        self.assertEqual(self.rows({"map": "steps.py:needs_service"}), 7)
        outage.unlink()
        self.assertEqual(self.rows({"map": "steps.py:needs_service"}), 10)

    def test_a_file_that_a_function_reads_is_part_of_the_cache_key(self):
        self.byte_tokenizer()
        self.write(
            "rules.py",
            "BLOCKED = open('blocked.txt').read().split()\ndef allowed(record): return record['text'] not in BLOCKED",
        )
        for blocked in (["t1"], ["t1", "t2"]):
            self.write("blocked.txt", " ".join(blocked))
            self.assertEqual(self.rows({"filter": "rules.py:allowed"}), 10 - len(blocked))
        self.assertIn("cached rows", self.call("troupe", "data", "prepare", "pipeline.yaml").stderr)

    def test_so_is_a_directory_that_it_lists(self):
        self.byte_tokenizer()
        self.write(
            "rules.py",
            "import glob\ndef allowed(record): return 'blocked/' + record['text'] not in glob.glob('blocked/*')",
        )
        for count in (1, 2):
            self.write(f"blocked/t{count}", "")
            self.assertEqual(self.rows({"filter": "rules.py:allowed"}), 10 - count)

    def test_replacing_the_dataset_of_another_file_gives_a_warning(self):
        pipeline = f"{{input: ../in.jsonl, tokenize: {{tokenizer: ../{self.byte_tokenizer()}, length: 8}}}}"
        first, second = (self.write(f"{project}/data.yaml", pipeline) for project in "ab")
        warnings = [
            "warning: replacing data/train" in self.call("troupe", "data", "prepare", file).stderr
            for file in (first, first, second)
        ]
        self.assertEqual(warnings, [False, False, True])

    def test_a_tilde_is_the_home_directory(self):
        self.environment["HOME"] = str(self.write("home/in.jsonl", '{"id": 1}').parent)
        self.prepare(input="~/in.jsonl", output={"directory": "~/out", "format": "jsonl"})
        self.assertTrue((self.directory / "home/out/_SUCCESS").exists())


if __name__ == "__main__":
    unittest.main()
