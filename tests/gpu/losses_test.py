"""The comparison of losses in `troupe gpu-check`."""

import math
import runpy
import unittest

from support import TOP

compare_losses = runpy.run_path(TOP / "tools/troupe/gpu_check/python/losses.py")["compare_losses"]
REFERENCE = [5 - step / 20 for step in range(50)]


def shifted(steps, amount):
    return [loss + amount * (step in steps) for step, loss in enumerate(REFERENCE)]


class Losses(unittest.TestCase):
    def test_a_spike_is_reported_but_fails_only_in_f32(self):
        self.assertIn("by 2 at most", compare_losses(shifted({7, 8, 30}, 2), REFERENCE, 20, is_f32=False))
        with self.assertRaisesRegex(ValueError, "in one step"):
            compare_losses(shifted({30}, 0.01), REFERENCE, 20, is_f32=True)

    def test_a_wrong_model_optimizer_or_recovery_fails(self):
        for steps, where in (
            ({0}, "first step"),
            (range(5, 20), "before the loss"),
            (range(25, 50), "after the loss"),
        ):
            with self.assertRaisesRegex(ValueError, where):
                compare_losses(shifted(steps, 0.2), REFERENCE, 20, is_f32=False)

    def test_one_loss_that_is_not_finite_fails(self):
        with self.assertRaisesRegex(ValueError, "not finite"):
            compare_losses([*REFERENCE[:-1], math.nan], REFERENCE, 20, is_f32=False)


if __name__ == "__main__":
    unittest.main()
