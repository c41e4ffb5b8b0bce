"""The base class of the ecosystem tests, and the marks for slow tests."""

import functools
import json
import os
import signal
import subprocess
import sys
import unittest
import urllib.request

from support import TOP
from support.cluster import ClusterCase

TIMEOUT_SECONDS = 600

S3_SERVER = """
import json, sys
from support.packages import require_packages
require_packages("moto[s3]", "flask", "flask-cors")
from support.s3_server import Store
store = Store()
print(json.dumps([store.variables(), store.port]), flush=True)
sys.stdin.read()
"""

slow = unittest.skipIf(os.environ.get("TROUPE_ECOSYSTEM_QUICK"), "not in the quick part")


def needs_model(name):
    """Marks a test that downloads a pretrained model."""

    def decorate(test):
        @functools.wraps(test)
        def checked(self):
            hub = os.environ.get("HF_ENDPOINT", "https://huggingface.co")
            try:
                urllib.request.urlopen(f"{hub}/{name}/resolve/main/config.json", timeout=60).close()
            except OSError as error:
                if path := os.environ.get("TROUPE_NOT_RUN"):
                    with open(path, "a", encoding="utf-8") as file:
                        print(f"the test with {name}", file=file)
                self.skipTest(f"cannot download {name} from {hub}: {error}")
            test(self)

        return slow(checked)

    return decorate


def start_s3_server(case):
    """Returns the variables that reach it, and the port behind its proxy. Its packages stay out of this process."""
    server = case.enterContext(
        subprocess.Popen(
            [sys.executable, "-B", "-c", S3_SERVER],
            cwd=TOP / "tests",
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        )
    )
    return json.loads(server.stdout.readline())


def read_lines(path):
    """Returns the complete lines of a JSON Lines file, which may be missing or still growing."""
    text = path.read_text() if path.exists() else ""
    return [json.loads(line) for line in text.split("\n")[:-1]]


class EcosystemCase(ClusterCase):
    """Runs commands in `self.work`, apart from the user's cluster, accounts and settings."""

    maxDiff = None
    process_defaults = {"stdin": subprocess.DEVNULL, "start_new_session": True}
    timeout = TIMEOUT_SECONDS

    def setUp(self):
        super().setUp()
        self.work = self.directory / "work"
        self.work.mkdir()
        self.env = {
            **{name: value for name, value in self.env.items() if not name.startswith("WANDB_")},
            "TROUPE_HOME": str(self.directory / "troupe"),
            "TROUPE_BLOBS": str(self.directory / "blobs"),
            "WANDB_CONFIG_DIR": str(self.directory / "wandb"),
            "WANDB_CACHE_DIR": str(self.directory / "wandb"),
            "WANDB_ERROR_REPORTING": "false",
            "NETRC": str(self.directory / "netrc"),
            "HF_HUB_DISABLE_TELEMETRY": "1",
            "CUDA_VISIBLE_DEVICES": "",
            "OMP_NUM_THREADS": "1",
        }

    def stop_process(self, process):
        """Also stops the children of the process."""
        if process.poll() is not None:
            return
        os.killpg(process.pid, signal.SIGTERM)
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait(30)

    def assert_same_json(self, actual, expected):
        """Unlike `assertEqual`, this tells 1, 1.0 and True apart."""
        self.assertEqual(
            json.dumps(actual, sort_keys=True, indent=1), json.dumps(expected, sort_keys=True, indent=1)
        )
