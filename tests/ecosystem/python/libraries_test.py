"""Libraries that are built on Ray run unchanged on two hosts. Each program compares its results with those of a serial run."""

import os
import shutil
import sys
from pathlib import Path

from chaos import network
from support.ecosystem import EcosystemCase, slow
from support.packages import install_requirements

HERE = Path(__file__).parent
HOSTS = ("first", "second")  # The head and the program run on the first.
RECORD_HOST = """
import os
if "TROUPE_CALLED_AS" in os.environ:  # A node has started this process.
    open(os.path.join(os.path.dirname(__file__), os.readlink("/proc/self/ns/net")), "w").close()
"""


class Libraries(EcosystemCase):
    """Each host is a network namespace without a route to the outside. All share the working directory."""

    def setUp(self):
        if not network.available():
            if path := os.environ.get("TROUPE_NOT_RUN"):
                with open(path, "a", encoding="utf-8") as file:
                    print("a library of Ray on two hosts", file=file)
            self.skipTest("cannot create network namespaces, which requires root and the ip command")
        super().setUp()
        self.package = Path(os.environ.get("TROUPE_TEST_PACKAGE") or Path(shutil.which("troupe")).parents[1] / "python").resolve()
        libraries = install_requirements(HERE / "requirements.txt")
        self.network = network.Namespaces(len(HOSTS), f"troupe-ray-{os.getpid()}")
        self.addCleanup(self.network.remove)
        self.env |= {
            "PYTHONPATH": f"{self.package}:{libraries}", "HOME": str(self.directory), "TMPDIR": str(self.directory),
            "TROUPE_TOKEN": "5a" * 32, "TROUPE_HEAD": f"{self.network.address(0)}:7000", "GLOO_SOCKET_IFNAME": "eth",
            "FLWR_TELEMETRY_ENABLED": "0", "FLWR_DISABLE_UPDATE_CHECK": "1", "HAMILTON_TELEMETRY_ENABLED": "false", "HF_HUB_OFFLINE": "1",
        }
        self.start_head("--host", self.network.address(0), "--port", "7000", "--heartbeat-timeout", "60s", **self.on(0))
        for index, host in enumerate(HOSTS):
            self.start_node("--name", host, "--host", self.network.address(index), "--resource", f"{host}=1", "--object-memory", "256MiB", **self.on(index))

    def on(self, index):
        return {"prefix": self.network.command(index, []), "TROUPE_HOME": str(self.directory / HOSTS[index])}

    def check(self, program, python=sys.executable):
        (self.work / "hosts").mkdir()
        (self.work / "hosts" / "sitecustomize.py").write_text(RECORD_HOST)
        self.env["PYTHONPATH"] += f":{self.work / 'hosts'}"
        command = self.network.command(0, [python, "-m", "troupe.ray", shutil.copy(HERE / "programs" / program, self.work)])
        self.assertIn("equal", self.call(*command, TROUPE_HOME=self.on(0)["TROUPE_HOME"]).splitlines())
        self.assertEqual(len(list(self.work.glob("hosts/net:*"))), len(HOSTS))

    def test_modin(self):
        self.check("modin_frames.py")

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
