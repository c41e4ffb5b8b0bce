"""A training resumes from the checkpoints in its directory, or leaves them unchanged and reports why."""

import hashlib
import shutil
import subprocess
import unittest
from pathlib import Path

from trainee_case import TraineeCase

# Written by `digits --steps 40 --checkpoint DIRECTORY` with format 1. Never regenerate this file.
STORED = Path(__file__).with_name("checkpoint_1.tar.gz")
ITS_MODEL = "2c45a1a6f97f429d3748af56a69843034cf07dacd93805ecc4a258574bef4127"


class Folders(TraineeCase):
    def test_a_stored_checkpoint_opens(self) -> None:
        shutil.unpack_archive(STORED, self.folder)
        model = self.folder / "model"
        # A single step could not reproduce this model, so it must come from the checkpoint.
        subprocess.run(["digits", "--steps", "1", "--checkpoint", self.folder, "--save", model], check=True, timeout=200)
        self.assertEqual(hashlib.sha256(model.read_bytes()).hexdigest(), ITS_MODEL)
        subprocess.run(["digits", "--steps", "50", "--ranks", "3", "--checkpoint", self.folder], check=True, timeout=200)
        self.assertEqual(max(self.folder.glob("names/steps/*")).name, "000000000050")

    def test_a_finished_training_has_the_same_outcome_again(self) -> None:
        self.assertEqual(self.result(f"in={self.folder}", "folder=run"), self.result(f"folder={self.folder}/run", "ranks=2"))

    def test_a_resumed_training_names_the_changes(self) -> None:
        self.result(f"folder={self.folder}")
        self.assertNotIn("resumes", self.messages)
        self.result(f"folder={self.folder}", "epochs=16")
        self.assertIn(f"training resumes from step 300 in {self.folder}\n  epochs changed from 15 to 16\n", self.messages)

    def test_a_final_checkpoint_that_fails_is_an_error_with_the_result(self) -> None:
        self.assertRegex(self.failure("how=blocks", f"folder={self.folder}"), "the final checkpoint could not be written .* the result has slope 2.00")

    def test_a_resumed_training_continues_after_a_failed_checkpoint(self) -> None:
        self.result(f"folder={self.folder}", "epochs=14")
        self.result("how=blocks", f"folder={self.folder}", "epochs=16", "every=20")
        self.assertIn("failed to write a checkpoint", self.messages)
        self.assertEqual(max(self.folder.glob("names/steps/*")).name, "000000000320")

    def test_what_does_not_fit_is_refused(self) -> None:
        self.result(f"folder={self.folder}")
        self.assertIn("with batch size 48", self.failure(f"folder={self.folder}", "batch=96", "epochs=30"))
        self.assertIn("s3://BUCKET", self.failure(f"in={self.folder}", "folder=gs://bucket/run"))

    def test_checkpoints_that_cannot_be_read_are_not_written_over(self) -> None:
        self.result(f"folder={self.folder}")
        shutil.rmtree(self.folder / "files")  # This imitates an incomplete copy.
        self.assertIn("none of the checkpoints", self.failure(f"folder={self.folder}"))

    def test_those_of_a_later_release_are_not_either(self) -> None:
        self.result(f"folder={self.folder}")
        text = b'{"format": "troupe checkpoint 2"}'
        blob = hashlib.sha256(text).hexdigest()
        (self.folder / "files" / blob[:2]).mkdir(exist_ok=True)
        (self.folder / "files" / blob[:2] / blob[2:]).write_bytes(text)
        (self.folder / "names/steps/000000000400").write_text(blob)
        self.assertIn("the release of Troupe that wrote it", self.failure(f"folder={self.folder}"))


if __name__ == "__main__":
    unittest.main()
