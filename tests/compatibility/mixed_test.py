#!/usr/bin/env python3
"""Combines the heads, nodes and programs of the releases with those of the current build. releases.py runs this."""

import itertools
import json
import re
import unittest
import urllib.request
from collections.abc import Callable
from pathlib import Path

from support.processes import wait_for_output
from support.waiting import wait_until

from upgrading import CURRENT, ROOT, Upgrading, programs_of

OLD_VERSION = r"Troupe 0\.1 \(protocol 1\)"
CURRENT_VERSION = r"Troupe \d+\.\d+\.\d+ \(protocol \d+\)"
NODE_OPTIONS = ("node", "--name", "n1", "--cpus", "2", "--object-memory", "16MiB", "--state", ROOT / "n1")


def accounts(release: str) -> Path:
    return programs_of(release) / "compatibility_accounts"


class Mixed(Upgrading):
    def head_of(self, release: str) -> object:
        head = self.start(programs_of(release) / "troupe", "head", "--heartbeat-timeout", "30000", "--grace", "1")
        wait_for_output(head, "head: listening on")
        return head

    def node_of(self, release: str) -> object:
        node = self.start(programs_of(release) / "troupe", *NODE_OPTIONS)
        wait_for_output(node, "node: joined")
        return node


class Release01(Mixed):
    def check_refusal(self, said: str, old_role: str, remedy: str) -> None:
        self.assertRegex(said, f"{old_role} uses {OLD_VERSION}")
        self.assertRegex(said, CURRENT_VERSION)
        self.assertIn(f"{remedy} {old_role} with a release that has protocol 2 or later", said)
        self.assertNotIn("exited with status 2", said)

    def test_current_head_refuses_old_program(self) -> None:
        self.head_of(CURRENT)
        self.node_of(CURRENT)
        self.assertEqual(self.result(accounts(CURRENT), "open", "account", "n1"), "1050")
        for command in (["deposit", "account"], ["use"]):
            self.check_refusal(self.call(accounts("0.1"), *command, status=1), "this program", "rebuild")
        self.assertEqual(self.result(accounts(CURRENT), "balance", "account"), "1050")

    def test_current_program_on_old_node(self) -> None:
        self.head_of(CURRENT)
        self.node_of("0.1")
        self.check_refusal(self.call(accounts(CURRENT), "use", status=1), "the node", "restart")

    def test_current_program_with_old_head(self) -> None:
        self.head_of("0.1")
        self.node_of("0.1")
        self.check_refusal(self.call(accounts(CURRENT), "use", status=1), "the head", "restart")

    def test_current_node_with_old_head(self) -> None:
        self.head_of("0.1")
        self.check_refusal(self.call(programs_of(CURRENT) / "troupe", *NODE_OPTIONS, status=1), "the head", "restart")

    def test_current_node_restarts_old_executable(self) -> None:
        self.install("0.1")
        cluster = [self.head_of("0.1"), self.node_of("0.1")]
        self.assertEqual(self.result("accounts", "write", "notes", "n1"), "abcde..")
        wait_until(lambda: any(ROOT.rglob("snapshot")))
        self.crash(*cluster)
        self.env["PATH"] = f"{programs_of(CURRENT)}:{self.env['PATH']}"
        self.head_of(CURRENT)
        self.node_of(CURRENT)
        self.check_refusal(self.reason_for_waiting("notes", OLD_VERSION), "the program", "rebuild")

        self.check_refusal(self.call(accounts(CURRENT), "read", "notes", status=1), "the program", "rebuild")
        # The remedy works, and the actor has lost nothing.
        self.install(CURRENT)
        wait_until(lambda: self.actor("notes")["phase"] == "alive", lambda: str(self.actor("notes")))
        self.assertEqual(self.result(accounts(CURRENT), "read", "notes"), "[abcd]e..")


class Release01WithRelease02Head(Mixed):
    """This head admits every program, so only the actor can prevent the call of a wrong method."""

    def test_old_call_times_out_without_effect(self) -> None:
        self.head_of("0.2")
        self.node_of("0.2")
        self.assertEqual(self.result(accounts(CURRENT), "open", "account", "n1"), "1050")
        self.assertRegex(self.call(accounts("0.1"), "deposit-with-deadline", "account", status=1), "(?m)^failed: ")
        self.assertEqual(self.result(accounts(CURRENT), "balance", "account"), "1050")


