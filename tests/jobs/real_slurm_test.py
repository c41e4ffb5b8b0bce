"""Checks that a real Slurm gives the results with which slurm_scripts_test.py and slurm_commands_test.py compare Troupe.
--record stores them instead."""

import json
import subprocess
import sys
import unittest

from support import skip_script
from support.slurm_sites import has_real_slurm, real_slurm

import slurm_recording
import slurm_session

IS_RECORDING = "--record" in sys.argv


class RealSlurm(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.site = self.enterContext(real_slurm())

    def run_script(self, name):
        self.site.use_new_workdir()
        slurm_recording.prepare(self.site.work, name)
        done = self.site.shell(
            f"sbatch --parsable --wait {name} {' '.join(slurm_recording.ARGUMENTS)}", status=None, timeout=150
        )
        return slurm_recording.describe(self.site.work, name, int(done.stdout), done.returncode)

    def test_the_session_is_what_slurm_answers(self):
        transcript = slurm_session.transcript(self.site)
        if IS_RECORDING:
            slurm_session.RECORDING.write_text(json.dumps(transcript, indent=1) + "\n")
        self.assertEqual(transcript, slurm_session.recorded())

    def test_the_recording_is_what_slurm_does(self):
        results = {name: self.run_script(name) for name in slurm_recording.script_names()}
        if IS_RECORDING:
            slurm_recording.RECORDING.write_text(json.dumps(results, indent=1) + "\n")
        self.assertEqual(results, json.loads(slurm_recording.RECORDING.read_text()))


if __name__ == "__main__":
    if not has_real_slurm():
        skip_script("this test needs root, Slurm and MariaDB")
    if (
        not IS_RECORDING
        and " 22."
        not in subprocess.run(["slurmctld", "-V"], stdout=subprocess.PIPE, text=True, check=True).stdout
    ):
        skip_script("the recording is of Slurm 22.05, and later versions set other variables")
    unittest.main(argv=[word for word in sys.argv if word != "--record"])
