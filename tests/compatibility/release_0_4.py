"""The checks of the sample of release 0.4, in addition to those of the release before it."""

import shutil
import signal

from support.waiting import wait_until

import bucket
from release_0_3 import Release03
from stored_case import NOTES, with_troupe_at_another_path
from upgrading import (
    ROOT,
    SHARED_CLUSTER,
)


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
