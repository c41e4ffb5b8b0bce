"""Each record is in exactly one split, each file is accounted for, and held-out texts can be removed from the training data."""

import json
import random
import unittest

from pipeline_case import PipelineCase, json_lines


def chat(*turns):
    return {
        "messages": [
            {"role": ("user", "assistant")[index % 2], "content": text} for index, text in enumerate(turns)
        ]
    }


class SplitsCase(PipelineCase):
    def splits(self, **pipeline):
        self.call("rm", "-rf", "out")
        done = self.prepare("--json", output={"directory": "out", "format": "jsonl"}, **pipeline)
        self.messages = done.stderr
        shards = {
            result["split"]: self.directory / result["directory"] / "part-00000.jsonl"
            for result in map(json.loads, done.stdout.splitlines())
        }
        return {
            split: [json.loads(line) for line in shard.read_text().splitlines()]
            for split, shard in shards.items()
        }


class Directories(SplitsCase):
    def create(self, *names):
        self.call("rm", "-rf", "set")
        for name in names:
            self.write(f"set/{name}", json_lines([{"file": name}]))
        return "set"

    def files(self, **pipeline):
        return {
            split: [record["file"] for record in records]
            for split, records in self.splits(**pipeline).items()
        }

    def test_names_give_the_splits(self):
        directory = self.create(
            "training1.jsonl",
            "dev.jsonl",
            "val.jsonl",
            "testing.jsonl",
            "download.log",
            "_temporary/0/train.jsonl",
        )
        self.assertEqual(
            self.files(input=directory),
            {
                "train": ["training1.jsonl"],
                "validation": ["dev.jsonl", "val.jsonl"],
                "test": ["testing.jsonl"],
            },
        )
        self.assertRegex(self.messages, "skipping .*_temporary/0/train.jsonl, set/download.log")
        self.assertEqual(self.files(input=directory, split="dev"), {"dev": ["dev.jsonl"]})

    def test_a_file_without_a_place_is_refused_by_name(self):
        for names, message in (
            (["test.jsonl", "data.jsonl"], "belong to no split: data.jsonl"),
            (["train.jsonl", "train_test.jsonl"], "belong to several splits: train_test.jsonl"),
            (["train.jsonl", "train.csv"], "files of another format: train.csv"),
            (["a.jsonl", "a.jsonl.1"], "files of another format: a.jsonl.1"),
            (["a.md", "b.md", "c.md", "index.csv"], "files of another format: a.md, b.md, c.md"),
            (["train.jsonl", "train.jsonl.gz"], "compressed copies of its files: train.jsonl.gz"),
            (["part-0.jsonl", "_delta_log/0.json"], "Delta table"),
        ):
            with self.subTest(names):
                self.assertIn(message, self.error(input=self.create(*names)))
        self.create("test.jsonl", "data.jsonl")
        self.assertEqual(self.files(input="set", split="all"), {"train": ["data.jsonl", "test.jsonl"]})
        self.assertEqual(self.files(input="set", read={"ignore": "data*"}), {"test": ["test.jsonl"]})

    def test_the_dataset_card_decides(self):
        self.create("a/pool.jsonl", "a/train.jsonl", "b/train.jsonl")
        card = "---\nconfigs:\n- config_name: a\n  data_files: [{split: train, path: a/pool.*}, {split: test, path: [a/train.jsonl]}]\n- {config_name: b, data_dir: b}\n---\n"
        self.write("set/README.md", card.replace("\n", "\r\n").encode("utf-8-sig"))
        self.assertEqual(
            self.files(input="set", config="a"), {"train": ["a/pool.jsonl"], "test": ["a/train.jsonl"]}
        )
        self.assertEqual(self.files(input="set", config="b"), {"train": ["b/train.jsonl"]})
        self.assertIn("several configurations (a, b)", self.error(input="set"))
        self.assertIn('declares (a, b), got "c"', self.error(input="set", config="c"))

    def test_unusual_split_names_survive_the_output(self):
        self.create(*(f"data/{split}-00000-of-00001.jsonl" for split in ("train_sft", "holdout")))
        for options in ([], ["--overwrite"]):
            self.prepare(*options, input="set", output={"directory": "copy", "format": "jsonl"})
        self.assertEqual(self.files(input="copy"), self.files(input="set"))

    def test_each_file_of_a_corpus_is_a_document(self):
        self.create("main.py", "package.json", "table.csv", "test/main.py", "lib/__init__.py")
        self.assertEqual(
            [list(record) for record in self.splits(input="set", read={"unit": "document"})["train"]],
            [["text"]] * 5,
        )

    def test_titles_of_documents_make_no_splits(self):
        others = ["a.md", "b.md", "c.md"]
        self.create("guides/training.md", "gpu-testing.md", *others)
        self.assertEqual(len(self.splits(input="set", read={"unit": "document"})["train"]), 5)
        self.assertIn("do not make splits", self.messages)
        self.create("guides/training.md", "gpu-testing.md", "CMakeLists.txt", "grafana.json", *others)
        self.assertEqual(len(self.splits(input="set")["train"]), 6)
        self.assertRegex(self.messages, "skipping .*grafana.json")
        self.assertCountEqual(
            self.splits(input=self.create("train.txt", "test.txt", "a.py", "b.py", "c.py")), ["train", "test"]
        )
        self.assertIn(
            "belong to no split: a.md",
            self.error(input=self.create("train/a.md", "test/a.md", *others), read={"unit": "document"}),
        )


