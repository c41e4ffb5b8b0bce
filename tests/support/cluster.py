"""What the tests of operating share: a home of their own, and processes whose words can be waited for."""

import json
import os
import re
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any


class Operating(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("TROUPE_", "CUDA_"))}
        self.env["TROUPE_HOME"] = str(self.folder / "home")

    def soon(self, condition: Callable[[], Any], otherwise: Callable[[], str] = str) -> Any:
        end = time.monotonic() + 60
        while not (found := condition()):
            self.assertLess(time.monotonic(), end, otherwise())
            time.sleep(0.02)
        return found

    def start(self, *words: Any, **variables: str) -> subprocess.Popen:
        with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as out:
            process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=out, stderr=out, env=self.env | variables, cwd=self.folder)
        process.said = Path(out.name).read_text
        self.enterContext(process)
        self.addCleanup(process.terminate)
        return process

    def says(self, process: subprocess.Popen, pattern: str) -> re.Match:
        self.soon(lambda: process.poll() is not None or re.search(pattern, process.said()), process.said)
        self.assertRegex(process.said(), pattern)
        return re.search(pattern, process.said())

    def done(self, *words: Any, status: int = 0, **variables: str) -> str:
        process = self.start(*words, **variables)
        process.stdin.close()
        try:
            process.wait(100)
        except subprocess.TimeoutExpired as timeout:
            self.fail(f"{timeout}; its output is:\n{process.said()}")
        self.assertEqual(process.returncode, status, process.said())
        return process.said()

    def listed(self, what: str) -> Any:
        return json.loads(self.done("troupe", "list", what, "--json"))

    def head(self, *words: Any, **variables: str) -> subprocess.Popen:
        head = self.start("troupe", "head", "--heartbeat-timeout", "30000", *words, **variables)
        head.address = self.says(head, r"head: listening on (\S+)\n")[1]
        return head

    def node(self, *words: Any, **variables: str) -> subprocess.Popen:
        node = self.start("troupe", "node", "--cpus", "2", "--object-memory", "16MiB", *words, **variables)
        self.says(node, "node: joined")
        return node

    def end_alone(self, head: subprocess.Popen) -> None:
        self.done("troupe", "down", "--head-only", "--head", head.address)
        head.wait(60)
