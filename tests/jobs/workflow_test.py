"""Workflows: which steps run, in which order, and what their failures and gates do."""

import unittest

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, JobCluster, JobsCase
from support.processes import prints
from support.waiting import wait_until

from workflow_case import WorkflowCase, write_workflow

DIAMOND = {
    "join": {"command": "cat left right > both", "inputs": ["left", "right"], "outputs": ["both"]},
    "left": {"command": "head -n 1 source > left", "inputs": ["source"], "outputs": ["left"]},
    "right": {"command": "sh right.sh > right", "inputs": ["source"], "outputs": ["right"]},
}


class Workflows(WorkflowCase):
    def test_only_the_affected_steps_run_again(self):
        self.write("source", "a\nb\n")
        self.write("right.sh", "tail -n 1 source\n")
        write_workflow(self.cluster, DIAMOND)
        self.assert_runs("left", "right", "join")
        self.assert_runs()
        self.write("source", "a\nb\n")
        self.assert_runs()
        self.write("source", "a\nc\n")
        self.assertEqual(set(self.states().values()), {"pending"})
        self.assertIn("because the input source has changed", self.assert_runs("left", "right", "join"))
        self.assertEqual(self.cluster.lines("both"), ["a", "c"])
        self.write("right.sh", "tail -n 1 source | cat\n")
        self.assert_runs("right")
        (self.cluster.work / "left").unlink()
        self.assertIn("left: succeeded: its earlier result was restored", self.assert_runs())
        (self.cluster.work / "left").unlink()
        self.assert_runs("left")
        write_workflow(self.cluster, DIAMOND | {"join": DIAMOND["join"] | {"cpus": 2}})
        self.assert_runs()
        write_workflow(
            self.cluster, DIAMOND | {"join": DIAMOND["join"] | {"command": "cat right left >> both"}}
        )
        self.assert_runs("join")
        self.assertEqual(self.cluster.lines("both"), ["c", "a"])
        self.assertEqual(set(self.states().values()), {"succeeded"})

    def test_a_program_is_an_input_however_its_path_is_spelled(self):
        program = self.cluster.work / "bin/program"
        program.parent.mkdir()
        paths = {
            "plain": "bin/program",
            "absolute": str(program),
            "lr_0.1": f"../{self.cluster.work.name}/bin/program",
        }
        write_workflow(self.cluster, {name: {"command": path} for name, path in paths.items()})
        for version in (1, 2):
            program.write_text(f"#!/bin/sh\necho {version}\n")
            program.chmod(0o755)
            self.assert_runs(*paths)
            self.assert_runs()

    def test_independent_steps_run_in_parallel_with_their_resources_and_variables(self):
        steps = {
            "a": {
                "command": f"{UNTIL_GO}; echo $WHO $CUDA_VISIBLE_DEVICES > a.txt",
                "gpus": 2,
                "outputs": "a.txt",
            },
            "b": {
                "command": "until grep -q a starts; do sleep 0.05; done; touch go; echo $WHO > b",
                "env": {"WHO": "own"},
            },
        }
        write_workflow(self.cluster, steps, env={"WHO": "shared"})
        self.assert_runs("a", "b")
        self.assertEqual(self.cluster.lines("a.txt") + self.cluster.lines("b"), ["shared 0,1", "own"])

    def test_a_failure_skips_only_its_dependents_and_a_retry_keeps_what_the_step_resumes(self):
        command = "mkdir -p state; echo x >> state/tries; echo x >> result; echo no luck; test -e go"
        steps = {
            "flaky": {"command": command, "outputs": ["state", "result"], "resume": ["state"]},
            "next": {"command": "true", "after": "flaky"},
            "other": {"command": "true"},
        }
        write_workflow(self.cluster, steps, untracked=["go"])
        self.assertIn("has never run", self.assert_runs(status=1, command="resume"))
        self.assertIn("| no luck", self.assert_runs("flaky", "other", status=1))
        self.assertEqual(self.states(), {"flaky": "failed", "next": "skipped", "other": "succeeded"})
        self.cluster.go()
        self.assert_runs("flaky", "next", command="resume")
        self.assertEqual(
            (self.cluster.lines("state/tries"), self.cluster.lines("result")), (["x", "x"], ["x"])
        )

    def test_scripts_are_inputs_however_the_command_names_them(self):
        scripts = {
            "quoted": "my s.sh",
            "below": "src/s.sh",
            "absolute": "t.sh",
            "program": "run",
            "nested": "u.sh",
        }
        commands = ['sh "my s.sh"', "cd src && sh s.sh", "sh $PWD/t.sh", "./run", "sh -c 'sh u.sh'"]
        write_workflow(
            self.cluster,
            {name: {"command": command} for name, command in zip(scripts, commands, strict=True)},
        )
        (self.cluster.work / "src").mkdir()
        for version in range(2):
            for path in scripts.values():
                self.write(path, f"#!/bin/sh\necho {version}\n")
                (self.cluster.work / path).chmod(0o755)
            self.assert_runs(*scripts)
        self.assert_runs()

    def test_outputs_that_may_not_match_their_step_are_not_up_to_date(self):
        for name, runs in (("first", 1), ("second", 1), ("first", 0)):
            write_workflow(self.cluster, {name: {"command": f"echo {name} > model", "outputs": "model"}})
            self.assert_runs(*[name] * runs)
            self.assertEqual(self.cluster.lines("model"), [name])
        write_workflow(self.cluster, {"edited": {"command": "echo 2 >> source", "inputs": "source"}})
        for runs in (2, 1):
            self.write("source", "1")
            self.assertIn(
                "the input source changed after the step was submitted", self.assert_runs(*["edited"] * runs)
            )

    def test_a_gate_decides_whether_later_steps_run(self):
        gate = {"file": "result.json", "condition": "eval.loss < base"}
        write_workflow(
            self.cluster, {"improved": {"gate": gate}, "deploy": {"command": "true", "after": ["improved"]}}
        )
        self.write("result.json", '{"eval": {"loss": 2}, "base": 2}')
        self.assertIn("eval.loss (2) < base (2) is false", self.assert_runs())
        self.assertEqual(self.states(), {"improved": "closed", "deploy": "skipped"})
        self.write("result.json", '{"eval": {"loss": null}, "base": 2}')
        self.assertIn("eval.loss must be a number in result.json, got null", self.assert_runs(status=1))
        self.write("result.json", '\ufeff{"eval": {"loss": 1.5}, "base": 2}\r\n')
        self.assert_runs("deploy")
        self.assert_runs()

    def test_problems_with_files_and_queues_fail_the_step(self):
        self.write("mine", "precious")
        steps = {
            "lazy": {"command": "true", "outputs": ["nothing"]},
            "greedy": {"command": "true", "outputs": ["mine"]},
            "hungry": {"command": "true", "inputs": ["absent"], "after": "first"},
            "first": {"command": "true"},
            "piped": {"command": "false | true; true"},
            "lost": {"command": "true", "queue": "nowhere"},
        }
        write_workflow(self.cluster, steps)
        text = self.assert_runs("lazy", "piped", "first", status=1)
        for message in (
            "did not create the output nothing",
            "this workflow has not created it",
            "the input absent does not exist",
            "nowhere",
            "5 failed",
        ):
            self.assertIn(message, text)
        self.assertEqual((self.cluster.work / "mine").read_text(), "precious")

    def test_a_second_command_attaches_and_an_edit_requires_a_stop(self):
        write_workflow(self.cluster, {"slow": {"command": UNTIL_GO}})
        self.cluster.run("workflow", "run", "w.yaml", "--detach")
        self.cluster.wait_for_lines("starts")
        self.assertEqual(self.states(), {"slow": "running"})
        follower = self.cluster.start("troupe", "workflow", "run", "w.yaml")
        self.assertTrue(prints(follower, "already running"))
        write_workflow(self.cluster, {"slow": {"command": "true"}})
        self.assertIn("an earlier version", self.assert_runs(status=1))
        self.assertIn("1 running step", self.cluster.text("workflow", "stop", "w.yaml"))
        self.assertEqual(follower.wait(TIMEOUT_SECONDS), 1)
        self.assertEqual(self.cluster.jobs("--active"), [])
        self.assert_runs("slow")

    def test_invalid_files_are_rejected_with_their_line(self):
        for steps, message in {
            "a: {command: x, after: b}\n b: {command: x, after: a}": "w.yaml:2: the steps form a cycle: a needs b needs a",
            "train: {command: x}\n b: {command: x, after: trian}": 'w.yaml:3: after must name a step, got "trian"; did you mean train?',
            "a: {command: x, outputs: d}\n b: {command: x, outputs: ./d/e}": "w.yaml:3: the output d/e of the step b overlaps the output d",
            "a: {command: x, outputs: .}": "must not contain the workflow's own files",
            "a: {command: x, outputs: ..}": "must not contain the workflow's own files",
            "a: {command: x, inputs: d, outputs: d/e}": "overlaps its input d",
            "a: {command: x, inputs: '*.txt'}": "without patterns",
            "a: {command: x, ouputs: d}": "did you mean outputs?",
            "a: {command: x, cpus: many}": "w.yaml:2: cpus must be a number",
            "a: {gate: {file: f, condition: a => 1}}": "condition must compare",
            "a/b: {command: x}": "the name of a step",
            "- command: x": "steps must map",
        }.items():
            with self.subTest(steps):
                self.write("w.yaml", f"steps:\n {steps}\n")
                self.assertIn(message, self.assert_runs(status=1))


