"""Workflows: parameters, foreach, targets, --force and --adopt."""

import json
import os
import signal
import unittest

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, JobCluster, JobsCase
from support.processes import prints, processes_with, read_process_file, send

from workflow_case import WorkflowCase, write_workflow

CHAIN = {
    "a": {"command": "echo a > a.txt", "outputs": "a.txt"},
    "b": {"command": "cp a.txt b.txt", "inputs": "a.txt", "outputs": "b.txt"},
    "c": {"command": "true", "after": "b"},
}
FAN_OUT = {
    "plan": {"command": "cp wanted plan.json", "outputs": "plan.json"},
    "fit": {
        "foreach": {"from": "plan.json"},
        "command": 'echo "$item" > "models/$item"',
        "outputs": "models/$item",
    },
    "score": {
        "foreach": {"files": "models/*"},
        "command": 'cp "$item" "scores/$item_stem"',
        "outputs": "scores/${item_stem}",
    },
    "join": {"command": "ls scores > all", "inputs": "scores", "outputs": "all"},
}


class Parameters(WorkflowCase):
    def test_values_reach_commands_paths_gates_and_settings_as_text(self):
        self.write(
            "w.yaml",
            """
parameters: {text: plain, name: first, cpus: 1, limit: 5, list: [a, b], unused: 0}
steps:
  shell: {command: 'printf "%s|%s|%s" "$text" "$list" "$(env | grep -c ^unused=)" > out/$name || true', outputs: [out/$name], cpus: $cpus}
  words: {command: [sh, -c, 'printf "%s|" "$@" > words', sh, "${text}!", $list], outputs: [words]}
  gate: {gate: {file: n.json, condition: n < $limit}}
""",
        )
        self.write("n.json", '{"n": 3, "other": NaN}')
        text = "a \"b\" 'c' $(touch injected) $unused; *"
        self.assert_runs(
            options=[
                "--set",
                f"text={text}",
                "--set",
                "name=second",
                "--set",
                "list=1,2,3",
                "--set",
                "limit=2",
            ]
        )
        self.assertEqual(self.path("out/second").read_text(), f"{text}|1 2 3|0")
        self.assertEqual(self.path("words").read_text(), f"{text}!|1|2|3|")
        self.assertFalse(self.path("injected").exists())
        self.assertEqual(self.states(), {"shell": "succeeded", "words": "succeeded", "gate": "closed"})
        self.assertEqual(
            self.states("--set", "name=first", "--set", "limit=4"),
            {"shell": "pending", "words": "succeeded", "gate": "succeeded"},
        )

    def test_only_the_steps_that_name_a_parameter_depend_on_it_and_resume_keeps_it(self):
        self.write("s.sh", "echo $rate > rate; [ -e go ]\n")
        self.define(
            {"uses": {"command": "sh s.sh", "outputs": "rate"}, "other": {"command": "true"}},
            parameters={"rate": 1},
        )
        self.assert_runs("uses", "other", options=["--set", "rate=2"], status=1)
        self.cluster.go()
        self.assert_runs("uses", command="resume")
        self.assertEqual(self.cluster.lines("rate"), ["2"])
        self.assertIn("the parameter rate has changed", self.assert_runs("uses"))

    def test_a_second_command_never_takes_the_result_of_other_values(self):
        self.define(
            {"a": {"command": f"{UNTIL_GO}; echo $RATE > rate", "outputs": "rate"}}, parameters={"n": 1}
        )
        self.cluster.run("workflow", "run", "w.yaml", "--detach", RATE="1")
        self.assertIn(
            "other parameters or steps",
            self.cluster.text("workflow", "run", "w.yaml", "--set", "n=2", status=1),
        )
        follower = self.cluster.start("troupe", "workflow", "run", "w.yaml", RATE="2")
        self.assertTrue(prints(follower, "already running"))
        self.cluster.go()
        self.assertEqual(follower.wait(TIMEOUT_SECONDS), 0, follower.output())
        self.assertEqual(self.cluster.lines("rate"), ["2"])

    def test_mistakes_are_rejected(self):
        for text, options, message in (
            ("parameters: {rate: 1}\nsteps: {a: {command: x}}", ["--set", "rat=1"], "did you mean rate?"),
            ("parameters: {rate: }\nsteps: {a: {command: x}}", [], "requires --set rate=VALUE"),
            ("parameters: {a-b: 1}\nsteps: {a: {command: x}}", [], "the name of a parameter"),
            ("steps: {train: {command: x}}", ["trian"], "did you mean train?"),
            ("steps: {a: {command: x}}", ["--force", "b"], '--force: expected a step of w.yaml, got "b"'),
            ("steps: {a: {command: x, outputs: $name}}", [], "variables other than parameters"),
            ("steps: {a: {command: x, foreach: [1, 1]}}", [], 'has the item "1" twice'),
            ("steps: {a: {command: x, foreach: [1], outputs: o}}", [], "each output must contain $item"),
            ("steps: {a: {command: x, foreach: '*.csv'}}", [], "{files: PATTERN}"),
            ("steps: {a: {command: x, foreach: $none}}", [], "is not under `parameters`"),
            (
                "steps: {a: {command: x, foreach: [../../x], outputs: out/$item}}",
                [],
                "must be inside the directory out",
            ),
            (
                "steps: {a: {command: [python3, -B, -c, 'print($item)'], foreach: [1]}}",
                [],
                "into the code for python3",
            ),
            (
                "steps: {a: {command: [env, perl, -ne, 'print $item'], foreach: [1]}}",
                [],
                "into the code for perl",
            ),
            (
                "steps: {a: {command: [wrapper, sh, -c, 'echo $item'], foreach: [1]}}",
                [],
                "into the code for sh",
            ),
            (
                "steps: {a: {command: 'x ${item.b}', foreach: [{a: 1}]}}",
                [],
                "has no valid value for ${item.b}",
            ),
            (
                "steps: {a: {command: [python3, -c, 'print(${item.a})'], foreach: [{a: 1}]}}",
                [],
                "into the code for python3",
            ),
            ("steps: {a: {command: x, matrix: {a: 1}}}", [], "a must be a list or a parameter"),
            ("steps: {a: {command: x, matrix: {a: [1]}, foreach: [1]}}", [], "cannot be combined"),
            (
                f"steps: {{a: {{command: x, matrix: {dict.fromkeys('abc', list(range(30)))}}}}}",
                [],
                "at most 10000 combinations",
            ),
            ("steps: {a: {command: x, outputs: o, resume: [p]}}", [], "a list of the step's outputs"),
            (f"steps: {{a: {{command: x, foreach: {list(range(10_001))}}}}}", [], "at most 10000 items"),
        ):
            with self.subTest(text[:80]):
                self.write("w.yaml", text)
                self.assertIn(message, self.assert_runs(options=options, status=1))
        self.assertIn("expected NAME=VALUE", self.assert_runs(options=["--set", "rate"], status=2))


