"""Reports what the function under @hydra.main returns, which is the objective of Hydra's own sweepers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from . import reports, results, trial
from .patching import wrap

NAME = "return_value"
_SOURCE = "the return value of the Hydra function"


def _report(value: Any) -> None:
    """A number has no name, so it counts as the sweep's metric only if the trial reports that in no other way."""
    if isinstance(value, (list, tuple)):
        value = {NAME: dict(enumerate(value))}
    values = reports.numbers(value if isinstance(value, Mapping) else {NAME: value})
    if values:
        reports.send(values, _SOURCE)
    if NAME in values and trial.METRIC not in ("", *values):
        results.append(
            {trial.METRIC: values[NAME], "_source": f"{_SOURCE}, which is the metric {NAME}", "_returned": ""}
        )


def _run_job(original: Any, *args: Any, **kwargs: Any) -> Any:
    job = original(*args, **kwargs)
    with results.notice_on_error("cannot read the return value of the Hydra function"):
        if job.status.name == "COMPLETED" and trial.rank() == 0:
            _report(job.return_value)
    return job


def observe(module: Any) -> None:
    wrap(module, "run_job", _run_job)
