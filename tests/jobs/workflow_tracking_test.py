"""Workflows: what counts as an input, and what happens to outputs."""

import os
import shutil
import tempfile
import unittest
from pathlib import Path

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, JobsCase
from support.waiting import wait_until

from workflow_case import WorkflowCase, write_workflow


class Inputs(WorkflowCase):
    def test_whatever_a_command_names_or_reads_is_tracked(self):
        cases = {  # The command, and the file that it depends on.
            "option": ("true --config=conf.toml", "conf.toml"),
            "prefixed": ("SEED=1 ./go", "go"),
            "module": ("python3 -B -m package.main", "package/main.py"),
            "imported": ("python3 -B tools/fit.py", "tools/library/inner.py"),
            "inline": ("python3 -c \"open('inline.json', 'r')\"", "inline.json"),
            "sourced": ("sh outer.sh", "inner.txt"),
            "pattern": ("cat parts/*.csv", "parts/1.csv"),
            "braces": ("cat {left,right}.txt || true", "right.txt"),
            "class": ("cat class[12].csv", "class2.csv"),
            "range": ("cat {a,b}{08..10}.csv || true", "b09.csv"),
            "default": ("cat ${UNSET:-default.json}", "default.json"),
            "inner": ("bash -c 'cat *.inner'", "a.inner"),
            "assigned": ("D=folder; cat $D/x", "folder/x"),
            "in_path": ("PATH=bin:$PATH tool", "bin/tool"),
            "sweep": ("true troupe sweep run sweep.yaml", "trial.py"),
        }
        self.define({name: {"command": command} for name, (command, _) in cases.items()})
        self.write("tools/fit.py", "from library import (\n  inner,\n)\n")
        self.write("outer.sh", "# It's a comment.\ncat inner.txt\n")
        self.write("sweep.yaml", "program: trial.py\n")
        for version in range(2):
            for _, path in cases.values():
                self.write(path, f"#!/bin/sh\n# {version}\n", 0o755)
            self.assert_runs(*cases)
            self.assert_runs()
        self.write("parts/2.csv", "")
        self.assert_runs("pattern")

    def test_variables_are_tracked_in_commands_and_scripts(self):
        self.write("s.py", "import os\nos.environ.get('RATE')\n")
        self.define(
            {
                "a": {"command": "echo ${RATE:-1} $SECRET"},
                "b": {"command": "python3 s.py"},
                "c": {"command": "true"},
            },
            untracked=["$SECRET"],
        )
        self.assert_runs("a", "b", "c")
        self.assertIn("the variable RATE is new", self.assert_runs("a", "b", RATE="1"))
        self.assert_runs(RATE="1", SECRET="x", OTHER="x")
        self.assert_runs("a", "b", RATE="2")

    def test_a_named_file_that_the_step_writes_is_reported_by_every_run(self):
        self.define({"a": {"command": 'python3 -c \'open("log", "a").write("x")\''}})
        for names in (["a"], []):
            self.assertIn("a: warning: the file log is not tracked", self.assert_runs(*names))
        self.assertIn("the file log is not tracked", self.cluster.text("workflow", "status", "w.yaml"))
        self.define({"a": {"command": "date > log"}}, untracked=["log", "starts"])
        self.assertNotIn("warning", self.assert_runs("a"))

    def test_an_input_of_a_finished_step_is_edited_during_the_run(self):
        first = {"a": {"command": "cp source copy", "inputs": "source", "outputs": "copy"}}
        for edit, status in (("echo new > source", 0), ("echo more >> source", 1)):
            self.write("source", f"{status}\n")
            self.define(first | {"b": {"command": edit, "inputs": "copy"}})
            self.assertIn(
                "the input source has changed since a succeeded", self.assert_runs(*"abab", status=status)
            )
            self.assertEqual(self.cluster.lines("copy"), ["1", "more"] if status else ["new"])

    def test_the_file_of_a_gate_or_group_is_edited_during_the_run(self):
        self.write("n.json", '{"n": 0}')
        self.write("list", "x\n")
        self.define(
            {
                "gate": {"gate": {"file": "n.json", "condition": "n > 0"}},
                "ship": {"command": "true", "after": "gate"},
                "each": {"foreach": {"from": "list"}, "command": "touch out/$item", "outputs": "out/$item"},
                "edit": {
                    "command": """echo '{"n": 1}' > n.json; printf 'x\\ny\\n' > list""",
                    "inputs": "out/x",
                },
            }
        )
        self.assert_runs("each@x", "edit", "each@y", "ship")

    def test_a_gate_holds_back_the_first_job_of_a_script_that_names_a_gated_output(self):
        self.write("n.json", '{"n": 0}')
        self.write("ship.sh", "cat model\n")
        self.define(
            {
                "gate": {"gate": {"file": "n.json", "condition": "n > 0"}},
                "export": {"command": "touch model", "outputs": "model", "after": "gate"},
                "ship": {"command": "sh ship.sh"},
            }
        )
        self.assert_runs()

    def test_an_edit_right_after_a_stop_is_noticed_in_the_output_of_a_job_that_succeeded_meanwhile(self):
        slow_start = "sleep 1; touch .troupe-workflow/w.yaml/attempts/*"  # That file has the time at which the command has started.
        self.define(
            {"a": {"command": f"{slow_start} waiting; {UNTIL_GO}; echo 1 > result", "outputs": "result"}}
        )
        self.cluster.text("workflow", "run", "w.yaml", "--detach")
        wait_until(self.path("waiting").exists)
        controller, job = sorted(job["job"] for job in self.cluster.jobs())[-2:]
        self.cluster.run("job", "stop", controller)
        self.cluster.wait_for_state(controller, "stopped")
        self.cluster.go()
        self.cluster.wait_for_state(job, "succeeded")
        self.cluster.text("workflow", "stop", "w.yaml")
        self.write("result", "damaged")
        self.assertIn("changed after the job had ended", self.assert_runs("a"))

    def test_a_named_output_orders_the_steps_unless_that_makes_a_cycle(self):
        self.path("links").mkdir()
        self.path("links/rows").symlink_to("../rows")
        self.define(
            {
                "named": {"command": "cat rows"},
                "linked": {"command": "cat links/*", "inputs": "links"},
                "prepare": {"command": "ls late || true; sleep 0.2; echo > rows", "outputs": "rows"},
                "late": {"command": "touch late", "inputs": "rows", "outputs": "late"},
            }
        )
        self.assertIn("the path late is not tracked", self.assert_runs("named", "linked", "prepare", "late"))
        self.assert_runs()

    def test_a_step_runs_again_at_once_if_an_input_changed_and_changed_back(self):
        self.write("config", "main\n")
        self.define(
            {"train": {"command": f"{UNTIL_GO}; cat config > model", "inputs": "config", "outputs": "model"}}
        )
        run = self.cluster.start("troupe", "workflow", "run", "w.yaml")
        self.cluster.wait_for_lines("starts")
        before = self.path("config").stat()
        self.write("config", "main\n")
        os.utime(self.path("config"), ns=(before.st_atime_ns, before.st_mtime_ns))
        self.cluster.go()
        self.assertEqual(run.wait(TIMEOUT_SECONDS), 0, run.output())
        self.assertEqual(self.cluster.lines("starts"), ["train", "train"])
        self.assert_runs()

    def test_links_modes_and_caches_are_no_changes(self):
        self.write("go", "#!/bin/sh\n", 0o755)
        self.write("code/m.py", "")
        self.write("source", "")
        self.define(
            {
                "a": {"command": "chmod +x go; ./go"},
                "b": {"command": "ln source copy", "outputs": "copy"},
                "c": {"command": "python3 -m code.m || mkdir code/__pycache__", "inputs": "code"},
            }
        )
        self.assert_runs("a", "b", "c")
        self.assert_runs()

    def test_a_file_that_a_step_overwrites_costs_no_further_job(self):
        for name in ("live", "log", "other"):
            self.write(name, "old")
        write = "sh -c 'date +%N > ${1#*=}' sh"
        self.define(
            {
                "a": {"command": "cp w.yaml live"},
                "b": {"command": f"{write} --log-file=log"},
                "c": {"command": f"{write} other"},
            }
        )
        self.assertIn("the file other is not tracked", self.assert_runs(*"abc"))
        self.assert_runs()

    def test_a_missing_input_is_reported_before_any_step_starts(self):
        steps = {
            "train": {"command": "touch model extra", "outputs": "model"},
            "score": {"command": "true", "inputs": ["model", "extra"]},
        }
        self.define(steps)
        self.assertIn("score: failed: the input extra does not exist", self.assert_runs(status=1))
        self.define(steps | {"score": steps["score"] | {"after": "train"}})
        self.assertIn("score: warning: the input extra does not exist", self.assert_runs("train", "score"))


