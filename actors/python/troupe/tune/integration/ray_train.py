"""Makes a run of troupe.train a trial."""

from __future__ import annotations

from typing import Any

from ..._runs import Checkpoint, Metrics
from ...train import UserCallback
from .._trial import report

CHECKPOINT_PATH_KEY = "checkpoint_path"


class TuneReportCallback(UserCallback):
    """Reports the metrics of rank 0, and the path of each checkpoint, to the trial that has called fit()."""

    def after_report(self, run_context: Any, metrics: list[Metrics], checkpoint: Checkpoint | None) -> None:
        report(metrics[0] | ({CHECKPOINT_PATH_KEY: checkpoint.path} if checkpoint else {}))
