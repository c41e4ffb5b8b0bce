"""Time limits, estimates, limits of queues, retries, and the time that a job gets to save."""

import sys
import unittest

from support.job_cluster import UNTIL_GO, WRITE_PID, JobsCase, SharedClusterCase
from support.processes import is_running
from support.waiting import wait_until

# The parent has 100 MB. It and its four children exit when the file `go` exists.
FORKS = """
import os, sys, time
data = bytearray(b"x") * 100_000_000
children = []
while len(children) < 4 and (child := os.fork()):
    children.append(child)
if child == 0 and sys.argv[1] == "write":
    data[::4096] = bytes(len(data[::4096]))
open(f"forked.{os.getpid()}", "w").close()
while not os.path.exists("go"):
    time.sleep(0.05)
"""


class Limits(SharedClusterCase):
    def test_memory_that_forked_processes_share_counts_once(self):
        sharing = self.cluster.submit("--memory", "250MiB", "--", sys.executable, "-c", FORKS, "read")
        wait_until(
            lambda: (
                len(list(self.cluster.work.glob("forked.*"))) == 5
                or self.cluster.causes(sharing) == ["out_of_memory"]
            ),
            "forks",
        )
        writing = self.cluster.submit("--memory", "250MiB", "--", sys.executable, "-c", FORKS, "write")
        self.assertIn("out of memory", self.cluster.wait_for_state(writing, "failed")["note"])
        self.cluster.go()
        self.cluster.run("job", "wait", sharing)

    def test_a_range_of_an_array_can_be_stopped(self):
        array = self.cluster.submit("--hold", "--array", "1-4", "--", "true")
        self.cluster.run("job", "stop", f"{array}_[2-3]")
        self.assertEqual(
            [job["state"] for job in self.cluster.jobs(array)], ["waiting", "stopped", "stopped", "waiting"]
        )

    def test_a_time_limit_fails_the_job_without_a_retry(self):
        number = self.cluster.submit("--time-limit", "500ms", "--retries", "3", "--", "sleep", "1000")
        job = self.cluster.wait_for_state(number, "failed")
        self.assertIn("time limit", job["note"])
        self.assertEqual((job["attempts"], self.cluster.causes(number)), (1, ["time_limit"]))

    def test_a_job_that_exits_cleanly_at_its_time_limit_has_saved_but_failed(self):
        number = self.cluster.submit_script(
            "trap 'sleep 0.2; echo saved; exit 0' TERM; sleep 1000 & wait", "--time-limit", "2s"
        )
        self.assertNotEqual(self.cluster.run("job", "wait", number, status=None).returncode, 0)
        self.assertEqual(
            (self.cluster.job(number)["state"], self.cluster.logs(number)), ("failed", b"saved\n")
        )

    def test_queues_have_a_default_and_a_maximum(self):
        self.cluster.set_queues("{short: {default_time_limit: 1s, max_time_limit: 1h, queues: {inner: {}}}}")
        self.addCleanup(self.cluster.set_queues, "{}")
        (queue,) = [queue for queue in self.cluster.records("queue", "list") if queue["queue"] == "short"]
        self.assert_fields(queue, default_time_limit=1, max_time_limit=3600)
        default = self.cluster.submit("--queue", "inner", "--", "sleep", "1000")
        explicit = self.cluster.submit("--queue", "inner", "--time-limit", "30min", "--", "true")
        unlimited = self.cluster.submit("--", "true")
        self.assertEqual(
            [job["time_limit"] for job in self.cluster.jobs(default, explicit, unlimited)], [1, 1800, None]
        )
        refusal = self.cluster.text(
            "job", "submit", "--queue", "inner", "--time-limit", "2h", "--", "true", status=1
        )
        self.assertRegex(refusal, "2h.*1h|1h.*2h")
        self.cluster.wait_for_state(default, "failed")
        self.assertEqual(self.cluster.causes(default), ["time_limit"])

    def test_a_limit_of_zero_forbids_the_resource(self):
        self.addCleanup(self.cluster.set_queues, "{}")
        for zero in ("0", "0.0"):
            self.cluster.set_queues(f"{{teaching: {{limit: {{gpus: {zero}}}}}}}")
            self.assertIn(
                "teaching",
                self.cluster.text(
                    "job", "submit", "--queue", "teaching", "--gpus", "1", "--", "true", status=1
                ),
            )
            self.cluster.run("job", "submit", "--wait", "--queue", "teaching", "--", "true")

    def test_a_backfilled_job_that_overruns_gives_way_when_that_helps(self):
        first = self.cluster.submit_script(UNTIL_GO, "--cpus", "3", "--estimate", "1h")
        self.cluster.wait_for_state(first, "running")
        large = self.cluster.submit("--cpus", "4", "--", "true")
        script = "[ $TROUPE_ATTEMPT = 1 ] || exit 0; sleep 0.6; echo > overran; exec sleep 1000"
        backfilled = self.cluster.submit_script(script, "--estimate", "200ms")
        self.cluster.wait_for_lines("overran")
        self.assert_fields(self.cluster.job(backfilled), state="running", restarts=0)
        self.cluster.go()
        self.cluster.run("job", "wait", large, backfilled)
        self.assert_fields(self.cluster.job(backfilled), attempts=1, restarts=1)
        self.assertEqual(self.cluster.causes(backfilled), ["overran_estimate", "exited"])

    def test_retries_back_off(self):
        number = self.cluster.submit("--retries", "1000", "--", "false")
        job = self.cluster.wait_for_job(
            number, lambda job: job["state"] == "waiting" and len(job["history"]) >= 2
        )
        first, second = job["history"][:2]
        self.assertGreater(second["started"], first["ended"])  # These are whole seconds.
        self.assertTrue(job["note"])
        self.cluster.run("job", "stop", number)
        self.assertEqual(self.cluster.job(number)["state"], "stopped")

    def test_sigterm_reaches_other_process_groups_and_sessions(self):
        trainer = "trap 'trap \"\" TERM; sleep 0.3; echo $1 >> saved; exit' TERM; echo >> ready; while :; do sleep 0.05; done"
        (self.cluster.work / "trainer.sh").write_text(trainer)
        script = "(setsid sh trainer.sh orphan &); setsid sh trainer.sh session & timeout 3h sh trainer.sh group; echo finished"
        number = self.cluster.submit_script(script)
        self.cluster.wait_for_lines("ready", 3)
        self.cluster.run("job", "stop", number)
        self.assertEqual(set(self.cluster.lines("saved")), {"orphan", "session", "group"})

    def test_a_job_that_ignores_sigterm_is_killed(self):
        number = self.cluster.submit_script(
            f"trap '' TERM; {WRITE_PID}; exec sleep 1000", "--grace-period", "200ms"
        )
        pid = self.cluster.wait_for_pid()
        self.cluster.run("job", "stop", number)
        self.assertFalse(is_running(pid))
        self.assertEqual(self.cluster.causes(number), ["stopped"])

    def test_a_finished_job_leaves_no_process_behind(self):
        self.cluster.run(
            "job",
            "submit",
            "--wait",
            "--grace-period",
            "1s",
            "--",
            "sh",
            "-c",
            "setsid sleep 1000 & echo $! >> pids",
        )
        self.assertFalse(is_running(self.cluster.wait_for_pid()))


