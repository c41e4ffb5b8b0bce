#!/usr/bin/env python3
"""Opens the state that each release wrote (write_state.py) with the current build, and checks the values.

The state comes from samples/, or from the directory in TROUPE_SAMPLES. No program of a release is needed."""

import hashlib
import importlib.util
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import unittest
import urllib.request
from collections.abc import Callable
from pathlib import Path

from support.sanitizers import SANITIZER
from support.waiting import wait_until

import bucket
from upgrading import (
    DETACHED_ACTORS,
    HERE,
    ROOT,
    SHARED_CLUSTER,
    SHARED_NODE,
    SPARSE_RECORDS,
    Upgrading,
    built_package,
)

SAMPLES = Path(os.environ.get("TROUPE_SAMPLES", HERE / "samples"))
# The snapshot holds "abcd", and two calls of different methods follow it in the journal.
NOTES = "[abcd]e.."
# The releases had their `troupe` in ROOT/bin.
OTHER_PREFIX = ROOT / "upgraded"
OLD_ORDER = "account=deposit,withdraw,balance"


def with_troupe_at_another_path(test: Callable) -> Callable:
    """Marks a test in which nothing is left at the path of the release's `troupe`."""
    test.prefix = OTHER_PREFIX
    return test


class Stored(Upgrading):
    release = ""

    def setUp(self) -> None:
        super().setUp()
        subprocess.run(
            ["tar", "-xpf", SAMPLES / f"{self.release}.tar.gz", "--no-same-owner", "-C", ROOT], check=True
        )
        self.expected = json.loads((ROOT / "expected.json").read_text())
        self.prefix = getattr(getattr(self, self._testMethodName), "prefix", ROOT)
        self.install(self.prefix)

    def run_checks(self, *checks: Callable[[], None]) -> None:
        for check in checks:
            with self.subTest(check.__name__):
                check()

    def start_cluster(self, *head_options: str, **node_variables: str) -> list:
        head = self.start_head("--grace", "1", *head_options)
        return [
            head,
            self.start_node("--name", "n1"),
            self.start_node("--name", "n2", "--state", ROOT / "n2", **node_variables),
        ]

    def check_head_store(self) -> None:
        self.assertEqual({actor["name"] for actor in self.expected["actors"]}, DETACHED_ACTORS)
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


class Release01(Stored):
    release = "0.1"

    def account_journal(self) -> Path:
        (journal,) = [
            path for path in (ROOT / "n2").rglob("journal") if not path.with_name("snapshot").exists()
        ]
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
        self.assertRegex(reason, r"written by release 0\.1.* fit withdraw and deposit")
        self.assertEqual(journal.read_bytes(), written)

        self.call("accounts", "take-over", "account", TROUPE_JOURNAL_METHODS=OLD_ORDER)
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        self.assertEqual(self.result("accounts", "deposit", "account"), "1060")
        self.crash(*cluster)
        self.start_cluster()
        self.assertEqual(self.result("accounts", "balance", "account"), "1060")

    def test_ambiguous_journal_needs_the_order_from_its_node_only_once(self) -> None:
        journal = self.account_journal()
        cluster = self.start_cluster(TROUPE_JOURNAL_METHODS=f"other=a,b;{OLD_ORDER}")
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        wait_until(
            journal.with_name("snapshot").exists,
            lambda: "the replayed calls were not replaced with a snapshot",
        )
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


