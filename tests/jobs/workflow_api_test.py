"""The C++ API of workflows, which workflow_probe calls."""

import json
import subprocess
import unittest
from pathlib import Path

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, JobCluster, JobsCase, SharedClusterCase
from support.waiting import wait_until


def probe(cluster, action, *arguments, file="w.yaml", status=0, launcher=()):
    command = [*launcher, "workflow_probe", action, file, *arguments]
    done = subprocess.run(
        command, capture_output=True, env=cluster.env, cwd=cluster.work, timeout=TIMEOUT_SECONDS
    )
    assert done.returncode == status, done
    return done.stdout.decode(errors="replace")


def states_in(output):
    return [tuple(line.split()[1:3]) for line in output.splitlines() if line.startswith("report ")]


class OnACluster(SharedClusterCase):
    def run_gated(self, loss, status=0):
        probe(self.cluster, "gated", loss)
        return probe(self.cluster, "run", status=status)

    def test_a_gate_decides_and_finished_steps_are_shared_with_the_command(self):
        self.assertEqual(
            states_in(self.run_gated("9")),
            [("train", "succeeded"), ("good", "closed"), ("deploy", "skipped")],
        )
        output = self.run_gated("1")
        self.assertEqual(
            states_in(output), [("train", "succeeded"), ("good", "succeeded"), ("deploy", "succeeded")]
        )
        self.assertIn(
            f"report train succeeded job=1 log={self.cluster.work}/.troupe-workflow/w.yaml/logs/train.log",
            output,
        )
        self.run_gated("1")
        self.cluster.run("workflow", "run", "w.yaml")
        self.assertEqual(self.cluster.lines("starts"), ["train", "train", "deploy"])

    def test_a_failed_step_throws_with_all_reports(self):
        output = self.run_gated("1/0", status=1)
        self.assertEqual(states_in(output), [("train", "failed"), ("good", "skipped"), ("deploy", "skipped")])
        self.assertRegex(
            output, r"WorkflowFailed: the step train has failed: job \d+ failed(.|\n)*division by"
        )

    def test_the_result_describes_the_run_even_if_it_changes_its_inputs_and_its_file(self):
        steps = {
            "a": {"command": "true", "inputs": "in"},
            "clean": {"command": "rm in; echo [ > w.yaml", "after": "a"},
        }
        (self.cluster.work / "in").touch()
        (self.cluster.work / "w.yaml").write_text(json.dumps({"steps": steps}))
        self.assertEqual(states_in(probe(self.cluster, "run")), [("a", "succeeded"), ("clean", "succeeded")])
        self.assertIn("exception: invalid argument: w.yaml", probe(self.cluster, "status", status=1))
        probe(self.cluster, "stop")

    def test_parameters_items_targets_and_force(self):
        probe(self.cluster, "extras")
        for _ in range(2):
            self.assertEqual(
                states_in(probe(self.cluster, "request", "2")),
                [(name, "succeeded") for name in ("fit@a", "fit@b", "fit")],
            )
        self.assertCountEqual(self.cluster.lines("starts"), ["a2", "b2", "a2"])

    def test_a_step_cannot_run_its_own_workflow(self):
        probe(self.cluster, "shell", "workflow_probe run w.yaml")
        self.assertIn("cannot run its own workflow", probe(self.cluster, "run", status=1))

    def test_a_program_may_ignore_sigchld(self):
        probe(self.cluster, "shell", "true")
        output = probe(self.cluster, "run", launcher=("env", "--ignore-signal=CHLD"))
        self.assertEqual(states_in(output), [("a", "succeeded")])

    def test_text_reaches_the_step_unchanged(self):
        for text in ("", "~", "007", "a: \"b\" 'c' #d \\n $HOME %j\n\t\r\x01\x7f\x85\u2028\ufeff é 😀 "):
            probe(self.cluster, "text", text)
            probe(self.cluster, "run")
            self.assertEqual(
                [(self.cluster.work / name).read_bytes() for name in ("argument", "variable")],
                [text.encode()] * 2,
            )

    def test_a_submitted_workflow_can_be_stopped_and_continued(self):
        probe(self.cluster, "shell", f"echo a >> starts; {UNTIL_GO}", file="-w.yaml")
        probe(self.cluster, "submit", file="-w.yaml")
        wait_until(lambda: self.cluster.lines("starts"), self.cluster.jobs)
        self.assertEqual(states_in(probe(self.cluster, "status", file="-w.yaml")), [("a", "running")])
        probe(self.cluster, "stop", file="-w.yaml")
        self.assertEqual(self.cluster.jobs("--state", "running"), [])
        self.assertEqual(states_in(probe(self.cluster, "status", file="-w.yaml")), [("a", "pending")])
        self.cluster.go()
        self.assertEqual(states_in(probe(self.cluster, "run", file="-w.yaml")), [("a", "succeeded")])

    def test_all_job_settings_are_written_and_accepted(self):
        probe(self.cluster, "settings", "1GiB")
        expected = (
            "cpus: 0.5",
            "gpus: 1",
            'memory: "1GiB"',
            'resources: {"license": 2}',
            "nodes: 1",
            'launch: "gpu"',
            'node: "a"',
            'labels: {"zone": "1"}',
            'queue: "default"',
            "priority: -3",
            "retries: 4",
            "estimate: 120s",
            "time_limit: 3600s",
            "grace_period: 0s",
            "preemptible: true",
        )
        self.assertEqual(tuple(line.strip() for line in self.cluster.lines("w.yaml")[4:]), expected)
        self.assertEqual(states_in(probe(self.cluster, "status")), [("all", "pending")])
        probe(self.cluster, "settings", "plenty")
        self.assertRegex(probe(self.cluster, "run", status=1), "WorkflowFailed: .*w.yaml:7: memory.*plenty")

    def test_invalid_definitions_write_nothing(self):
        for arguments, message in (
            (("after", "b"), 'after must name a step, got "b"'),
            (("after", "a"), "cycle"),
            (("shell", ""), "got neither"),
            (("twice",), "twice"),
            (("text", b"\xff"), "must be UTF-8"),
            (("run",), "cannot read the workflow file"),
        ):
            self.assertIn(message, probe(self.cluster, *arguments, status=1))
            self.assertFalse((self.cluster.work / "w.yaml").exists())

    def test_a_handwritten_file_runs_but_is_not_replaced(self):
        (self.cluster.work / "w.yaml").write_text("steps: {mine: {command: 'true'}}\n")
        self.assertIn("save() has not written it", probe(self.cluster, "shell", "true", status=1))
        self.assertEqual(states_in(probe(self.cluster, "run")), [("mine", "succeeded")])