class Retention(JobsCase):
    def test_only_the_newest_finished_jobs_and_logs_are_kept(self):
        cluster = self.new_cluster("--keep-jobs", "100")
        cluster.start_node("a", "--cpus", "4", "--keep-job-logs", "100")
        array = cluster.submit("--array", "1-120", "--", "echo", "output")
        self.assertIn(b"omits at least 20 finished jobs", cluster.run("job", "wait", array).stderr)
        wait_until(
            lambda: [job["state"] for job in cluster.jobs()] == ["succeeded"] * 100, "100 finished jobs"
        )
        (tasks,) = cluster.directory.glob("home/tasks/*/a")
        wait_until(lambda: sum(path.is_dir() for path in tasks.iterdir()) == 100, "100 logs")


class Lifetime(JobsCase):
    def test_a_job_is_not_placed_on_a_node_that_expires_first(self):
        cluster = self.new_cluster()
        cluster.start_node("brief", "--cpus", "4", "--lifetime", "30min")
        too_long = [cluster.submit(option, "5h", "--", "true") for option in ("--estimate", "--time-limit")]
        for options in (
            ("--estimate", "1min", "--time-limit", "5h"),
            ("--estimate", "5h", "--preemptible"),
            (),
        ):
            cluster.run("job", "submit", "--wait", *options, "--", "true")
        for job in cluster.jobs(*too_long):
            self.assertEqual(job["state"], "waiting")
            self.assertIn("node brief reaches its time limit", job["note"])
        cluster.start_node("lasting", "--cpus", "4")
        cluster.run("job", "wait", *too_long)
        self.assertEqual({job["node"] for job in cluster.jobs(*too_long)}, {"lasting"})


if __name__ == "__main__":
    unittest.main()
