"""Decides whether the losses of `troupe train` agree with PyTorch's."""

import math
import statistics

F32_TOLERANCE, BF16_TOLERANCE = 1e-3, 0.1


def compare_losses(actual: list[float], expected: list[float], killed_after: int, *, is_f32: bool) -> str:
    """Describes the agreement, or raises ValueError.

    In bf16, the two trainings round differently, so either may have a spike that the other lacks. Only the first step, which has
    the same weights, and the medians before and after the loss of a rank must then agree.
    """
    if not all(map(math.isfinite, actual + expected)):
        raise ValueError("a loss is not finite")
    differences = [abs(ours - theirs) for ours, theirs in zip(actual, expected, strict=True)]
    parts = {
        "in the first step": differences[0],
        "in the median before the loss of a rank": statistics.median(differences[:killed_after]),
        "in the median after the loss of a rank": statistics.median(differences[killed_after:]),
    }
    if is_f32:
        parts["in one step"] = max(differences)
    tolerance = F32_TOLERANCE if is_f32 else BF16_TOLERANCE
    for where, difference in parts.items():
        if difference > tolerance:
            raise ValueError(
                f"the losses differ from PyTorch's by {difference:.2g} {where}; at most {tolerance} is expected"
            )
    return f"losses differ by {statistics.median(differences):.1g} in the median and by {max(differences):.1g} at most"
