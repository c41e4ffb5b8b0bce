"""Libraries that are built on Ray run unchanged on two hosts. Each program compares its results with those of a serial run."""

import sys
from pathlib import Path

from support.ecosystem import slow
from support.packages import install_requirements

from .cases import TwoHostsCase

HERE = Path(__file__).parent
RECORD_HOST = """
import os
if "TROUPE_CALLED_AS" in os.environ:  # A node has started this process.
    open(os.path.join(os.path.dirname(__file__), os.readlink("/proc/self/ns/net")), "w").close()
"""


class Libraries(TwoHostsCase):
    def setUp(self):
        super().setUp()
        self.env |= {
            "PYTHONPATH": f"{self.package}:{install_requirements(HERE / 'requirements.txt')}",
            "FLWR_TELEMETRY_ENABLED": "0",
            "FLWR_DISABLE_UPDATE_CHECK": "1",
            "HAMILTON_TELEMETRY_ENABLED": "false",
        }
        self.start_cluster()

    def check(self, program, python=sys.executable, startup=""):
        (self.work / "hosts").mkdir()
        (self.work / "hosts" / "sitecustomize.py").write_text(RECORD_HOST + startup)
        self.env["PYTHONPATH"] += f":{self.work / 'hosts'}"
        self.assertIn(
            "equal", self.finish(self.launch(program, python=(python, "-m", "troupe.ray"))).splitlines()
        )
        self.assertEqual(len(list(self.work.glob("hosts/net:*"))), len(self.hosts))

    def test_modin(self):
        self.check("modin_frames.py")

    def test_modin_without_pyarrow(self):
        """It imports ray.data in any case."""
        self.check("modin_frames.py", startup='import sys; sys.modules["pyarrow"] = None')

    def test_flower(self):
        self.check("flower_simulation.py")

    def test_datatrove(self):
        self.check("datatrove_pipeline.py")

    def test_hamilton(self):
        self.check("hamilton_graph.py")

    def test_dask(self):
        self.check("dask_arrays.py")

    def test_grid_search(self):
        self.check("grid_search.py")

    @slow
    def test_evotorch(self):
        """It needs torch.jit.script, so it runs with Debian's PyTorch."""
        self.env["PYTHONPATH"] = f"{self.package}:{install_requirements(HERE / 'requirements-evotorch.txt')}"
        self.check("evotorch_search.py", "/usr/bin/python3")

    @slow
    def test_verl(self):
        self.check("verl_workers.py")
