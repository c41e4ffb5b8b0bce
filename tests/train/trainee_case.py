"""The base class of the tests that run the program `trainee`."""

import shutil
import tempfile
import unittest
from pathlib import Path

from support.processes import run


class TraineeCase(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)

    def run_trainee(self, status: int, words: tuple[str, ...]) -> str:
        done = run("trainee", *words, status=status)
        self.messages = done.stderr
        return done.stdout

    def result(self, *words: str) -> str:
        return self.run_trainee(0, words).splitlines()[-1]

    def failure(self, *words: str) -> str:
        return self.run_trainee(3, words)
