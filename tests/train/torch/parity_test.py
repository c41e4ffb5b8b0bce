"""The torch engine computes what PyTorch computes. The ecosystem tests run all stages and rank counts."""

import unittest

from support.pytorch.harness import MODELS, TorchCase


class Parity(TorchCase):
    def test_models_stages_and_options(self):
        cases = {}
        for index, model in enumerate(MODELS):
            ranks = 2 + index % 2
            for stage in (index % 3, 3):
                cases[f"{model} ranks={ranks} stage={stage} evaluate=10"] = {
                    "model": model,
                    "steps": self.steps((ranks, 20)),
                }
        for model, options in (("transformer", "stage=1"), ("batchnorm", "stage=3 recompute=1")):
            cases[f"{model} ranks=2 accumulate=2 {options}"] = {
                "model": model,
                "accumulate": 2,
                "steps": self.steps((2, 20)),
            }
        # DDP 1.13 differs from a single process if a parameter is used only under no_sync().
        cases["moe ranks=2 accumulate=2 stage=2"] = {"model": "moe", "steps": self.steps((1, 20))}
        cases["moe ranks=4 stage=3 hybrid=2 recompute=1 sgd=1"] = {
            "model": "moe",
            "sgd": True,
            "steps": self.steps((1, 20)),
        }
        cases["transformer ranks=3 stage=2 steps=10 dir=run"] = None
        cases["transformer ranks=2 stage=3 dir=run deferred=1"] = {
            "model": "transformer",
            "steps": self.steps((3, 10), (2, 10)),
        }
        # Each epoch ends with a batch of four samples, of which the third rank gets none.
        order = self.order(200)
        batches = [
            order[epoch + start : epoch + min(start + 16, 100)]
            for epoch in (0, 100)
            for start in range(0, 100, 16)
        ]
        for stage in (0, 3):
            cases[f"mlp ranks=3 stage={stage} epochs=2"] = {
                "model": "mlp",
                "steps": [{"ranks": 1, "samples": batch} for batch in batches],
            }
        cases["mlp epochs=2 drop_last=1"] = {
            "model": "mlp",
            "steps": [{"ranks": 1, "samples": batch} for batch in batches if len(batch) == 16],
        }
        self.assert_all_match(cases)
        self.assertIn("training resumes from step 10", self.messages)
        self.assertIn("zero_stage changed from 2 to 3", self.messages)

    def test_recomputation_and_deferred_blocks_change_nothing(self):
        common = "mlp weights= ranks=2 dropout=1 repeats=1"
        plain, *others = self.train(
            common, f"{common} recompute=1", f"{common} stage=3 deferred=1 recompute=1"
        )
        for other in others:
            for name, values in plain["state"].items():
                self.assertLess(
                    max(abs(a - b) for a, b in zip(values, other["state"][name], strict=True)), 1e-6, name
                )

    def test_bf16_follows_autocast(self):
        run = {"model": "mlp", "precision": "bf16", "steps": self.steps((2, 20))}
        results = self.assert_all_match(
            {f"mlp ranks=2 precision=bf16 stage={stage}": run for stage in (0, 3)} | {"mlp ranks=2": None},
            tolerance=2e-2,
        )
        self.assertNotEqual(results[0]["steps"][0]["loss"], results[2]["steps"][0]["loss"])


if __name__ == "__main__":
    unittest.main()
