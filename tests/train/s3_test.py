"""Checkpoints in a bucket: as in a folder."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "serve"))
from support import eventually, need

need("moto[server]")
from s3_server import Store  # noqa: E402


class Bucket(unittest.TestCase):
    def setUp(self) -> None:
        self.store = Store()
        self.addCleanup(self.store.end)
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        self.environment = os.environ | self.store.variables()

    def digits(self, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["digits", *words], env=self.environment | variables, capture_output=True, text=True, check=False, timeout=200
        )

    def begun(self, *words: str) -> subprocess.Popen[str]:
        program = subprocess.Popen(["digits", *words], env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(program.communicate)
        self.addCleanup(program.kill)
        return program

    def checkpoints(self, run: str) -> int:
        return sum(f"{run}/names/steps/" in name for name in self.store.objects())

    def test_a_killed_training_goes_on(self) -> None:
        alone, again = str(self.folder / "alone"), str(self.folder / "again")
        self.assertEqual(self.digits("--steps", "600", "--save", alone).returncode, 0)
        program = self.begun("--steps", "600", "--checkpoint", "s3://runs/a b+c=d/1")
        self.assertTrue(eventually(lambda: self.checkpoints("1") > 0), self.store.refused)
        program.send_signal(signal.SIGKILL)
        self.assertEqual(program.wait(), -signal.SIGKILL, "the training finished before it was killed")
        done = self.digits("--steps", "600", "--checkpoint", "s3://runs/a b+c=d/1", "--save", again)
        self.assertIn("digits: ok", done.stdout, done.stderr + str(self.store.refused))
        self.assertEqual(Path(again).read_bytes(), Path(alone).read_bytes())
        self.assertLessEqual(self.checkpoints("1"), 3)
        self.assertEqual(self.store.refused, [])

    def test_two_programs_do_not_mix(self) -> None:
        first = self.begun("--steps", "200000", "--checkpoint", "s3://runs/x")
        self.assertTrue(eventually(lambda: self.checkpoints("x") > 0), self.store.refused)
        both = [first, self.begun("--steps", "200000", "--checkpoint", "s3://runs/x")]
        # Whichever commits after the other gives up.
        self.assertTrue(eventually(lambda: any(one.poll() is not None for one in both), 200))
        ended = next(one for one in both if one.poll() is not None)
        self.assertIn("another program is training in s3://runs/x", ended.communicate(timeout=200)[0])

    def test_names_outlast_lost_answers_and_foreign_keys(self) -> None:
        def bind() -> str:
            words = ["trainee", "bind=s3://runs/names"]
            return subprocess.run(words, env=self.environment, capture_output=True, text=True, check=False, timeout=200).stdout

        self.store.ask("PUT", "/runs/names/names/some/100%25sure", b"foreign", {})
        self.store.loses_answers = True
        self.assertEqual(bind().splitlines(), ["some/100%sure", "some/name"])
        self.assertIn("modified concurrently", bind())

    def test_what_is_wrong_is_said(self) -> None:
        self.assertIn("AWS_ACCESS_KEY_ID", self.digits("--checkpoint", "s3://runs/x", AWS_ACCESS_KEY_ID="").stderr)
        self.assertIn("bucket none not found", self.digits("--checkpoint", "s3://none/x").stderr)
        self.assertIn("the signature is wrong", self.digits("--checkpoint", "s3://runs/x", AWS_SECRET_ACCESS_KEY="no").stderr)


if __name__ == "__main__":
    unittest.main()