class Compatible(Mixed):
    def check_every_combination(self, release: str, check_jobs: Callable[[str, str], None]) -> None:
        both = (release, CURRENT)
        for head, node in itertools.product(both, both):
            with self.subTest(head=head, node=node):
                self.doCleanups()
                self.setUp()
                self.head_of(head)
                self.node_of(node)
                for program, other in itertools.permutations(both):
                    self.check_program(program, other)
                check_jobs(head, node)

    def check_program(self, release: str, other: str) -> None:
        self.assertEqual(self.result(accounts(release), "use"), "1050")
        name = f"account_of_{release}"
        self.assertEqual(self.result(accounts(release), "open", name, "n1"), "1050")
        self.assertEqual(self.result(accounts(other), "deposit", name), "1060")
        command = programs_of(release) / "troupe"
        self.assertIn(name, self.call(command, "list", "actors"))

    def job(self, name: str) -> dict:
        return next(job for job in self.records("job", "list") if job["name"] == name)


class Release02(Compatible):
    def test_every_combination_works(self) -> None:
        self.check_every_combination("0.2", self.check_jobs)

    def check_jobs(self, head: str, node: str) -> None:
        """Batch jobs need the command of the head's release. With the current head, they also need a current node."""
        if head != CURRENT:
            self.assertIn("head", self.call(programs_of(CURRENT) / "troupe", "job", "list", status=1))
        if head != CURRENT or node == CURRENT:
            for program in ("0.2", CURRENT):
                said = self.call(programs_of(head) / "troupe", "job", "submit", "--wait", "--", accounts(program), "use")
                self.assertIn("result: 1050", said)

    def test_running_and_queued_jobs_survive_an_upgrade(self) -> None:
        self.install("0.2")
        old_head = self.start_head()
        self.start_node("--name", "old")
        submit = ("troupe", "job", "submit", "--cpus", "2")
        script = "echo $$ >> pids; until [ -e go ]; do sleep 0.05; done; exit 7"
        self.call(*submit, "--name", "running", "--", "sh", "-c", script, WHO="one", FIRST_KEY="key")
        wait_until((ROOT / "pids").exists)
        script = 'echo "$WHO $GIVEN ${FIRST_KEY-unset}" > seen'
        self.call(*submit, "--name", "queued", "--env", "GIVEN=given", "--", "sh", "-c", script, WHO="two")
        self.stop_head(old_head)

        self.install(CURRENT)
        self.start_head()
        self.assertEqual((self.job("running")["state"], self.job("queued")["state"]), ("running", "waiting"))
        (ROOT / "go").touch()
        self.call("troupe", "job", "wait", str(self.job("running")["job"]), status=7)
        finished = self.job("running")
        self.assertEqual((finished["state"], finished["status"], finished["attempts"]), ("failed", 7, 1))
        self.assertEqual(len((ROOT / "pids").read_text().split()), 1)

        wait_until(lambda: "older release" in self.job("queued")["note"], lambda: str(self.job("queued")))
        self.assertFalse((ROOT / "seen").exists())
        self.start_node("--name", "new")
        self.call("troupe", "job", "wait", str(self.job("queued")["job"]))
        self.assertEqual((self.job("queued")["node"], (ROOT / "seen").read_text()), ("new", "two given unset\n"))


class Release03(Compatible):
    release = "0.3"

    def test_every_combination_works(self) -> None:
        self.check_every_combination(self.release, self.check_jobs)

    def check_jobs(self, _head: str, _node: str) -> None:
        for command, program in itertools.product((self.release, CURRENT), repeat=2):
            said = self.call(programs_of(command) / "troupe", "job", "submit", "--wait", "--", accounts(program), "use")
            self.assertIn("result: 1050", said)

    def test_running_and_queued_jobs_survive_an_upgrade(self) -> None:
        self.install(self.release)
        old_head = self.start_head()
        self.start_node()
        submit = ("troupe", "job", "submit", "--cpus", "2")
        self.call(*submit, "--name", "running", "--", "sh", "-c", "echo $$ >> pids; until [ -e go ]; do sleep 0.05; done; exit 7")
        wait_until((ROOT / "pids").exists)
        self.call(*submit, "--name", "queued", "--", "sh", "-c", "echo $WHO > seen", WHO="two")
        self.stop_head(old_head)

        self.install(CURRENT)
        self.start_head()
        self.assertEqual((self.job("running")["state"], self.job("queued")["state"]), ("running", "waiting"))
        (ROOT / "go").touch()
        self.call("troupe", "job", "wait", str(self.job("running")["job"]), status=7)
        self.call("troupe", "job", "wait", str(self.job("queued")["job"]))
        self.assertEqual((len((ROOT / "pids").read_text().split()), (ROOT / "seen").read_text()), (1, "two\n"))


