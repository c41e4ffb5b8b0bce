"""What all ecosystem tests share: a private directory and environment, processes, and the marks for slow tests."""

import functools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.request

TOP = pathlib.Path(__file__).resolve().parents[2]
TIMEOUT_SECONDS = 600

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


def read_lines(path):
    """Returns the complete lines of a JSON Lines file, which may be missing or still growing."""
    text = path.read_text() if path.exists() else ""
    return [json.loads(line) for line in text.split("\n")[:-1]]


class Case(unittest.TestCase):
    """Runs commands in `self.work`, apart from the user's cluster, accounts and settings."""

    maxDiff = None

    def setUp(self):
        self.root = pathlib.Path(tempfile.mkdtemp(prefix="eco-")).resolve()
        self.addCleanup(shutil.rmtree, self.root, ignore_errors=True)
        self.work = self.root / "work"
        self.work.mkdir()
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("TROUPE_", "WANDB_"))}
        self.environment = {
            **inherited,
            "TROUPE_HOME": str(self.root / "troupe"),
            "TROUPE_BLOBS": str(self.root / "blobs"),
            "WANDB_CONFIG_DIR": str(self.root / "wandb"),
            "WANDB_CACHE_DIR": str(self.root / "wandb"),
            "WANDB_ERROR_REPORTING": "false",
            "NETRC": str(self.root / "netrc"),
            "HF_HUB_DISABLE_TELEMETRY": "1",
            "CUDA_VISIBLE_DEVICES": "",
            "OMP_NUM_THREADS": "1",
        }

    def start(self, *command, **variables):
        """The process and its children are terminated at the end of the test."""
        descriptor, log = tempfile.mkstemp(suffix=".log", dir=self.root)
        with open(descriptor, "wb") as output:
            process = subprocess.Popen(
                [str(word) for word in command],
                cwd=self.work,
                env={**self.environment, **variables},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        process.output = lambda: pathlib.Path(log).read_text(errors="replace")
        self.addCleanup(self.terminate, process)
        return process

    @staticmethod
    def terminate(process):
        if process.poll() is not None:
            return
        os.killpg(process.pid, signal.SIGTERM)
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait(30)

    def finish(self, process, status=0):
        """Returns the output of a process after checking its exit status."""
        try:
            process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            self.fail(f"{process.args} did not finish:\n{process.output()[-8000:]}")
        self.assertEqual(process.returncode, status, f"{process.args}:\n{process.output()[-8000:]}")
        return process.output()

    def call(self, *command, status=0, **variables):
        return self.finish(self.start(*command, **variables), status)

    def wait_until(self, condition, what):
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"timed out waiting for {what}")
            time.sleep(0.05)

    def assert_same_json(self, actual, expected):
        """Unlike `assertEqual`, this tells 1, 1.0 and True apart."""
        self.assertEqual(json.dumps(actual, sort_keys=True, indent=1), json.dumps(expected, sort_keys=True, indent=1))
