"""Token rows from `troupe data`: packing, names, exports and the Python reader."""

import gzip
import json
import pickle
import random
import unittest

from pipeline_case import PipelineCase, json_lines, troupe_data

from pyarrow import parquet  # isort: skip


def documents_of(row):
    used = int(row["attention_mask"].sum())
    starts = [index for index in range(used) if row["position_ids"][index] == 0]
    return [
        row["input_ids"][start:end].tolist() for start, end in zip(starts, [*starts[1:], used], strict=True)
    ]


class Rows(PipelineCase):
    def setUp(self):
        super().setUp()
        chance = random.Random(1)
        self.texts = ["".join(chance.choices("abcdefgh", k=chance.randint(1, 20))) for _ in range(300)]
        self.write("in.jsonl", json_lines({"id": i, "text": text} for i, text in enumerate(self.texts)))
        self.tokenizer = self.byte_tokenizer()
        vocabulary = json.loads((self.directory / self.tokenizer).read_text())["model"]["vocab"]
        self.ids = [[vocabulary[letter] for letter in text] + [0] for text in self.texts]

    def rows(self, **options):
        self.messages = self.prepare(
            input="in.jsonl", tokenize={"tokenizer": self.tokenizer, "length": 16, **options}
        ).stderr
        dataset = self.dataset()
        return dataset, [dataset.row(index) for index in range(len(dataset))]

    def test_one_record_per_row(self):
        too_long = sum(len(ids) > 16 for ids in self.ids)
        for overflow, expected, note in (
            ("truncate", [ids[:16] for ids in self.ids], f"{too_long} truncated"),
            ("truncate_left", [ids[-16:] for ids in self.ids], f"{too_long} truncated"),
            ("drop", [ids for ids in self.ids if len(ids) <= 16], f"{too_long} dropped as too long"),
        ):
            dataset, rows = self.rows(overflow=overflow, keep="id")
            self.assertEqual([documents_of(row) for row in rows], [[ids] for ids in expected])
            self.assertIn(note, self.messages)
        item = dataset[0]
        ids = self.ids[item["id"]]
        self.assertEqual(item["labels"].tolist(), [-100, *ids[1:]] + [-100] * (16 - len(ids)))
        self.assertEqual(item["attention_mask"].sum(), len(ids))

    def test_best_fit_keeps_records_whole(self):
        dataset, rows = self.rows(packing="best_fit", keep="id")
        found = {
            record["id"]: ids
            for i, row in enumerate(rows)
            for record, ids in zip(dataset.records(i), documents_of(row), strict=True)
        }
        self.assertEqual(found, {i: ids[:16] for i, ids in enumerate(self.ids)})
        self.assertGreater(dataset.metadata["tokens"], 0.95 * 16 * len(rows))
        self.assertTrue(all((item["labels"][item["position_ids"] == 0] == -100).all() for item in dataset))

    def test_concatenation_fills_the_rows(self):
        _, rows = self.rows(packing="concatenate")
        pieces = [ids for row in rows for ids in documents_of(row)]
        self.assertEqual(sum(pieces, []), sum(self.ids, []))
        self.assertTrue(all(0 not in ids[:-1] for ids in pieces))
        self.assertTrue(all(row["loss_mask"].all() for row in rows[:-1]))

    def test_python_and_cpp_read_the_same_batches(self):
        expected = json.loads(self.call("data_probe", "api", "rows", "in.jsonl", self.tokenizer).stdout)
        dataset = pickle.loads(pickle.dumps(self.dataset("probe")))
        batches = [
            troupe_data.RankBatches(len(dataset), 5, seed=7, epochs=2, start_step=3, rank=rank, world_size=4)
            for rank in range(4)
        ]
        rows = [dataset.row(index) for sampler in batches for index in next(iter(sampler))]
        self.assertEqual(
            {key: [int(value) for row in rows for value in row[key]] for key in expected}, expected
        )

    def test_ranks_see_each_row_once_per_epoch(self):
        samplers = [
            troupe_data.RankBatches(103, 4, epochs=2, drop_last=False, rank=rank, world_size=3)
            for rank in range(3)
        ]
        self.assertEqual(
            sorted(row for sampler in samplers for batch in sampler for row in batch),
            sorted([*range(103)] * 2),
        )
        self.assertEqual(
            {len(list(troupe_data.RankBatches(103, 4, rank=rank, world_size=3))) for rank in range(3)}, {8}
        )

    def test_the_reader_opens_rows_of_texts(self):
        self.call("data_probe", "prepare", self.tokenizer, "in.jsonl")
        (blob,) = (path.read_text().split()[0] for path in self.directory.glob("blobs/names/data/*"))
        dataset = self.dataset(blob)
        self.assertEqual(
            [documents_of(dataset.row(index)) for index in range(len(dataset))], [[ids] for ids in self.ids]
        )

    def test_list_show_export_and_delete(self):
        self.prepare(
            name="words",
            input="in.jsonl",
            validation={"fraction": 0.2},
            tokenize={"tokenizer": self.tokenizer, "length": 32, "keep": "id"},
        )
        listed = [
            json.loads(line) for line in self.call("troupe", "data", "list", "--json").stdout.splitlines()
        ]
        self.assertEqual([entry["name"] for entry in listed], ["words/train", "words/validation"])
        self.assertEqual(sum(entry["rows"] for entry in listed), 300)
        first = self.dataset("words")[0]
        self.assertIn(
            f'"{self.texts[first["id"]]}<|endoftext|>"',
            self.call("troupe", "data", "show", "words", "--row", "0").stdout,
        )
        self.assertIn("split train: 300 -> ", self.call("troupe", "data", "show", "words").stdout)
        self.call("troupe", "data", "export", "words", "tables", "--format", "parquet")
        exported = parquet.read_table(self.directory / "tables/validation").to_pylist()
        self.assertEqual([row["input_ids"] for row in exported], [self.ids[row["id"]] for row in exported])
        self.assertEqual(exported[0]["labels"], [-100, *exported[0]["input_ids"][1:]])
        self.assertEqual(len(exported), listed[1]["rows"])
        self.call("troupe", "data", "export", "words", "rows")
        self.call("troupe", "data", "delete", "words")
        self.assertIn("no dataset named", self.call("troupe", "data", "show", "words", status=1).stderr)
        self.assertEqual(troupe_data.TokenDataset(self.directory / "rows/train.rows")[0]["id"], first["id"])
        self.assertEqual(
            (self.directory / "rows/troupe_data.py").read_text(), self.call("troupe", "data", "reader").stdout
        )
        with self.assertRaisesRegex(ValueError, "truncated"):
            troupe_data.TokenDataset(
                self.write("cut.rows", (self.directory / "rows/train.rows").read_bytes()[:-1])
            )

    def test_an_output_directory_is_replaced_only_on_request(self):
        output = {"directory": "out", "format": "jsonl.gz", "shard_size": "4KiB"}
        self.prepare(input="in.jsonl", output=output)
        shards = sorted(self.directory.glob("out/part-*"))
        self.assertGreater(len(shards), 1)
        self.assertEqual(
            [
                json.loads(line)["text"]
                for shard in shards
                for line in gzip.decompress(shard.read_bytes()).splitlines()
            ],
            self.texts,
        )
        self.assertIn("pass --overwrite", self.error(input="in.jsonl", output=output))
        self.assertIn(
            "must not contain an input file",
            self.prepare("--overwrite", input="out/part-*", output=output, status=1).stderr,
        )
        self.assertIn(
            "must be outside the input directory", self.error(input="out", output={"directory": "out/clean"})
        )
        self.prepare("--overwrite", input="in.jsonl", steps=[{"take": 1}], output=output)
        self.assertEqual(
            sorted(path.name for path in (self.directory / "out").iterdir()),
            ["_SUCCESS", "part-00000.jsonl.gz"],
        )
        self.write("mine/part-time.txt", "not from Troupe")
        self.assertIn(
            "must be empty",
            self.prepare("--overwrite", input="in.jsonl", output={"directory": "mine"}, status=1).stderr,
        )

    def test_a_failed_run_removes_the_directories_that_it_created(self):
        steps = [{"filter": {"field": "text", "max_length": 0}}]
        message = self.error(
            input="in.jsonl",
            steps=steps,
            validation={"fraction": 0.2},
            output={"directory": "new/out", "format": "jsonl"},
        )
        self.assertIn("no record remains", message)
        self.assertFalse((self.directory / "new").exists())


if __name__ == "__main__":
    unittest.main()
