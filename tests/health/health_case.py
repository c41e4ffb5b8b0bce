"""The base of the tests of topology and health: a private cluster whose nodes have one-letter names."""

import json
import shutil
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path += [str(TOP / "tests" / "operations"), str(TOP / "tools" / "lib")]

from operating import Operating  # noqa: E402

EMULATOR = Path(shutil.which("troupe")).with_name("gpu_emulator")
ECC_ERROR, LOST_GPU = 0, -1


class Clinic(Operating):
    def emulated(self, name, gpus):
        """Returns the environment of a machine with GPUs of its own."""
        if not EMULATOR.exists():
            self.skipTest("the GPU emulator needs the CUDA headers")
        (self.folder / name).mkdir(exist_ok=True)
        return {"LD_LIBRARY_PATH": str(EMULATOR), "TROUPE_EMULATOR_DIRECTORY": str(self.folder / name), "TROUPE_EMULATOR_GPUS": str(gpus)}

    def add(self, name, *words, cpus=1, gpus=0, **variables):
        variables |= self.emulated(name, gpus) if gpus else {}
        node = self.start("troupe", "node", "--name", name, "--cpus", str(cpus), *words, **variables)
        self.says(node, "node: joined")
        return node

    def inject(self, name, gpu, xid):
        self.done("gpu_fault", str(gpu), str(xid), **self.emulated(name, gpu + 1))

    def named(self, name):
        return next(node for node in self.listed("nodes") if node["name"] == name and node["alive"])

    def faults(self, name):
        return {(fault["gpu"], fault["cause"]) for fault in self.named(name)["faults"]}

    def result(self, process):
        self.assertEqual(process.wait(200), 0, process.said())
        return json.loads(next(line for line in process.said().splitlines() if line.startswith("{")))

    def probe(self, *words):
        return self.result(self.start("health_probe", *words))

    def held(self, count):
        """Waits until that many ranks have reached the step `hold`, and returns their nodes and process IDs."""
        self.soon(lambda: len(list(self.folder.glob("held-*"))) >= count)
        return sorted((path.name.split("-")[1], int(path.name.split("-")[2])) for path in self.folder.glob("held-*"))

    def touch(self, name):
        (self.folder / name).touch()

    def status_shows(self, words):
        self.soon(lambda: words in self.done("troupe", "status"), lambda: self.done("troupe", "status"))
