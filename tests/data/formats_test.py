"""Only recognized formats are read, and the records equal those that Python's modules read."""

import csv
import glob
import gzip
import json
import lzma
import random
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from data_probe import probe, records

TEXTS = ['a "quoted" ], word', "ends with a backslash \\", "two\nlines  {", "grün \U0001f600"]
RECORDS = [{"id": i, "tags": [{"text": "nested"}], "text": text} for i, text in enumerate(TEXTS)]
JSON_LINES = "".join(json.dumps(record) + "\n" for record in RECORDS)


class Formats(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)

    def write(self, name, content):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return str(path)

    def error(self, *arguments):
        return probe("records", *arguments, status=1)

    def test_json_in_every_layout_and_under_any_name(self):
        layouts = {
            "lines": JSON_LINES,
            "array": json.dumps(RECORDS),
            "indented": json.dumps(RECORDS, indent=2, ensure_ascii=False),
            "rows": "[\n" + ",\n".join(map(json.dumps, RECORDS)) + "\n]\n",
            "objects": "\n".join(json.dumps(record, indent=2) for record in RECORDS),
        }
        for layout, text in layouts.items():
            windows = text.replace("\n", "\r\n").encode("utf-8-sig")
            paths = [
                self.write("a.json", text),
                self.write("part-0", windows),
                self.write("shard.gz", gzip.compress(text.encode())),
            ]
            with self.subTest(layout):
                read = records(*paths)
                self.assertEqual(read.texts, TEXTS * 3)
                self.assertEqual(read.report["broken"], 0)

    def test_an_array_can_be_larger_than_a_record(self):
        texts = [f"{i} " + "x" * 900 for i in range(20_000)]
        self.assertEqual(
            records(self.write("a.json", json.dumps([{"text": text} for text in texts]))).texts, texts
        )

    def test_errors_in_an_array_name_the_line(self):
        text = json.dumps([*RECORDS, {"body": "other"}], indent=1)
        path = self.write("a.json", text)
        line = text.splitlines().index('  "body": "other"')
        self.assertEqual([example[1] for example in records(path).report["examples"]], [line])
        self.assertIn("truncated", self.error(self.write("cut.json", text[:-1])))

    def test_text_that_only_resembles_records_stays_text(self):
        for lines in (
            ["[1] A citation", "more"],
            ['{"a": 1} is an object', "more"],
            ["Title, text, and more", "b"],
        ):
            with self.subTest(lines[0]):
                self.assertEqual(records(self.write("notes", "\n".join(lines))).texts, lines)
        self.assertEqual(records("--as-text", self.write("raw", JSON_LINES)).texts, JSON_LINES.splitlines())

    def test_other_fields_cannot_drop_a_record(self):
        values = [float("nan"), float("inf"), float("-inf"), [float("nan")], 2**127, -(2**200)]
        values += ["cut \ud83d", "\ude00\\ud83d", ["\ud83d\ud83d"]]
        text = "NaN 12345 \\ud83d \U0001f600"
        read = records(
            self.write(
                "a.jsonl", "".join(json.dumps({"other": value, "text": text}) + "\n" for value in values)
            )
        )
        self.assertEqual(read.texts, [text] * len(values))

    def test_invalid_json_is_still_malformed(self):
        lines = [
            '{"n": NaN "text": "a"}',
            '{"n": 007, "text": "a"}',
            '{"n": NaN1, "text": "a"}',
            '{"text": "a\\ud83d"}',
            '{"text": "b"}',
        ]
        read = records(self.write("a.jsonl", "\n".join(lines + lines[-1:] * 3)))
        self.assertEqual((read.texts, read.report["broken"]), (["b"] * 4, 4))
        self.assertIn("80% of the records were dropped", self.error(self.write("b.jsonl", "\n".join(lines))))
        self.assertIn("surrogate", read.report["examples"][3][2])

    def test_a_data_row_is_not_a_header(self):
        self.assertIn(
            "id, type, body",
            self.error(self.write("a.csv", "id,type,body\n1,image,\n2,text,hello\n3,video,a dog\n")),
        )
        self.assertEqual(
            records(self.write("b.csv", "Exported by,Ann\n\nTEXT,text\nupper,lower\n")).texts, ["lower"]
        )
        self.assertIn("type, body", self.error(self.write("index.csv", ",type,body\n0,text,hello\n")))
        self.assertEqual(
            records(self.write("groups.csv", "Details,,Values\nid,text,label\n1,hello,0\n")).texts, ["hello"]
        )
        self.assertEqual(records(self.write("part-0", "id,text\n1,hello\n")).texts, ["hello"])

    def test_tsv_with_and_without_quoting(self):
        path = self.write(
            "a.tsv", 'id\ttext\tlabel\n1\t"Come here.\t0\n2\tA line.\t1\n3\tNow go."\t1\n4\tlast\t0\n'
        )
        for option, quoting in (("none", csv.QUOTE_NONE), ("standard", csv.QUOTE_MINIMAL)):
            with self.subTest(option), Path(path).open(newline="") as file:
                expected = [row["text"] for row in csv.DictReader(file, delimiter="\t", quoting=quoting)]
                self.assertEqual(records("--quoting", option, path).texts, expected)
        self.assertIn("a.tsv:2: quotes join several lines", self.error("--strict", path))

    def test_recursive_patterns(self):
        for name in ("0.txt", "a/1.txt", "a/b/2.txt", "a/b/3.md", "a/.hidden/4.txt", "c[1]/b/5.txt"):
            self.write(f"d/{name}", name)
        for pattern in ("d/**/*.txt", "d/**", "**/b/*.txt", "d/*/**/*.txt", "d/**/**/*.md"):
            with self.subTest(pattern):
                matches = {
                    self.directory / match
                    for match in glob.glob(pattern, root_dir=self.directory, recursive=True)
                }
                expected = sorted(path.read_text() for path in matches if path.is_file())
                self.assertEqual(sorted(records("--in", str(self.directory), pattern).texts), expected)

    def test_companion_files_are_skipped_and_reported(self):
        companions = [
            self.write(name, "not data")
            for name in ("LICENSE", "README.md", "data/_SUCCESS", "data/cover.PNG")
        ]
        self.write("data/train-0.jsonl", JSON_LINES)
        for location in (self.directory, self.directory / "**"):
            read = records(str(location))
            self.assertEqual((read.texts, read.report["skipped_files"]), (TEXTS, companions))
        self.assertEqual(records(companions[1]).texts, ["not data"])
        log = subprocess.run(
            ["data_probe", "records", self.directory], capture_output=True, text=True, check=True
        ).stderr
        self.assertIn("reading 1 JSON file", log)
        self.assertIn("README.md", log)

    def test_splits_are_not_mixed(self):
        for dataset, names in {
            "a": ("train-0.txt", "test-0.txt"),
            "b": ("train/0.txt", "validation/0.txt"),
        }.items():
            paths = [self.write(f"{dataset}/{name}", name) for name in names]
            self.assertIn("several splits", self.error(str(self.directory / dataset)))
            self.assertEqual(records(*paths).texts, list(names))
        self.write("a/chapter.txt", "no split")
        self.assertIn("belong to no split: chapter.txt", self.error(str(self.directory / "a")))

    def test_an_unreadable_file_is_rejected_before_any_record(self):
        for i in range(80):
            self.write(f"set/{i:02}.txt.gz", gzip.compress(b"text"))
        for name, content, cause in (
            ("z.txt.xz", lzma.compress(b"text")[:-9], "xz"),
            ("z.dat", b"\x89PNG\r\n\x1a\nscraps", "image"),
            ("z.arrow", b"Not Found", "Arrow"),
            ("z.parquet", b"PAR1\x15\x04", "Parquet"),
            ("z.bin", random.Random(1).randbytes(10_000), "binary"),
            ("z.jsonl", b"version https://git-lfs.github.com/spec/v1\noid sha256:00\n", "git lfs pull"),
            ("z.csv", b"id,body\n" * 30, "no column"),
        ):
            with self.subTest(name):
                path = Path(self.write(f"set/{name}", content))
                done = subprocess.run(
                    ["data_probe", "records", path.parent / "*.*"],
                    capture_output=True,
                    text=True,
                    check=False,
                )
                path.unlink()
                self.assertEqual((done.returncode, done.stdout), (1, ""))
                self.assertRegex(done.stderr, f"{name} .*{cause}")

    def test_damaged_files_can_be_skipped(self):
        lines = [f"line {i} " + "x" * 90 for i in range(80_000)]
        late = self.write("set/a.txt.gz", gzip.compress("\n".join(lines).encode(), 1)[:-1000])
        early = self.write("set/b.txt.gz", gzip.compress(b"lost")[:-4])
        self.write("set/c.txt.gz", gzip.compress(b"whole"))
        read = records("--skip-damaged", str(self.directory))
        self.assertGreater(len(read.texts), 1)
        self.assertEqual(read.texts, [*lines[: len(read.texts) - 1], "whole"])
        self.assertEqual(
            sorted(problem.split()[0] for problem in read.report["damaged_files"]), [late, early]
        )
        self.assertIn("truncated", self.error(late))
        self.assertIn("no input file can be read", self.error("--skip-damaged", early))

    def test_a_url_is_rejected(self):
        self.assertIn("got the URL http://localhost/a.txt", self.error("http://localhost/a.txt"))

    def test_zstd_with_a_long_window(self):
        compressed = subprocess.run(
            ["zstd", "-q", "--long=31"], input=JSON_LINES.encode(), capture_output=True, check=True
        ).stdout
        self.assertEqual(records(self.write("a.jsonl.zst", compressed)).texts, TEXTS)

    def test_near_duplicates_without_spaces(self):
        chance = random.Random(1)
        for script, first, letters, size in (("Han", 0x4E00, 3000, 500), ("Thai", 0x0E01, 12, 20_000)):
            with self.subTest(script):
                texts = [
                    "".join(chr(first + i) for i in chance.choices(range(letters), k=size)) for _ in range(20)
                ]
                copies = [text[:250] + chr(first + letters) + text[251:] for text in texts]
                self.assertEqual(
                    records("--similar", "0.8", self.write("a.txt", "\n".join(texts + copies))).texts, texts
                )


if __name__ == "__main__":
    unittest.main()
