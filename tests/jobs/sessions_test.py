"""`troupe job shell` and `troupe job exec` when the head or the network fails."""

import random
import signal
import subprocess
import unittest

from support.job_cluster import FINAL_STATES, TIMEOUT_SECONDS, UNTIL_GO, WRITE_PID, JobsCase
from support.processes import is_running, wait_for_output
from support.relay import Relay
from support.waiting import wait_until

TICKS = "while [ ! -e go ]; do echo >> ticks; sleep 0.1; done"


class Sessions(JobsCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.start_node("a", "--cpus", "2")

    def shell(self, script, *options, **settings):
        return self.cluster.start("troupe", "job", "shell", *options, "--", "sh", "-c", script, **settings)

    def final_job(self):
        return self.cluster.wait_for_job(1, lambda job: job["state"] in FINAL_STATES)

    def test_a_shell_survives_restarts_of_the_head(self):
        client = self.shell(
            'while read line; do echo "got $line"; done; exit 3', stdin=subprocess.PIPE, bufsize=0
        )
        for number, stop in enumerate(
            (self.cluster.kill_head, lambda: self.cluster.stop_head(self.cluster.head))
        ):
            client.stdin.write(b"before %d\n" % number)
            wait_for_output(client, f"got before {number}")
            stop()
            client.stdin.write(b"during %d\n" % number)
            self.cluster.start_head()
            wait_for_output(client, f"got during {number}")
        client.stdin.close()
        lines = [line for line in self.cluster.finish(client, 3).splitlines() if line.startswith("got")]
        self.assertEqual(lines, ["got before 0", "got during 0", "got before 1", "got during 1"])

    def test_the_end_of_a_command_waits_for_its_client(self):
        client = self.shell(f"{WRITE_PID}; echo first; {UNTIL_GO}; echo last; exit 4")
        wait_for_output(client, "first")
        self.cluster.kill_head()
        client.send_signal(signal.SIGSTOP)
        self.cluster.go()
        self.cluster.start_head()
        self.final_job()
        client.send_signal(signal.SIGCONT)
        self.assertIn("last", self.cluster.finish(client, 4))

    def test_broken_connections_lose_and_repeat_nothing(self):
        data = random.Random(1).randbytes(20_000_000)
        source, copy = self.cluster.work / "source", self.cluster.work / "copy"
        source.write_bytes(data)
        job = self.cluster.submit_script(f"echo > started; {UNTIL_GO}")
        self.cluster.wait_for_lines("started")
        with Relay(self.cluster.head.address) as relay, source.open("rb") as stdin, copy.open("wb") as stdout:
            command = (
                "troupe",
                "job",
                "exec",
                job,
                "--head",
                relay.address,
                "--",
                "sh",
                "-c",
                f"cat; {UNTIL_GO.replace('go', 'cut')}",
            )
            client = self.cluster.start(*command, stdin=stdin, stdout=stdout)
            for cut in range(1, 6):
                wait_until(
                    lambda cut=cut: (
                        client.output().count("reconnected") >= cut - 1 and copy.stat().st_size > cut * 1000
                    ),
                    client.output,
                )
                relay.cut()
            (self.cluster.work / "cut").touch()
            self.assertIn("reconnected", self.cluster.finish(client))
        self.assertTrue(copy.read_bytes() == data)

    def test_a_shell_survives_a_silent_network(self):
        def wait_for_ticks(count):
            self.cluster.wait_for_lines("ticks", len(self.cluster.lines("ticks")) + count)

        with Relay(self.cluster.head.address) as relay:
            client = self.shell(f"echo first; {TICKS}; echo last", "--head", relay.address)
            wait_for_output(client, "first")
            relay.is_silent = True
            wait_for_ticks(55)  # The node then takes the client for unreachable, and not for killed.
            relay.cut()
            wait_for_ticks(65)  # The command of a killed client would have been terminated.
            relay.is_silent = False
            self.cluster.go()
            self.assertIn("last", self.cluster.finish(client))
        self.assertEqual(self.final_job()["state"], "succeeded")

    def test_the_session_of_a_killed_client_is_no_success(self):
        client = self.shell(f"{WRITE_PID}; cat", stdin=subprocess.PIPE)
        self.addCleanup(client.stdin.close)
        pid = self.cluster.wait_for_pid()
        client.kill()
        job = self.final_job()
        self.assertEqual(job["state"], "failed")
        self.assertIn("lost its interactive session", job["note"])
        self.assertFalse(is_running(pid))

    def test_a_session_that_ends_with_its_agent_is_no_success(self):
        client = self.shell(f"echo first; {UNTIL_GO}")
        wait_for_output(client, "first")
        self.cluster.signal_agent("a", signal.SIGUSR1)
        self.cluster.start_node("a", "--cpus", "2")
        self.assertIn("lost the connection", self.cluster.finish(client, 1))
        self.assertNotEqual(self.final_job()["state"], "succeeded")

    def test_a_client_can_be_interrupted_while_it_reconnects(self):
        client = self.shell(f"echo first; {UNTIL_GO}")
        wait_for_output(client, "first")
        self.cluster.kill_head()
        wait_for_output(client, "reconnecting")
        client.terminate()
        self.assertEqual(client.wait(TIMEOUT_SECONDS), 128 + signal.SIGTERM)


if __name__ == "__main__":
    unittest.main()