class Outputs(WorkflowCase):
    def test_each_attempt_starts_without_outputs_unless_it_resumes(self):
        command = f"mkdir fresh; mkdir -p kept; echo x >> kept/tries; echo x >> lines; {UNTIL_GO}"
        self.define({"a": {"command": command, "outputs": ["fresh", "kept", "lines"], "resume": ["kept"]}})
        run = self.cluster.start("troupe", "workflow", "run", "w.yaml")
        self.cluster.wait_for_lines("lines")
        self.cluster.run("job", "requeue", self.cluster.records("workflow", "status", "w.yaml")[0]["job"])
        self.cluster.wait_for_lines("kept/tries", 2)
        self.cluster.go()
        self.assertEqual(run.wait(TIMEOUT_SECONDS), 0, run.output())
        self.assertEqual(self.cluster.lines("lines"), ["x"])

    def test_the_tasks_of_one_attempt_keep_each_others_output(self):
        command = "mkdir -p out; touch out/$TROUPE_ATTEMPT.$RANK; until [ $(ls out | grep -c ^$TROUPE_ATTEMPT) = 2 ]; do sleep 0.05; done; [ $TROUPE_ATTEMPT = 2 ]"
        self.define({"a": {"command": command, "outputs": "out", "gpus": 2, "launch": "gpu", "retries": 1}})
        self.assert_runs(*"aaaa")
        self.assertEqual(sorted(os.listdir(self.path("out"))), ["2.0", "2.1"])

    def test_failures_never_displace_the_last_good_version(self):
        for version, status in (("good", 0), ("bad1", 1), ("bad2", 1), ("bad3", 1)):
            self.define(
                {"a": {"command": f"echo {version} > model; exit {status}", "outputs": "model"}},
                keep_versions=1,
                keep_size="1B",
            )
            self.assert_runs("a", status=status)
        self.assertEqual(self.saved(), ["good"])
        self.define({"a": {"command": "echo good > model; exit 0", "outputs": "model"}})
        self.assertIn("restored", self.assert_runs())
        self.assertEqual(self.cluster.lines("model"), ["good"])

    def test_the_saved_versions_are_bounded_and_verified(self):
        self.define(
            {"a": {"command": "echo $n > model", "outputs": "model"}}, parameters={"n": 0}, keep_versions=2
        )
        for n in range(4):
            self.assert_runs("a", options=[f"--set=n={n}"])
        self.assertEqual(self.saved(), ["1", "2"])
        self.assert_runs(options=["--set=n=1"])
        for path in self.path(".troupe-workflow/w.yaml/previous").rglob("model"):
            path.write_text("damaged")
        self.assertIn("the saved version of model is damaged", self.assert_runs("a", options=["--set=n=2"]))
        self.assertEqual(self.cluster.lines("model"), ["2"])

    def test_a_step_with_other_effects_is_not_restored(self):
        steps = {
            "load": {"command": "echo $n > done", "outputs": "done"},
            "query": {"command": "echo $n > answer", "after": "load", "outputs": "answer"},
            "publish": {"command": "echo $n > receipt", "outputs": "receipt", "restore": False},
        }
        self.define(steps, parameters={"n": 0})
        for n in (0, 1, 0):
            self.assert_runs(*steps, options=[f"--set=n={n}"])

    def test_a_link_to_another_file_system_stays(self):
        disk = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.path("out").symlink_to(disk)
        self.define({"a": {"command": "echo $n >> out/model", "outputs": "out"}}, parameters={"n": 0})
        for n, names in ((0, "a"), (1, "a"), (0, "")):
            self.assert_runs(*names, options=[f"--set=n={n}"])
            self.assertEqual((disk / "model").read_text(), f"{n}\n")

    def test_a_link_that_a_step_creates_stands_for_its_target(self):
        self.define(
            {"a": {"command": "mkdir -p runs/x; echo $n > runs/x/w; ln -s runs/x model", "outputs": "model"}},
            parameters={"n": 0},
        )
        for n in (1, 2, 1):
            self.assert_runs("a", options=[f"--set=n={n}"])
            self.assertEqual(self.cluster.lines("model/w"), [str(n)])
        self.assert_runs(options=["--set=n=1"])
        shutil.rmtree(self.path("runs"))
        self.assertIn("the output model is missing", self.assert_runs("a", options=["--set=n=1"]))

    def test_leftovers_are_never_deleted_and_files_of_the_user_stay(self):
        reader = {"read": {"command": "ls data > all", "inputs": "data", "outputs": "all"}}
        steps = {
            name: {"command": f"echo {name} > data/{name}; [ {name} != partial ]", "outputs": f"data/{name}"}
            for name in ("good", "partial", "labels")
        }
        self.define(reader | steps, keep_versions=0)
        self.assert_runs(*steps, status=1)
        self.write("data/labels", "mine\n")
        self.define(reader, keep_versions=0)
        self.assertIn("warning: no step produces data/labels any longer", self.assert_runs("read"))
        self.assertEqual(
            (self.cluster.lines("all"), self.cluster.lines("data/labels"), self.saved()),
            (["labels"], ["mine"], ["good", "partial"]),
        )
        self.assertEqual(self.states(), {"read": "succeeded"})

    def test_keep_size_spares_the_last_good_versions_and_reports_the_others(self):
        self.define(
            {"a": {"foreach": "$items", "command": "echo $item$n > out/$item", "outputs": "out/$item"}},
            parameters={"items": ["x"], "n": 0},
            keep_size="1B",
        )
        self.assert_runs("a@x")
        self.assert_runs("a@x", options=["--set=n=1"])
        previous = self.path(".troupe-workflow/w.yaml/previous")
        self.write(previous / "step/0/model", "old layout")
        for version in previous.glob("*/*"):
            os.utime(version, (0, 0))
        self.assertIn("was deleted because of keep_size", self.assert_runs("a@y", options=["--set=items=y"]))
        self.assertEqual(self.saved(), ["old layout", "x1"])

    def test_the_target_of_a_new_link_is_not_cleared(self):
        self.define({"a": {"command": "mkdir -p out", "outputs": "out"}})
        self.assert_runs("a")
        self.write("precious/file", "")
        self.path("out").rmdir()
        self.path("out").symlink_to("precious")
        self.assertIn("exists as a link to precious", self.assert_runs(status=1))
        self.assertTrue(self.path("precious/file").exists())

    def test_damage_during_a_run_is_repaired_by_that_run(self):
        self.define(
            {
                "a": {"command": "echo good > data", "outputs": "data"},
                "b": {"command": f"{UNTIL_GO}; cp data model", "inputs": "data", "outputs": "model"},
            }
        )
        run = self.cluster.start("troupe", "workflow", "run", "w.yaml")
        self.cluster.wait_for_lines("starts", 2)
        self.write("data", "bad\n")
        self.cluster.go()
        self.assertEqual(run.wait(TIMEOUT_SECONDS), 0, run.output())
        self.assertEqual(self.cluster.lines("model"), ["good"])

    def test_a_step_that_changes_another_ones_output_is_reported(self):
        steps = {
            "a": {"command": "mkdir out; touch out/score", "outputs": "out"},
            "b": {"command": "echo x >> out/score", "inputs": "out"},
        }
        self.define(steps)
        self.assert_runs(*"abab")
        self.assertIn("a: warning: the output out has changed since a succeeded", self.assert_runs(*"ab"))
        self.assertEqual(self.cluster.lines("out/score"), ["x"])
        self.define(steps, untracked=["out/sc*"])
        self.assert_runs("a", "b")
        self.assert_runs()

    def test_damage_before_the_result_was_recorded_is_found(self):
        self.define(
            {"a": {"command": f"{UNTIL_GO}; echo good > model", "outputs": "model"}}, untracked=["go"]
        )
        self.cluster.run("workflow", "run", "w.yaml", "--detach")
        self.cluster.wait_for_lines("starts")
        controller, step = self.cluster.jobs("--active")
        self.cluster.run("job", "stop", controller["job"])
        self.cluster.wait_for_state(controller["job"], "stopped")
        self.cluster.go()
        self.cluster.wait_for_state(step["job"], "succeeded")
        # The times of files are too coarse to show a change at the very end of the job.
        wait_until(
            lambda: self.write("model", "bad\n") or self.states() == {"a": "pending"},
            "the damage to be noticed",
        )
        self.assert_runs("a")

    def test_what_no_step_produces_any_longer_is_not_read_unnoticed(self):
        join = {"join": {"command": "ls out > all", "inputs": "out", "outputs": "all"}}
        self.define(join | {"a": {"command": "mkdir out; touch out/1 out/2", "outputs": "out"}})
        self.assert_runs("a", "join")
        self.define(
            join | {name: {"command": f"touch out/{name}", "outputs": f"out/{name}"} for name in "ab"}
        )
        self.assert_runs("a", "b", "join")
        self.assertEqual(self.cluster.lines("all"), ["a", "b"])
        self.define(join | {"a": {"command": "touch out/a", "outputs": "out/a"}})
        self.assertEqual(self.states()["join"], "pending")
        self.assert_runs("join")
        self.assertEqual(self.cluster.lines("all"), ["a"])
        self.define({"late": {"command": "true", "inputs": "all"}})
        self.assertIn("the input all remains from the step join", self.assert_runs("late"))
        self.define({"named": {"command": "cat all"}})
        self.assertIn("the input all remains from the step join", self.assert_runs("named"))

    def test_steps_and_files_can_be_renamed_and_moved(self):
        for name, runs in (("old", ["a"]), ("new", [])):
            self.write(
                "w.yaml",
                f"steps: {{{name}: {{command: echo a >> starts; date > out, outputs: out}}, next: {{command: 'true', after: {name}}}}}",
            )
            self.assertEqual(self.assert_runs(*runs).count("submitted"), 2 * len(runs))
        self.path("w.yaml").rename(self.path("other.yaml"))
        self.assertEqual(self.cluster.records("workflow", "status", "other.yaml")[0]["state"], "succeeded")
        self.assertNotIn("submitted", self.cluster.text("workflow", "run", "other.yaml"))
        shutil.copytree(self.cluster.work, self.path("../copy"))
        self.assertNotIn("submitted", self.cluster.text("workflow", "run", "../copy/other.yaml"))


