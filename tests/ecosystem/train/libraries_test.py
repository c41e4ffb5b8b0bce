"""NVIDIA's libraries in a worker, with the parts that they load on first use."""

from pathlib import Path

import torch

from support.ecosystem import EcosystemCase
from support.namespaces import bind_mount, can_create_namespace, in_namespace

from .language_models import build

WHEELS = Path(torch.__file__).parents[1] / "nvidia"


class CudaLibraries(EcosystemCase):
    def setUp(self):
        super().setUp()
        self.program = build("tests/ecosystem/train/cuda_libraries") / "cuda_libraries"
        self.env.pop("LD_LIBRARY_PATH", None)

    def test_a_node_without_the_wheels_gets_all_parts(self):
        if not can_create_namespace("mount"):
            self.skipTest("mount namespaces are not available")
        (self.work / "empty").mkdir()
        self.start_head()
        self.start_node(prefix=in_namespace("mount", bind_mount(self.work / "empty", WHEELS)))
        self.assertRegex(self.call(self.program), r"nvrtc 0, cudnn 9\d+ from .*/programs/")

    def test_an_nvrtc_that_does_not_find_its_builtins(self):
        # That of CUDA 13.0 has no search path. The copy's path names a missing directory.
        directory = self.work / "lib"
        directory.mkdir()
        for path in WHEELS.glob("*/lib/libnvrtc*.so.*"):
            (directory / path.name).write_bytes(path.read_bytes().replace(b"$ORIGIN\0", b"/absent\0", 1))
        (nvrtc,) = directory.glob("libnvrtc.so.*")
        self.assertIn(
            "nvrtc 0,", self.call("troupe", "run", "--local", "env", f"LD_PRELOAD={nvrtc}", self.program)
        )
