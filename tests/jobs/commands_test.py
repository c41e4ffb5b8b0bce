"""Arrays, dependencies, holds, listings and accounting."""

import json
import unittest

from support.job_cluster import UNTIL_GO, SharedClusterCase
from support.waiting import wait_until

OLD_KEYS = [
    "job",
    "name",
    "state",
    "node",
    "command",
    "status",
    "attempts",
    "submitted",
    "began",
    "ended",
    "note",
]
NEW_KEYS = [
    "user",
    "queue",
    "cpus",
    "gpus",
    "nodes",
    "held",
    "wait_reason",
    "restarts",
    "array",
    "array_index",
    "time_limit",
    "estimate",
    "kind",
]


class Commands(SharedClusterCase):
    nodes = {"a": ("--cpus", "4", "--gpus", "2", "--resource", "tpu=2")}

    def states(self, *jobs):
        return [job["state"] for job in self.cluster.jobs(*jobs)]

    def let_the_scheduler_run(self):
        """A job that was submitted earlier and could start has started when this returns."""
        self.cluster.run("job", "submit", "--wait", "--cpus", "0.1", "--", "true")


class Arrays(Commands):
    def test_each_job_has_its_index(self):
        for spec, indexes in (("0-3", [0, 1, 2, 3]), ("1,3,5", [1, 3, 5]), ("0-10:5", [0, 5, 10])):
            script = "echo $TROUPE_ARRAY_JOB $TROUPE_ARRAY_INDEX $TROUPE_JOB"
            (reply,) = map(
                json.loads,
                self.cluster.run(
                    "job", "submit", "--json", "--array", spec, "--", "sh", "-c", script
                ).stdout.splitlines(),
            )
            array = reply["job"]
            self.assertEqual(reply["jobs"], [array + 1, array + len(indexes)])
            self.cluster.run("job", "wait", array)
            expected = [(number, array, index) for number, index in enumerate(indexes, array + 1)]
            self.assertEqual(
                [(job["job"], job["array"], job["array_index"]) for job in self.cluster.jobs(array)], expected
            )
            self.assertEqual(
                self.cluster.logs(f"{array}_{indexes[-1]}"),
                f"{array} {indexes[-1]} {array + len(indexes)}\n".encode(),
            )
            self.assertIn("succeeded", self.cluster.text("job", "status", array))

    def test_the_limit_caps_the_running_jobs(self):
        array = self.cluster.submit_script(
            f"echo >> started; {UNTIL_GO}", "--array", "0-4%2", "--cpus", "0.1"
        )
        self.cluster.wait_for_lines("started", 2)
        self.let_the_scheduler_run()
        self.assertEqual(self.states(array), ["running"] * 2 + ["waiting"] * 3)
        self.cluster.run("job", "stop", f"{array}_0")
        self.cluster.wait_for_lines("started", 3)
        self.assertEqual(self.states(array), ["stopped"] + ["running"] * 2 + ["waiting"] * 2)
        self.cluster.run("job", "stop", array)
        self.assertEqual(self.states(array), ["stopped"] * 5)

    def test_one_failure_fails_the_wait_but_no_other_job(self):
        array = self.cluster.submit_script("exit $TROUPE_ARRAY_INDEX", "--array", "0,5")
        self.cluster.run("job", "wait", array, status=5)
        self.assertEqual(self.states(array), ["succeeded", "failed"])

    def test_invalid_arrays_are_refused(self):
        for spec in ("5-1", "a", "0-9:0", "0-50000"):
            done = self.cluster.run("job", "submit", "--hold", "--array", spec, "--", "true", status=None)
            self.assertIn(done.returncode, (1, 2), spec)
            self.assertIn(b"array", done.stderr)


class Dependencies(Commands):
    def test_a_job_waits_for_all_of_its_dependencies(self):
        single = self.cluster.submit_script("echo single >> order")
        array = self.cluster.submit_script(f"{UNTIL_GO}; echo array >> order", "--array", "0-1")
        last = self.cluster.submit_script("echo last >> order", "--after", single, "--after", array)
        self.cluster.run("job", "wait", single)
        self.let_the_scheduler_run()
        self.assertEqual(self.states(last), ["waiting"])
        self.assertIn(str(array), self.cluster.job(last)["note"])
        self.cluster.go()
        self.cluster.run("job", "wait", last)
        self.assertEqual(self.cluster.lines("order"), ["single", "array", "array", "last"])

    def test_a_failure_propagates_without_running_anything(self):
        first = self.cluster.submit_script(f"{UNTIL_GO}; exit 1")
        second = self.cluster.submit("--after", first, "--", "true")
        third = self.cluster.submit("--after", second, "--", "true")
        self.cluster.go()
        for number, dependency in ((second, first), (third, second)):
            job = self.cluster.wait_for_state(number, "failed")
            self.assert_fields(job, status=None, history=[])
            self.assertIn(str(dependency), job["note"])

    def test_an_unknown_dependency_is_refused(self):
        self.assertIn("99999", self.cluster.text("job", "submit", "--after", "99999", "--", "true", status=1))

    def test_a_held_job_waits_for_its_release(self):
        held = self.cluster.submit("--hold", "--", "true")
        blocker = self.cluster.submit_script(UNTIL_GO, "--cpus", "4")
        queued = self.cluster.submit("--name", "later", "--", "true")
        self.cluster.run("job", "hold", "--name", "later")
        self.cluster.go()
        self.cluster.run("job", "wait", blocker)
        self.let_the_scheduler_run()
        for job in self.cluster.jobs(held, queued):
            self.assert_fields(job, state="waiting", held=True)
        self.cluster.run("job", "release", held)
        self.cluster.run("job", "wait", held)
        self.assertEqual(self.states(queued), ["waiting"])
        self.cluster.run("job", "release", "--all")
        self.cluster.run("job", "wait", queued)

    def test_a_custom_resource_is_reserved(self):
        first = self.cluster.submit_script(UNTIL_GO, "--resource", "tpu=2")
        self.cluster.wait_for_state(first, "running")
        second = self.cluster.submit("--resource", "tpu=1", "--", "true")
        self.assertIn("tpu", self.cluster.job(second)["note"])
        self.cluster.go()
        self.cluster.run("job", "wait", first, second)


