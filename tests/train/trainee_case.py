"""The base class of the tests that run the program `trainee`."""

import shutil
import tempfile
import unittest
from pathlib import Path

from support.processes import run


class TraineeCase(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)

    def run_trainee(self, status: int, arguments: tuple[str, ...]) -> str:
        done = run("trainee", *arguments, status=status)
        self.messages = done.stderr
        return done.stdout

    def result(self, *arguments: str) -> str:
        return self.run_trainee(0, arguments).splitlines()[-1]

    def failure(self, *arguments: str) -> str:
        return self.run_trainee(3, arguments)
