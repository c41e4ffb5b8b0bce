"""Runs sweeps in a temporary directory, on the cluster of the test."""

import json
import os
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path

from support.processes import run

PRELUDE = """import json, os, sys, time
from pathlib import Path
given = json.loads(os.environ["TROUPE_PARAMETERS"])
files = Path(os.environ["TROUPE_TRIAL_DIR"])
until = int(os.environ["TROUPE_UNTIL"])
def wait_for(name):
    while not Path(name).exists():
        time.sleep(0.01)
"""


class SweepCase(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.environment = dict(os.environ)

    def write(self, script, parameters, troupe=None, **keys):
        """Writes train.py and sweep.json."""
        (self.directory / "train.py").write_text(PRELUDE + textwrap.dedent(script))
        config = {
            "program": "train.py",
            "method": "grid",
            "metric": {"name": "loss"},
            "parameters": parameters,
            **keys,
        }
        config["troupe"] = troupe or {}
        (self.directory / "sweep.json").write_text(
            json.dumps({key: value for key, value in config.items() if value})
        )

    def start(self, *arguments):
        return subprocess.Popen(
            arguments,
            cwd=self.directory,
            env=self.environment,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    def command(self, *arguments, status=0):
        return run(*arguments, status=status, cwd=self.directory, env=self.environment).output

    def sweep(self, *arguments, status=0):
        return self.command("troupe", "sweep", *arguments, status=status)

    def run_sweep(self, *arguments, out="out", status=0):
        return self.sweep("run", "sweep.json", "--out", out, *arguments, status=status)

    def trials(self, out="out"):
        return [json.loads(line) for line in (self.directory / out / "trials.jsonl").read_text().splitlines()]

    def column(self, name, out="out"):
        return [trial.get(name) for trial in self.trials(out)]

    def saved(self, trial, name="model", out="out"):
        path = self.directory / out / "trials" / f"{trial:04}" / "files" / name
        return path.read_text() if path.exists() else None

    def journal_has(self, text, out="out"):
        journal = self.directory / out / "journal"
        return journal.exists() and text.encode() in journal.read_bytes()
