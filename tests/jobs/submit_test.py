"""Submitting, following, waiting for and stopping jobs."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from support.jobs import job, submit
from support.processes import troupe
from support.waiting import wait_until


class Submit(unittest.TestCase):
    def test_a_script_runs_and_its_status_and_output_are_recorded(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "train.py").write_text(
                "import os, sys\nprint('in', os.getcwd(), os.environ['LR'])\nsys.exit(int(sys.argv[1]))\n"
            )
            options = ("--workdir", directory, "--env", "LR=0.1")
            good = submit(*options, "--", sys.executable, "train.py", "0")
            bad = submit(*options, "--retries", "1", "--", sys.executable, "train.py", "3")
            troupe("job", "wait", good)
            self.assertIn("exited with status 3", troupe("job", "wait", bad, status=3).output)
            self.assertIn(f"in {directory} 0.1", troupe("job", "logs", good).output)
        self.assertEqual((job(good)["state"], job(good)["attempts"]), ("succeeded", 1))
        self.assertEqual((job(bad)["state"], job(bad)["attempts"]), ("failed", 2))

    def test_the_working_directory_is_uploaded(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            files = {
                ".gitignore": "*.tmp\nout/\n",
                "a b/c.txt": "kept",
                "x.tmp": "no",
                "out/y": "no",
                "run": "#!/bin/sh\nfind . -type f -o -type l | sort; cat 'a b/c.txt' link\n",
            }
            for name, text in files.items():
                Path(directory, name).parent.mkdir(exist_ok=True)
                Path(directory, name).write_text(text)
            Path(directory, "run").chmod(0o755)
            Path(directory, "link").symlink_to("a b/c.txt")
            number = submit("--workdir", directory, "--upload-workdir", "--", "./run")
        troupe("job", "wait", number)
        seen = troupe("job", "logs", number).output
        for expected in ("./a b/c.txt", "./link", "./run", "keptkept"):
            self.assertIn(expected, seen)
        self.assertNotIn("x.tmp", seen)
        self.assertNotIn("out/y", seen)

    def test_a_job_file_defines_the_job(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory, "sums.yaml")
            file.write_text("\ufeffcommand: echo $A $B $(ls) | cat\r\nenv: {A: 1, B: 2}\r\ncpus: 0.5\r\n")
            number = submit("--env", "B=3", str(file))
            troupe("job", "wait", number)
            self.assertEqual(troupe("job", "logs", number).output, "1 3 sums.yaml\n")
            self.assertEqual(job(number)["name"], "sums")
            file.write_text("command: [echo, 'a  b']\nretries: 1\nqueu: x\n")
            self.assertIn(
                "sums.yaml:3: unknown key queu in the file; did you mean queue?",
                troupe("job", "submit", str(file), status=1).output,
            )

    def test_the_log_can_be_followed(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            number = submit(
                "--workdir",
                directory,
                "--",
                "sh",
                "-c",
                "echo one; until [ -e go ]; do sleep 0.05; done; echo two",
            )
            wait_until(lambda: "one" in troupe("job", "logs", number).output)
            with subprocess.Popen(
                ["troupe", "job", "logs", "-f", number], stdout=subprocess.PIPE, text=True
            ) as following:
                assert following.stdout is not None
                self.assertEqual(following.stdout.readline(), "one\n")
                Path(directory, "go").touch()
                self.assertEqual(following.stdout.read(), "two\n")

    def test_wait_and_stop_accept_several_jobs(self) -> None:
        good, bad = submit("--", "true"), submit("--", "sh", "-c", "exit 5")
        troupe("job", "wait", good, bad, status=5)
        sleeping = [submit("--cpus", "0.1", "--", "sleep", "1000") for _ in range(2)]
        troupe("job", "stop", *sleeping)
        self.assertEqual({job(number)["state"] for number in sleeping}, {"stopped"})

    def test_stop_kills_all_descendants(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory, "pid")
            number = submit("--", "sh", "-c", f"setsid sleep 1000 & echo $! > {file}; wait")
            wait_until(lambda: file.exists() and file.read_text().endswith("\n"))
            troupe("job", "stop", number)
            self.assertEqual(job(number)["state"], "stopped")
            wait_until(lambda: not Path("/proc", file.read_text().strip()).exists())

    def test_a_job_that_waits_for_resources_can_be_stopped(self) -> None:
        first = submit("--cpus", "3", "--", "sleep", "1000")
        second = submit("--cpus", "3", "--", "sleep", "1000")
        wait_until(lambda: job(first)["state"] == "running")
        self.assertEqual(job(second)["state"], "waiting")
        troupe("job", "stop", second)
        troupe("job", "stop", first)
        self.assertEqual(job(second)["state"], "stopped")

    def test_a_job_that_fits_no_node_is_stopped_at_once(self) -> None:
        number = submit("--cpus", "64", "--", "true")
        troupe("job", "stop", number)
        self.assertEqual(job(number)["state"], "stopped")

    def test_arguments_after_the_dashes_belong_to_the_command(self) -> None:
        number = submit(
            "--env",
            "A=1",
            "--env",
            "B=2",
            "--",
            "sh",
            "-c",
            'echo "$A $B $@"',
            "--name",
            "x y",
            "--cpus",
            "9",
        )
        troupe("job", "wait", number)
        self.assertIn("1 2 x y --cpus 9", troupe("job", "logs", number).output)
        self.assertIn(
            "unknown option --cpu", troupe("job", "submit", "--cpu", "2", "--", "true", status=2).output
        )

    def test_troupe_list_shows_the_job_and_troupe_kill_fails_it(self) -> None:
        number = submit("--", "sleep", "1000")
        wait_until(lambda: job(number)["state"] == "running")
        self.assertIn(
            number, [str(one["job"]) for one in json.loads(troupe("list", "jobs", "--json").output)]
        )
        troupe("kill", f"job:{number}")
        wait_until(lambda: job(number)["state"] == "failed")

    def test_a_troupe_program_runs_as_a_job(self) -> None:
        number = submit("--", "hello")
        troupe("job", "wait", number)

    def test_a_rejected_submission_creates_no_job(self) -> None:
        before = troupe("job", "list", "--json").output
        self.assertIn(
            "queue nihgt not found",
            troupe("job", "submit", "--queue", "nihgt", "--", "true", status=1).output,
        )
        self.assertEqual(troupe("job", "list", "--json").output, before)
        number = submit("--", "sleep", "1000")
        wait_until(lambda: job(number)["state"] == "running")
        troupe("job", "stop", f"job:{number}")
        self.assertEqual(job(number)["state"], "stopped")

    def test_the_child_of_a_shell_gets_the_grace_period(self) -> None:
        save = "import signal, time\nsignal.signal(signal.SIGTERM, lambda *_: (time.sleep(1), print('saved'), exit()))\nprint('ready', flush=True)\nsignal.pause()\n"
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "train.py").write_text(save)
            number = submit("--workdir", directory, "--", "sh", "-c", f"{sys.executable} train.py; true")
            wait_until(lambda: "ready" in troupe("job", "logs", number).output)
            troupe("job", "stop", number)
        self.assertIn("saved", troupe("job", "logs", number).output)

    def test_exceeding_the_memory_request_is_reported(self) -> None:
        eat = "import time\nkept = []\nwhile True: kept.append(b'a' * 4_000_000); time.sleep(0.05)"
        seen = troupe(
            "job", "submit", "--wait", "--memory", "64MiB", "--", sys.executable, "-c", eat, status=137
        ).output
        self.assertIn("but requested 64.0MiB", seen)
        self.assertIn("2000MiB", troupe("job", "submit", "--memory", "2000", "--", "true", status=2).output)

    def test_a_gang_uses_the_resources_of_its_job(self) -> None:
        number = submit("--cpus", "4", "--", "snippet_gang")
        troupe("job", "wait", number)
        self.assertIn("rank 3", troupe("job", "logs", number).output)

    def test_a_job_that_cannot_run_reports_the_cause(self) -> None:
        self.assertIn(
            "no-such-program", troupe("job", "submit", "--wait", "--", "no-such-program", status=127).output
        )
        self.assertIn(
            "/nowhere",
            troupe("job", "submit", "--wait", "--workdir", "/nowhere", "--", "true", status=127).output,
        )
        self.assertIn(
            "unknown command sumbit; did you mean submit?",
            troupe("job", "sumbit", "--", "true", status=2).output,
        )
        self.assertIn("job 99999", troupe("job", "wait", "99999", status=1).output)


if __name__ == "__main__":
    unittest.main()
