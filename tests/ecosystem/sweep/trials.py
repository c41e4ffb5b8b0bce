"""Runs a script as a single trial without a sweep, in the environment that a sweep provides."""

import json
import pathlib
import shutil
import socket
import sys
import sysconfig
import textwrap
import venv

from support import TOP
from support.ecosystem import EcosystemCase, read_lines

HERE = pathlib.Path(__file__).resolve().parent


class WandbCase(EcosystemCase):
    """Points W&B at a local port, and fails if anything connects to it."""

    def setUp(self):
        super().setUp()
        self.server = socket.create_server(("127.0.0.1", 0))
        self.server.setblocking(False)
        self.addCleanup(self.server.close)
        self.env["WANDB_BASE_URL"] = f"http://127.0.0.1:{self.server.getsockname()[1]}"

    def tearDown(self):
        with self.assertRaises(BlockingIOError, msg="wandb connected to its server"):
            self.server.accept()

    def python_without_wandb(self, with_other_packages=False):
        directory = self.directory / ("other-packages" if with_other_packages else "no-packages")
        if not directory.exists():
            venv.create(directory, symlinks=True)
            packages = next(directory.glob("lib/*/site-packages"))
            for entry in pathlib.Path(sysconfig.get_path("purelib")).iterdir():
                if with_other_packages and not entry.name.startswith("wandb"):
                    (packages / entry.name).symlink_to(entry)
        return directory / "bin" / "python"


class TrialCase(WandbCase):
    def setUp(self):
        super().setUp()
        self.hooks = self.directory / "python"
        shutil.copytree(TOP / "actors/sweep/python", self.hooks)
        self.trial_count = 0

    def start_trial(self, script, parameters=None, python=sys.executable, **variables):
        """`script` is a path or source text. The process has `files`, its directory, and `lines()`, its results."""
        self.trial_count += 1
        private = self.directory / "out" / "trials" / f"{self.trial_count:04}"
        (private / "files").mkdir(parents=True)
        if isinstance(script, str):
            path = private / "train.py"
            path.write_text(textwrap.dedent(script).lstrip("\n"))
            script = path
        environment = {
            "PYTHONPATH": str(self.hooks),
            "TROUPE_TRIAL": str(self.trial_count),
            "TROUPE_TRIAL_DIR": str(private / "files"),
            "TROUPE_RESULTS_PATH": str(private / "results.jsonl"),
            "TROUPE_WANDB_CONFIG": json.dumps(parameters or {}),
            "TROUPE_WANDB": "offline",
            "WANDB_SWEEP_TRIAL": str(self.trial_count),
            "TROUPE_SWEEP_NAME": "example",
            "TROUPE_METRIC": "loss",
        }
        process = self.start(python, script, **{**environment, **variables})
        process.files = private / "files"
        process.lines = lambda: read_lines(private / "results.jsonl")
        process.notices = lambda: [line["_notice"] for line in process.lines() if "_notice" in line]
        return process

    def trial(self, *args, status=0, **kwargs):
        process = self.start_trial(*args, **kwargs)
        self.finish(process, status)
        return process


def files_in(directory):
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file())
