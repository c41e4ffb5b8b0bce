"""What the tests that run `trainee` share."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path


class TraineeTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)

    def run_trainee(self, status: int, words: tuple[str, ...]) -> str:
        done = subprocess.run(["trainee", *words], capture_output=True, text=True, check=False, timeout=200)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.messages = done.stderr
        return done.stdout

    def result(self, *words: str) -> str:
        return self.run_trainee(0, words).splitlines()[-1]

    def failure(self, *words: str) -> str:
        return self.run_trainee(3, words)
