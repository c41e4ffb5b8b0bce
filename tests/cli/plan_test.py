"""`troupe plan`: its reference values, its input files, and the output that the guide shows."""

import gzip
import json
import re
import shlex
import statistics
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

from published_runs import CHECKS, RUNS, TOO_LARGE
from support import TOP
from support.processes import troupe

COST_MODEL = (
    "layers: 16\nhidden: 4096\nparameters: 1e9\ngpu_memory_gib: 5\nactivation_mib_per_token: 1\n"
    "compute_ms: {quadratic: 0, linear: 1, constant: 0}\nall_to_all_gbps: {2: 1, 4: 0.25}\n"
)


def output_of(*arguments, status=0):
    done = troupe(*arguments, status=status, cwd=TOP)
    return done.stdout or done.stderr


def plan(*arguments, status=0):
    return json.loads(output_of("plan", *arguments, "--json", status=status))


class Plan(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)

    def write(self, name, content):
        (self.directory / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.directory / name

    def test_memory_has_the_values_of_the_zero_paper(self):
        sizes = [
            plan("memory", "--parameters", "7.5e9", "--gpus", 64, "--zero", stage)["bytes_per_gpu"]
            for stage in range(4)
        ]
        self.assertEqual([float(f"{size / 1e9:.3g}") for size in sizes], [120, 31.4, 16.6, 1.88])

    def test_cost_and_break_even(self):
        rent = ["cost", "--runs", 100, "--hours", 48, "--node-price", 98]
        costs = plan(
            *rent,
            "--checkpoint-size",
            "420GB",
            "--checkpoints",
            30,
            "--storage-price",
            0.02,
            "--transfer-size",
            "1TB",
            "--transfer-price",
            0.25,
        )
        self.assertEqual((costs["gpu_hours"], costs["checkpoint_bytes"]), (38_400, 12.6e12))
        self.assertEqual(
            costs["rent"], {"compute": 470_400, "storage": 252, "transfer": 250, "total": 470_902}
        )
        own = ["--purchase-price", 360_000, "--operating-cost", 3200]
        costs = plan(*rent, *own, "--months", 12)
        self.assertEqual((costs["own"]["total"], costs["break_even_months"]), (158_400, 10))
        even = plan(
            "cost",
            "--hours",
            costs["break_even_utilization"] * 12 * 730,
            "--node-price",
            98,
            *own,
            "--months",
            12,
        )
        self.assertAlmostEqual(even["rent"]["total"], even["own"]["total"])
        self.assertIn("--months must be at least 6.6", output_of("plan", *rent, *own, status=2))

    def test_flexsp_reads_lengths_as_people_save_them_and_draws_a_batch(self):
        arguments = [
            "--cost-model",
            self.write("costs.yaml", COST_MODEL),
            "--gpus",
            4,
            "--max-length",
            2048,
            "--batch-size",
            2,
            "--batches",
            1,
        ]
        text = "1000\n5000\n1024\n"
        windows = "length\r\n" + text.replace("\n", "\r\n")
        for content in (text, gzip.compress(text.encode()), windows.encode("utf-8-sig")):
            result = plan(
                "flexsp",
                "--lengths",
                self.write("lengths", content),
                *arguments,
                "--svg",
                self.directory / "groups.svg",
            )
            # Two groups of 2 take 1024 * (1 + 1) / 2 ms, and one group of 4 takes 2048 * (1 + 4) / 4 ms.
            self.assertEqual(
                (result["speedup"], result["tokens_per_gpu"], result["dropped_sequences"]), (2.5, 1024, 1)
            )
        titles = [
            title.text for title in ElementTree.parse(self.directory / "groups.svg").findall(".//{*}title")
        ]
        self.assertEqual(
            titles, ["4 GPUs, 2 sequences, 2048 tokens", *["2 GPUs, 1 sequences, 1024 tokens"] * 2]
        )
        for content, message in (
            ("1\n2,5\n", "lengths:2: a line must be one number"),
            ("7\n", "needs 2 sequences"),
            (gzip.compress(text.encode())[:-6], "cannot read"),
        ):
            self.assertIn(
                message,
                output_of(
                    "plan", "flexsp", "--lengths", self.write("lengths", content), *arguments, status=1
                ),
            )

    def test_train_explains_what_does_not_fit(self):
        result = plan(
            "train",
            "examples/plan/70b.yaml",
            "parallel={ranks: 16, tensor: 8}",
            "--cluster",
            "examples/plan/8-gpus.yaml",
            status=1,
        )
        self.assertEqual(result["layouts"], [])
        self.assertIn("of model state", result["rejected"][0]["reason"])
        self.assertIn("the cluster's 8 devices", result["configured"]["reason"])
        self.assertTrue(
            plan(
                "train", "examples/plan/70b.yaml", "lora={rank: 16}", "--cluster", "examples/plan/8-gpus.yaml"
            )["layouts"]
        )
        cluster = self.write(
            "cluster.yaml", (TOP / "examples/plan/8-gpus.yaml").read_text().replace("450GB/s", "450")
        )
        self.assertIn(
            "cluster.yaml:7: intra_node_bandwidth must be a rate",
            output_of("plan", "train", "examples/plan/70b.yaml", "--cluster", cluster, status=1),
        )

    def test_train_checks_the_file_as_a_training_would(self):
        command = ["train", "examples/plan/30b.yaml", "--cluster", "examples/plan/8-gpus.yaml"]
        self.assertIn(
            "lora.targets must be among", output_of("plan", *command, "lora={targets: [qproj]}", status=1)
        )
        self.assertIn(
            "has no experts",
            plan(*command, "parallel={ranks: 8, expert: 2}", status=1)["configured"]["reason"],
        )
        self.assertIn(
            "does not fit into the largest group",
            plan(*command, "parallel={ranks: 8, context: flexible, tokens_per_rank: 100}", status=1)[
                "configured"
            ]["reason"],
        )
        self.assertIn(
            "max_position_embeddings (8192), got 8193",
            output_of("plan", *command, "data.max_length=8193", status=1),
        )
        self.assertIn("1000 steps are assumed", output_of("plan", *command, "steps=", "epochs=3"))
        states = [
            plan(
                *command,
                "parallel={ranks: 8, context: 8}",
                f"lora={{rank: 8, targets: {targets}}}",
                "batch_size=1",
            )["configured"]["state_bytes"]
            for targets in ("[k_proj]", "[k_proj, up_proj]")
        ]
        # An adapter has f32 weights and moments, and a bf16 gradient.
        self.assertEqual(states[1] - states[0], 54 * 8 * (7168 + 20480) * 14)

    def test_the_default_precision_is_that_of_a_training_on_the_cluster(self):
        self.assertIn(
            "parameters in bf16",
            output_of(
                "plan",
                "train",
                "examples/plan/30b.yaml",
                "precision=",
                "--cluster",
                "examples/plan/8-gpus.yaml",
            ),
        )

    def test_f32_on_gpus_has_its_own_speed(self):
        def planned(speeds, *settings):
            cluster = self.write(
                "cluster.yaml",
                "gpus_per_node: 8\ngpu_memory: 80GB\nintra_node_bandwidth: 450GB/s\nmemory_bandwidth: 3.35TB/s\nefficiency: 0.6\n"
                + speeds,
            )
            done = troupe(
                "plan",
                "train",
                "examples/plan/30b.yaml",
                "lora={rank: 8}",
                *settings,
                "--cluster",
                cluster,
                "--json",
                cwd=TOP,
            )
            return json.loads(done.stdout)["layouts"][0]["step_seconds"], done.stderr

        fast, warning = planned("tflops: 989")
        self.assertEqual(warning, "")
        slow, warning = planned("tflops: 989\nf32_tflops: 67", "precision=f32")
        self.assertEqual(warning, "")
        self.assertGreater(slow, 5 * fast)
        for speeds in ("tflops: 989", "tflops: 67"):
            seconds, warning = planned(speeds, "precision=f32")
            self.assertAlmostEqual(seconds, slow)
            self.assertIn("warning: assuming 67 TFLOP/s in f32", warning)

    def test_the_guide_shows_the_current_output(self):
        examples = re.findall(
            r"```console\n\$ troupe (.*)\n([^$]*?)```", (TOP / "docs/guides/planning.md").read_text()
        )
        self.assertGreaterEqual(len(examples), 3)
        for command, output in examples:
            self.assertEqual(output_of(*shlex.split(command)), output, command)


def plan_published(run):
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for file, content in (
            ("config.json", run.model),
            ("cluster.yaml", run.cluster),
            ("train.yaml", run.training | {"model": name}),
        ):
            (directory / file).write_text(json.dumps(content))
        return plan(
            "train",
            directory / "train.yaml",
            "--cluster",
            directory / "cluster.yaml",
            status=1 if run in TOO_LARGE else 0,
        )["configured"]


class PublishedRuns(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.plans = [(run, plan_published(run)) for run in RUNS + CHECKS]

    def errors(self, runs):
        return [
            100 * (planned["step_seconds"] / run.seconds - 1) for run, planned in self.plans if run in runs
        ]

    def test_the_step_times_are_close(self):
        for runs in (RUNS, CHECKS):
            errors = [abs(error) for error in self.errors(runs)]
            self.assertLessEqual(statistics.median(errors), 10)
            self.assertLessEqual(max(errors), 50)

    def test_the_layouts_fit_unless_the_engine_needs_more_memory(self):
        self.assertEqual(
            [run.name for run, planned in self.plans if "reason" in planned], [run.name for run in TOO_LARGE]
        )

    def test_the_guide_shows_the_current_errors(self):
        guide = (TOP / "docs/guides/planning.md").read_text()
        for source in dict.fromkeys(run.source for run in RUNS):
            errors = self.errors([run for run in RUNS + CHECKS if run.source == source])
            self.assertIn(
                f"| {source} | {len(errors)} | {min(errors):+.0f}% to {max(errors):+.0f}% |".replace(
                    " -", " \N{MINUS SIGN}"
                ),
                guide,
            )
        median = statistics.median(abs(error) for error in self.errors(RUNS + CHECKS))
        inside = sum(
            planned["step_seconds_low"] <= run.seconds <= planned["step_seconds_high"]
            for run, planned in self.plans
        )
        self.assertIn(
            f"The median error is {median:.0f}%, and {inside} of {len(self.plans)} runs lie within `RANGE`.",
            " ".join(guide.split()),
        )


if __name__ == "__main__":
    unittest.main()