class Release03Workflows(Mixed):
    def starts(self) -> list[str]:
        return (ROOT / "starts").read_text().split()

    def test_no_finished_step_runs_again(self) -> None:
        """The steps name files, variables and outputs that the release did not track."""
        steps = {
            "prepare": {"command": "mkdir data; cat conf.json > data/a; ln -s a data/b; echo $WHO > info.yaml", "outputs": ["data"]},
            "train": {"command": "sh data/../train.sh; echo '{\"n\": 1}' > score.json", "inputs": ["data"], "outputs": ["model", "score.json"]},
            "deploy": {"command": "cp model live", "after": ["good"]},
            "slow": {"command": "until [ -e go ]; do sleep 0.05; done; cat conf.json > late", "after": ["deploy"], "outputs": ["late"]},
            "last": {"command": "true", "inputs": ["late"]},
        }
        steps = {name: step | {"command": f"echo {name} >> starts; {step['command']}"} for name, step in steps.items()}
        (ROOT / "w.yaml").write_text(json.dumps({"steps": steps | {"good": {"gate": {"file": "score.json", "condition": "n > 0"}}}}))
        for name, text in {"conf.json": "1", "train.sh": "cat data/a > model", "info.yaml": "one\n", "starts": ""}.items():
            (ROOT / name).write_text(text)
        self.env["WHO"] = "one"
        self.install("0.3")
        head = self.start_head()
        self.start_node()
        self.call("troupe", "workflow", "run", "w.yaml", "--detach")
        wait_until(lambda: "slow" in self.starts(), self.starts)
        self.stop_head(head)

        self.install(CURRENT)
        self.start_head()
        (controller,) = [job["job"] for job in self.records("job", "list") if job["name"].startswith("workflow-")]
        self.call("troupe", "job", "requeue", controller)
        (ROOT / "go").touch()
        self.call("troupe", "job", "wait", controller)
        self.call("troupe", "workflow", "run", "w.yaml")
        self.assertEqual(self.starts(), list(steps))

        (ROOT / "starts").write_text("")
        (ROOT / "conf.json").write_text("2")
        self.call("troupe", "workflow", "run", "w.yaml")
        self.assertEqual((self.starts(), (ROOT / "live").read_text()), (list(steps), "2"))


class Release02Serving(Mixed):
    release = "0.2"

    def test_a_running_deployment_is_taken_over_with_its_history(self) -> None:
        self.head_of(self.release)
        self.node_of(self.release)
        old, current = programs_of(self.release) / "troupe", programs_of(CURRENT) / "troupe"
        (ROOT / "model").mkdir()
        if self.release == "0.2":
            (ROOT / "model" / "requirements.txt").write_text("no-such-package")  # That release ignored the file.
        for version in (1, 2):
            (ROOT / "model" / "model.py").write_text(f"def handle(model, request): return 'version {version}'")
            self.call(old, "model", "push", "m", "model")
            address = re.search(r"http://[^/]+", self.call(old, "serve", "deploy", "m", "--port", "0"))[0] + "/m"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for command, version in ((["status"], 2), (["rollback", "m"], 1)):
            self.call(current, "serve", *command)
            with direct.open(address, timeout=60) as response:
                self.assertEqual(response.read().decode(), f"version {version}")


class Release03Serving(Release02Serving):
    release = "0.3"


