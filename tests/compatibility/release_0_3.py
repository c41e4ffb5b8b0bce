"""The checks of the sample of release 0.3, in addition to those of the release before it."""

import json
import re
import ssl
import urllib.request


from release_0_2 import Release02
from upgrading import (
    ROOT,
    SHARED_CLUSTER,
    SHARED_NODE,
)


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
