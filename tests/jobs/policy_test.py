"""Sweeps and batch jobs under one policy: quotas, time limits, drains, listing, stopping and accounting."""

import json
import time
import unittest

from support.job_cluster import UNTIL_GO, JobsCase
from support.waiting import TIMEOUT_SECONDS, wait_until

STUBBORN = f"trap '' TERM; echo >> started; {UNTIL_GO}"


class Policy(JobsCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.start_node("a", "--cpus", "4", "--gpus", "2", "--price", "7200")

    def start_sweep(self, script, values="range(0,100000,1)", **variables):
        (self.cluster.work / "trial.sh").write_text(
            f"#!/bin/sh\necho >> {self.cluster.work}/trials\n{script}\necho loss=1\n"
        )
        (self.cluster.work / "trial.sh").chmod(0o755)
        options = ("--metric", "loss", "--goal", "minimize", "--set", "troupe.gpus=1")
        return self.cluster.start(
            "troupe", "sweep", "run", "./trial.sh", f"x={values}", *options, **variables
        )

    def reserved_gpus(self):
        return sum(job["gpus"] for job in self.cluster.jobs("--active") if job["state"] == "running")

    def test_a_sweep_gives_way_is_listed_accounted_and_stopped(self):
        self.cluster.set_queues("{one: {quota: {gpus: 1}}, two: {quota: {gpus: 1}}}")
        sweep = self.start_sweep("sleep 0.1", TROUPE_QUEUE="one")
        wait_until(lambda: self.reserved_gpus() == 2)
        self.assert_fields(self.cluster.jobs()[0], kind="program", queue="one", nodes=["a"])
        self.cluster.run("job", "submit", "--wait", "--queue", "two", "--gpus", "1", "--", "true")
        wait_until(lambda: self.reserved_gpus() == 2)

        self.cluster.run("drain", "a")
        wait_until(lambda: self.reserved_gpus() == 0)
        self.cluster.run("drain", "a", "--undo")
        self.cluster.wait_for_lines("trials", len(self.cluster.lines("trials")) + 2)

        self.assertIn("stopped, with its actors", self.cluster.text("job", "stop", "--all"))
        self.assertNotEqual(sweep.wait(TIMEOUT_SECONDS), 0)
        self.assertEqual(self.cluster.jobs("--active"), [])
        usage = {row["queue"]: row for row in self.cluster.records("job", "usage")}
        self.assertGreater(usage["one"]["gpu_hours"] * 3600, 0.1 * (len(self.cluster.lines("trials")) - 2))
        self.assertAlmostEqual(usage["one"]["cost"], usage["one"]["gpu_hours"] * 3600)
        later = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
        self.assertEqual(self.cluster.records("job", "usage", "--since", later), [])
        self.assertEqual(len(self.cluster.records("job", "usage", "--since", "1h", "--until", later)), 2)

    def test_a_wide_job_gets_the_node_that_only_trials_hold(self):
        self.cluster.set_queues("{one: {}, two: {quota: {gpus: 2, cpus: 1}}}")
        self.cluster.wait_for_state(
            self.cluster.submit_script(UNTIL_GO, "--queue", "one", "--gpus", "1"), "running"
        )
        self.cluster.start_node("b", "--cpus", "4", "--gpus", "2")
        self.start_sweep("sleep 0.1", TROUPE_QUEUE="one")
        wait_until(lambda: self.reserved_gpus() == 4)
        self.cluster.run("job", "submit", "--wait", "--queue", "two", "--gpus", "2", "--", "true")

    def test_a_sweep_that_its_queue_cannot_run_is_refused(self):
        self.cluster.set_queues("{small: {limit: {gpus: 0}}}")
        for queue in ("typo", "small"):
            sweep = self.start_sweep("true", "range(0,10,1)", TROUPE_QUEUE=queue)
            self.assertNotEqual(sweep.wait(TIMEOUT_SECONDS), 0)
            self.assertIn(f"queue {queue}", sweep.output())

    def test_the_time_limit_applies_to_each_trial(self):
        self.cluster.set_queues("{default: {max_time_limit: 2s, max_grace_period: 1s, limit: {gpus: 1}}}")
        sweep = self.start_sweep('case "$*" in *x=30*) sleep 600;; *) sleep 0.2;; esac', "range(0,32,1)")
        sweep.wait(TIMEOUT_SECONDS)
        self.assertEqual(len(self.cluster.lines("trials")), 32, sweep.output())
        self.assertIn("the max_time_limit of queue default", sweep.output())

    def test_the_queue_bounds_the_grace_period_and_the_memory(self):
        self.cluster.set_queues(
            "{short: {max_time_limit: 1m}, tight: {limit: {memory: 1GiB}}, usual: {default_memory_per_cpu: 300MiB}}"
        )
        submit = ("job", "submit", "--queue")
        self.assertIn(
            "the grace period must be at most 30s",
            self.cluster.text(*submit, "short", "--grace-period", "7d", "--", "true", status=1),
        )
        self.assertIn("memory must be requested", self.cluster.text(*submit, "tight", "--", "true", status=1))
        self.assertEqual(
            self.cluster.job(self.cluster.submit("--queue", "usual", "--cpus", "2", "--", "true"))[
                "resources"
            ]["memory"],
            600 << 20,
        )

    def test_a_forced_stop_ends_a_grace_period(self):
        number = self.cluster.submit_script(STUBBORN, "--grace-period", "1d")
        self.cluster.wait_for_lines("started")
        self.cluster.start("troupe", "job", "stop", str(number))
        self.cluster.wait_for_state(number, "stopping")
        self.cluster.run("job", "stop", number, "--force")
        self.assert_fields(self.cluster.job(number), state="stopped", status=137)

    def test_a_running_job_is_signaled_requeued_and_updated(self):
        self.cluster.set_queues("{default: {max_time_limit: 1d}, other: {}}")
        number = self.cluster.submit_script(
            f"trap 'echo >> signals' USR1; echo >> started; {UNTIL_GO}", "--time-limit", "1h"
        )
        self.cluster.wait_for_lines("started")
        wait_until(
            lambda: self.cluster.run("job", "signal", number, "--signal", "usr1", status=None).returncode == 0
        )
        self.cluster.wait_for_lines("signals")
        self.cluster.run("job", "requeue", number)
        self.cluster.wait_for_lines("started", 2)
        self.assertIn(
            "at most 1d", self.cluster.text("job", "update", number, "--time-limit", "2d", status=1)
        )
        self.assertIn(
            "only a waiting job", self.cluster.text("job", "update", number, "--to-queue", "other", status=1)
        )
        self.cluster.run("job", "update", number, "--time-limit", "0.1s")
        self.assert_fields(self.cluster.wait_for_state(number, "failed"), attempts=1)
        self.assertEqual(self.cluster.causes(number), ["requeued", "time_limit"])
        self.assertIn(
            "only a running job", self.cluster.text("job", "signal", number, "-s", "TERM", status=1)
        )

    def test_a_waiting_job_changes_its_priority_and_queue(self):
        self.cluster.set_queues("{default: {}, closed: {limit: {cpus: 4}}}")
        self.cluster.submit_script(UNTIL_GO, "--cpus", "4")
        numbers = [
            self.cluster.submit_script(f"echo {name} >> order", "--cpus", "4", "--queue", "closed")
            for name in "ab"
        ]
        self.cluster.run("job", "update", "--queue", "closed", "--to-queue", "default")
        self.cluster.run("job", "update", numbers[1], "--priority", "1")
        self.assertEqual(
            json.loads(self.cluster.run("job", "list", numbers[0], "--json").stdout)["queue"], "default"
        )
        self.cluster.go()
        self.assertEqual(self.cluster.wait_for_lines("order", 2), ["b", "a"])


if __name__ == "__main__":
    unittest.main()