class Release02(Stored):
    release = "0.2"

    def test_actors_jobs_and_files_open(self) -> None:
        self.start_cluster()
        self.check_actors_jobs_and_files()

    def check_actors_jobs_and_files(self) -> None:
        self.run_checks(
            self.check_head_store,
            self.check_notes,
            self.check_reordered_methods,
            self.check_jobs,
            self.check_sweep,
            self.check_registry,
            self.check_checkpoint,
            self.check_prepared_data,
        )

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
        self.assertRegex(self.call("troupe", "job", "logs", str(jobs["greets"]["job"])), "(?m)^hello$")
        self.assertIn("again\n", self.call("troupe", "job", "submit", "--wait", "--", "echo", "again"))

    def test_interrupted_job_runs_again(self) -> None:
        self.start_cluster("--job-node-timeout", "1s")

        def job() -> dict:
            return next(job for job in self.records("job", "list") if job["name"] == "interrupted")

        wait_until(lambda: job()["state"] in ("succeeded", "failed"), lambda: str(job()))
        self.assertEqual((job()["state"], job()["restarts"]), ("succeeded", 1), job())
        self.assertEqual((ROOT / "attempts.log").read_text(), "ran\nran\n")

    def check_sweep(self) -> None:
        self.call("troupe", "sweep", "resume", "sweep")
        trials = [
            (trial["parameters"]["x"], trial["state"], trial["best"])
            for trial in self.records("sweep", "trials", "sweep")
        ]
        self.assertEqual(
            trials, [(1, "complete", 11), (2, "complete", 10), (3, "complete", 11), (4, "complete", 14)]
        )
        # The release ran trials 1 to 3. Only the interrupted one runs again.
        self.assertEqual(sorted((ROOT / "trials.log").read_text().split()), ["1", "2", "3", "3", "4"])

    def check_registry(self) -> None:
        models = self.records("model", "list")
        versions = {
            model["version"]: (model["labels"], model["facts"]["factor"])
            for model in models
            if model["model"] == "line"
        }
        self.assertEqual(versions, {1: (["stable"], "2"), 2: (["canary"], "5")})
        for old, now in zip(self.expected["models"], models, strict=True):
            self.assertEqual({field: now[field] for field in old}, old)
            name = f"{old['model']}@{(old['labels'] or [old['version']])[0]}"
            self.call("troupe", "model", "pull", name, ROOT / name)
            self.assertTrue(old["files"])
            for file in old["files"]:
                content = (ROOT / name / file["path"]).read_bytes()
                self.assertEqual(hashlib.sha256(content).hexdigest(), file["blob"])

    def ready_deployment(self, name: str) -> dict:
        def ready() -> list[dict]:
            return [
                one for one in self.records("serve", "status") if one["name"] == name and one["ready"] > 0
            ]

        return wait_until(ready, lambda: self.call("troupe", "serve", "status"))[0]

    def infer(self, deployment: str, *row: float) -> list[float]:
        (address,) = self.ready_deployment(deployment)["addresses"]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(address, timeout=60) as response:
            name = json.load(response)["inputs"][0]["name"]
        request = {"inputs": [{"name": name, "datatype": "FP32", "shape": [1, len(row)], "data": row}]}
        with direct.open(f"{address}/infer", json.dumps(request).encode(), timeout=60) as response:
            return json.load(response)["outputs"][0]["data"]

    @with_troupe_at_another_path
    def test_deployment_serves_again(self) -> None:
        self.start_cluster()
        self.check_deployment()

    def check_deployment(self) -> None:
        self.assertFalse((ROOT / "bin" / "troupe").exists())
        self.assertEqual(self.infer("line", 3), [5 * 3 + 1])
        self.call("troupe", "serve", "rollback", "line")
        self.assertEqual(self.infer("line", 3), [2 * 3 + 1])
        self.call("artifacts", "model", "line.model", "7")
        self.call("troupe", "model", "push", "line", "line.model")
        self.call("troupe", "serve", "deploy", "line@3")
        self.assertEqual(self.infer("line", 3), [7 * 3 + 1])

    def check_checkpoint(self) -> None:
        said = self.call("artifacts", "train", ROOT / "checkpoints", "40")
        self.assertIn("steps: 20 30 40\n", said)  # A resumed run first reports the step of its checkpoint.
        self.assertAlmostEqual(
            float(said.split("result: ")[1].split()[0]), float(self.expected["slope"]), places=4
        )

    def check_prepared_data(self) -> None:
        self.assertRegex(self.expected["rows"], r"^[1-9]\d* rows of 8: \d")
        self.assertEqual(self.result("artifacts", "rows", self.expected["prepared"]), self.expected["rows"])


