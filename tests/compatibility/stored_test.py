#!/usr/bin/env python3
"""Opens the state that each release wrote (write_state.py) with the current build, and checks the values.

The state comes from samples/, or from the directory in TROUPE_SAMPLES. No program of a release is needed."""

import hashlib
import json
import os
import subprocess
import unittest
import urllib.request
from pathlib import Path

from upgrading import CURRENT, HERE, ROOT, Upgrading

SAMPLES = Path(os.environ.get("TROUPE_SAMPLES", HERE / "samples"))
# The snapshot holds "abcd", and two calls of different methods follow it in the journal.
NOTES = "[abcd]e.."
OLD_ORDER = "account=deposit,withdraw,balance"


class Stored(Upgrading):
    release = ""

    def setUp(self) -> None:
        super().setUp()
        subprocess.run(["tar", "-xpf", SAMPLES / f"{self.release}.tar.gz", "--no-same-owner", "-C", ROOT], check=True)
        self.expected = json.loads((ROOT / "expected.json").read_text())
        self.install(CURRENT)

    def start_cluster(self, *head_options: str, **node_variables: str) -> list:
        head = self.head("--grace", "1", *head_options)
        return [head, self.node("--name", "n1"), self.node("--name", "n2", "--state", ROOT / "n2", **node_variables)]

    def check_head_store(self) -> None:
        self.assertEqual({actor["name"] for actor in self.expected["actors"]}, {"account", "in_store", "with_state", "without_state"})
        for old in self.expected["actors"]:
            now = self.actor(old["name"])
            for field in ("actor", "class", "job", "isolation"):
                self.assertEqual(now[field], old[field], now)
        self.assertEqual(self.result("accounts", "open", "new", "n1"), "1050")
        self.assertGreater(self.actor("new")["job"], max(actor["job"] for actor in self.expected["actors"]))

    def check_notes(self) -> None:
        for name in ("with_state", "without_state", "in_store"):
            with self.subTest(name):
                self.assertEqual(self.result("accounts", "read", name), NOTES)


class F7f83ad(Stored):
    release = "f7f83ad"

    def account_journal(self) -> Path:
        (journal,) = [path for path in (ROOT / "n2").rglob("journal") if not path.with_name("snapshot").exists()]
        return journal

    def test_head_store_and_unambiguous_journals(self) -> None:
        self.start_cluster()
        self.check_notes()
        self.check_head_store()

    def test_ambiguous_journal_is_refused_until_a_program_states_the_order(self) -> None:
        journal = self.account_journal()
        written = journal.read_bytes()
        cluster = self.start_cluster()
        reason = self.reason_for_waiting("account", "TROUPE_JOURNAL_METHODS")
        self.assertRegex(reason, "written by release f7f83ad.* fit withdraw and deposit")
        self.assertEqual(journal.read_bytes(), written)

        self.done("accounts", "take-over", "account", TROUPE_JOURNAL_METHODS=OLD_ORDER)
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        self.assertEqual(self.result("accounts", "deposit", "account"), "1060")
        self.crash(*cluster)
        self.start_cluster()
        self.assertEqual(self.result("accounts", "balance", "account"), "1060")

    def test_ambiguous_journal_needs_the_order_from_its_node_only_once(self) -> None:
        journal = self.account_journal()
        cluster = self.start_cluster(TROUPE_JOURNAL_METHODS=f"other=a,b;{OLD_ORDER}")
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        self.soon(journal.with_name("snapshot").exists, lambda: "the replayed calls were not replaced with a snapshot")
        self.crash(*cluster)
        self.start_cluster()
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")

    def test_journal_of_a_node_without_state_is_kept_and_adopted(self) -> None:
        nodes = ROOT / "home" / "nodes"
        unused_pid = 2**22 + 1  # Above the kernel's limit, so these nodes count as exited.
        (old,) = nodes.glob("n1.*")
        old = old.rename(nodes / f"n1.{unused_pid}")
        os.utime(old, (0, 0))
        (stray,) = old.glob("journals/*/journal")
        # A starting node deletes all but the newest directories of exited nodes.
        newer = [nodes / f"other.{unused_pid + number}" for number in range(1, 21)]
        for directory in newer:
            directory.mkdir()
        self.start_cluster()
        self.assertFalse(all(directory.exists() for directory in newer))
        self.assertEqual(self.result("accounts", "read", "without_state"), NOTES)
        self.assertTrue((ROOT / "home" / "journals" / "n1" / stray.parent.name / "journal").exists())
        self.assertFalse(stray.exists())


