"""Files in any common encoding and dialect give the same records, or a message that names the cause."""

import bz2
import gzip
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

from data_probe import probe, records

TEXTS = ["The first, with a comma", 'The "second" one', "Third: grün", "fourth\nof two lines"]
LINES = "".join(json.dumps({"id": i, "text": text}) + "\n" for i, text in enumerate(TEXTS))
TABLE = "id,text\n" + "".join(
    f'{i},"{text}"\n' for i, text in enumerate(text.replace('"', '""') for text in TEXTS)
)


class Files(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)

    def write(self, name: str, content: bytes) -> str:
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content)
        return str(path)

    def test_a_table_in_many_dialects(self) -> None:
        excel = TABLE.replace("\n", "\r\n").replace("two lines", "two lines")
        ways = {
            "plain.csv": TABLE.encode(),
            "mark.csv": TABLE.encode("utf-8-sig"),
            "windows.csv": excel.replace("fourth\r\n", "fourth\n").encode("utf-8-sig"),
            "tabs.tsv": TABLE.replace("id,text", "id\ttext").replace(',"', '\t"').encode(),
            "title.csv": ("Quotes of 2024,\n,\n" + TABLE).encode(),
            "gaps.csv": TABLE.replace("\n1,", "\n,\n\n1,").encode(),
            "packed.csv.gz": gzip.compress(TABLE.encode()),
            "packed_without_name.csv": gzip.compress(TABLE.encode()),
        }
        for name, content in ways.items():
            with self.subTest(name):
                read = records(self.write(name, content))
                self.assertEqual(read.texts, TEXTS)
                self.assertEqual(read.report["broken"], 0)

    def test_another_encoding_or_separator_must_be_named(self) -> None:
        semicolons = TABLE.replace("id,text", "id;text").replace(',"', ';"')
        for content, remedy, option in (
            (TABLE.encode("utf-16"), "read.encoding", ("--encoding", "utf-16")),
            (TABLE.encode("utf-16"), "read.encoding", ("--encoding", "utf-16le")),
            (TABLE.encode("utf-16-le"), "read.encoding", ("--encoding", "utf-16le")),
            (semicolons.encode(), "read.separator", ("--separator", ";")),
        ):
            with self.subTest(option):
                path = self.write("table.csv", content)
                self.assertIn(remedy, probe("records", path, status=1))
                self.assertEqual(records(*option, path).texts, TEXTS)

    def test_utf16_is_not_read_in_another_named_encoding(self) -> None:
        path = self.write("lines.txt", "one\ntwo\n".encode("utf-16"))
        self.assertIn("UTF-16", probe("records", "--encoding", "windows-1252", path, status=1))

    def test_lines_with_a_byte_order_mark_and_crlf(self) -> None:
        lines = ["The first", "Third: grün", "", "the last"]
        for name, content in {
            "plain": "\n".join(lines).encode(),
            "mark": "\n".join(lines).encode("utf-8-sig"),
            "windows": "\r\n".join(lines).encode("utf-8-sig"),
        }.items():
            with self.subTest(name):
                self.assertEqual(records(self.write(name, content)).texts, [line for line in lines if line])

    def test_directories_patterns_and_lists(self) -> None:
        for i in range(3):
            self.write(f"all/{i}.jsonl", LINES.encode())
        self.write("all/.hidden", b"never read")
        subprocess.run(["zstd", "-q", self.write("all/3.jsonl", LINES.encode()), "--rm"], check=True)
        directory = self.directory / "all"
        self.assertEqual(records(str(directory)).texts, TEXTS * 4)
        self.assertEqual(records(f"{directory}/[01].jsonl", f"{directory}/2.jsonl").texts, TEXTS * 3)
        self.assertEqual(records("--equal", str(directory)).texts, TEXTS)
        self.assertIn("no-such", probe("records", f"{directory}/no-such*", status=1))

    def test_an_unreadable_file_is_reported_with_the_cause(self) -> None:
        for name, content, cause in (
            ("a.csv", b"id,body\n1,a\n", "id, body"),
            ("b.jsonl.bz2", bz2.compress(b"{}")[:-9], "bzip2"),
            ("c.txt.gz", gzip.compress(LINES.encode() * 100)[:-20], "truncated"),
            ("d.csv", b"PK\3\4 and more", "ZIP"),
            ("e.json", b'[{"text": "a"}]\n[{"text": "b"}]\n', "jq"),
            ("f.txt", "grün\nüber\n".encode("latin-1"), "windows-1252"),
            ("h.txt", b"one\rtwo\r", "mac2unix"),
            ("i.csv", b'id,text\r1,"a\nb"\r2,c\r', "mac2unix"),
            ("j.csv", b"text;price, EUR\na;1,5\nb;2,5\n", "read.separator"),
        ):
            with self.subTest(name):
                self.assertIn(cause, probe("records", self.write(name, content), status=1))
        latin = self.write("g.txt", "grün\nüber\n".encode("latin-1"))
        self.assertEqual(records("--encoding", "windows-1252", latin).texts, ["grün", "über"])

    def test_a_bad_record_is_saved_with_its_location(self) -> None:
        path = self.write("some.txt", b"one\n\ntrap two\nunwanted\nthr\xffee\nfour\n")
        bad_records = self.directory / "aside.jsonl"
        read = records("--aside", str(bad_records), path)
        self.assertEqual(read.texts, ["one", "four"])
        self.assertEqual((read.report["records"], read.report["filtered"], read.report["broken"]), (5, 1, 2))
        kept = [json.loads(line) for line in bad_records.read_text().splitlines()]
        self.assertEqual([(one["file"], one["line"]) for one in kept], [(path, 3), (path, 5)])
        self.assertEqual(kept[0]["text"], "trap two")
        self.assertIn(f"{path}:3: it is a trap", probe("records", "--strict", path, status=1))

    def test_large_files_are_split_at_lines_and_keep_line_numbers(self) -> None:
        lines = [f"line {i} " + "x" * (i % 97) for i in range(150_000)]
        lines[140_000] = "a trap"
        plain = self.write("large.txt", "\n".join(lines).encode())
        compressed = self.write("large.txt.gz", gzip.compress("\r\n".join(lines).encode(), 1))
        del lines[140_000]
        for path in (plain, compressed):
            read = records(path)
            self.assertEqual(read.texts, lines)
            self.assertEqual(read.report["examples"][0][1], 140_001)

    def test_the_seed_determines_the_order_of_batches(self) -> None:
        path = self.write("some.txt", "".join(f"text number {i}\n" for i in range(500)).encode())
        tokenizer = str(self.directory / "tokenizer.json")
        probe("learn", "300", tokenizer, path)
        plain = probe("batches", tokenizer, "16", "4", "0", path).split()
        first, again, other = (probe("batches", tokenizer, "16", "4", seed, path) for seed in ("1", "1", "2"))
        self.assertEqual(first, again)
        self.assertNotEqual(first, other)
        rows = [
            sorted(tuple(one[i : i + 16]) for i in range(0, len(one), 16))
            for one in (plain, first.split(), other.split())
        ]
        self.assertEqual(rows[0], rows[1])
        self.assertEqual(rows[0], rows[2])

    def test_links_are_followed(self) -> None:
        self.write("all/a", b"one")
        self.write("elsewhere/b", b"two")
        (self.directory / "all/more").symlink_to("../elsewhere")
        (self.directory / "elsewhere/back").symlink_to("../all")
        self.assertEqual(records(f"{self.directory}/all").texts, ["one", "two"])
        self.assertEqual(records("--in", str(self.directory), "all").texts, ["one", "two"])
        (self.directory / "all/unmounted").symlink_to("../nowhere")
        self.assertIn("unmounted", probe("records", f"{self.directory}/all", status=1))

    def test_archives_and_pipes_are_refused(self) -> None:
        with tarfile.open(self.directory / "all.tgz", "w:gz") as archive:
            archive.add(self.write("a", b"one\ntwo\n"))
        self.assertIn("tar archive", probe("records", f"{self.directory}/all.tgz", status=1))
        os.mkfifo(self.directory / "fifo")
        self.assertIn("is a pipe", probe("records", f"{self.directory}/fifo", status=1))


if __name__ == "__main__":
    unittest.main()
