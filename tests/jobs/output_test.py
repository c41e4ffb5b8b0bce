"""The output of a job is complete and unchanged, or a note says what is missing."""

import subprocess
import sys
import unittest

from support.job_cluster import TIMEOUT_SECONDS, JobsCase, SharedClusterCase, wait_for_polls
from support.waiting import wait_until

MIB = 1 << 20
# It has every byte value, a progress bar, a line of 100 KB, and no final newline.
BINARY = bytes(range(256)) + b"10%\r20%\r\n\x1b[31m" + b"x" * 100_000 + b"\n\xff\xfeend"
BOTH_STREAMS = "echo out; echo err >&2"


def numbers(first, last):
    return "".join(f"{number}\n" for number in range(first, last + 1)).encode()


class Output(SharedClusterCase):
    def finished(self, script, *options, status=0):
        number = self.cluster.submit_script(script, *options)
        self.cluster.run("job", "wait", number, status=status)
        return number

    def assert_same_bytes(self, actual, expected):
        """Unlike assertEqual, this does not compute a diff of large values."""
        self.assertTrue(
            actual == expected,
            f"expected {len(expected)} bytes, got {len(actual)}: {actual[:80]} ... {actual[-80:]}",
        )

    def test_wait_prints_everything_unprefixed_on_the_right_stream(self):
        done = self.cluster.run(
            "job", "submit", "--wait", "--", "sh", "-c", "seq 5000; echo a warning >&2; exit 4", status=4
        )
        self.assert_same_bytes(done.stdout, numbers(1, 5000))
        self.assertIn(b"a warning", done.stderr.splitlines())
        self.assertIn(b"status 4", done.stderr.splitlines()[-1])

    def test_bytes_are_unchanged(self):
        (self.cluster.work / "input").write_bytes(BINARY)
        self.assert_same_bytes(
            self.cluster.run("job", "submit", "--wait", "--output", "copy", "--", "cat", "input").stdout,
            BINARY,
        )
        self.assert_same_bytes((self.cluster.work / "copy").read_bytes(), BINARY)
        self.assert_same_bytes(self.cluster.logs(self.cluster.jobs()[-1]["job"], "--all"), BINARY)

    def test_logs_note_omitted_lines(self):
        number = self.finished("seq 150")
        for options, first in (((), 51), (("-n", "3"), 148), (("-n", "1000"), 1), (("--all",), 1)):
            done = self.cluster.run("job", "logs", number, *options)
            self.assert_same_bytes(done.stdout, numbers(first, 150))
            self.assertEqual(bool(done.stderr), first > 1, (options, done.stderr))

    def test_a_log_of_several_megabytes_is_complete(self):
        number = self.finished("seq 900000")
        for options in (("-n", "1000000"), ("--all",)):
            done = self.cluster.run("job", "logs", number, *options)
            self.assert_same_bytes(done.stdout, numbers(1, 900_000))
            self.assertEqual(done.stderr, b"")

    def test_a_huge_log_keeps_both_ends_and_notes_the_cut(self):
        program = "import sys\nfor line in range(70 * 1024): sys.stdout.buffer.write(b'%1023d\\n' % line)"
        number = self.cluster.submit("--output", "complete", "--", sys.executable, "-c", program)
        self.cluster.run("job", "wait", number)
        written = b"".join(b"%1023d\n" % line for line in range(70 * 1024))
        self.assert_same_bytes((self.cluster.work / "complete").read_bytes(), written)
        done = self.cluster.run("job", "logs", number, "--all")
        self.assertLess(len(done.stdout), len(written))
        self.assert_same_bytes(done.stdout[:MIB], written[:MIB])
        self.assert_same_bytes(done.stdout[-55 * MIB :], written[-55 * MIB :])
        self.assertRegex(done.stderr, rb"\d")

    def test_wait_fails_if_the_job_outran_its_log(self):
        command = ("job", "submit", "--wait", "--", "sh", "-c", "head -c 80000000 /dev/zero; touch written")
        client = self.cluster.start("troupe", *command, stdout=subprocess.PIPE)
        wait_until((self.cluster.work / "written").exists, "the command to write its output")
        received = len(client.communicate(timeout=TIMEOUT_SECONDS)[0])
        self.assertEqual(client.returncode, 1)
        self.assertIn(
            f"{80_000_000 - received} bytes of its output could not be printed",
            client.output().replace(",", ""),
        )

    def test_a_background_writer_may_finish(self):
        self.finished("(sleep 0.3; echo compressed > result) &")
        self.assertEqual(self.cluster.lines("result"), ["compressed"])

    def test_a_silent_job_prints_no_note(self):
        self.assertNotIn("note", self.cluster.text("job", "submit", "--wait", "--", "true"))

    def test_one_file_has_both_streams_in_order(self):
        self.finished("for i in 1 2 3; do echo out$i; echo err$i >&2; done", "--output", "both")
        self.assertEqual(self.cluster.lines("both"), ["out1", "err1", "out2", "err2", "out3", "err3"])

    def test_output_and_error_files(self):
        number = self.finished(BOTH_STREAMS, "--output", "both-%j-100%%")
        self.assertCountEqual(self.cluster.lines(f"both-{number}-100%"), ["out", "err"])
        number = self.finished(BOTH_STREAMS, "--output", "o", "--error", "e")
        self.assertEqual((self.cluster.lines("o"), self.cluster.lines("e")), (["out"], ["err"]))
        self.assertCountEqual(self.cluster.text("job", "logs", number).splitlines(), ["out", "err"])

    def test_the_first_attempt_truncates_and_a_retry_appends(self):
        (self.cluster.work / "out").write_text("an earlier job\n")
        number = self.finished(
            "echo attempt $TROUPE_ATTEMPT; [ $TROUPE_ATTEMPT = 2 ]", "--output", "out", "--retries", "1"
        )
        self.assertEqual(self.cluster.lines("out"), ["attempt 1", "attempt 2"])
        self.assertEqual(self.cluster.logs(number), b"attempt 1\nattempt 2\n")
        self.assertEqual(self.cluster.logs(number, "--attempt", "1"), b"attempt 1\n")

    def test_following_an_attempt_that_never_starts_fails(self):
        number = self.cluster.submit("--hold", "--", "true")
        follower = self.cluster.start("troupe", "job", "logs", "--follow", "--attempt", "2", number)
        wait_for_polls(follower)
        self.cluster.run("job", "release", number)
        self.assertEqual(follower.wait(TIMEOUT_SECONDS), 1)
        self.assertIn("has had 1 attempt, got 2", follower.output())

    def test_an_array_needs_a_file_for_each_job(self):
        done = self.cluster.run(
            "job", "submit", "--array", "0-1", "--output", "shared", "--", "true", status=None
        )
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(b"%a", done.stderr)
        array = self.finished("echo $TROUPE_ARRAY_INDEX", "--array", "3,5", "--output", "%A_%a")
        self.assertEqual((self.cluster.lines(f"{array}_3"), self.cluster.lines(f"{array}_5")), (["3"], ["5"]))

    def test_file_name_patterns_of_slurm(self):
        array = self.finished(
            "echo done", "--name", "/50%j", "--array", "7", "--output", "%x-%N-%3a", "--error", "/dev/null"
        )
        self.assertEqual(self.cluster.lines(f"_50%j-{self.cluster.jobs(array)[0]['node']}-007"), ["done"])

    def test_a_file_that_cannot_be_written_fails_the_job(self):
        for path, reason in (("missing/out", "No such file"), ("/dev/full", "No space left")):
            number = self.cluster.submit("--output", path, "--", "echo", "result")
            note = self.cluster.wait_for_state(number, "failed")["note"]
            self.assertIn(path, note)
            self.assertIn(reason, note)


class WithoutTheNode(JobsCase):
    def test_the_head_has_the_tail_and_notes_that(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        number = cluster.submit("--", "seq", "100000")
        cluster.run("job", "wait", number)
        cluster.crash_node("a")
        done = cluster.run("job", "logs", number, "--all")
        self.assertTrue(done.stdout.endswith(numbers(90_000, 100_000)), done.stdout[-80:])
        self.assertLessEqual(len(done.stdout), 64 << 10)
        self.assertTrue(done.stderr)


if __name__ == "__main__":
    unittest.main()
