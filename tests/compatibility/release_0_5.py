"""The checks of the sample of release 0.5, in addition to those of the release before it."""

import importlib.util
import json
import re
import subprocess
from pathlib import Path

from support.sanitizers import SANITIZER
from support.waiting import wait_until

from release_0_4 import Release04
from stored_case import with_troupe_at_another_path
from upgrading import (
    ROOT,
    SPARSE_RECORDS,
    built_package,
)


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
