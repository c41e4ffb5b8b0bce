"""Malformed records and failing functions are reported, and do not affect other records."""

import gzip
import shutil
import tempfile
import unittest
from pathlib import Path

from data_probe import probe, records


class BadRecords(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)

    def write(self, name: str, text: str) -> str:
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(gzip.compress(text.encode(), 1) if ".gz" in name else text.encode())
        return str(path)

    def test_irregular_csv_and_jsonl_files(self) -> None:
        for name, text, texts, broken in (
            ("stray.csv", 'id,text\n1,"open\n2,two\n3,"three"\n', ["two", "three"], 1),
            ("speech.tsv", 'id\ttext\n1\t"Yes" she said\n', ['"Yes" she said'], 0),
            ("spaces.csv", 'id, text\n1, "a, b" \n2, c\n', ["a, b", "c"], 0),
            ("windows.csv", 'id,text\r\n1,"a\r\nb"\r\n', ["a\r\nb"], 0),
            ("alone.tsv", "text\na, b\nc\n", ["a, b", "c"], 0),
            ("long.jsonl.gzip", '{"text": "a"}\n', ["a"], 0),
        ):
            with self.subTest(name):
                read = records(self.write(name, text))
                self.assertEqual((read.texts, read.report["broken"]), (texts, broken))

    def test_an_oversized_record_drops_no_other_record(self) -> None:
        path = self.write("long.gz", "one\n\n" + "x" * 30_000_000 + "\n\ntwo\n\na trap\n\nthree\n")
        for unit in ([], ["--unit", "paragraph"]):
            read = records(*unit, path)
            self.assertEqual(read.texts, ["one", "two", "three"])
            self.assertEqual([one[1] for one in read.report["examples"]], [3, 7])

    def test_the_file_of_bad_records_is_not_an_input(self) -> None:
        path = self.write("a", "one\ntrap\n")
        first, second = (
            records("--aside", f"{self.directory}/broken.jsonl", str(self.directory)) for _ in range(2)
        )
        self.assertEqual(first, second)
        self.assertIn("bad_records_path()", probe("records", "--aside", path, path, status=1))
        self.assertEqual(Path(path).read_text(), "one\ntrap\n")

    def test_a_function_that_throws_or_exits(self) -> None:
        self.assertEqual(records(self.write("odd", "one\nthrows 7\n")).report["broken"], 1)
        self.assertIn(
            "deadly from line 1", probe("records", self.write("deadly", "ends its process\n"), status=1)
        )

    def test_several_threads_give_the_same_result_as_one(self) -> None:
        path = self.write(
            "some", "".join(f"{('text', 'trap', 'unwanted')[i % 3]} {i % 7001}\n" for i in range(30_000))
        )
        self.assertEqual(records("--equal", "--cpus", "3", path), records("--equal", path))


if __name__ == "__main__":
    unittest.main()
