"""A training resumes from the checkpoints in its directory, or leaves them unchanged and reports why."""

import hashlib
import shutil
import subprocess
import unittest
from pathlib import Path

from trainee_case import TraineeCase

# Written by `digits --steps 40 --checkpoint DIRECTORY` with format 1. Never regenerate this file.
STORED = Path(__file__).with_name("checkpoint_1.tar.gz")
STORED_MODEL_HASH = "2c45a1a6f97f429d3748af56a69843034cf07dacd93805ecc4a258574bef4127"


class Checkpoints(TraineeCase):
    def test_a_stored_checkpoint_opens(self) -> None:
        shutil.unpack_archive(STORED, self.directory)
        model = self.directory / "model"
        # A single step could not reproduce this model, so it must come from the checkpoint.
        subprocess.run(
            ["digits", "--steps", "1", "--checkpoint", self.directory, "--save", model],
            check=True,
            timeout=200,
        )
        self.assertEqual(hashlib.sha256(model.read_bytes()).hexdigest(), STORED_MODEL_HASH)
        subprocess.run(
            ["digits", "--steps", "50", "--ranks", "3", "--checkpoint", self.directory],
            check=True,
            timeout=200,
        )
        self.assertEqual(max(self.directory.glob("names/steps/*")).name, "000000000050")

    def test_a_finished_training_returns_the_same_result_again(self) -> None:
        self.assertEqual(
            self.result(f"in={self.directory}", "folder=run"),
            self.result(f"folder={self.directory}/run", "ranks=2"),
        )

    def test_a_resumed_training_names_the_changes(self) -> None:
        self.result(f"folder={self.directory}")
        self.assertNotIn("resumes", self.messages)
        self.result(f"folder={self.directory}", "epochs=16")
        self.assertIn(
            f"training resumes from step 300 in {self.directory}\n  epochs changed from 15 to 16\n",
            self.messages,
        )

    def test_a_final_checkpoint_that_fails_is_an_error_with_the_result(self) -> None:
        self.assertRegex(
            self.failure("how=blocks", f"folder={self.directory}"),
            "the final checkpoint could not be written .* the result has slope 2.00",
        )

    def test_a_resumed_training_continues_after_a_failed_checkpoint(self) -> None:
        self.result(f"folder={self.directory}", "epochs=14")
        self.result("how=blocks", f"folder={self.directory}", "epochs=16", "every=20")
        self.assertIn("failed to write a checkpoint", self.messages)
        self.assertEqual(max(self.directory.glob("names/steps/*")).name, "000000000320")

    def test_incompatible_settings_are_refused(self) -> None:
        self.result(f"folder={self.directory}")
        self.assertIn("with batch size 48", self.failure(f"folder={self.directory}", "batch=96", "epochs=30"))
        self.assertIn("s3://BUCKET", self.failure(f"in={self.directory}", "folder=gs://bucket/run"))

    def test_unreadable_checkpoints_are_not_overwritten(self) -> None:
        self.result(f"folder={self.directory}")
        shutil.rmtree(self.directory / "files")  # This imitates an incomplete copy.
        self.assertIn("none of the checkpoints", self.failure(f"folder={self.directory}"))

    def test_checkpoints_of_a_later_release_are_not_overwritten(self) -> None:
        self.result(f"folder={self.directory}")
        text = b'{"format": "troupe checkpoint 2"}'
        blob = hashlib.sha256(text).hexdigest()
        (self.directory / "files" / blob[:2]).mkdir(exist_ok=True)
        (self.directory / "files" / blob[:2] / blob[2:]).write_bytes(text)
        (self.directory / "names/steps/000000000400").write_text(blob)
        self.assertIn("the release of Troupe that wrote it", self.failure(f"folder={self.directory}"))


if __name__ == "__main__":
    unittest.main()