class Release04(Release03):
    release = "0.4"

    def test_an_old_program_calls_an_upgraded_service(self) -> None:
        self.head_of(CURRENT)
        self.node_of(CURRENT)
        self.assertEqual(self.result(accounts(self.release), "open", "account", "n1"), "1050")
        self.assertEqual(self.result(accounts(CURRENT), "take-over", "account"), "done")
        self.assertEqual(self.result(accounts(self.release), "deposit", "account"), "1060")


class Release04Workflows(Mixed):
    """The release found modules, programs and variables by their names, and observed nothing."""

    def run_steps(self, *options: str) -> list[str]:
        (ROOT / "starts").write_text("")
        self.call("troupe", "workflow", "run", "w.yaml", *options)
        return (ROOT / "starts").read_text().split()

    def test_no_finished_step_runs_again(self) -> None:
        steps = {
            "train": {"command": "python3 train.py > model", "outputs": ["model"]},
            "each": {"command": "PATH=tools:$PATH tool $item > $item.txt", "foreach": ["x"], "outputs": ["$item.txt"]},
            "deploy": {"command": "cat ${FILE:-conf.json} > copy; cp model live", "after": ["each"]},
            "slow": {"command": "until [ -e go ]; do sleep 0.05; done; python3 train.py > late", "after": ["deploy"], "outputs": ["late"]},
        }
        steps = {name: step | {"command": f"echo {name} >> starts; {step['command']}"} for name, step in steps.items()}
        (ROOT / "w.yaml").write_text(json.dumps({"parameters": {"rate": 1}, "steps": steps}))
        (ROOT / "tools").mkdir()
        files = {"train.py": "import network", "network.py": "import os; print(os.environ['rate'], os.environ['WHO'])", "tools/tool": "#!/bin/sh\necho $1"}
        for name, text in (files | {"conf.json": "1", "starts": ""}).items():
            (ROOT / name).write_text(text)
        (ROOT / "tools/tool").chmod(0o755)
        self.env["WHO"] = "one"
        self.install("0.4")
        head = self.start_head()
        self.start_node()
        self.assertEqual(self.run_steps("train", "--set", "rate=2"), ["train"])
        self.call("troupe", "workflow", "run", "w.yaml", "--detach")
        wait_until(lambda: "slow" in (ROOT / "starts").read_text())
        self.stop_head(head)

        self.install(CURRENT)
        self.start_head()
        controller = max(job["job"] for job in self.records("job", "list") if job["name"].startswith("workflow-"))
        self.call("troupe", "job", "requeue", controller)
        (ROOT / "go").touch()
        self.call("troupe", "job", "wait", controller)
        self.assertCountEqual((ROOT / "starts").read_text().split(), ["train", *steps])
        self.assertEqual(self.run_steps(), [])
        self.assertEqual((self.run_steps("train", "--set", "rate=2"), (ROOT / "model").read_text()), ([], "2 one\n"))
        self.assertEqual((self.run_steps("train", "--set", "rate=3"), (ROOT / "model").read_text()), (["train"], "3 one\n"))
        (ROOT / "tools/tool").write_text("#!/bin/sh\necho new")
        self.assertEqual(self.run_steps("each"), ["each"])
        (ROOT / "network.py").write_text("print('new')")
        self.assertCountEqual(self.run_steps(), ["train", "deploy", "slow"])

    def test_a_sweep_continues_with_its_code_and_shared_files(self) -> None:
        script = "import sys, network; open('cache', 'a').write('.'); print('loss:', len(open('cache').read()))"
        for name, text in {"train.py": script, "network.py": ""}.items():
            (ROOT / name).write_text(text)
        self.install("0.4")
        self.call("troupe", "sweep", "run", "train.py", "x=1,2,3,4", "--metric", "loss", "--trials", "1", "--set", "troupe.concurrency=1", "--out", "out")
        self.install(CURRENT)
        said = self.call("troupe", "sweep", "resume", "out", "--trials", "3")
        self.assertNotIn("changed", said)
        self.assertIn("trial 3 read cache", said)
        self.assertIn("best loss: 1 in trial 1", said)
        (ROOT / "network.py").write_text("# Edited.")
        self.assertIn("network.py has changed", self.call("troupe", "sweep", "resume", "out", "--trials", "4"))
        self.assertEqual((ROOT / "cache").read_text(), "....")


class Release04Serving(Release02Serving):
    release = "0.4"


if __name__ == "__main__":
    unittest.main()
