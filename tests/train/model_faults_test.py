"""A training recovers from the faults of its model or fails with the cause, and can run as a trial of a sweep."""

import unittest

from trainee_case import TraineeCase


class ModelFaults(TraineeCase):
    def test_recoverable_faults(self) -> None:
        expected = self.result("ranks=1")
        self.assertIn("slope=2.00 steps=300 seen=15..15", expected)
        self.assertIn("slope=2.00 steps=300 seen=0..", self.result("how=nan"))
        self.assertRegex(self.messages, r"skipped a batch .* its samples are (.*, )?123\b")
        self.assertRegex(self.messages, r"skipped 1[56] batches in 300 steps")
        self.assertEqual(self.result("how=flips", f"folder={self.directory}/flips"), expected)
        self.assertEqual(
            self.result("kill=300", f"until={self.directory}/never"), expected
        )  # The rank is killed before it returns the result.
        spiked = self.result("how=spikes", "spike=1000", f"folder={self.directory}/spikes")
        self.assertIn("slope=2.00 steps=300", spiked)
        self.assertNotEqual(spiked, expected)  # The rollback has skipped some samples.

    def test_a_rank_that_hangs_is_named_and_replaced(self) -> None:
        expected = self.result("ranks=1")
        for ranks in (1, 2):
            self.assertEqual(
                self.result("how=hangs", f"ranks={ranks}", "timeout=3", f"folder={self.directory}/{ranks}"),
                expected,
            )
            self.assertRegex(self.messages, r"rank \d on .* has not responded")

    def test_gradient_accumulation_makes_micro_batches_smaller_than_shards(self) -> None:
        self.assertIn("out of memory", self.failure("how=tight"))
        self.assertIn("slope=2.00 steps=300 seen=15..15", self.result("how=tight", "accumulate=16"))

    def test_an_invalid_setting_is_named_with_its_value(self) -> None:
        for setting, message in {
            "ranks=0": "ranks() must be from 1 to 65536, got 0",
            "batch=2": "batch_size() must be at least the number of ranks (3), got 2",
            "epochs=0": "set either steps() or epochs()",
            "cpus=-0.1": "cpus() must be finite and >= 0, got -0.1",
            "spike=1": "rollback_on_loss_spike() must be a finite factor > 1, or 0 to disable it, got 1",
        }.items():
            with self.subTest(setting):
                self.assertIn(message, self.failure(setting))

    def test_fatal_faults(self) -> None:
        for how, cause in {
            "unborn": "there are no weights",
            "empty": "no samples",
            "twice": "tied is the same tensor",
            "gpu": "parameters_changed",
            "throws": "sample 123 is broken",
            "odd": "exception",
            "hopeless": "a lower learning rate",
            "blind": "nothing to test on",
        }.items():
            with self.subTest(how):
                self.assertIn(cause, self.failure(f"how={how}", f"until={self.directory}/never"))

    def test_a_report_stops_the_training_and_it_resumes_from_there(self) -> None:
        self.assertIn(
            "steps=20 seen=1..1", self.result(f"until={self.directory}", f"folder={self.directory}")
        )
        self.assertEqual(self.result(f"folder={self.directory}"), self.result())

    def test_trials_of_a_sweep_that_fills_the_cluster(self) -> None:
        self.assertRegex(
            self.run_trainee(0, (f"sweep={self.directory}/sweep",)),
            r"trials=8 failed=0 stopped=[1-7] best=.*0\.1\b",
        )


if __name__ == "__main__":
    unittest.main()
