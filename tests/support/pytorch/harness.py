"""Runs torch_trainee and PyTorch on the same training, and compares them."""

import json
import os
import shutil
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

import torch

from support import processes, python_command
from support.processes import troupe
from support.pytorch.networks import make_network
from support.pytorch.reference import WORLD_SIZE

MODELS = ("mlp", "batchnorm", "transformer", "moe")
TIMEOUT_SECONDS = 900


def save_safetensors(state, path):
    """Debian has no package of the safetensors library."""
    header, data = {}, b""
    for name, tensor in state.items():
        content = tensor.contiguous().numpy().tobytes()
        dtype = {torch.float32: "F32", torch.int64: "I64"}[tensor.dtype]
        header[name] = {
            "dtype": dtype,
            "shape": list(tensor.shape),
            "data_offsets": [len(data), len(data) + len(content)],
        }
        data += content
    text = json.dumps(header).encode()
    path.write_bytes(struct.pack("<Q", len(text)) + text + data)


class TorchCase(unittest.TestCase):
    program = "torch_trainee"
    cluster = ("--local", "--cpus", "4")

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.environment = os.environ | {
            "GLOO_SOCKET_IFNAME": "lo",
            "GLOG_minloglevel": "2",
            "TORCH_CPP_LOG_LEVEL": "ERROR",
            "OPENBLAS_NUM_THREADS": "1",
            "TROUPE_BLOBS": str(self.directory / "blobs"),
        }
        self.pytorch_environment = dict(self.environment)
        for model in MODELS:
            save_safetensors(make_network(model).state_dict(), self.directory / f"{model}.safetensors")

    def command(self, *runs):
        """A run starts from PyTorch's initial weights, unless it has `weights=`."""
        lines = [f"weights={run.split()[0]}.safetensors model={run}" for run in runs]
        return ["troupe", "run", *self.cluster, shutil.which(self.program), *lines]

    def train(self, *runs):
        """Each run starts with the name of its model. Returns the results, and keeps standard error in `self.messages`."""
        done = processes.run(
            *self.command(*runs),
            status=None,
            cwd=self.directory,
            env=self.environment,
            timeout=TIMEOUT_SECONDS,
        )
        self.messages = done.stderr
        self.assertNotIn("repeated or omitted samples", self.messages)
        self.assertEqual(done.returncode, 0, done.stderr)
        results = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
        self.assertEqual(len(results), len(runs), done.stderr)
        return results

    def steps(self, *phases, batch=16):
        """Each phase is a number of ranks and a number of steps."""
        ranks = [count for count, steps in phases for _ in range(steps)]
        order = self.order(len(ranks) * batch)
        return [
            {"ranks": count, "samples": order[step * batch : (step + 1) * batch]}
            for step, count in enumerate(ranks)
        ]

    def order(self, count):
        if count > len(getattr(self, "known_order", ())):
            self.known_order = self.train(f"mlp order={max(count, 2000)}")[0]["order"]
        return self.known_order[:count]

    def pytorch(self, *runs):
        directory = Path(tempfile.mkdtemp(dir=self.directory))
        (directory / "runs.json").write_text(json.dumps(runs))
        script = Path(__file__).with_name("reference.py")
        ranks = [
            subprocess.Popen(python_command(script, rank, directory), env=self.pytorch_environment)
            for rank in range(WORLD_SIZE)
        ]
        for process in ranks:
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
        self.assertEqual([process.wait(TIMEOUT_SECONDS) for process in ranks], [0] * WORLD_SIZE)
        return torch.load(directory / "expected.pt")

    def assert_matches(self, result, expected, tolerance=1e-5):
        """Compares the whole state dict, and the loss and gradient norm of every step that the run has taken."""
        self.assertNotIn("error", result, result.get("error"))
        self.assertEqual(set(result["state"]), set(expected["state"]))
        for name, value in expected["state"].items():
            wanted = value.double().flatten().nan_to_num(0, 1e30, -1e30)
            torch.testing.assert_close(
                torch.tensor(result["state"][name], dtype=torch.double),
                wanted,
                rtol=0,
                atol=tolerance,
                msg=lambda text, name=name: f"{name}: {text}",
            )
        self.assertEqual(result["step"], len(expected["losses"]))
        for step in result["steps"]:
            for name, values in (("loss", expected["losses"]), ("grad_norm", expected["norms"])):
                wanted = values[step["step"] - 1]
                self.assertAlmostEqual(
                    step[name], wanted, delta=tolerance * max(1, wanted), msg=f"{name} of step {step['step']}"
                )
        if result["evaluation"]:
            self.assertAlmostEqual(
                result["evaluation"]["val_loss"],
                expected["val_loss"],
                delta=tolerance * max(1, expected["val_loss"]),
            )

    def assert_all_match(self, cases, tolerance=1e-5):
        """`cases` maps the runs of torch_trainee to those of PyTorch."""
        distinct = list({json.dumps(run): run for run in cases.values() if run}.values())
        expected = self.pytorch(*distinct)
        results = self.train(*cases)
        for (line, run), result in zip(cases.items(), results, strict=True):
            with self.subTest(line):
                self.assertIsNone(result.get("error"), self.messages[-2000:])
                if run:
                    self.assert_matches(result, expected[distinct.index(run)], tolerance)
        return results

    def checkpoint(self, *arguments, status=0):
        return troupe(
            "checkpoint", *arguments, status=status, cwd=self.directory, timeout=TIMEOUT_SECONDS
        ).output
