"""The model of regression_trainee in PyTorch, and the base class of its tests."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import torch

TIMEOUT_SECONDS = 600


class Reference:
    def __init__(self, site=0):
        x = torch.arange(12 * site, 12 * site + 12, dtype=torch.double)
        features = torch.sin(x[:, None] * torch.arange(1, 6))
        self.inputs = torch.cat([features, torch.ones(12, 1)], 1).float()
        self.targets = (1 + 2 * features[:, 0] - features[:, 3] ** 2).float()
        self.parameters = torch.zeros(6, requires_grad=True)
        self.optimizer = torch.optim.AdamW([self.parameters], lr=0.05, weight_decay=0.1)
        self.steps = []

    def step(self):
        self.optimizer.zero_grad()
        loss = torch.nn.functional.mse_loss(self.inputs @ self.parameters, self.targets)
        loss.backward()
        self.steps.append([loss.item(), self.parameters.grad.norm().item()])
        self.optimizer.step()


class RegressionCase(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)

    def start(self, name, arguments):
        """Each name has a directory and a cluster of its own."""
        directory = self.root / name
        directory.mkdir(exist_ok=True)
        command = ["troupe", "run", "--local", "--cpus", "4", shutil.which("regression_trainee"), arguments]
        environment = os.environ | {"TROUPE_BLOBS": str(directory / "blobs")}
        process = subprocess.Popen(
            command, cwd=directory, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        )
        self.addCleanup(process.wait, TIMEOUT_SECONDS)
        self.addCleanup(process.terminate)
        return process

    def result_of(self, process):
        output, errors = process.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual(process.returncode, 0, errors)
        return json.loads(output.splitlines()[-1])

    def error_of(self, process):
        _, errors = process.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual(process.returncode, 1, errors)
        return errors

    def assert_matches(self, result, reference):
        steps = reference.steps[len(reference.steps) - len(result["steps"]) :]
        expected = {
            "steps": steps,
            "parameters": reference.parameters.tolist(),
            "evaluated_bias": reference.parameters[5].item(),
        }
        torch.testing.assert_close({name: result[name] for name in expected}, expected, rtol=0, atol=1e-5)