class Validation(SplitsCase):
    def setUp(self):
        super().setUp()
        self.write("in.jsonl", json_lines({"n": n, "text": f"record {n}"} for n in range(500)))
        self.write("steps.py", "import uuid\ndef add_id(record): return {'id': str(uuid.uuid4())}")
        self.pipeline = {
            "input": "in.jsonl",
            "steps": [{"map": "steps.py:add_id"}],
            "validation": {"fraction": 0.3},
        }

    def test_a_function_need_not_be_deterministic(self):
        for more in ({}, {"decontaminate": {"against": "validation"}}):
            splits = self.splits(**self.pipeline, **more)
            self.assertEqual(
                sorted(record["n"] for records in splits.values() for record in records), list(range(500))
            )

    def test_token_rows_are_disjoint_too(self):
        tokenize = {"tokenizer": self.byte_tokenizer(), "length": 16, "keep": "n"}
        for options in ([], [], ["--rebuild"]):
            self.prepare(*options, **self.pipeline, tokenize=tokenize)
            self.assertEqual(
                sorted(
                    int(row["n"])
                    for split in ("train", "validation")
                    for row in self.dataset(f"pipeline/{split}")
                ),
                list(range(500)),
            )


class Decontamination(SplitsCase):
    def setUp(self):
        super().setUp()
        chance = random.Random(1)
        self.texts = [" ".join(f"w{chance.randrange(5000)}" for _ in range(40)) for _ in range(100)]

    def test_copies_of_test_texts_leave_the_training_split(self):
        test = [{"text": text} for text in [*self.texts[:4], "Short one."]]
        changed = self.texts[1].replace(self.texts[1].split()[20], "other")
        copies = [
            self.texts[0],
            changed,
            self.texts[2].upper().replace(" ", ", "),
            f"{self.texts[50]} {self.texts[3]} {self.texts[51]}",
            "short ONE",
        ]
        clean = [{"text": text} for text in [*self.texts[4:], self.texts[0][:100], "Short one, and more."]]
        self.write("set/test.jsonl", json_lines(test))
        self.write("set/train.jsonl", json_lines([{"text": text} for text in copies] + clean))
        self.assertEqual(
            self.splits(input="set", decontaminate={"against": "test"}), {"train": clean, "test": test}
        )
        self.assertEqual(
            self.splits(input="set", split="train", decontaminate={"against": ["test"]}), {"train": clean}
        )
        self.write("set/train.jsonl", json_lines([test[3], clean[0]]))
        self.assertEqual(
            self.splits(input="set", steps=[{"take": 2}], decontaminate={"against": "test"})["train"],
            clean[:1],
        )
        self.assertIn("warning: decontaminate has removed 1 of 2", self.messages)

    def test_conversations_are_compared_with_a_benchmark(self):
        instructions = self.texts[99]
        self.write(
            "benchmark.jsonl",
            json_lines(
                {"question": f"{instructions} {text[:120]}", "answer": "A"} for text in self.texts[:20]
            ),
        )
        self.write(
            "dialogues.jsonl", json_lines([chat(self.texts[30], "Yes.", self.texts[31][:80], "Done.")])
        )
        clean = [
            chat(f"{instructions} {self.texts[40][:120]}", "A"),
            chat("Hello", "Yes.", self.texts[31][:80], "Done."),
        ]
        sharegpt = {
            "conversations": [
                {"from": "human", "value": self.texts[30]},
                {"from": "gpt", "value": "Another answer."},
            ]
        }
        self.write(
            "in.jsonl", json_lines([chat("Hi", "Hello", f"Solve: {self.texts[5]}", "B"), sharegpt, *clean])
        )
        against = [{"input": "benchmark.jsonl", "field": "question"}, "dialogues.jsonl"]
        self.assertEqual(self.convert(input="in.jsonl", decontaminate={"against": against}), clean)
        self.assertIn(
            "(found: question, answer); name the field",
            self.error(input="in.jsonl", decontaminate={"against": "benchmark.jsonl"}),
        )

    def test_a_changed_reference_is_not_served_from_the_cache(self):
        self.write("in.jsonl", json_lines({"text": text} for text in self.texts[:3]))
        tokenize = {"tokenizer": self.byte_tokenizer(), "length": 512}
        for count in (1, 2):
            self.write("benchmark.jsonl", json_lines({"text": text} for text in self.texts[:count]))
            self.assertIn(
                f": {3 - count} rows",
                self.prepare(
                    input="in.jsonl", decontaminate={"against": "benchmark.jsonl"}, tokenize=tokenize
                ).stdout,
            )

    def test_near_duplicates_of_conversations(self):
        records = [
            chat(self.texts[0], self.texts[1]),
            chat(self.texts[0], self.texts[1] + " more"),
            chat(self.texts[2], self.texts[3]),
        ]
        step = {"deduplicate": {"field": "messages", "similarity": 0.8}}
        self.assertEqual(
            self.convert(input=self.write("in.jsonl", json_lines(records)).name, steps=[step]), records[::2]
        )

    def test_other_layouts_become_messages(self):
        records = [
            {"id": 1, "instruction": "Add", "input": "", "output": "3"},
            {"id": 2, "conversations": [{"from": "human", "value": "Add"}, {"from": "gpt", "value": "3"}]},
        ]
        self.write("in.jsonl", json_lines(records))
        self.assertEqual(
            self.convert(input="in.jsonl", steps=["to_messages"]),
            [{"id": number, **chat("Add", "3")} for number in (1, 2)],
        )


if __name__ == "__main__":
    unittest.main()