class Listings(Commands):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.set_queues("{nlp: {}, vision: {}}")

    def test_the_list_has_the_documented_fields(self):
        options = ("--name", "train", "--queue", "nlp", "--gpus", "2", "--estimate", "1h")
        number = self.cluster.submit(*options, "--", "sleep", "1000", TROUPE_USER="ada@lab")
        self.cluster.wait_for_state(number, "running")
        (job,) = self.cluster.jobs(f"job:{number}")
        self.assertEqual(list(job), OLD_KEYS + NEW_KEYS)
        self.assert_fields(
            job,
            name="train",
            command=["sleep", "1000"],
            status=None,
            node="a",
            nodes=["a"],
            user="ada@lab",
            queue="nlp",
        )
        self.assert_fields(
            job,
            cpus=1,
            gpus=2,
            held=False,
            restarts=0,
            array=None,
            array_index=None,
            time_limit=None,
            estimate=3600,
        )
        header, row = self.cluster.text("job", "ls", number).splitlines()
        self.assertEqual(header.split(), "JOB NAME STATE NODE TIME SUBMITTED USER QUEUE GPUS NOTE".split())
        self.assertRegex(row, r"train +running +a .* ada\S* +nlp +2 ")
        self.assertLessEqual(set(job), set(self.cluster.job(number)))
        self.assertEqual(self.cluster.causes(number), [None])
        self.assertIn("nlp", self.cluster.text("job", "describe", number))
        self.assertIn("99999", self.cluster.text("job", "status", "99999", status=1))

    def test_filters_select_what_is_listed_and_stopped(self):
        def submit(user, name, queue, *options):
            arguments = ("--name", name, "--queue", queue, "--cpus", "0.1", *options, "--", "sleep", "1000")
            return self.cluster.submit(*arguments, TROUPE_USER=f"{user}@lab")

        def active(*filters):
            return [job["job"] for job in self.cluster.jobs("--active", *filters)]

        first = submit("bob", "fit", "nlp")
        second = submit("bob", "eval", "nlp", "--hold")
        third = submit("eve", "fit", "vision", "--hold")
        fourth = submit("eve", "plot", "nlp", "--hold")
        fifth = submit("kim", "plot", "nlp", "--hold")
        self.cluster.wait_for_state(first, "running")
        self.assertEqual(active("--user", "bob"), [first, second])
        self.assertEqual(active("--name", "fit"), [first, third])
        self.assertEqual(active("--queue", "vision"), [third])
        self.assertEqual(active("--node", "a"), [first])
        self.assertEqual([job["job"] for job in self.cluster.jobs("--state", "running")], [first])

        self.cluster.run("job", "stop", status=2)
        self.cluster.run("job", "stop", "--user", "bob", "--name", "fit", TROUPE_USER="operator@lab")
        self.assertEqual(active(), [second, third, fourth, fifth])
        self.assertIn("operator", self.cluster.job(first)["note"])
        self.cluster.run("job", "cancel", "--queue", "vision")
        self.cluster.run("job", "stop", "--user", "eve@lab")
        self.assertEqual(active(), [second, fifth])
        self.cluster.run("job", "stop", "--all")
        self.assertEqual(self.states(first, second, third, fourth, fifth), ["stopped"] * 5)

    def test_usage_is_counted_by_user_and_queue(self):
        for queue, gpus in (("nlp", "2"), ("vision", "0")):
            self.cluster.run(
                "job",
                "submit",
                "--wait",
                "--queue",
                queue,
                "--gpus",
                gpus,
                "--",
                "sleep",
                "0.3",
                TROUPE_USER="lin@lab",
            )
        usage = {
            row["queue"]: row for row in self.cluster.records("job", "usage") if row["user"] == "lin@lab"
        }
        self.assert_fields(usage["vision"], attempts=1, gpu_hours=0)
        self.assertGreater(usage["nlp"]["cpu_hours"], 0)
        self.assertAlmostEqual(usage["nlp"]["gpu_hours"] / usage["nlp"]["cpu_hours"], 2, places=1)
        (total,) = [
            row for row in self.cluster.records("job", "usage", "--by", "user") if row["user"] == "lin@lab"
        ]
        self.assertEqual(total["attempts"], 2)
        self.assertIn("vision", self.cluster.text("job", "usage", "--by", "queue"))

    def test_status_and_metrics_count_running_jobs(self):
        for _ in range(2):
            self.cluster.wait_for_state(self.cluster.submit("--", "sleep", "1000"), "running")
        self.assertIn("jobs 2 running", self.cluster.text("status"))
        wait_until(
            lambda: "\ntroupe_jobs_running 2\n" in self.cluster.fetch("/metrics"),
            "the metric to count two jobs",
        )


if __name__ == "__main__":
    unittest.main()
