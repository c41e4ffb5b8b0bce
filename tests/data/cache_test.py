"""The cache of prepared rows is used only while the inputs, the code and the declared dependencies are the same."""

import contextlib
import gzip
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from support.processes import troupe
from support.waiting import wait_until

from data_probe import probe


class Cache(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.input = self.directory / "a.txt"
        self.input.write_text("short\na longer line\n")
        self.tokenizer = self.directory / "tokenizer.json"
        probe("learn", "257", str(self.tokenizer), str(self.input))

    def prepare(self, *options, **variables):
        """Returns the rows, and whether they came from the cache."""
        command = ["data_probe", "prepare", self.tokenizer, self.input, *options]
        environment = {**os.environ, **{name: str(value) for name, value in variables.items()}}
        # A cluster of its own gives the workers the same environment.
        done = troupe("run", "--local", *command, env=environment)
        self.messages = done.stderr
        return done.stdout.splitlines(), "cached rows" in done.stderr

    def test_a_hit_is_announced_and_can_be_refused(self):
        rows = ["short", "a longer line"]
        self.assertEqual(
            [self.prepare(), self.prepare(), self.prepare("--rebuild")],
            [(rows, False), (rows, True), (rows, False)],
        )
        self.assertEqual(self.prepare(), (rows, True))

    def test_new_content_with_the_same_size_and_time(self):
        self.input.write_text("old\n")
        os.utime(self.input, (1, 1))
        self.assertEqual(self.prepare(), (["old"], False))
        self.input.write_text("new\n")
        os.utime(self.input, (1, 1))
        self.assertEqual(self.prepare(), (["new"], False))

    def test_each_declared_value_has_its_own_rows(self):
        self.assertEqual(self.prepare(PROBE_MIN_SIZE=1), (["short", "a longer line"], False))
        self.assertEqual(self.prepare(PROBE_MIN_SIZE=10), (["a longer line"], False))
        self.assertEqual(self.prepare(PROBE_MIN_SIZE=1), (["short", "a longer line"], True))

    def test_arguments_reach_the_steps_and_enter_the_key(self):
        self.assertEqual(self.prepare(PROBE_WITHOUT="long", PROBE_SUFFIX="!"), (["short!!"], False))
        self.assertEqual(self.prepare(PROBE_WITHOUT="long", PROBE_SUFFIX="?"), (["short??"], False))
        self.assertEqual(self.prepare(PROBE_WITHOUT="sho", PROBE_SUFFIX="?"), (["a longer line??"], False))
        self.assertEqual(self.prepare(PROBE_WITHOUT="long", PROBE_SUFFIX="!"), (["short!!"], True))

    def test_rows_without_a_damaged_file_are_not_reused(self):
        self.input = self.directory / "set"
        self.input.mkdir()
        (self.input / "a.txt").write_text("whole\n")
        (self.input / "b.txt.gz").write_bytes(gzip.compress(b"lost\n")[:-4])
        self.assertEqual([self.prepare(PROBE_SKIP_DAMAGED=1) for _ in range(2)], [(["whole"], False)] * 2)

    def test_a_declared_file_changes(self):
        blocklist = self.directory / "blocked"
        blocklist.write_text("")
        self.assertEqual(self.prepare(PROBE_BLOCKLIST=blocklist), (["short", "a longer line"], False))
        blocklist.write_text("short\n")
        self.assertEqual(self.prepare(PROBE_BLOCKLIST=blocklist), (["a longer line"], False))

    def test_a_shared_library_changes(self):
        if any(
            name in subprocess.check_output(["ldd", shutil.which("data_probe")], text=True)
            for name in ("libasan", "libtsan")
        ):
            self.skipTest("a sanitizer's runtime must be the first library")
        library = self.directory / "librules.so"
        for build_id in ("sha1", "none"):
            hits = []
            for value in (1, 1, 2):
                command = [
                    "c++",
                    "-shared",
                    "-fPIC",
                    f"-Wl,--build-id={build_id}",
                    "-xc++",
                    "-",
                    "-o",
                    library,
                ]
                subprocess.run(command, input=f"int rule = {value};", text=True, check=True)
                hits.append(self.prepare(LD_PRELOAD=library)[1])
            self.assertEqual(hits, [False, True, False], build_id)

    def test_bad_records_are_written_although_the_rows_are_cached(self):
        self.input.write_text("good\na trap\n")
        bad_records = self.directory / "bad.jsonl"
        self.prepare()
        for _ in range(2):
            self.assertEqual(self.prepare(PROBE_BAD_RECORDS=bad_records), (["good"], False))
            self.assertIn("a trap", bad_records.read_text())
            self.assertEqual(self.prepare(PROBE_BAD_RECORDS=bad_records), (["good"], False))
            self.assertIn("a trap", bad_records.read_text())
            bad_records.write_text("from another run")

    def test_a_hit_repeats_the_warning_about_bad_records(self):
        self.input.write_bytes(b"good\nb\xffd\n")
        self.prepare()
        self.assertEqual(self.prepare(), (["good"], True))
        self.assertIn("skipped 1 malformed records", self.messages)

    def test_rows_for_which_a_function_has_thrown_are_not_reused(self):
        self.input.write_text("good\na trap\n")
        self.assertEqual([self.prepare() for _ in range(2)], [(["good"], False)] * 2)

    def test_without_declarations_the_command_line_and_its_files_enter_the_key(self):
        table = self.directory / "table"
        table.write_text("old")
        hits = [
            self.prepare(option)[1] for option in ("--size=1", "--size=2", "--size=1", f"--table={table}")
        ]
        table.write_text("new")
        self.assertEqual([*hits, self.prepare(f"--table={table}")[1]], [False, False, True, False, False])
        self.assertEqual(
            [self.prepare(option, PROBE_MIN_SIZE=1)[1] for option in ("--rate=1", "--rate=2")], [False, True]
        )

    def test_a_killed_program_leaves_no_file(self):
        self.input.write_text("a line\n" * 3_000_000)
        temporary = self.directory / "tmp"
        temporary.mkdir()
        command = ["data_probe", "prepare", self.tokenizer, self.input]
        with subprocess.Popen(
            command, env={**os.environ, "TMPDIR": str(temporary)}, stdout=subprocess.DEVNULL
        ) as program:
            wait_until(lambda: has_written_rows(program.pid))
            program.kill()
        self.assertEqual(list(temporary.glob("troupe-rows-*")), [])


def has_written_rows(pid):
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if "troupe-rows-" in descriptor.readlink().name and descriptor.stat().st_size > 0:
                return True
    return False


if __name__ == "__main__":
    unittest.main()
