"""The torch engine recovers from failures without changing the result, and names the mistakes of a model."""

import json
import subprocess
import unittest

from support.pytorch.harness import TIMEOUT_SECONDS, TorchCase


class Recovery(TorchCase):
    def test_failures_do_not_change_the_result(self):
        run = {"model": "batchnorm", "steps": self.steps((2, 20))}
        hybrid = {"model": "transformer", "steps": self.steps((1, 20))}
        cases = {
            "batchnorm ranks=2 fault=kill once=a": run,
            "batchnorm ranks=2 stage=3 fault=kill once=b dir=b.run every=4 at=13": run,
            "batchnorm ranks=2 stage=1 fault=kill once=c": run,
            "transformer ranks=4 stage=3 hybrid=2 fault=kill once=d at=13": hybrid,
            "batchnorm ranks=2 fault=hang once=e timeout=10": run,
            "batchnorm ranks=2 stage=3 fault=kill once=f peers=4 at=13": run,
        }
        results = self.assert_all_match(cases)
        self.assertTrue(all(result["restarts"] >= 1 for result in results))
        self.assertRegex(self.messages, r"rank \d on .* has not responded for .* step_timeout")
        self.assertIn("restored step 12 from the peers' memory", self.messages)
        # A replica or a checkpoint saves the earlier steps.
        for index in (0, 1, 3, 5):
            self.assertLessEqual([step["step"] for step in results[index]["steps"]].count(1), 1)
        self.assertEqual([step["step"] for step in results[2]["steps"]].count(1), 2)
        numbers = [step["step"] for step in results[2]["steps"]]
        self.assertIn(f"rolled back from step {numbers[numbers.index(1, 1) - 1]} to 0", self.messages)

    def test_a_diverged_replica_is_outvoted(self):
        (result,) = self.train("mlp ranks=3 fault=flip once=a dir=run steps=8")
        self.assertEqual(result["step"], 8)
        self.assertIn("the parameters diverged between ranks", self.messages)
        self.assertNotIn("rolled back", self.messages)

    def test_a_skipped_batch_leaves_no_trace(self):
        steps = [step for step in self.steps((2, 24)) if 7 not in step["samples"]][:20]
        (result,) = self.assert_all_match(
            {"batchnorm ranks=2 stage=2 fault=nan": {"model": "batchnorm", "steps": steps}}
        )
        self.assertEqual(result["skipped"], 4)
        self.assertRegex(self.messages, r"skipped a batch .* its samples are (.*, )?7\b")

    def test_elastic_ranks_join_and_leave_sharded_state(self):
        self.cluster = ("--nodes", "3", "--cpus", "1")
        run = "transformer ranks=2 max_ranks=3 cpus=1 stage=3 steps=1000 until=enough"
        command = self.command(run)
        # The drain must reach the same cluster, so a shell in it starts both.
        script = """
            "$0" "$1" | while read -r line; do
              echo "$line"
              case $line in
                "ranks 3 "*) [ -e drained ] || { touch drained; troupe drain "${line##* }" --in 60s >&2; } ;;
                "ranks 2 "*) [ ! -e drained ] || touch enough ;;
              esac
            done"""
        done = subprocess.run(
            [*command[:-2], "/bin/sh", "-c", script, *command[-2:]],
            cwd=self.directory,
            env=self.environment,
            capture_output=True,
            text=True,
            check=True,
            timeout=TIMEOUT_SECONDS,
        )
        self.assertTrue((self.directory / "enough").exists(), done.stderr)
        self.assertNotIn("rolled back", done.stderr)
        result = json.loads(done.stdout.splitlines()[-1])
        self.assert_matches(
            result,
            self.pytorch({"model": "transformer", "steps": self.steps((1, result["step"]))})[0],
            tolerance=1e-4,
        )

    def test_mistakes_are_named(self):
        cases = {
            "mlp ranks=2 stage=3 fault=reorder once=a": "the same blocks in the same order",
            "mlp ranks=2 stage=3 fault=outside": "layer1.linear.weight may be used only inside run_block()",
            "mlp ranks=2 stage=3 deferred=1 late_change=1": "was changed after deferred_block() returned",
            "mlp recompute=1 fault=gradient_penalty": "must not differentiate through run_block()",
            "mlp exact=1 stage=1": "zero_stage() requires a TorchModel",
            "mlp weights=moe.safetensors": "lacks the parameters spare",
            "mlp ranks=3 stage=1 hybrid=2": "must divide the number of ranks (3), got 2",
            "mlp dir=run best=accuracy evaluate=5": 'a metric of evaluate() (val_loss, threads), got "accuracy"',
        }
        for (run, message), result in zip(cases.items(), self.train(*cases), strict=True):
            with self.subTest(run):
                self.assertIn(message, result.get("error", ""), self.messages)

    def test_a_forward_pass_may_change_a_parameter(self):
        for result in self.train(
            *(f"transformer weights= ranks=2 max_norm=1 stage={stage}" for stage in (0, 2))
        ):
            self.assertEqual(result.get("step"), 20, result.get("error"))
        self.assertIn("changes the parameter embedding.weight in place", self.messages)
        self.assertNotIn("diverged", self.messages)

    def test_a_validation_on_rank_0_leaves_the_parameters_unchanged(self):
        plain, validated = self.train(
            *(f"transformer weights= ranks=2 max_norm=1 steps=1 batch=2 evaluate={every}" for every in (0, 1))
        )
        self.assertEqual(validated["state"], plain["state"])
        self.assertNotIn("diverged", self.messages)


if __name__ == "__main__":
    unittest.main()