class OwnClusters(JobsCase):
    def test_a_workflow_outlasts_the_time_limit_of_its_queue(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        cluster.set_queues("{short: {default_time_limit: 20s}}")
        write_workflow(cluster, {"long": {"command": UNTIL_GO, "time_limit": "1h"}}, queue="short")
        follower = cluster.start("troupe", "workflow", "run", "w.yaml")
        wait_until(lambda: len(cluster.jobs("--state", "succeeded")) >= 2, cluster.jobs)
        cluster.go()
        self.assertEqual(follower.wait(TIMEOUT_SECONDS), 0, follower.output())
        self.assertEqual(cluster.lines("starts"), ["long"])

    def test_other_terminals_notice_a_temporary_cluster(self):
        cluster = self.enterContext(JobCluster())
        write_workflow(cluster, {"a": {"command": UNTIL_GO}})
        first = cluster.start("troupe", "workflow", "run", "w.yaml")
        wait_until(lambda: cluster.lines("starts"), first.output)
        self.assertEqual(cluster.records("workflow", "status", "w.yaml")[0]["state"], "running")
        for command in ("run", "stop"):
            self.assertIn("running on another cluster", cluster.text("workflow", command, "w.yaml", status=1))
        first.terminate()
        first.wait(TIMEOUT_SECONDS)
        cluster.go()
        cluster.run("workflow", "resume", "w.yaml")

    def test_a_temporary_cluster_is_started(self):
        cluster = self.enterContext(JobCluster())
        write_workflow(cluster, {"a": {"command": "echo 1 > a", "outputs": "a"}})
        for _ in range(2):
            cluster.run("workflow", "run", "w.yaml")
        self.assertEqual(cluster.lines("starts"), ["a"])
        self.assertEqual(cluster.records("workflow", "status", "w.yaml")[0]["state"], "succeeded")

    def test_steps_that_a_temporary_cluster_cannot_fit_fail(self):
        cluster = self.enterContext(JobCluster())
        needs = {
            "one": {"cpus": 100000},
            "two": {"cpus": 100000, "nodes": 2},
            "spread": {"nodes": 2, "launch": "node"},
            "labeled": {"labels": {"a": "b"}},
        }
        write_workflow(cluster, {name: {"command": "true", **keys} for name, keys in needs.items()})
        output = cluster.text("workflow", "run", "w.yaml", status=1)
        for name in needs:
            self.assertIn(f"{name}: failed: ", output)
        self.assertIn("the largest node has cpu ", output)


if __name__ == "__main__":
    unittest.main()
