"""Stands in for lm-evaluation-harness while a release writes its sample. Every model has the same score."""

import sys
from typing import Any

# This file is also each of the modules that `troupe eval` imports from the package.
sys.modules |= {f"lm_eval.{name}": sys.modules[__name__] for name in ("tasks", "tasks._index", "utils")}
Entry = Kind = handle_non_serializable = None


class TaskManager:
    all_tasks = ("sums",)

    def __init__(self, **_options: object) -> None:
        pass


def simple_evaluate(**_options: object) -> dict[str, Any]:
    return {
        "results": {"sums": {"acc,none": 0.75, "acc_stderr,none": 0.25}},
        "higher_is_better": {"sums": {"acc": True}},
        "versions": {"sums": 1},
        "n-shot": {"sums": 0},
        "n-samples": {"sums": {"effective": 4}},
        "samples": {"sums": [{"doc_id": number, "acc": int(number > 0)} for number in range(4)]},
    }
