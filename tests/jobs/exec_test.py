"""Commands inside the allocation of a running job, and interactive allocations."""

import contextlib
import os
import pty
import re
import signal
import termios
import unittest

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, WRITE_PID, SharedClusterCase
from support.processes import is_running
from support.waiting import wait_until

PROMPT = rb"[$#] $"


class Terminal:
    """Runs `troupe` on a pseudo-terminal of 33 rows and 101 columns."""

    def __init__(self, test, *arguments):
        self.master, self.slave = pty.openpty()
        for descriptor in (self.master, self.slave):
            test.addCleanup(os.close, descriptor)
        os.set_blocking(self.master, False)
        termios.tcsetwinsize(self.slave, (33, 101))
        self.settings = termios.tcgetattr(self.slave)
        self.screen = b""
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), self.slave)
        self.process = test.cluster.start(
            "troupe", *arguments, SHELL="/bin/sh", TERM="vt100", start_new_session=True, **streams
        )

    def expect(self, pattern):
        def appears():
            with contextlib.suppress(BlockingIOError):
                self.screen += os.read(self.master, 65536)
            return re.search(pattern, self.screen)

        wait_until(appears, lambda: f"{pattern} in {self.screen}")

    def type(self, keys):
        os.write(self.master, keys)


class Exec(SharedClusterCase):
    def start_job(self):
        number = self.cluster.submit_script(
            f"echo > started; {UNTIL_GO}", "--gpus", "1", "--env", "LR=0.1", SHELL="/bin/sh"
        )
        self.cluster.wait_for_lines("started")
        self.cluster.wait_for_state(number, "running")
        return number

    def wait_until_idle(self):
        wait_until(lambda: not self.cluster.jobs("--active"), "the allocation to end")

    def test_a_command_has_the_jobs_environment_and_its_own_streams(self):
        number = self.start_job()
        script = "echo $TROUPE_JOB $LR $CUDA_VISIBLE_DEVICES $(pwd -P); echo oops >&2; [ -t 0 ] || exit 4"
        done = self.cluster.run("job", "exec", number, "--", "sh", "-c", script, status=4)
        self.assertRegex(done.stdout.decode(), rf"^{number} 0\.1 [01] {re.escape(str(self.cluster.work))}\n$")
        self.assertEqual(done.stderr, b"oops\n")
        self.assertEqual((self.cluster.job(number)["state"], self.cluster.logs(number)), ("running", b""))

    def test_pipes_carry_megabytes_of_any_bytes(self):
        data = bytes(range(256)) * 12_000
        self.assertTrue(
            self.cluster.run("job", "exec", self.start_job(), "--", "cat", stdin=data).stdout == data
        )

    def test_errors_name_their_cause(self):
        self.assertIn(
            "no-such-program",
            self.cluster.text("job", "exec", self.start_job(), "--", "no-such-program", status=127),
        )
        held = self.cluster.submit("--hold", "--", "true")
        self.assertRegex(
            self.cluster.text("job", "exec", held, "--", "true", status=1), "waiting|not running"
        )

    def test_a_command_ends_with_its_client_or_its_job(self):
        number = self.start_job()
        command = ("job", "exec", number, "--", "sh", "-c", f"{WRITE_PID}; exec sleep 1000")
        client = self.cluster.start("troupe", *command)
        first = self.cluster.wait_for_pid()
        client.kill()
        wait_until(lambda: not is_running(first), "the command of a killed client to end")

        client = self.cluster.start("troupe", *command)
        second = int(self.cluster.wait_for_lines("pids", 2)[1])
        self.cluster.go()
        self.cluster.run("job", "wait", number)
        self.assertNotEqual(client.wait(TIMEOUT_SECONDS), 0)
        wait_until(lambda: not is_running(second), "the command of a finished job to end")

    def test_a_command_gets_the_grace_period_of_its_stopped_job(self):
        number = self.start_job()
        saves_slowly = f"trap '' HUP; trap 'sleep 4; touch saved; exit' TERM; {WRITE_PID}; {UNTIL_GO}"
        client = self.cluster.start("troupe", "job", "exec", number, "--", "sh", "-c", saves_slowly)
        self.cluster.wait_for_pid()
        self.cluster.run("job", "stop", number)
        client.wait(TIMEOUT_SECONDS)
        self.assertTrue((self.cluster.work / "saved").exists())

    def test_a_terminal_has_the_clients_size_and_gets_its_keys(self):
        script = "trap 'exit 4' INT; echo $TERM $(stty size); read line; echo got $line; while :; do sleep 0.05; done"
        terminal = Terminal(self, "job", "exec", self.start_job(), "-t", "--", "sh", "-c", script)
        terminal.expect(rb"vt100 33 101")
        terminal.type(b"hello\r")
        terminal.expect(rb"got hello")
        terminal.type(b"\x03")
        self.assertEqual(terminal.process.wait(TIMEOUT_SECONDS), 4)
        self.assertEqual(termios.tcgetattr(terminal.slave), terminal.settings)

    def test_a_terminal_follows_a_resize(self):
        script = "echo ready; until [ \"$(stty size)\" = '40 120' ]; do sleep 0.05; done"
        terminal = Terminal(self, "job", "exec", self.start_job(), "-t", "--", "sh", "-c", script)
        terminal.expect(rb"ready")
        termios.tcsetwinsize(terminal.slave, (40, 120))
        terminal.process.send_signal(signal.SIGWINCH)
        self.assertEqual(terminal.process.wait(TIMEOUT_SECONDS), 0)

    def test_a_shell_reads_a_script_from_a_pipe(self):
        self.assertEqual(
            self.cluster.run("job", "exec", self.start_job(), stdin=b"echo $LR\n").stdout, b"0.1\n"
        )

    def test_without_a_command_exec_starts_a_shell(self):
        terminal = Terminal(self, "job", "exec", self.start_job())
        terminal.expect(PROMPT)
        terminal.type(b"echo rate=$LR; exit 5\r")
        terminal.expect(rb"rate=0\.1")
        self.assertEqual(terminal.process.wait(TIMEOUT_SECONDS), 5)

    def test_an_interactive_allocation_lasts_as_long_as_its_shell(self):
        terminal = Terminal(self, "job", "shell", "--gpus", "2")
        terminal.expect(PROMPT)
        terminal.type(b"echo gpus=$CUDA_VISIBLE_DEVICES\r")
        terminal.expect(rb"gpus=0,1")
        (job,) = self.cluster.jobs("--active")
        self.assert_fields(job, state="running", gpus=2)
        terminal.type(b"exit 6\r")
        self.assertEqual(terminal.process.wait(TIMEOUT_SECONDS), 6)
        self.wait_until_idle()

    def test_an_allocation_can_run_one_command(self):
        done = self.cluster.run(
            "job", "shell", "--cpus", "3", "--", "sh", "-c", "echo $OMP_NUM_THREADS; cat", stdin=b"input\n"
        )
        self.assertEqual(done.stdout, b"3\ninput\n")
        self.wait_until_idle()

    def test_an_allocation_ends_when_its_client_is_killed(self):
        client = self.cluster.start(
            "troupe", "job", "shell", "--", "sh", "-c", f"{WRITE_PID}; exec sleep 1000"
        )
        pid = self.cluster.wait_for_pid()
        client.kill()
        self.wait_until_idle()
        self.assertFalse(is_running(pid))


if __name__ == "__main__":
    unittest.main()
