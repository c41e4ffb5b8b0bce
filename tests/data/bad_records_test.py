"""Malformed records and failing functions are reported, and do not affect other records."""

import gzip
import shutil
import tempfile
import unittest
from pathlib import Path

from data_probe import probe, records


class BadRecords(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)

    def write(self, name: str, text: str) -> str:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(gzip.compress(text.encode(), 1) if ".gz" in name else text.encode())
        return str(path)

    def test_files_as_they_are_typed(self) -> None:
        for name, text, texts, broken in (
            ("stray.csv", 'id,text\n1,"open\n2,two\n3,"three"\n', ["two", "three"], 1),
            ("speech.tsv", 'id\ttext\n1\t"Yes" she said\n', ['"Yes" she said'], 0),
            ("spaces.csv", 'id, text\n1, "a, b" \n2, c\n', ["a, b", "c"], 0),
            ("windows.csv", 'id,text\r\n1,"a\r\nb"\r\n', ["a\nb"], 0),
            ("alone.tsv", "text\na, b\nc\n", ["a, b", "c"], 0),
            ("long.jsonl.gzip", '{"text": "a"}\n', ["a"], 0),
        ):
            with self.subTest(name):
                read = records(self.write(name, text))
                self.assertEqual((read.texts, read.report["broken"]), (texts, broken))

    def test_a_record_that_is_too_long_takes_no_other_along(self) -> None:
        path = self.write("long.gz", "one\n\n" + "x" * 30_000_000 + "\n\ntwo\n\na trap\n\nthree\n")
        for unit in ([], ["--unit", "paragraph"]):
            read = records(*unit, path)
            self.assertEqual(read.texts, ["one", "two", "three"])
            self.assertEqual([one[1] for one in read.report["examples"]], [3, 7])

    def test_what_is_kept_aside_is_no_input(self) -> None:
        path = self.write("a", "one\ntrap\n")
        first, second = (records("--aside", f"{self.folder}/broken.jsonl", str(self.folder)) for _ in range(2))
        self.assertEqual(first, second)
        self.assertIn("bad_records_path()", probe("records", "--aside", path, path, status=1))
        self.assertEqual(Path(path).read_text(), "one\ntrap\n")

    def test_functions_that_go_wrong(self) -> None:
        self.assertEqual(records(self.write("odd", "one\nthrows 7\n")).report["broken"], 1)
        self.assertIn("deadly from line 1", probe("records", self.write("deadly", "ends its process\n"), status=1))

    def test_threads_give_what_one_gives(self) -> None:
        path = self.write("some", "".join(f"{('text', 'trap', 'unwanted')[i % 3]} {i % 7001}\n" for i in range(30_000)))
        self.assertEqual(records("--equal", "--cpus", "3", path), records("--equal", path))


if __name__ == "__main__":
    unittest.main()
