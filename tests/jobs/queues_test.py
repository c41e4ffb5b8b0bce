"""Queues, priorities, preemption, backfilling and drains."""

import json
import tempfile
import unittest
from pathlib import Path

from support.jobs import job, submit
from support.processes import troupe
from support.waiting import wait_until


def queue(name: str) -> dict[str, object]:
    return next(
        view
        for view in map(json.loads, troupe("queue", "list", "--json").output.splitlines())
        if view["queue"] == name
    )


class Queues(unittest.TestCase):
    def test_a_preempted_training_produces_the_same_model(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            digits = ("digits", "--steps", "1500", "--save")
            alone = submit("--cpus", "3", "--", *digits, f"{directory}/alone")
            troupe("job", "wait", alone)
            state = Path(directory, "state")
            preempted = submit(
                "--cpus",
                "3",
                "--preemptible",
                "--",
                *digits,
                f"{directory}/preempted",
                "--checkpoint",
                str(state),
            )
            wait_until(lambda: "step" in troupe("job", "logs", preempted).output)
            urgent = submit("--cpus", "3", "--priority", "1", "--", "sh", "-c", f"ls {state}/names/steps/*")
            troupe("job", "wait", urgent)
            troupe("job", "wait", preempted)
            self.assertIn(
                "training was preempted after", troupe("job", "logs", preempted, "-n", "1000").output
            )
            self.assertEqual(Path(directory, "alone").read_bytes(), Path(directory, "preempted").read_bytes())
            self.assertEqual(job(preempted)["attempts"], 1)

    def test_a_job_that_ignores_its_grace_period_is_requeued(self) -> None:
        stubborn = submit(
            "--cpus",
            "4",
            "--preemptible",
            "--grace-period",
            "1s",
            "--",
            "sh",
            "-c",
            "trap '' TERM; while :; do sleep 0.1; done",
        )
        wait_until(lambda: job(stubborn)["state"] == "running")
        troupe("job", "wait", submit("--cpus", "4", "--priority", "1", "--", "true"))
        wait_until(lambda: job(stubborn)["state"] == "running")
        self.assertEqual(job(stubborn)["attempts"], 1)
        troupe("job", "stop", stubborn)

    def test_higher_priorities_run_first_and_waiting_has_a_reason(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            first = submit(
                "--cpus",
                "4",
                "--workdir",
                directory,
                "--",
                "sh",
                "-c",
                "until [ -e go ]; do sleep 0.05; done",
            )
            wait_until(lambda: job(first)["state"] == "running")
            write = ("--cpus", "4", "--workdir", directory, "--", "sh", "-c")
            low = submit("--priority", "1", *write, "echo low >> order")
            high = submit("--priority", "2", *write, "echo high >> order")
            self.assertIn("cpu 4", troupe("queue", "list").output)
            self.assertIn("cpu 4", troupe("job", "list").output)
            Path(directory, "go").touch()
            troupe("job", "wait", low)
            troupe("job", "wait", high)
            self.assertEqual(Path(directory, "order").read_text(), "high\nlow\n")

    def test_a_short_job_is_backfilled_before_a_large_one(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            first = submit(
                "--cpus",
                "3",
                "--estimate",
                "1h",
                "--workdir",
                directory,
                "--",
                "sh",
                "-c",
                "until [ -e go ]; do sleep 0.05; done",
            )
            wait_until(lambda: job(first)["state"] == "running")
            large = submit("--cpus", "4", "--", "true")
            troupe("job", "wait", submit("--estimate", "1m", "--", "true"))
            self.assertEqual(job(large)["state"], "waiting")
            Path(directory, "go").touch()
            troupe("job", "wait", large)

    def test_the_queue_file_is_applied_and_its_errors_are_reported(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory, "queues.yaml")
            file.write_text("queues:\n  a: {weight: 2, limit: {cpus: 1}}\n  b:\n    queues: {c: {}}\n")
            troupe("queue", "set", str(file))
            self.assertEqual((queue("a")["weight"], queue("c")["parent"]), (2, "b"))
            self.assertIn(
                "nowhere", troupe("job", "submit", "--queue", "nowhere", "--", "true", status=1).output
            )
            self.assertIn(
                "exceeds the limit of queue",
                troupe("job", "submit", "--queue", "a", "--cpus", "2", "--", "true", status=1).output,
            )
            troupe("job", "wait", submit("--queue", "c", "--", "true"))
            file.write_text("queues:\n  a:\n    wieght: 2\n")
            self.assertIn(
                "queues.yaml:3: unknown key wieght", troupe("queue", "set", str(file), status=1).output
            )
            file.write_text("queues: {}\n")
            troupe("queue", "set", str(file))

    def test_a_drain_empties_the_node_and_its_jobs_resume_later(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            number = submit(
                "--workdir",
                directory,
                "--",
                "sh",
                "-c",
                "trap 'echo saved > state; exit 1' TERM; [ -e state ] || { touch runs; sleep 1000 & wait; }",
            )
            wait_until(Path(directory, "runs").exists)
            node = str(job(number)["node"])
            self.assertIn("empty", troupe("drain", node, "--in", "20s").output)
            self.assertTrue(Path(directory, "state").exists())
            troupe("drain", node, "--undo")
            troupe("job", "wait", number)


if __name__ == "__main__":
    unittest.main()
