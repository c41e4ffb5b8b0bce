"""`pip install troupe-cluster[train]` in a new environment, with nothing of the source directory or of this environment."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from package.bare_root import HOME, BareRoot, conda_environment
from support import TOP
from support.ecosystem import read_lines, slow
from support.namespaces import bind_mount, can_create_namespace, in_namespace
from support.processes import wait_for_output

from .language_models import ModelCase, make_chats

SETTINGS = {"model": "llama3", "data": {"files": ["train.jsonl"], "format": "chat", "validation_fraction": 0}, "optimizer": {"lr": 0.01},
            "batch_size": 6, "steps": 10, "samples": 0, "output": "run"}  # fmt: skip


@slow
class Installed(ModelCase):
    @classmethod
    def setUpClass(cls):
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve()
        packages = os.environ.get("TROUPE_TEST_PACKAGES")
        if packages is None:
            if not any(map(shutil.which, ("micromamba", "mamba", "conda"))):
                raise unittest.SkipTest("building the wheels needs micromamba, mamba or conda")
            packages = directory / "packages"
            subprocess.run([TOP / "tools/package", "--output", packages, "trainer"], check=True, timeout=7200)
        cls.venv = directory / "venv"
        subprocess.run([sys.executable, "-m", "venv", cls.venv], check=True, timeout=600)
        install = [
            cls.venv / "bin/pip",
            "install",
            "--quiet",
            "--no-compile",
            "--no-cache-dir",
            "--find-links",
            packages,
            "troupe-cluster[train]",
        ]
        subprocess.run(
            [*install, "--constraint", TOP / "tests/ecosystem/requirements.txt"], check=True, timeout=3600
        )
        cls.troupe = cls.venv / "bin/troupe"

    def setUp(self):
        super().setUp()
        self.env = {
            name: value for name, value in self.env.items() if name not in ("PYTHONPATH", "VIRTUAL_ENV")
        } | {"PATH": "/usr/bin:/bin"}
        self.save_model("llama3")
        self.write_chats("train.jsonl", make_chats(6))
        (self.work / "finetune.yaml").write_text(json.dumps(SETTINGS))

    def train(self, *overrides, status=0, **variables):
        return self.call(self.troupe, "train", "finetune.yaml", *overrides, status=status, **variables)

    def assert_tuned(self):
        losses = [step["loss"] for step in read_lines(self.work / "run/metrics.jsonl")]
        self.assertEqual(len(losses), SETTINGS["steps"])
        self.assertLess(losses[-1], 0.8 * losses[0])
        self.assertTrue((self.work / "run/model/config.json").exists())

    def hide(self, pattern):
        """Moves a file or directory of the environment's packages away until the end of the test, and returns its path."""
        (path,) = self.venv.glob(f"lib/*/site-packages/{pattern}")
        self.addCleanup(path.rename(path.with_name("hidden")).replace, path)
        return path

    def test_a_tiny_model_is_tuned(self):
        self.train()
        self.assert_tuned()

    def test_the_gpu_check_passes_on_the_emulator(self):
        output = self.call(self.troupe, "gpu-check", "--emulate", "2")
        self.assertEqual(output.splitlines()[-1], "gpu-check: ok on the emulator", output)

    def test_both_work_for_an_unprivileged_user_on_glibc_2_28(self):
        if os.geteuid() != 0 or not can_create_namespace("mount"):
            self.skipTest("a root file system needs root and mount namespaces")
        version = f"{sys.version_info.major}.{sys.version_info.minor}"
        packages = f"lib/python{version}/site-packages"
        root = BareRoot(self.directory / "root")
        root.add_for_user(
            conda_environment(f"python-{version}", f"python={version}", "pip"), f"{HOME}/python"
        )
        # The wheels of NumPy and PyTorch need the libraries that manylinux guarantees.
        old = conda_environment("libstdcxx-8", "libstdcxx-ng=8", "libgcc-ng=8")
        for library in (
            old / "lib/libstdc++.so.6",
            old / "lib/libgcc_s.so.1",
            root.path(f"{HOME}/python/lib/libz.so.1"),
        ):
            shutil.copy(library, root.path("lib64"))
        root.add_for_user(f"{self.work}/.", HOME)
        # pip would have created this script, which starts the engine.
        script = root.path(f"{HOME}/python/bin/transformers")
        shutil.copy(self.venv / "bin/transformers", script)
        script.write_text(script.read_text().replace(f"{self.venv}/bin/python", f"{HOME}/python/bin/python"))
        root.mount_read_only(self.venv / packages, f"{HOME}/python/{packages}")
        self.env = {"HOME": HOME, "PATH": f"{HOME}/python/bin", "OMP_NUM_THREADS": "1"}
        self.work = root.path(HOME)
        self.call(*root.command("python3", "-m", "troupe", "train", "finetune.yaml", "parallel.ranks=2"))
        self.assert_tuned()
        output = self.call(*root.command("python3", "-m", "troupe", "gpu-check", "--emulate", "2"))
        self.assertEqual(output.splitlines()[-1], "gpu-check: ok on the emulator", output)

    def test_a_node_uses_its_own_environment_at_another_path(self):
        if not can_create_namespace("mount"):
            self.skipTest("mount namespaces are not available")
        own = self.directory / "other"
        own.mkdir()
        elsewhere = in_namespace("mount", f"{bind_mount(self.venv, own)} && mount -t tmpfs none {self.venv}")
        wait_for_output(self.start(self.troupe, "head"), "listening on", self.timeout)
        wait_for_output(
            self.start(*elsewhere, own / "bin/python3", "-m", "troupe", "node", "--cpus", "2"),
            "joined",
            self.timeout,
        )
        rows = json.loads(self.call(self.troupe, "doctor", "--cluster", "--json"))
        self.assertIn(f"({own}/", next(row["detail"] for row in rows if row["check"] == "PyTorch"))
        self.train("parallel.ranks=2")
        self.assert_tuned()

    def test_a_missing_pytorch_is_named(self):
        self.hide("torch")
        self.assertRegex(
            self.train(status=1),
            rf"the trainer needs PyTorch \S+, but {self.venv}/bin/python\S* has no PyTorch",
        )

    def test_another_version_is_named(self):
        self.hide("torch/version.py").write_text("__version__ = '2.7.1+cu126'\ncuda = '12.6'\n")
        self.assertRegex(
            self.train(status=1), r"the trainer needs PyTorch \S+, but \S+ has PyTorch 2.7.1\+cu126"
        )

    def test_a_missing_library_is_named(self):
        self.hide("nvidia/cusparselt")
        for output in (self.train(status=1), self.call(self.troupe, "doctor", status=1)):
            self.assertIn("cannot be loaded: libcusparseLt.so.0: cannot open shared object file", output)

    def test_a_driver_that_is_too_old_is_named(self):
        (emulator,) = self.venv.glob("lib/*/site-packages/troupe/**/gpu_emulator")
        driver = self.directory / "driver"
        driver.mkdir()
        for name in ("libcuda.so.1", "libnvidia-ml.so.1"):
            shutil.copy(emulator / name, driver)
        del self.env["CUDA_VISIBLE_DEVICES"]
        self.env |= {"LD_LIBRARY_PATH": str(driver), "TROUPE_EMULATOR_DRIVER": "12040"}
        for command in (["doctor"], ["gpu-check"], ["train", "finetune.yaml", "parallel.gpus=1"]):
            self.assertRegex(
                self.call(self.troupe, *command, status=1),
                "the NVIDIA driver is too old for PyTorch .* needs driver 580 or later",
            )
