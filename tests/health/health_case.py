"""The base of the tests of topology and health: a private cluster whose nodes have one-letter names."""

import json
import shutil
from pathlib import Path

from support.cluster import ClusterCase
from support.waiting import wait_until

EMULATOR = Path(shutil.which("troupe")).with_name("gpu_emulator")
ECC_ERROR, LOST_GPU = 0, -1


class HealthCase(ClusterCase):
    node_defaults = {}

    def emulated(self, name, gpus):
        """Returns the environment of a machine with GPUs of its own."""
        if not EMULATOR.exists():
            self.skipTest("the GPU emulator needs the CUDA headers")
        (self.directory / name).mkdir(exist_ok=True)
        return {
            "LD_LIBRARY_PATH": str(EMULATOR),
            "TROUPE_EMULATOR_DIRECTORY": str(self.directory / name),
            "TROUPE_EMULATOR_GPUS": str(gpus),
        }

    def add_node(self, name, *arguments, cpus=1, gpus=0, **variables):
        variables |= self.emulated(name, gpus) if gpus else {}
        return self.start_node("--name", name, "--cpus", str(cpus), *arguments, **variables)

    def inject(self, name, gpu, xid):
        self.call("gpu_fault", str(gpu), str(xid), **self.emulated(name, gpu + 1))

    def named(self, name):
        return next(node for node in self.listed("nodes") if node["name"] == name and node["alive"])

    def faults(self, name):
        return {(fault["gpu"], fault["cause"]) for fault in self.named(name)["faults"]}

    def result(self, process):
        self.assertEqual(process.wait(200), 0, process.output())
        return json.loads(next(line for line in process.output().splitlines() if line.startswith("{")))

    def probe(self, *arguments):
        return self.result(self.start("health_probe", *arguments))

    def held(self, count):
        """Waits until that many ranks have reached the step `hold`, and returns their nodes and process IDs."""
        wait_until(lambda: len(list(self.directory.glob("held-*"))) >= count)
        return sorted(
            (path.name.split("-")[1], int(path.name.split("-")[2])) for path in self.directory.glob("held-*")
        )

    def touch(self, name):
        (self.directory / name).touch()

    def status_shows(self, expected):
        wait_until(lambda: expected in self.call("troupe", "status"), lambda: self.call("troupe", "status"))
