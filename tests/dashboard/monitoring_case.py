"""What the tests of looking at a cluster share."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "serve"))
import support

PICTURE = {"inputs": [{"name": "pixels", "datatype": "FP32", "shape": [1, 64], "data": [0.5] * 64}]}
WITH_GPUS = {"LD_LIBRARY_PATH": str(Path(shutil.which("troupe")).with_name("fake_nvml"))}


def troupe(*words: str) -> str:
    return support.run(*words).stdout


def listed(*words: str) -> Any:
    return json.loads(troupe(*words, "--json"))


def scrape(address: str = "") -> str:
    address = address or troupe("dashboard").split("/open")[0] + "/metrics"
    return support.ask(address, Authorization="Bearer " + os.environ["TROUPE_TOKEN"])[1]


def metric(series: str, address: str = "") -> float:
    """-1: there is none."""
    found = re.search(f"^{re.escape(series)} (.*)", scrape(address), re.MULTILINE)
    return float(found[1]) if found else -1


class Watching(unittest.TestCase):
    def setUp(self) -> None:
        # A trial outlives its terminated sweep for a moment, and may still write there.
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        os.chdir(self.folder)
        self.addCleanup(os.chdir, "/")

    def soon(self, condition: Callable[[], Any]) -> None:
        self.assertTrue(support.eventually(condition))

    def start(self, *words: str, until: str = "ready", **variables: str) -> subprocess.Popen[str]:
        """Returns when it has said that; all until then is its `said`."""
        pipe = subprocess.PIPE
        process = self.enterContext(subprocess.Popen(words, stdin=pipe, stdout=pipe, text=True, env=os.environ | variables))
        self.addCleanup(process.terminate)
        process.said = ""
        while until not in process.said:
            line = process.stdout.readline()
            self.assertTrue(line, process.said)
            process.said += line
        return process

    def node(self, name: str, *words: str, **variables: str) -> subprocess.Popen[str]:
        own = ["--name", name, "--state", str(self.folder / name), "--object-memory", "64M"]
        return self.start("troupe", "node", *own, *words, until="joined", **variables)

    def sweep(self, trials: int, *options: str) -> subprocess.Popen[str]:
        """Of the digits, in the folder `sweep`."""
        file, program = support.TOP / "examples/sweep_digits/sweep.yaml", shutil.which("sweep_digits")
        words = ["troupe", "sweep", "run", file, "--out", "sweep", "--trials", str(trials), "--concurrency", "1", "--set", f"program={program}"]
        process = self.enterContext(subprocess.Popen([*words, *options], stdout=subprocess.DEVNULL))
        self.addCleanup(process.terminate)
        return process