class Ff7d47d(Stored):
    release = "ff7d47d"

    def test_actors_jobs_and_files_open(self) -> None:
        self.start_cluster()
        checks = (self.check_notes, self.check_reordered_methods, self.check_head_store, self.check_jobs, self.check_sweep)
        for check in (*checks, self.check_registry, self.check_checkpoint, self.check_prepared_data):
            with self.subTest(check.__name__):
                check()

    def check_reordered_methods(self) -> None:
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        self.assertEqual(self.result("accounts", "deposit", "account"), "1060")

    def check_jobs(self) -> None:
        jobs = {job["name"]: job for job in self.records("job", "list")}
        outcomes = {name: (job["state"], job["status"], job["attempts"]) for name, job in jobs.items()}
        self.assertEqual(outcomes["greets"], ("succeeded", 0, 1))
        self.assertEqual(outcomes["fails"], ("failed", 3, 2))
        for old in self.expected["jobs"]:
            self.assertEqual({field: jobs[old["name"]][field] for field in old}, old)
        self.assertRegex(self.done("troupe", "job", "logs", str(jobs["greets"]["job"])), "(?m)^hello$")
        self.assertIn("again\n", self.done("troupe", "job", "submit", "--wait", "--", "echo", "again"))

    def test_interrupted_job_runs_again(self) -> None:
        self.start_cluster("--job-node-timeout", "1s")

        def job() -> dict:
            return next(job for job in self.records("job", "list") if job["name"] == "interrupted")

        self.soon(lambda: job()["state"] in ("succeeded", "failed"), lambda: str(job()))
        self.assertEqual((job()["state"], job()["attempts"]), ("succeeded", 2), job())
        self.assertEqual((ROOT / "attempts.log").read_text(), "ran\nran\n")

    def check_sweep(self) -> None:
        self.done("troupe", "sweep", "resume", "sweep")
        trials = [(trial["parameters"]["x"], trial["state"], trial["best"]) for trial in self.records("sweep", "trials", "sweep")]
        self.assertEqual(trials, [(1, "complete", 11), (2, "complete", 10), (3, "complete", 11), (4, "complete", 14)])
        # The release ran trials 1 to 3. Only the interrupted one runs again.
        self.assertEqual(sorted((ROOT / "trials.log").read_text().split()), ["1", "2", "3", "3", "4"])

    def check_registry(self) -> None:
        models = self.records("model", "list")
        versions = {model["version"]: (model["labels"], model["facts"]["factor"]) for model in models}
        self.assertEqual(versions, {1: (["stable"], "2"), 2: (["canary"], "5")})
        for old, now in zip(self.expected["models"], models, strict=True):
            self.assertEqual({field: now[field] for field in old}, old)
            directory = ROOT / f"pulled{old['version']}"
            self.done("troupe", "model", "pull", f"line@{old['labels'][0]}", directory)
            (file,) = old["files"]
            self.assertEqual(hashlib.sha256((directory / file["path"]).read_bytes()).hexdigest(), file["blob"])

    def infer(self, x: float) -> list[float]:
        def ready() -> list[dict]:
            return [deployment for deployment in self.records("serve", "status") if deployment["ready"] > 0]

        (deployment,) = self.soon(ready, lambda: self.done("troupe", "serve", "status"))
        (address,) = deployment["addresses"]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(address, timeout=60) as response:
            name = json.load(response)["inputs"][0]["name"]
        request = {"inputs": [{"name": name, "datatype": "FP32", "shape": [1, 1], "data": [x]}]}
        with direct.open(f"{address}/infer", json.dumps(request).encode(), timeout=60) as response:
            return json.load(response)["outputs"][0]["data"]

    def test_deployment_serves_again(self) -> None:
        self.start_cluster()
        self.assertEqual(self.infer(3), [5 * 3 + 1])
        self.done("troupe", "serve", "rollback", "line")
        self.assertEqual(self.infer(3), [2 * 3 + 1])

    def check_checkpoint(self) -> None:
        said = self.done("artifacts", "train", ROOT / "checkpoints", "40")
        self.assertIn("steps: 20 30 40\n", said)  # A resumed run first reports the step of its checkpoint.
        self.assertAlmostEqual(float(said.split("result: ")[1].split()[0]), float(self.expected["slope"]), places=4)

    def check_prepared_data(self) -> None:
        self.assertRegex(self.expected["rows"], r"^[1-9]\d* rows of 8: \d")
        self.assertEqual(self.result("artifacts", "rows", self.expected["prepared"]), self.expected["rows"])


if __name__ == "__main__":
    unittest.main()
