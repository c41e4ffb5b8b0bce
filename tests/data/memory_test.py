"""For any size of input, memory use stays below the bounds of docs/design/data.md.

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

from support.sanitizers import measures_memory

from data_probe import probe
from workers_test import workers

SIZE = 10_000_000
COPIES = int(sys.argv.pop()) * 100 if sys.argv[-1].isdigit() else 20
CPUS = 4  # as in `tests/run --cluster`
PROGRAM, WORKER, SHARED = 64 + 16 * CPUS, 128, 64 * CPUS  # MiB


def memory_of(process: int, kind: str = "RssAnon") -> int:
    """Returns the memory use in MiB, or 0 if the process has exited."""
    with contextlib.suppress(OSError, IndexError):
        return int(Path(f"/proc/{process}/status").read_text().split(kind + ":")[1].split()[0]) // 1024
    return 0


@measures_memory
class Memory(unittest.TestCase):
    def expect_bounds(self, size: int, copies: int, *rows: str) -> None:
        directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, directory)
        text, tokenizer = directory / "text", str(directory / "tokenizer.json")
        with gzip.open("/usr/share/dictd/gcide.dict.dz") as file:
            text.write_bytes(file.read(size))
        probe("learn", "2000", tokenizer, str(text))
        reported, held = 0, []
        with subprocess.Popen(
            ["data_probe", "pass", tokenizer, *rows, *[str(text)] * copies],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        ) as program:
            assert program.stdout is not None
            for done in map(int, program.stdout):
                if (tenths := done * 10 // (size * copies)) > reported:
                    reported, own, shared = tenths, memory_of(program.pid), memory_of(program.pid, "RssShmem")
                    other = max(map(memory_of, workers("functions")), default=0)
                    print(
                        f"{done / 1e9:.2f} GB: the program {own} MiB, a worker {other} MiB, shared {shared} MiB",
                        file=sys.stderr,
                    )
                    held.append(own + other + shared)
                    self.assertTrue(0 < own < PROGRAM and other < WORKER and shared < SHARED)
                    self.assertLess(
                        memory_of(program.pid, "VmHWM"), PROGRAM + SHARED
                    )  # This covers peaks between the samples.
                if reported == 10:
                    break
            program.communicate()
        self.assertEqual((program.returncode, reported), (0, 10))
        if size * copies >= 1e9:  # Memory use is constant, apart from a few blocks.
            self.assertLess(held[-1], max(held[:3]) + 32)

    def test_a_large_input(self) -> None:
        self.expect_bounds(SIZE, COPIES, "pack", "512")

    def test_short_texts_in_long_rows(self) -> None:
        self.expect_bounds(2_000_000, 2, "pad", "2048")


if __name__ == "__main__":
    unittest.main()
