"""The digits example produces the same model with any number of ranks, after failures, and after resuming."""

import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from support import processes
from support.sanitizers import SLOWDOWN
from support.waiting import wait_until

# These runs must last long enough to be interrupted, which takes fewer steps with a sanitizer.
ELASTIC_STEPS = str(1200 // SLOWDOWN)
RESUMED_STEPS = str(3000 // SLOWDOWN)


def digits(*arguments: str, status: int = 0) -> str:
    return processes.run("digits", *arguments, status=status).output


class Digits(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)

    def test_any_number_of_ranks_gets_the_same_model(self) -> None:
        for ranks in ("1", "2", "3", "8"):
            digits("--ranks", ranks, "--steps", "60", "--save", str(self.directory / ranks))
        self.assertEqual(len({(self.directory / ranks).read_bytes() for ranks in ("1", "2", "3", "8")}), 1)

    def test_ranks_join_and_leave_and_the_model_is_the_same(self) -> None:
        alone, joined = str(self.directory / "alone"), str(self.directory / "joined")
        digits("--steps", ELASTIC_STEPS, "--save", alone)
        seen = digits(
            "--ranks", "2", "--max-ranks", "6", "--steps", ELASTIC_STEPS, "--kill", "--save", joined
        )
        self.assertIn("killed a rank", seen)
        self.assertEqual(Path(joined).read_bytes(), Path(alone).read_bytes())

    def test_a_killed_program_resumes_and_produces_the_same_model(self) -> None:
        run, alone, again = (str(self.directory / name) for name in ("run", "alone", "again"))
        digits("--steps", RESUMED_STEPS, "--save", alone)
        with subprocess.Popen(
            ["digits", "--steps", RESUMED_STEPS, "--checkpoint", run], stdout=subprocess.PIPE, text=True
        ) as program:
            assert program.stdout is not None
            self.assertTrue(any("step" in line for line in program.stdout))
            wait_until(lambda: len(list(Path(run, "names", "steps").glob("*"))) > 0)
            program.send_signal(signal.SIGKILL)
        # The killed program no longer holds the lock.
        self.assertIn("digits: ok", digits("--steps", RESUMED_STEPS, "--checkpoint", run, "--save", again))
        self.assertEqual(Path(again).read_bytes(), Path(alone).read_bytes())
        steps = re.findall(r"step (\d+)/", digits("--steps", RESUMED_STEPS, "--checkpoint", run))
        self.assertEqual(steps, [RESUMED_STEPS])  # The training had already finished.
        # The error is reported before the program waits for resources, which this cluster lacks.
        self.assertIn(
            "seed() is 2, but the checkpoints",
            digits("--seed", "2", "--ranks", "16", "--checkpoint", run, status=1),
        )

    def test_a_longer_training_resumes_from_a_shorter_one(self) -> None:
        run, alone, longer = (str(self.directory / name) for name in ("run", "alone", "longer"))
        digits("--steps", "400", "--save", alone)
        digits("--sync", "ps", "--steps", "200", "--checkpoint", run)
        digits("--sync", "ps", "--steps", "400", "--checkpoint", run, "--save", longer)
        self.assertEqual(Path(longer).read_bytes(), Path(alone).read_bytes())
        other = subprocess.run(
            ["trainee", f"folder={run}", "batch=200"],
            capture_output=True,
            text=True,
            check=False,
            timeout=100,
        )
        self.assertIn("a different model", other.stdout)

    def test_invalid_paths_are_named(self) -> None:
        self.assertIn("no-such-file", digits("--data", "no-such-file", status=1))
        self.assertIn("/proc/none", digits("--checkpoint", "/proc/none", status=1))


if __name__ == "__main__":
    unittest.main()
