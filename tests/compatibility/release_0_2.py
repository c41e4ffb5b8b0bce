"""The checks of the sample of release 0.2."""

import hashlib
import json
import urllib.request

from support.waiting import wait_until

from stored_case import Stored, with_troupe_at_another_path
from upgrading import (
    ROOT,
)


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
