"""Reports what a Lightning module logs if none of its loggers reaches the sweep.

The progress bar is a poor substitute: it rounds the values, and the default bar is drawn only once outside a terminal."""

from __future__ import annotations

import sys
import weakref
from typing import Any

from . import reports, results, trial
from .patching import argument, wrap

_OBSERVED_LOGGERS = {"TensorBoardLogger", "WandbLogger"}
# A logged value makes the sweep ignore printed ones, so nothing is reported until a trainer logs the sweep's metric.
_reporting_trainers: weakref.WeakSet[Any] = weakref.WeakSet()


def _reports_by_itself(trainer: Any) -> bool:
    if getattr(sys.modules.get("wandb"), "run", None) is not None:
        return True
    return any(
        kind.__name__ in _OBSERVED_LOGGERS for logger in trainer.loggers for kind in type(logger).__mro__
    )


def _log_metrics(original: Any, connector: Any, *args: Any, **kwargs: Any) -> Any:
    with results.notice_on_error("cannot report the values of Lightning's self.log()"):
        trainer = connector.trainer
        metrics = argument(args, kwargs, 0, "metrics")
        if (
            metrics
            and trainer.is_global_zero
            and not trainer.sanity_checking
            and not _reports_by_itself(trainer)
        ):
            if trial.METRIC in metrics:
                _reporting_trainers.add(trainer)
            if trainer in _reporting_trainers:
                reports.send(reports.numbers(metrics), "Lightning's self.log()")
    return original(connector, *args, **kwargs)


def observe(module: Any) -> None:
    wrap(getattr(module, "_LoggerConnector", None) or module.LoggerConnector, "log_metrics", _log_metrics)