class Release03(Release02):
    release = "0.3"

    def test_queues_workflow_and_datasets_open(self) -> None:
        self.start_cluster()
        self.check_queues_workflow_and_datasets()

    def check_queues_workflow_and_datasets(self) -> None:
        self.run_checks(
            self.check_queues,
            self.check_held_job,
            self.check_workflow,
            self.check_record_dataset,
            self.check_record_files,
        )

    def check_queues(self) -> None:
        self.assertIn(
            "2h",
            self.call(
                "troupe", "job", "submit", "--queue", "research", "--time-limit", "3h", "--", "true", status=1
            ),
        )
        self.call("troupe", "job", "submit", "--queue", "research", "--wait", "--", "true")

    def check_held_job(self) -> None:
        (number,) = [str(job["job"]) for job in self.records("job", "list") if job["name"] == "held"]
        self.call("troupe", "job", "release", number)
        self.call("troupe", "job", "wait", number)
        self.assertEqual((ROOT / "copied").read_text(), "uploaded\n")

    def check_workflow(self) -> None:
        steps = self.records("workflow", "status", "flow/workflow.yaml")
        self.assertEqual([step["state"] for step in steps], ["succeeded", "succeeded", "succeeded", "failed"])
        self.assertEqual([step["job"] for step in steps], [step["job"] for step in self.expected["workflow"]])
        for command in ("resume", "run"):
            self.call("troupe", "workflow", command, "flow/workflow.yaml")
        # The release ran all three commands. Only the failed one runs again.
        self.assertEqual(
            (ROOT / "flow" / "steps.log").read_text().split(), ["count", "rate", "publish", "publish"]
        )

    def test_an_edit_before_the_upgrade_is_found_after_a_run_of_other_steps(self) -> None:
        self.start_cluster()
        (ROOT / "flow" / "score.json").write_text("edited")
        for step in ("count", "rate"):
            self.call("troupe", "workflow", "run", "flow/workflow.yaml", step)
        self.assertEqual(json.loads((ROOT / "flow" / "score.json").read_text()), {"n": 3})

    def check_record_dataset(self) -> None:
        for name, options in (("dataset", ()), ("dataset_row", ("--row", "1"))):
            (old,), (now,) = self.expected[name], self.records("data", "show", "notes", *options)
            self.assertEqual({field: now[field] for field in old}, old)

    def test_a_dataset_with_unchecked_masks_is_prepared_again(self) -> None:
        (old,) = self.records("data", "show", "notes")
        self.assertNotIn("mask_version", old)
        self.assertNotIn("cached", self.call("troupe", "data", "prepare", "records.yaml"))
        (new,) = self.records("data", "show", "notes")
        self.assertEqual((new["mask_version"], new["tokens"]), (3, old["tokens"]))

    def check_record_files(self) -> None:
        """The command overwrites a directory only if it recognizes the directory as its own output."""
        written = {path: path.read_text() for path in (ROOT / "shards").rglob("part-*")}
        self.assertIn("note 7", "".join(written.values()))
        self.call("troupe", "data", "prepare", "shards.yaml", "--overwrite")
        self.assertEqual({path: path.read_text() for path in (ROOT / "shards").rglob("part-*")}, written)

    def test_sharded_checkpoints_and_fine_tuning_run_resume(self) -> None:
        self.start_cluster()
        self.check_sharded_checkpoints_and_fine_tuning_run()

    def check_sharded_checkpoints_and_fine_tuning_run(self) -> None:
        for checkpoints, tensors in self.expected["exports"].items():
            self.assertIn("down.weight", tensors)
            self.assertEqual(self.exported_tensors(checkpoints), tensors)
        if not (ROOT / "bin" / "training").exists():
            self.skipTest("resuming needs libtorch")
        # Two ranks wrote both checkpoints, and one rank resumes from them.
        said = self.call("training", "divided", ROOT / "divided", "8", "1")
        self.assertIn("steps: 4 6 8\n", said)
        self.assertAlmostEqual(
            float(said.split("result: ")[1].split()[0]), float(self.expected["divided_loss"]), places=4
        )

        loss = self.result("training", "finetune", "finetune.yaml", "parallel.ranks=1")
        self.assertAlmostEqual(float(loss), float(self.expected["fine_tuning_loss"]), places=4)
        lineage = json.loads((ROOT / "run" / "model" / "lineage.json").read_text())
        self.assertEqual([stage["first_step"] for stage in lineage["earlier_stages"]], [1])
        metrics = [json.loads(line) for line in (ROOT / "run" / "metrics.jsonl").read_text().splitlines()]
        self.assertEqual([line["step"] for line in metrics], list(range(1, 9)))

    def test_users_audit_log_and_certificates(self) -> None:
        self.env |= SHARED_CLUSTER
        self.check_shared_cluster()

    def check_shared_cluster(self) -> None:
        authority = (ROOT / "shared" / "head" / "ca.pem").read_text()
        self.start_head("--tls", "--grace", "1")
        self.start_node(*SHARED_NODE)
        for name, command in (("users", ("user", "list")), ("audit", ("audit",))):
            old, now = self.expected[name], self.records(*command)
            self.assertGreaterEqual(len(old), 3)
            self.assertEqual([{field: entry[field] for field in old[0]} for entry in now[: len(old)]], old)

        tokens = self.expected["tokens"]
        self.assertRegex(
            self.call("troupe", "user", "whoami", TROUPE_TOKEN=tokens["alice"], TROUPE_TLS="1"),
            r"alice\b.*\buser\b",
        )
        self.call("troupe", "drain", "n3", status=1, TROUPE_TOKEN=tokens["bob"])
        self.call("troupe", "user", "whoami", status=1, TROUPE_TOKEN=tokens["carol"])

        # A client that trusts the stored authority accepts the head, which renews its own certificate if that has expired.
        secure = urllib.request.HTTPSHandler(context=ssl.create_default_context(cadata=authority))
        link = re.search(r"https://\S+", self.call("troupe", "dashboard"))[0]
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), secure).open(
            link, timeout=60
        ) as response:
            self.assertEqual(response.status, 200)


