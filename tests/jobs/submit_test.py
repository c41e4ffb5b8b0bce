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


class Jobs(unittest.TestCase):
    def test_a_script_runs_and_its_end_and_words_are_known(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "train.py").write_text("import os, sys\nprint('in', os.getcwd(), os.environ['LR'])\nsys.exit(int(sys.argv[1]))\n")
            options = ("--workdir", folder, "--env", "LR=0.1")
            good = submit(*options, "--", sys.executable, "train.py", "0")
            bad = submit(*options, "--retries", "1", "--", sys.executable, "train.py", "3")
            troupe("job", "wait", good)
            self.assertIn("exited with status 3", troupe("job", "wait", bad, status=3).output)
            self.assertIn(f"in {folder} 0.1", troupe("job", "logs", good).output)
        self.assertEqual((job(good)["state"], job(good)["attempts"]), ("succeeded", 1))
        self.assertEqual((job(bad)["state"], job(bad)["attempts"]), ("failed", 2))

    def test_a_folder_is_taken_along(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            files = {".gitignore": "*.tmp\nout/\n", "a b/c.txt": "kept", "x.tmp": "no", "out/y": "no", "run": "#!/bin/sh\nfind . -type f -o -type l | sort; cat 'a b/c.txt' link\n"}
            for name, text in files.items():
                Path(folder, name).parent.mkdir(exist_ok=True)
                Path(folder, name).write_text(text)
            Path(folder, "run").chmod(0o755)
            Path(folder, "link").symlink_to("a b/c.txt")
            number = submit("--workdir", folder, "--upload-workdir", "--", "./run")
        troupe("job", "wait", number)
        seen = troupe("job", "logs", number).output
        for words in ("./a b/c.txt", "./link", "./run", "keptkept"):
            self.assertIn(words, seen)
        self.assertNotIn("x.tmp", seen)
        self.assertNotIn("out/y", seen)

    def test_a_file_says_all_of_it(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "sums.yaml")
            file.write_text("\ufeffcommand: echo $A $B $(ls) | cat\r\nenv: {A: 1, B: 2}\r\ncpus: 0.5\r\n")
            number = submit("--env", "B=3", str(file))
            troupe("job", "wait", number)
            self.assertEqual(troupe("job", "logs", number).output, "1 3 sums.yaml\n")
            self.assertEqual(job(number)["name"], "sums")
            file.write_text("command: [echo, 'a  b']\nretries: 1\nqueu: x\n")
            self.assertIn("sums.yaml:3: unknown key queu in the file; did you mean queue?", troupe("job", "submit", str(file), status=1).output)

    def test_what_it_writes_can_be_followed(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            number = submit("--workdir", folder, "--", "sh", "-c", "echo one; until [ -e go ]; do sleep 0.05; done; echo two")
            wait_until(lambda: "one" in troupe("job", "logs", number).output)
            with subprocess.Popen(["troupe", "job", "logs", "-f", number], stdout=subprocess.PIPE, text=True) as following:
                assert following.stdout is not None
                self.assertEqual(following.stdout.readline(), "one\n")
                Path(folder, "go").touch()
                self.assertEqual(following.stdout.read(), "two\n")

    def test_several_are_waited_for_and_stopped_at_once(self) -> None:
        good, bad = submit("--", "true"), submit("--", "sh", "-c", "exit 5")
        troupe("job", "wait", good, bad, status=5)
        sleeping = [submit("--cpus", "0.1", "--", "sleep", "1000") for _ in range(2)]
        troupe("job", "stop", *sleeping)
        self.assertEqual({job(number)["state"] for number in sleeping}, {"stopped"})

    def test_stop_takes_all_that_it_has_started(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "pid")
            number = submit("--", "sh", "-c", f"setsid sleep 1000 & echo $! > {file}; wait")
            wait_until(lambda: file.exists() and file.read_text().endswith("\n"))
            troupe("job", "stop", number)
            self.assertEqual(job(number)["state"], "stopped")
            wait_until(lambda: not Path("/proc", file.read_text().strip()).exists())

    def test_one_that_waits_for_room_can_be_stopped(self) -> None:
        first = submit("--cpus", "3", "--", "sleep", "1000")
        second = submit("--cpus", "3", "--", "sleep", "1000")
        wait_until(lambda: job(first)["state"] == "running")
        self.assertEqual(job(second)["state"], "waiting")
        troupe("job", "stop", second)
        troupe("job", "stop", first)
        self.assertEqual(job(second)["state"], "stopped")

    def test_one_that_no_node_can_run_is_stopped_at_once(self) -> None:
        number = submit("--cpus", "64", "--", "true")
        troupe("job", "stop", number)
        self.assertEqual(job(number)["state"], "stopped")

    def test_what_stands_behind_the_dashes_is_the_commands(self) -> None:
        number = submit("--env", "A=1", "--env", "B=2", "--", "sh", "-c", 'echo "$A $B $@"', "--name", "x y", "--cpus", "9")
        troupe("job", "wait", number)
        self.assertIn("1 2 x y --cpus 9", troupe("job", "logs", number).output)
        self.assertIn("unknown option --cpu", troupe("job", "submit", "--cpu", "2", "--", "true", status=2).output)

    def test_the_list_of_all_jobs_has_it_and_may_kill_it(self) -> None:
        number = submit("--", "sleep", "1000")
        wait_until(lambda: job(number)["state"] == "running")
        self.assertIn(number, [str(one["job"]) for one in json.loads(troupe("list", "jobs", "--json").output)])
        troupe("kill", f"job:{number}")
        wait_until(lambda: job(number)["state"] == "failed")

    def test_a_program_of_the_cluster_is_a_job_too(self) -> None:
        number = submit("--", "hello")
        troupe("job", "wait", number)

    def test_a_refused_one_leaves_nothing_behind(self) -> None:
        before = troupe("job", "list", "--json").output
        self.assertIn("queue nihgt not found", troupe("job", "submit", "--queue", "nihgt", "--", "true", status=1).output)
        self.assertEqual(troupe("job", "list", "--json").output, before)
        number = submit("--", "sleep", "1000")
        wait_until(lambda: job(number)["state"] == "running")
        troupe("job", "stop", f"job:{number}")
        self.assertEqual(job(number)["state"], "stopped")

    def test_what_a_shell_runs_has_time_to_save(self) -> None:
        save = "import signal, time\nsignal.signal(signal.SIGTERM, lambda *_: (time.sleep(1), print('saved'), exit()))\nprint('ready', flush=True)\nsignal.pause()\n"
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "train.py").write_text(save)
            number = submit("--workdir", folder, "--", "sh", "-c", f"{sys.executable} train.py; true")
            wait_until(lambda: "ready" in troupe("job", "logs", number).output)
            troupe("job", "stop", number)
        self.assertIn("saved", troupe("job", "logs", number).output)

    def test_too_much_memory_is_named(self) -> None:
        eat = "import time\nkept = []\nwhile True: kept.append(b'a' * 4_000_000); time.sleep(0.05)"
        seen = troupe("job", "submit", "--wait", "--memory", "64MiB", "--", sys.executable, "-c", eat, status=137).output
        self.assertIn("but requested 64.0MiB", seen)
        self.assertIn("2000MiB", troupe("job", "submit", "--memory", "2000", "--", "true", status=2).output)

    def test_a_gang_finds_room_in_its_own_job(self) -> None:
        number = submit("--cpus", "4", "--", "snippet_gang")
        troupe("job", "wait", number)
        self.assertIn("rank 3", troupe("job", "logs", number).output)

    def test_what_cannot_run_says_why(self) -> None:
        self.assertIn("no-such-program", troupe("job", "submit", "--wait", "--", "no-such-program", status=127).output)
        self.assertIn("/nowhere", troupe("job", "submit", "--wait", "--workdir", "/nowhere", "--", "true", status=127).output)
        self.assertIn("unknown command sumbit; did you mean submit?", troupe("job", "sumbit", "--", "true", status=2).output)
        self.assertIn("job 99999", troupe("job", "wait", "99999", status=1).output)


if __name__ == "__main__":
    unittest.main()
