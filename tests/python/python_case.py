"""Makes this build's Python package importable, here and in the scripts that the tests start."""

import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

PACKAGES = Path(shutil.which("troupe")).resolve().parents[1] / "python"
sys.path.insert(0, str(PACKAGES))
os.environ["PYTHONPATH"] = str(PACKAGES)
TIMEOUT = 120


class PeerCase(unittest.TestCase):
    """The C++ program `program` runs on the cluster of `tests/run --cluster`, and has printed `lines`."""

    program = "python_peer"

    @classmethod
    def setUpClass(cls):
        peer = cls.enterClassContext(
            subprocess.Popen([cls.program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        cls.addClassCleanup(peer.stdin.close)
        cls.lines = []
        while (line := peer.stdout.readline()) != "ready\n":
            assert line, f"{cls.program} has exited"
            cls.lines.append(line.strip())
