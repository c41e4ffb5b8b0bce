"""However much passes through, memory stays below the bounds of docs/guides/data.md.

memory_test.py [GIGABYTES]
"""

import contextlib
import gzip
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from data_probe import probe
from workers_test import workers

SIZE = 10_000_000
COPIES = int(sys.argv.pop()) * 100 if sys.argv[-1].isdigit() else 30
CPUS = 4  # of the tests' cluster
PROGRAM, WORKER = 64 + 32 * CPUS, 128  # MiB


def most_of(process: int) -> int:
    """MiB that it has had at most; 0: it has ended."""
    with contextlib.suppress(OSError, IndexError):
        return int(Path(f"/proc/{process}/status").read_text().split("VmHWM:")[1].split()[0]) // 1024
    return 0


class Memory(unittest.TestCase):
    def expect_bounds(self, size: int, copies: int, *rows: str) -> None:
        folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, folder)
        text, tokeniser = folder / "text", str(folder / "tokenizer.json")
        with gzip.open("/usr/share/dictd/gcide.dict.dz") as file:
            text.write_bytes(file.read(size))
        probe("learn", "2000", tokeniser, str(text))
        own = other = told = 0
        with subprocess.Popen(["data_probe", "pass", tokeniser, *rows, *[str(text)] * copies], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
            assert program.stdout is not None
            for done in map(int, program.stdout):
                if (tenths := done * 10 // (size * copies)) > told:
                    told, own, other = tenths, most_of(program.pid), max([other, *map(most_of, workers("functions"))])
                    print(f"{done / 1e9:.2f} GB: at most {own} MiB in the program, {other} MiB in a worker", file=sys.stderr)
                if told == 10:
                    break
            program.communicate()
        self.assertEqual((program.returncode, told), (0, 10))
        self.assertTrue(0 < own < PROGRAM, own)
        self.assertLess(other, WORKER)

    def test_much_text(self) -> None:
        self.expect_bounds(SIZE, COPIES, "pack", "512")

    def test_short_texts_in_long_rows(self) -> None:
        self.expect_bounds(2_000_000, 2, "pad", "2048")


if __name__ == "__main__":
    unittest.main()