class Foreach(WorkflowCase):
    def test_items_come_from_the_results_of_earlier_steps(self):
        self.define(FAN_OUT)
        self.write("wanted", '["a b", 2]')
        self.assert_runs("plan", "fit@a b", "fit@2", "score@models/a b", "score@models/2", "join")
        self.assertEqual(list(self.states().values()), ["succeeded"] * 8)
        self.write("wanted", '[2, "c"]')
        self.assertIn(
            "no step produces scores/a b any longer",
            self.assert_runs("plan", "fit@c", "score@models/c", "join"),
        )
        self.assertEqual(
            (self.cluster.lines("all"), sorted(os.listdir(self.path("models")))), (["2", "c"], ["2", "c"])
        )
        self.write("wanted", '["a b", 2]')
        self.assert_runs()
        self.assertEqual(self.cluster.lines("all"), ["2", "a b"])
        self.write("wanted", "[]")
        self.assertIn("has no items", self.assert_runs("plan", "join"))
        self.write("wanted", "[[1]]")
        self.assertIn("must be strings or numbers", self.assert_runs("plan", status=1))

    def test_items_may_be_records(self):
        step = {
            "command": 'echo "${item.net.width}" > "models/${item.name}"',
            "outputs": "models/${item.name}",
        }
        records = [
            {"name": "small", "net": {"width": 16}},
            {"name": "large", "net": {"width": "$(touch injected)"}},
        ]
        self.define({"fit": step | {"foreach": records}})
        self.assert_runs("fit@small", "fit@large")
        self.assertEqual(
            self.cluster.lines("models/small") + self.cluster.lines("models/large"),
            ["16", "$(touch injected)"],
        )
        records[1]["net"]["width"] = 64
        self.define({"fit": step | {"foreach": "$models"}}, parameters={"models": records})
        self.assert_runs("fit@large")
        self.write("models.json", json.dumps(records))
        self.define({"fit": step | {"foreach": {"from": "models.json"}}})
        self.assert_runs()
        self.define(
            {
                "get": {
                    "foreach": {"uk": {"url": "a"}, "us": {"url": "b"}},
                    "command": "echo ${item.url} > $key.txt",
                    "outputs": "${key}.txt",
                }
            }
        )
        self.assert_runs("get@uk", "get@us")
        self.assertEqual(self.cluster.lines("us.txt"), ["b"])

    def test_a_matrix_has_a_step_for_each_combination(self):
        fit = {
            "matrix": {"model": [{"kind": "cnn", "depth": 2}, {"kind": "mlp", "depth": 3}], "seed": "$seeds"}
        }
        fit |= {"command": "echo ${item.model.depth} ${item.seed} > out/$key", "outputs": "out/$key"}
        self.define(
            {"join": {"command": "cat out/* > all", "outputs": "all"}, "fit": fit},
            parameters={"seeds": [1, 2]},
        )
        self.assert_runs("fit@cnn-2-1", "fit@cnn-2-2", "fit@mlp-3-1", "fit@mlp-3-2", "join")
        self.assert_runs("fit@cnn-2-3", "fit@mlp-3-3", "join", options=["--set", "seeds=2,3"])
        self.assertEqual(self.cluster.lines("all"), ["2 2", "2 3", "3 2", "3 3"])

    def test_an_item_is_never_read_as_code(self):
        name = "$(touch injected).csv"
        self.write(f"data/{name}", "rows\n")
        self.write("s.py", "")
        self.write(
            "w.yaml",
            """
steps:
  copy: {foreach: {files: data/*.csv}, command: [bash, -euo, pipefail, -c, 'cp "$item" "$item.copy"'], outputs: [$item.copy]}
  script: {foreach: [1], command: [python3, s.py, -c, $item]}
""",
        )
        self.assert_runs()
        self.assertEqual(self.cluster.lines(f"data/{name}.copy"), ["rows"])
        self.assertFalse(self.path("injected").exists())

    def test_readers_wait_for_items_with_slashes(self):
        for directory, source in (("one", {"files": "one/*.csv"}), ("two", {"from": "list"})):
            self.write(f"{directory}/a.csv", "rows\n")
            self.write("list", f"{directory}/a.csv\n")
            self.define(
                {
                    "declared": {"command": "true", "inputs": f"{directory}/a.csv.gz"},
                    "pattern": {"command": f"cat {directory}/*.gz"},
                    "pack": {"foreach": source, "command": 'cp "$item" "$item.gz"', "outputs": "$item.gz"},
                }
            )
            self.assert_runs("declared", "pattern", f"pack@{directory}/a.csv")

    def test_a_new_controller_adopts_the_jobs_of_items(self):
        self.define(
            FAN_OUT | {"fit": FAN_OUT["fit"] | {"command": f"{UNTIL_GO}; {FAN_OUT['fit']['command']}"}}
        )
        self.write("wanted", "[1, 2]")
        self.cluster.run("workflow", "run", "w.yaml", "--detach")
        self.cluster.wait_for_lines("starts", 3)
        self.assertEqual(self.states()["fit@1"], "running")
        send(
            [
                pid
                for pid in processes_with("TEST_CLUSTER", self.cluster.directory)
                if b"--control-workflow\0" in read_process_file(pid, "cmdline")
            ],
            signal.SIGKILL,
        )
        self.cluster.go()
        self.cluster.run("workflow", "run", "w.yaml")
        self.assertCountEqual(
            self.cluster.lines("starts"),
            ["plan", "fit@1", "fit@2", "score@models/1", "score@models/2", "join"],
        )

    def test_each_item_has_its_own_gate_and_can_be_a_target(self):
        steps = {
            "fit": {
                "foreach": "$seeds",
                "command": """echo "{\\"n\\": $item}" > $item.json""",
                "outputs": "$item.json",
            },
            "good": {"foreach": "$seeds", "gate": {"file": "$item.json", "condition": "n > 1"}},
            "ship": {"foreach": "$seeds", "command": "true", "after": "good@$item"},
        }
        self.define(steps, parameters={"seeds": [1, 2]})
        self.assert_runs("fit@2", options=["fit@2"])
        self.assert_runs("fit@1", "ship@2")
        self.assert_runs("fit@3", "ship@3", options=["--set", "seeds=[2, 3]"])


