"""Checks that a real Slurm gives the results with which slurm_scripts_test.py compares Troupe. --record stores them instead."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from support import TOP, skip_script
from support.ports import free_ports

import slurm_recording

SLURM_SCRIPT = TOP / "tests" / "autoscaler" / "slurm"
IS_RECORDING = "--record" in sys.argv


class RealSlurm(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="slurm-"))).resolve()
        self.directory.chmod(0o755)  # munged requires that all users can reach its socket.
        self.addCleanup(subprocess.run, [SLURM_SCRIPT, "stop", self.directory], check=False)
        subprocess.run([SLURM_SCRIPT, "start", self.directory, str(free_ports(4)[0])], check=True)

    def run_script(self, name):
        work = Path(tempfile.mkdtemp(dir=self.directory))
        slurm_recording.prepare(work, name)
        environment = {"PATH": os.environ["PATH"], "HOME": str(work), "SLURM_CONF": str(self.directory / "slurm.conf")}
        command = ["sbatch", "--parsable", "--wait", name, *slurm_recording.ARGUMENTS]
        done = subprocess.run(command, cwd=work, env=environment, stdout=subprocess.PIPE, text=True, check=False, timeout=150)
        return slurm_recording.describe(work, name, int(done.stdout), done.returncode)

    def test_the_recording_is_what_slurm_does(self):
        results = {name: self.run_script(name) for name in slurm_recording.script_names()}
        if IS_RECORDING:
            slurm_recording.RECORDING.write_text(json.dumps(results, indent=1) + "\n")
        self.assertEqual(results, json.loads(slurm_recording.RECORDING.read_text()))


if __name__ == "__main__":
    if os.geteuid() != 0 or not shutil.which("slurmctld"):
        skip_script("this test needs root and Slurm")
    if not IS_RECORDING and " 22." not in subprocess.run(["slurmctld", "-V"], stdout=subprocess.PIPE, text=True, check=True).stdout:
        skip_script("the recording is of Slurm 22.05, and later versions set other variables")
    unittest.main(argv=[word for word in sys.argv if word != "--record"])
