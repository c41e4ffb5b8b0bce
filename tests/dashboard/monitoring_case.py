"""The base class of the tests that observe a cluster, and queries of its metrics."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from support import TOP
from support.cluster import AttachedCase
from support.processes import troupe, wait_for_output
from support.serving import fetch

IMAGE = {"inputs": [{"name": "pixels", "datatype": "FP32", "shape": [1, 64], "data": [0.5] * 64}]}
WITH_GPUS = {"LD_LIBRARY_PATH": str(Path(shutil.which("troupe")).with_name("fake_nvml"))}


def listed(*arguments):
    return json.loads(troupe(*arguments, "--json").stdout)


def scrape(address=""):
    address = address or troupe("dashboard").stdout.split("/open")[0] + "/metrics"
    return fetch(address, Authorization="Bearer " + os.environ["TROUPE_TOKEN"])[1]


def metric(series, address=""):
    """Returns the value of the series, or -1 if it does not exist."""
    found = re.search(f"^{re.escape(series)} (.*)", scrape(address), re.MULTILINE)
    return float(found[1]) if found else -1


class MonitoringCase(AttachedCase):
    """The test runs in its temporary directory."""

    head_defaults = {}
    node_defaults = {"--object-memory": "64M"}

    def setUp(self):
        super().setUp()
        os.chdir(self.directory)
        self.addCleanup(os.chdir, "/")

    def start_watched(self, *arguments, **variables):
        """Starts the program `watched`, and waits until it is ready. It exits when its input is closed."""
        process = self.start("watched", *arguments, **variables)
        wait_for_output(process, r"\bready")
        return process

    def add_node(self, name, *options, **variables):
        return self.start_node("--name", name, "--state", self.directory / name, *options, **variables)

    def sweep(self, trials, *options):
        """Starts a sweep of the digits example, which writes to the directory `sweep`."""
        file, program = TOP / "examples/sweep_digits/sweep.yaml", shutil.which("sweep_digits")
        command = [
            "troupe",
            "sweep",
            "run",
            file,
            "--out",
            "sweep",
            "--trials",
            trials,
            "--concurrency",
            "1",
            "--set",
            f"program={program}",
        ]
        return self.start(*command, *options, stdout=subprocess.DEVNULL)