class WithoutACluster(JobsCase):
    def test_the_program_in_the_guide_runs(self):
        cluster = self.enterContext(JobCluster())
        done = subprocess.run(
            ["snippet_workflow"],
            capture_output=True,
            text=True,
            env=cluster.env,
            cwd=cluster.work,
            timeout=TIMEOUT_SECONDS,
            check=True,
        )
        self.assertEqual(
            done.stdout.splitlines()[-3:], ["prepare succeeded", "split_10 succeeded", "split_20 succeeded"]
        )
        self.assertEqual(len(list(cluster.work.glob("splits/parts_*"))), 15)
        probe(cluster, "stop", file="splits/workflow.yaml")

    def test_the_cluster_of_a_runtime_is_temporary(self):
        cluster = self.enterContext(JobCluster())
        probe(cluster, "shell", f"echo a >> starts; {UNTIL_GO}")
        command = ["workflow_probe", "submit_in_runtime", "w.yaml"]
        with subprocess.Popen(
            command, env=cluster.env, cwd=cluster.work, stdin=subprocess.PIPE, stderr=subprocess.PIPE
        ) as program:
            wait_until(lambda: cluster.lines("starts"), lambda: "the start of the step")
            self.assertIn(b"is interrupted when that ends", program.communicate(timeout=TIMEOUT_SECONDS)[1])
        cluster.go()
        self.assertEqual(states_in(probe(cluster, "run")), [("a", "succeeded")])

    def test_the_temporary_cluster_ends_with_a_killed_program(self):
        cluster = self.enterContext(JobCluster())
        probe(cluster, "shell", f"echo $$ > step; {UNTIL_GO}")
        with subprocess.Popen(
            ["env", "--ignore-signal=TERM", "workflow_probe", "run", "w.yaml"],
            env=cluster.env | {"TMPDIR": str(cluster.directory)},
            cwd=cluster.work,
        ) as program:
            try:
                wait_until(lambda: cluster.lines("step"), lambda: "the start of the step")
            finally:
                program.kill()
        wait_until(
            lambda: not Path("/proc", cluster.lines("step")[0]).exists(), lambda: "the end of the step"
        )
        self.assertIn("requires a running cluster", probe(cluster, "submit", status=1))


if __name__ == "__main__":
    unittest.main()