class Requests(WorkflowCase):
    def test_targets_and_force(self):
        self.define(CHAIN | {"broken": {"command": "true", "inputs": "absent"}})
        self.assert_runs("a", "b", options=["b"])
        self.assertEqual(self.states("b"), {"a": "succeeded", "b": "succeeded"})
        self.define(CHAIN)
        self.assert_runs("a", "c", options=["--force", "a"])
        self.assert_runs("b", options=["b", "--force"])
        self.assert_runs("a", "b", "c", options=["--force"])
        self.assert_runs()

    def test_later_steps_follow_a_step_that_always_runs_only_if_its_output_changes(self):
        self.define(
            {
                "fetch": {"command": "cp remote raw", "outputs": "raw", "always": True},
                "use": {"command": "cat raw"},
            },
            untracked=["remote"],
        )
        for remote, names in (("old", ["fetch", "use"]), ("old", ["fetch"]), ("new", ["fetch", "use"])):
            self.write("remote", remote)
            self.assertIn("because it always runs", self.assert_runs(*names))

    def test_resume_repeats_a_forced_step_until_it_succeeds(self):
        self.write(
            "w.yaml",
            """
untracked: [remote, offline, count]
steps:
  first: {command: echo >> count}
  fetch: {command: 'test ! -e offline; cat remote > data', outputs: [data], after: first}
""",
        )
        for remote, options, status in (("old", [], 0), ("new", ["--force"], 1)):
            self.write("remote", remote)
            self.assert_runs(options=options, status=status)
            self.write("offline", "")
        self.path("offline").unlink()
        self.cluster.run("workflow", "resume", "w.yaml")
        self.assertEqual((self.path("data").read_text(), len(self.cluster.lines("count"))), ("new", 2))

    def test_a_step_gets_its_own_sweep_and_never_that_of_other_inputs(self):
        self.write("trial.sh", "#!/bin/sh\necho loss=1\n")
        self.path("trial.sh").chmod(0o755)
        sweep = "troupe sweep run ./trial.sh x=$item --metric loss --goal minimize --set troupe.cpus=0"
        meet = "touch .done$item; until [ -e .done1 -a -e .done2 ]; do sleep 0.05; done"
        steps = {
            "tune": {
                "foreach": [1, 2],
                "command": f"{sweep}; {meet}; troupe sweep best --json > best$item",
                "outputs": "best$item",
            }
        }
        self.write("w.yaml", json.dumps({"untracked": ["sweeps", ".done*"], "steps": steps}))
        self.assert_runs()
        self.assertEqual(
            [json.loads(self.path(f"best{item}").read_text())["parameters"]["x"] for item in (1, 2)], [1, 2]
        )
        self.write(
            "w.yaml",
            json.dumps(
                {"steps": {"tune": {"foreach": [1], "command": f"{sweep} --out kept", "inputs": "data"}}}
            ),
        )
        self.write("data", "one")
        self.assert_runs()
        self.write("data", "two")
        self.assertIn("add kept to the step's outputs", self.assert_runs(status=1))

    def test_adopting_outputs_and_harmless_edits(self):
        self.define(CHAIN)
        self.write("a.txt", "mine\n")
        self.assertIn("accept it with --adopt", self.assert_runs(status=1))
        self.assertIn("one is missing", self.assert_runs(options=["--adopt", "a", "--adopt", "b"], status=1))
        self.assert_runs("b", "c", options=["--adopt"])
        self.assertEqual(self.cluster.lines("b.txt"), ["mine"])
        self.define(CHAIN | {"b": CHAIN["b"] | {"command": "cp a.txt b.txt # Harmless."}})
        self.assert_runs(options=["--adopt", "b"])
        self.assert_runs()

    def test_the_state_does_not_grow_with_the_runs(self):
        self.define(
            {
                "a": {"command": "echo $n > a.txt", "outputs": "a.txt"},
                "b": {"command": "touch b.txt", "outputs": "b.txt"},
            },
            parameters={"n": 0},
        )
        state, sizes = self.path(".troupe-workflow/w.yaml"), []
        for n in range(100, 145):
            self.assert_runs(*("ab" if n == 100 else "a"), options=["--set", f"n={n}"])
            sizes.append((state / "journal").stat().st_size)
        self.assertLess(max(sizes[32:]), 1.05 * max(sizes[:32]))
        self.assertLessEqual(len(list((state / "definitions").iterdir())), 22)
        self.assert_runs(options=["--set", "n=142"])  # Its result is restored.
        self.assertEqual(self.cluster.lines("a.txt"), ["142"])

    def test_partial_outputs_are_adopted_only_by_name(self):
        self.define({"a": {"command": "echo half > a.txt; false", "outputs": "a.txt"}})
        self.assert_runs("a", status=1)
        self.assert_runs("a", options=["--adopt"], status=1)
        self.assert_runs(options=["--adopt", "a"])


class WithoutACluster(JobsCase):
    def test_the_request_reaches_a_temporary_cluster(self):
        cluster = self.enterContext(JobCluster())
        write_workflow(
            cluster, {"a": {"command": "echo $n >> values"}, "b": {"command": "true"}}, parameters={"n": 1}
        )
        for _ in range(2):
            cluster.run("workflow", "run", "w.yaml", "a", "--set", "n=x=y", "--force")
        self.assertEqual((cluster.lines("starts"), cluster.lines("values")), (["a", "a"], ["x=y", "x=y"]))


if __name__ == "__main__":
    unittest.main()
