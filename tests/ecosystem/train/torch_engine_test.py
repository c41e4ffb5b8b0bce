"""A user's project with the libtorch of PyPI, compared with that release's DistributedDataParallel."""

import json
import shutil
import subprocess
import unittest
from pathlib import Path

import torch
from safetensors.torch import load_file, save_model
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from support import TOP
from support.ecosystem import slow
from support.pytorch.harness import MODELS, TorchCase
from support.pytorch.networks import make_network


class TorchEngine(TorchCase):
    @classmethod
    def setUpClass(cls):
        cls.bin = Path(shutil.which("troupe")).parent
        if "TROUPE_SANITIZE:STRING=\n" not in (cls.bin.parent / "CMakeCache.txt").read_text():
            raise unittest.SkipTest("a user's project cannot link a sanitized Troupe")
        built = subprocess.run(
            [TOP / "tools/lib/build_with_wheel", cls.bin.parent, TOP / "tests/train/torch"],
            stdout=subprocess.PIPE,
            text=True,
            check=True,
        )
        cls.program = built.stdout.strip() + "/torch_trainee"

    def use_emulated_gpus(self, count):
        if not (self.bin / "gpu_emulator/libnccl.so.2").exists():
            self.skipTest("the GPU emulator needs the CUDA headers")
        self.environment |= {
            "LD_LIBRARY_PATH": str(self.bin / "gpu_emulator"),
            "TROUPE_EMULATOR_GPUS": str(count),
            "NCCL_SOCKET_IFNAME": "lo",
        }
        # The wheel would load its own CUDA runtime and NCCL.
        self.environment["LD_PRELOAD"] = " ".join(
            str(self.bin / "gpu_emulator" / name) for name in ("libcudart.so.13", "libnccl.so.2")
        )
        self.cluster = (*self.cluster, "--gpus", str(count))
        self.environment.pop("CUDA_VISIBLE_DEVICES", None)

    def test_two_ranks_match_ddp_and_other_tools_read_the_files(self):
        # The library stores only one name of the tied weights.
        save_model(make_network("transformer"), self.directory / "transformer.safetensors")
        run = {"model": "transformer", "steps": self.steps((2, 20))}
        (result,) = self.assert_all_match({"transformer ranks=2 stage=3 dir=run log=logs evaluate=20": run})

        self.checkpoint("export", "run", "model.safetensors")
        network = make_network("transformer")
        network.load_state_dict(load_file(self.directory / "model.safetensors"))
        torch.testing.assert_close(
            network.head.weight.flatten(), torch.tensor(result["state"]["head.weight"]), rtol=0, atol=0
        )
        self.checkpoint("export", "run", "half.safetensors", "--dtype", "bf16")
        self.assertTrue(
            torch.equal(
                load_file(self.directory / "half.safetensors")["head.weight"], network.head.weight.bfloat16()
            )
        )

        events = EventAccumulator(str(self.directory / "logs")).Reload()
        self.assertEqual([event.step for event in events.Scalars("train/grad_norm")], list(range(1, 21)))
        self.assertAlmostEqual(events.Scalars("train/loss")[-1].value, result["steps"][-1]["loss"], places=5)
        self.assertAlmostEqual(
            events.Scalars("eval/val_loss")[0].value, result["evaluation"]["val_loss"], places=4
        )

    def test_the_installation_names_no_libtorch(self):
        for path in (self.bin.parent / "with_wheel/prefix").rglob("*.cmake"):
            self.assertNotRegex(path.read_text(), r"/lib(torch|torch_cpu|c10)\.so", path)
        libraries = subprocess.run(["ldd", self.program], capture_output=True, text=True, check=True).stdout
        self.assertEqual(
            {
                Path(line.split()[2]).resolve().parent
                for line in libraries.splitlines()
                if "libtorch" in line or "libc10" in line
            },
            {Path(torch.__file__).resolve().parent / "lib"},
        )

    def test_a_step_on_a_device_uses_nccl_and_copies_almost_nothing(self):
        self.use_emulated_gpus(2)
        run = {"model": "batchnorm", "steps": self.steps((2, 20))}
        for result in self.assert_all_match(
            {f"batchnorm ranks=2 gpus=1 stage={stage}": run for stage in (0, 3)}
        ):
            # The first step includes the construction of the model.
            self.assertLess(max(step["copied"] for step in result["steps"][1:]), 1024)
            self.assertGreater(min(step["communicators"] for step in result["steps"]), 0)

    def test_ranks_are_restarted_to_reach_the_gpus_that_their_job_has_gained(self):
        self.use_emulated_gpus(3)
        self.environment |= {
            "TROUPE_EMULATOR_LATE_GPUS": "1",
            "TROUPE_EMULATOR_DIRECTORY": str(self.directory),
        }
        command = self.command("transformer ranks=2 max_ranks=3 gpus=1 stage=3 steps=1000 until=enough")
        with subprocess.Popen(
            command,
            cwd=self.directory,
            env=self.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            output = ""
            for line in process.stdout:
                output += line
                if line.startswith("ranks 3 "):
                    (self.directory / "enough").touch()
        self.assertEqual(process.returncode, 0, output)
        self.assertIn("cannot reach a GPU that its node has added", output)
        self.assertNotRegex(output, "rolled back|invalid device ordinal")
        (result,) = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
        self.assertLess(result["step"], 1000)
        self.assert_matches(
            result,
            self.pytorch({"model": "transformer", "steps": self.steps((1, result["step"]))})[0],
            tolerance=1e-4,
        )

    @slow
    def test_devices_with_all_stages_failures_and_shared_gpus(self):
        self.use_emulated_gpus(4)
        run = {"model": "transformer", "steps": self.steps((1, 20))}
        options = [
            "ranks=2 gpus=1 stage=1",
            "ranks=3 gpus=1 stage=2 accumulate=2",
            "ranks=4 gpus=1 stage=3 hybrid=2 recompute=1",
            "ranks=2 gpus=1 stage=3 fault=kill once=a dir=run every=4",
            "ranks=2 gpus=0.5 stage=2",
        ]
        results = self.assert_all_match({f"transformer {option}": run for option in options})
        for result in results[:2]:
            self.assertLess(max(step["copied"] for step in result["steps"][1:]), 1024)
        self.assertIn("gradients are reduced through host memory", self.messages)
        self.assertGreater(results[-1]["steps"][-1]["copied"], 1024)

    @slow
    def test_all_models_stages_and_rank_counts(self):
        self.assert_all_match(
            {
                f"{model} ranks={ranks} stage={stage} evaluate=20": {
                    "model": model,
                    "steps": self.steps((ranks, 20)),
                }
                for model in MODELS
                for ranks in (1, 2, 3)
                for stage in range(4)
            }
        )

    @slow
    def test_resume_on_other_ranks_and_stages(self):
        cases = {}
        for index, model in enumerate(MODELS):
            for stage in range(4):
                first, second = ((1, 2), (2, 3), (3, 1), (3, 2))[(index + stage) % 4]
                cases[f"{model} ranks={first} stage={stage} steps=10 dir={model}{stage}"] = None
                cases[f"{model} ranks={second} stage={(stage + index) % 4} dir={model}{stage}"] = {
                    "model": model,
                    "steps": self.steps((first, 10), (second, 10)),
                }
        results = self.assert_all_match(cases)
        self.assertEqual({result["resumed_from"] for result in results[1::2]}, {10})

    @slow
    def test_sgd_and_mixed_precision(self):
        steps = self.steps((2, 20))
        self.assert_all_match(
            {
                f"moe ranks=2 sgd=1 stage={stage}": {"model": "moe", "sgd": True, "steps": steps}
                for stage in (0, 3)
            }
        )
        for precision, tolerance in (("bf16", 5e-2), ("fp16", 5e-3)):
            cases = {
                f"{model} ranks=2 precision={precision} stage={stage} recompute=1": {
                    "model": model,
                    "steps": steps,
                }
                for model in ("transformer", "mlp")
                for stage in (0, 3)
            }
            # The initial loss scale overflows, and no batch may be lost to that.
            self.assertEqual({result["skipped"] for result in self.assert_all_match(cases, tolerance)}, {0})