class Release04(Release03):
    """From this release on, a journal names the build that wrote it. The sample lacks that build, so this one takes over."""

    release = "0.4"
    test_a_dataset_with_unchecked_masks_is_prepared_again = None  # This release checks the masks.

    def test_a_dataset_with_earlier_masks_is_prepared_again(self) -> None:
        (old,) = self.records("data", "show", "notes")
        self.assertNotIn("cached", self.call("troupe", "data", "prepare", "records.yaml"))
        (new,) = self.records("data", "show", "notes")
        self.assertEqual((old["mask_version"], new["mask_version"], new["tokens"]), (2, 3, old["tokens"]))

    def test_a_fine_tuning_run_refuses_other_rows(self) -> None:
        if not (ROOT / "bin" / "training").exists():
            self.skipTest("resuming needs libtorch")
        self.start_cluster()
        state = (ROOT / "run" / "run.json").read_text()
        (ROOT / "records.jsonl").write_text((ROOT / "records.jsonl").read_text().replace("note", "word"))
        self.call("troupe", "data", "prepare", "records.yaml")
        said = self.call(
            "training", "finetune", "finetune.yaml", "parallel.ranks=1", status=-signal.SIGABRT
        )  # It does not catch the error.
        self.assertRegex(
            said,
            "step 4 whose training data differs.*an earlier release began the run.*each turn of a conversation",
        )
        self.assertEqual((ROOT / "run" / "run.json").read_text(), state)

    def check_notes(self) -> None:
        for name in ("with_state", "without_state", "in_store"):
            self.call("accounts", "replay-notes", name)
        super().check_notes()

    def check_reordered_methods(self) -> None:
        self.call("accounts", "replay-account", "account")
        super().check_reordered_methods()

    def test_layouts_exports_usage_and_caches_open(self) -> None:
        self.start_cluster()
        self.check_layouts_exports_usage_and_caches()

    def check_layouts_exports_usage_and_caches(self) -> None:
        self.run_checks(
            self.check_layout_and_outbox,
            self.check_exported_state,
            self.check_usage,
            self.check_data_cache,
            self.check_workflow_request,
            self.check_sweep_plan,
            self.check_saved_output_and_sweep_origin,
        )

    def check_layout_and_outbox(self) -> None:
        self.call("accounts", "replay-payer", "payer")
        self.assertEqual(self.result("accounts", "payments", "payer"), "(10, 1)(20, 1)")
        self.call("troupe", "durable", "resume", "payer_payee")
        self.call("accounts", "replay-account", "payer_payee")
        wait_until(lambda: int(self.result("accounts", "balance", "payer_payee")) >= 1030)
        self.assertEqual(self.result("accounts", "balance", "payer_payee"), "1030")

    def check_exported_state(self) -> None:
        self.call("accounts", "write", "copy", "n1")
        self.call("troupe", "durable", "restore", "copy", "notes.state")
        self.assertEqual(self.result("accounts", "read", "copy"), "[abcde..]")

    def check_usage(self) -> None:
        old = self.expected["job_status"]
        (now,) = self.records("job", "status", old["job"])
        self.assertEqual({field: now[field] for field in old}, old)
        old = self.expected["usage"]
        for period in ((), ("--since", "2020-01")):
            (now,) = [row for row in self.records("job", "usage", *period) if row["queue"] == "research"]
            self.assertEqual(now["attempts"], 1)
            self.assertAlmostEqual(now["cpu_hours"], old["cpu_hours"], places=10)

    def check_data_cache(self) -> None:
        with bucket.serving() as variables:
            from_dataset = self.call("artifacts", "prepare", bucket.URL, **variables)
            shutil.rmtree(ROOT / "home" / "blobs" / "names" / "data")
            from_blocks = self.call("artifacts", "prepare", bucket.URL, **variables)
        self.assertRegex(from_dataset, r"using \d+ cached rows")
        self.assertIn("reused 1 cached blocks", from_blocks)
        for said in (from_dataset, from_blocks):
            self.assertIn(f"result: {self.expected['cached']}\n", said)
        self.assertEqual(
            self.result("artifacts", "rows", self.expected["cached"]), self.expected["cached_rows"]
        )

    def check_workflow_request(self) -> None:
        """Without the stored parameter, the first step would run with the file's value."""
        self.call("troupe", "workflow", "resume", "tuning/workflow.yaml")
        self.assertEqual((ROOT / "tuning" / "model").read_text(), "3\n")
        self.assertEqual((ROOT / "tuning" / "fits.log").read_text().split(), ["2", "3"])

    def check_sweep_plan(self) -> None:
        """A plan of version 3 or later passes lists in Python's syntax, and causes no warning about the earlier readings."""
        said = self.call("troupe", "sweep", "resume", "tuning/sweep", "--trials", "2")
        self.assertNotIn("warning", said)
        self.assertEqual(
            (ROOT / "tuning" / "arguments.log").read_text().splitlines(), ["--flags=[True, None]"] * 2
        )

    def check_saved_output_and_sweep_origin(self) -> None:
        said = self.call("troupe", "workflow", "run", "tuning/workflow.yaml", "--set", "rate=2", status=1)
        self.assertIn("contains the sweep of other inputs", said)
        self.assertEqual((ROOT / "tuning" / "model").read_text(), "2\n")
        self.assertEqual((ROOT / "tuning" / "fits.log").read_text().split(), ["2", "3"])

    @with_troupe_at_another_path
    def test_interrupted_job_runs_again(self) -> None:
        super().test_interrupted_job_runs_again()
        self.check_interrupted_workflow()

    def check_interrupted_workflow(self) -> None:
        """The step's attempt file names the output that its next attempt must remove."""
        controller = max(
            job["job"] for job in self.records("job", "list") if job["name"].startswith("workflow-")
        )
        self.call("troupe", "job", "wait", controller)
        (step,) = self.records("workflow", "status", "running/workflow.yaml")
        self.assertEqual(step["state"], "succeeded")
        self.assertEqual(self.records("job", "status", step["job"])[0]["restarts"], 1)
        self.assertEqual((ROOT / "running" / "lines").read_text(), "attempt\n")

    def check_restored_cluster(self) -> None:
        self.check_shared_cluster()
        self.assertIn("a backup of", self.head.output())
        self.assertIn("repair", self.call("troupe", "list", "nodes"))
        self.call("troupe", "drain", "n3", "--undo")
        self.check_held_job()
        self.call("accounts", "replay-notes", "in_store")
        self.assertEqual(self.result("accounts", "read", "in_store"), NOTES)

    def test_backup_is_restored(self) -> None:
        self.env["TROUPE_HOME"] = f"{ROOT}/new"
        self.call("troupe", "restore", "cluster.backup")
        self.check_restored_cluster()

    def test_head_starts_after_a_restore_by_the_release(self) -> None:
        self.env |= SHARED_CLUSTER | {"TROUPE_HOME": f"{ROOT}/restored"}
        self.check_restored_cluster()