class Nodes(JobsCase):
    def test_only_nodes_that_see_the_directory_are_used(self):
        cluster = self.new_cluster()
        hide = ("unshare", "-rm", "sh", "-c", f'mount -t tmpfs none {cluster.work} && exec "$@"', "sh")
        if (
            not shutil.which("unshare")
            or cluster.start(*hide, "true", cwd=cluster.directory).wait(TIMEOUT_SECONDS) != 0
        ):
            self.skipTest("user namespaces are unavailable")
        far = cluster.start(
            *hide,
            "troupe",
            "node",
            "--name",
            "far",
            "--cpus",
            "8",
            "--object-memory",
            "16MiB",
            cwd=cluster.directory,
        )
        wait_until(lambda: "joined" in far.output(), far.output)
        write_workflow(cluster, {name: {"command": f"touch {name}", "outputs": name} for name in "abcd"})
        self.assertIn("but is missing on far", cluster.text("workflow", "run", "w.yaml", status=1))
        cluster.start_node("near", "--cpus", "1")
        cluster.run("workflow", "run", "w.yaml")
        self.assertCountEqual(cluster.lines("starts"), "abcd")
        write_workflow(cluster, {"large": {"command": "true", "cpus": 4}})
        self.assertIn("but is missing on far", cluster.text("workflow", "run", "w.yaml", status=1))


if __name__ == "__main__":
    unittest.main()
