"""The checkpoints and the metrics of the torch engine, and the reproducible mode of a TorchModel."""

import json
import shutil
import struct
import unittest

from support.pytorch.harness import TorchCase


class Checkpoints(TorchCase):
    def listed(self, directory):
        return [json.loads(line) for line in self.checkpoint("list", directory, "--json").splitlines()]

    def test_interval_retention_best_and_export(self):
        # The highest validation loss counts as the best, so it is that of the first evaluation.
        (trained,) = self.train(
            "transformer ranks=2 stage=3 dir=run every=3 keep=2 evaluate=5 best=val_loss log=logs"
        )
        self.assertEqual(
            [(entry["step"], entry["best"]) for entry in self.listed("run")],
            [(5, True), (18, False), (20, False)],
        )
        self.assertRegex(self.checkpoint("list", "run"), r"5 \(best\) .* val_loss")
        self.assertIn("of step 5", self.checkpoint("export", "run", "best.safetensors", "--best"))
        self.checkpoint("export", "run", "last.safetensors")
        self.assertIn(
            "--step must be 5, 18 or 20, got 7",
            self.checkpoint("export", "run", "x", "--step", "7", status=1),
        )
        self.assertIn("is not a checkpoint directory", self.checkpoint("list", "missing", status=1))
        self.assertFalse((self.directory / "missing").exists())
        self.assertIn(
            "FILE must be a local path",
            self.checkpoint("export", "run", "s3://bucket/model.safetensors", status=2),
        )

        lines = [
            json.loads(line) for line in (self.directory / "logs/metrics.jsonl").read_text().splitlines()
        ]
        steps = [line for line in lines if "train/loss" in line]
        self.assertEqual(
            [(line["step"], line["train/rows"]) for line in steps], [(step, 8) for step in range(1, 21)]
        )
        self.assertEqual([line["step"] for line in lines if "eval/val_loss" in line], [5, 10, 15, 20])

        other, resumed, exported = self.train(
            "moe dir=run",
            "transformer dir=run steps=21",
            "transformer weights=last.safetensors dir=again steps=1",
        )
        self.assertIn("checkpoints of a different model", other["error"])
        self.assertEqual((resumed["resumed_from"], exported["resumed_from"]), (20, 0))
        self.checkpoint("export", "again", "start.safetensors", "--step", "0")
        size = sum(len(values) for values in trained["state"].values()) * 4
        self.assertEqual(
            *(
                (self.directory / name).read_bytes()[-size:]
                for name in ("start.safetensors", "last.safetensors")
            )
        )

    def test_a_resume_from_an_earlier_checkpoint_logs_each_step_once(self):
        self.train("mlp dir=run steps=4 log=logs")
        log = self.directory / "logs/metrics.jsonl"
        log.write_text(log.read_text() + '{"step": 5, "train/loss": 1}\n{"step": 6, "tr')
        self.train("mlp dir=run steps=6 log=logs", "mlp dir=other steps=2 log=logs")
        self.assertEqual(
            [json.loads(line)["step"] for line in log.read_text().splitlines()], [1, 2, 3, 4, 5, 6, 1, 2]
        )

    def test_a_resume_with_other_settings_trains_the_remaining_epochs(self):
        _, resumed = self.train(
            "mlp dir=run steps=4 batch=40", "mlp dir=run epochs=3 batch=40 evaluate=9 best=val_loss"
        )
        self.assertEqual((resumed["resumed_from"], resumed["step"]), (4, 8))
        self.assertEqual(self.listed("run")[-1]["samples"], 300)
        self.assertIn("keep_best_checkpoint changed from none to highest val_loss", self.messages)

    def test_urls_are_not_taken_for_paths(self):
        log, weights = self.train("mlp log=s3://bucket/logs", "mlp weights=s3://bucket/model.safetensors")
        self.assertIn('log_dir() must be a path in the file system, got "s3://bucket/logs"', log["error"])
        self.assertIn("initial_weights() must be a path in the file system", weights["error"])

    def test_untied_weights_and_overflows_are_reported(self):
        self.train("transformer weights= dir=run steps=1")
        self.checkpoint("export", "run", "model.safetensors")
        data = (self.directory / "model.safetensors").read_bytes()
        start = 8 + int.from_bytes(data[:8], "little")
        offsets = {name: entry.get("data_offsets") for name, entry in json.loads(data[8:start]).items()}

        def write_with_a_large_value(file, *names):
            changed = bytearray(data)
            for name in names:
                struct.pack_into("<f", changed, start + offsets[name][0], 1e5)
            (self.directory / file).write_bytes(changed)

        write_with_a_large_value("untied.safetensors", "head.weight")
        write_with_a_large_value("large.safetensors", "head.weight", "embedding.weight")
        untied, _ = self.train(
            "transformer weights=untied.safetensors",
            "transformer weights=large.safetensors dir=large steps=1",
        )
        self.assertIn("are tied in the model, but differ in", untied["error"])
        self.assertIn(
            "beyond the range of f16",
            self.checkpoint("export", "large", "x", "--step", "0", "--dtype", "f16"),
        )
        self.assertNotIn("beyond the range", self.checkpoint("export", "run", "x", "--dtype", "f16"))

    def test_a_damaged_checkpoint_is_skipped(self):
        (whole,) = self.train("mlp ranks=2 stage=2 dir=run every=10")
        newest, previous = (
            set((self.directory / f"run/names/steps/{step:012}").read_text().split()[1:]) for step in (20, 10)
        )
        # An export reads only the weights, and a single chunk may hold the optimizer's state instead.
        shutil.copytree(self.directory / "run", self.directory / "emptied")
        for directory, chunks in (("run", [min(newest - previous)]), ("emptied", newest - previous)):
            for chunk in chunks:
                (self.directory / directory / "files" / chunk[:2] / chunk[2:]).unlink()
        self.checkpoint("export", "emptied", "model.safetensors", status=1)
        self.assertEqual(list(self.directory.glob("model.safetensors*")), [])
        (again,) = self.train("mlp ranks=2 stage=2 dir=run")
        self.assertIn("skipping the unreadable checkpoint of step 20", self.messages)
        self.assertEqual((again["resumed_from"], again["state"]), (10, whole["state"]))

    def test_format_1_resumes_in_the_torch_engine(self):
        cases = {
            "batchnorm weights= exact=1 ranks=1": None,
            "batchnorm weights= exact=1 ranks=3": None,
            "transformer exact=1 ranks=2 steps=2 weights= dir=tied": None,
            "mlp weights= exact=1 steps=10 dir=run": None,
            "mlp weights= ranks=2 stage=3 dir=run": None,
            "mlp weights= cpus=2 evaluate=20": None,
        }
        one, three, _, _, resumed, uninterrupted = self.train(*cases)
        self.assertEqual(one["state"], three["state"])
        self.assertEqual(one["state"]["layer1.norm.num_batches_tracked"], [20])
        self.assertEqual(set(one["state"]["layer0.norm.running_mean"]), {0})
        self.assertIn("BatchNorm and losses that compare samples see only one shard", self.messages)
        self.assertEqual((resumed["resumed_from"], uninterrupted["evaluation"]["threads"]), (10, 2))
        # The reproducible mode decays a parameter without a gradient.
        for name in set(resumed["state"]) - {"spare"}:
            self.assertLess(
                max(
                    abs(a - b)
                    for a, b in zip(resumed["state"][name], uninterrupted["state"][name], strict=True)
                ),
                1e-5,
                name,
            )


if __name__ == "__main__":
    unittest.main()