class Release05(Release04):
    """Two clusters run the checks of the earlier releases together with the new ones."""

    release = "0.5"
    test_actors_jobs_and_files_open = None
    test_queues_workflow_and_datasets_open = None
    test_layouts_exports_usage_and_caches_open = None
    test_sharded_checkpoints_and_fine_tuning_run_resume = None
    test_interrupted_job_runs_again = None
    # These are about what only earlier releases wrote.
    test_a_dataset_with_earlier_masks_is_prepared_again = None
    test_a_fine_tuning_run_refuses_other_rows = None
    test_an_edit_before_the_upgrade_is_found_after_a_run_of_other_steps = None

    def start_cluster(self, *head_options: str, **node_variables: str) -> list:
        if built_package().is_dir():
            self.install_python_package(self.prefix)
        return super().start_cluster(*head_options, **node_variables)

    def require_python_package(self, *others: str) -> None:
        if SANITIZER or not built_package().is_dir():
            self.skipTest("it needs the Python package, without a sanitizer")
        for name in others:
            if not importlib.util.find_spec(name):
                self.skipTest(f"it needs the Python package {name}")

    def test_everything_but_deployments_opens(self) -> None:
        Release04.test_interrupted_job_runs_again(self)  # It starts the cluster.
        self.check_layouts_exports_usage_and_caches()
        self.check_actors_jobs_and_files()
        self.check_queues_workflow_and_datasets()
        self.run_checks(
            self.check_sharded_checkpoints_and_fine_tuning_run,
            self.check_separate_checkpoints,
            self.check_keys_timers_and_children,
            self.check_parked_message,
            self.check_observation,
            self.check_mask_version,
            self.check_evaluation,
            self.check_hub_list,
            self.check_parquet_records,
            self.check_parquet_arrays,
            self.check_tuner,
            self.check_python_training,
        )

    @with_troupe_at_another_path
    def test_deployment_serves_again(self) -> None:
        self.start_cluster()
        self.run_checks(self.check_deployment, self.check_compiled_model, self.check_application)

    def check_separate_checkpoints(self) -> None:
        """The run's output is lost, so its state comes from the copy beside the checkpoints."""
        if not (ROOT / "bin" / "training").exists():
            self.skipTest("resuming needs libtorch")
        options = ("output=lost_run", "checkpoint_dir=separate", "parallel.ranks=1")
        loss = self.result("training", "finetune", "finetune.yaml", *options)
        self.assertAlmostEqual(float(loss), float(self.expected["fine_tuning_loss"]), places=4)
        metrics = (ROOT / "lost_run" / "metrics.jsonl").read_text().splitlines()
        self.assertEqual([json.loads(line)["step"] for line in metrics], [5, 6, 7, 8])

    def check_keys_timers_and_children(self) -> None:
        for name in ("diary", "diary_by_key"):
            self.call("accounts", "replay-diary", name)
        # Each entry has the key, the time and a random number. The balances of the two children follow.
        entry = r"\([a-f]? \d+ \d+\)"
        self.assertRegex(self.expected["diaries"], rf"^({entry}){{14}} 1001 1002$")
        self.assertEqual(self.result("accounts", "read-diaries", "diary"), self.expected["diaries"])
        wait_until(lambda: self.result("accounts", "rung-timers", "diary").count(" ") >= 5)
        self.assertEqual(
            self.result("accounts", "rung-timers", "diary"), "journaled repeating+ saved ;journaled saved ;"
        )
        self.assertEqual(self.result("accounts", "cancel-distant-timers", "diary"), "7")

    def check_parked_message(self) -> None:
        wait_until(lambda: self.kept_messages("diary")[0] > 0)
        self.assertEqual(self.kept_messages("diary"), (1, self.expected["why_parked"]))
        self.call("troupe", "durable", "discard", "diary")
        wait_until(lambda: self.kept_messages("diary")[0] == 0)

    def check_observation(self) -> None:
        directory = ROOT / "observed"
        self.call("troupe", "workflow", "run", "observed/workflow.yaml")
        self.assertEqual((directory / "copies.log").read_text(), "copy\n")
        (directory / "source").write_text("second")
        self.call("troupe", "workflow", "run", "observed/workflow.yaml")
        self.assertEqual((directory / "result").read_text(), "second")

    def check_mask_version(self) -> None:
        self.assertEqual(self.records("data", "show", "notes")[0]["mask_version"], 3)

    def check_evaluation(self) -> None:
        """The command replaces the files in its output only if it recognizes the result."""
        old = json.loads((ROOT / "scores" / "result.json").read_text())
        samples = (ROOT / "scores" / "samples.jsonl").read_text()
        (now,) = self.records("eval", "tuned", "--show", "--output", "scores")
        self.assertEqual({field: now[field] for field in old}, old)
        self.assertEqual((now["scores"]["sums"]["acc"]["value"], now["regressions"]), (0.75, 0))
        self.assertEqual((ROOT / "scores" / "samples.jsonl").read_text(), samples)
        self.assertFalse((ROOT / "scores" / "baseline_samples.jsonl").exists())

    def read_records(self, place: str, **variables: str) -> list[dict]:
        output = ROOT / f"{Path(place).name}_as_json"
        self.prepare(
            json.dumps({"input": place, "output": {"directory": str(output), "format": "jsonl"}}), **variables
        )
        return [
            json.loads(line)
            for path in sorted(output.rglob("part-*"))
            for line in path.read_text().splitlines()
        ]

    def check_hub_list(self) -> None:
        records = self.read_records("hf://datasets/acme/words", HF_HUB_OFFLINE="1")
        self.assertEqual(records, [{"text": "one"}, {"text": "two"}])

    def check_parquet_records(self) -> None:
        self.require_python_package("pyarrow")
        # In Python, 1 equals 1.0, but their JSON differs.
        self.assertEqual(json.dumps(self.read_records("sparse")), json.dumps(SPARSE_RECORDS))

    def check_parquet_arrays(self) -> None:
        self.require_python_package("pyarrow")
        rows = [
            {
                "vector": ["float32", [size, size]],
                "list": ["int16", list(range(size))],
                "matrix": ["uint8", [[1, 1]] * size],
            }
            for size in (1, 2)
        ]
        self.assertCountEqual(self.library_result("read_arrays"), rows)

    def check_tuner(self) -> None:
        self.require_python_package()
        trials, old = self.library_result("resume_tuner"), self.expected["tuner"]
        self.assertEqual(
            [(trial["config"]["x"], trial["losses"], trial["has_diverged"]) for trial in trials],
            [(1, [9, 8], False), (2, [19], True), (3, [29, 28], False), (4, [39, 38], False)],
        )
        self.assertEqual([trial["config"] for trial in trials[:3]], [trial["config"] for trial in old])
        # The release ran the first four epochs, and none runs again.
        self.assertEqual((ROOT / "epochs.log").read_text().split(), "1.1 1.2 2.1 3.1 3.2 4.1 4.2".split())

    def check_python_training(self) -> None:
        """The release has trained on the first batch of epoch 1, and has the two best checkpoints."""
        self.require_python_package("torch")
        self.assertEqual(
            self.library_result("run_training"),
            {"batches": [[1, 2, 3], [1, 4, 5]], "checkpoints": [[2, 2], [3, 3], [6, 6]]},
        )

    def check_compiled_model(self) -> None:
        self.call("troupe", "model", "pull", "scale", "pulled")
        (program,) = (ROOT / "pulled").iterdir()
        libraries = subprocess.run(["ldd", program], capture_output=True, text=True, check=False)
        if missing := re.findall(r"(?m)^\s*(.*not found.*)$", libraries.stdout + libraries.stderr):
            self.skipTest(f"the model needs the libraries of Debian 12: {missing[0]}")
        self.assertEqual(self.infer("scale", 1, 2, 3, 4), [2, 4, 6, 8])

    def check_application(self) -> None:
        self.require_python_package()
        self.ready_deployment("greeter")
        self.assertEqual(self.library_result("call_application", "build"), "hello, BUILD")


if __name__ == "__main__":
    unittest.main()
