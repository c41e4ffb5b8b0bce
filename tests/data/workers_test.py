"""No record is lost or duplicated when the workers of a running pipeline are killed."""

import gzip
import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from support.processes import troupe

FILES, LINES = 6, 12_000


def workers(kind: str) -> list[int]:
    """Returns the processes of the live actors whose class name has this suffix."""
    listed = troupe("list", "actors", "--json").stdout
    return [
        actor["pid"]
        for actor in json.loads(listed)
        if actor["class"].endswith(kind) and actor["phase"] == "alive"
    ]


def kill(pid):
    """Returns False if the worker has exited since it was listed."""
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        return False
    return True


class Workers(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.texts = [
            f"file {file} line {line} {'x' * 350}" for file in range(FILES) for line in range(LINES)
        ]
        for file in range(FILES):
            text = "\n".join(self.texts[file * LINES : (file + 1) * LINES])
            (self.directory / f"{file}.txt").write_text(text) if file % 2 else (
                self.directory / f"{file}.gz"
            ).write_bytes(gzip.compress(text.encode(), 1))

    def test_a_worker_is_killed_in_each_stage(self) -> None:
        killed = {"Reader": 0, "functions": 0}
        with subprocess.Popen(
            ["data_probe", "records", "--slow", "--equal", str(self.directory)],
            stdout=subprocess.PIPE,
            text=True,
        ) as program:
            assert program.stdout is not None
            lines = []
            for line in program.stdout:
                lines.append(json.loads(line))
                if len(lines) in (1, LINES, 2 * LINES, 3 * LINES):
                    for kind in killed:
                        killed[kind] += any(kill(pid) for pid in workers(kind))
        self.assertEqual(program.returncode, 0)
        self.assertGreater(killed["Reader"], 0)
        self.assertGreater(killed["functions"], 0)
        self.assertEqual(lines[:-1], self.texts)
        self.assertEqual(lines[-1]["records"], len(self.texts))


if __name__ == "__main__":
    unittest.main()
