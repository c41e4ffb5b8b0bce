"""Turns W&B's calls into reports. The real package and the stand-in share this code."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Mapping
from types import FrameType
from typing import Any, TypeVar

from . import reports, results, trial

_Run = TypeVar("_Run")

# One call may log the values of several phases, which the sweep must tell apart.
_PHASES = ("train", "training", "val", "valid", "validation", "test", "eval", "dev")
# A copy of one of these values in the summary is not a new report.
_last_values: dict[str, float | str] = {}
_metric_values: set[float | str] = set()
# W&B's agent names the sweep's run in the environment. A script clears that to start other runs, such as those of folds.
_SWEEP_VARIABLE = "WANDB_SWEEP_TRIAL"
_sweep_runs: set[str] = set()  # The IDs under which this process has started the sweep's run.
_other_runs: set[str] = set()


def _caller() -> str:
    """Returns the file and line of the innermost call from outside W&B and this package."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_globals.get("__name__", "").partition(".")[0] in (
        "wandb",
        __package__,
    ):
        frame = frame.f_back
    if frame is None:
        return "an unknown line"
    _, in_library, rest = frame.f_code.co_filename.rpartition("-packages" + os.sep)
    return f"{rest if in_library else os.path.basename(rest)}:{frame.f_lineno}"


def _report(values: dict[str, float | str], call: str, step: Any, run: Any) -> None:
    if not values:
        return
    _last_values.update(values)
    if trial.METRIC in values:
        _metric_values.add(values[trial.METRIC])
    run_id = getattr(run or getattr(sys.modules.get("wandb"), "run", None), "id", "")
    reports.send(values, f"{call} at {_caller()}", step, run_id if run_id in _other_runs else "")


def _check_config() -> None:
    """Assigning to `wandb.config` itself discards the sweep's parameters, in W&B too."""
    config = getattr(sys.modules.get("wandb"), "config", None)
    if type(config) is not dict:
        return
    replaced = [name for name, value in trial.wandb_config().items() if config.get(name, value) != value]
    if replaced:
        results.notice(
            f"the script assigns a dictionary to wandb.config, which replaces the sweep's values of {', '.join(replaced)}; "
            "pass the defaults as wandb.init(config=...) instead"
        )


def start(create: Callable[[], _Run], wanted_id: Any) -> _Run:
    """Calls `create`, which starts a run, and notes whether that is the sweep's run."""
    is_of_sweep = _SWEEP_VARIABLE in os.environ or wanted_id in _sweep_runs
    _last_values.clear()
    _metric_values.clear()
    results.append(
        {"_logger": "wandb"} if is_of_sweep and trial.rank() == 0 else {"_logger": "wandb", "_run": "other"}
    )
    run = create()
    run_id = getattr(run, "id", "")
    (_sweep_runs if is_of_sweep or run_id in _sweep_runs else _other_runs).add(run_id)
    return run


def logged(data: Mapping[Any, Any], step: Any = None, run: Any = None) -> None:
    """`run` defaults to the current one."""
    with results.notice_on_error("cannot report the values of wandb.log()"):
        phases = [value for value in data.values() if isinstance(value, str) and value.lower() in _PHASES]
        _report(
            reports.numbers(data), "wandb.log()" + "".join(f" for {phase}" for phase in phases), step, run
        )
        _check_config()


def summarized(data: Mapping[Any, Any]) -> None:
    with results.notice_on_error("cannot report the values of wandb.summary"):
        new = {
            name: value
            for name, value in reports.numbers(data).items()
            if value != _last_values.get(name) and not (name == trial.METRIC and value in _metric_values)
        }
        _report(new, "wandb.summary", None, None)


def finished(exit_code: Any) -> None:
    """W&B marks such a run as failed, whatever status its process exits with."""
    if exit_code and trial.rank() == 0:
        results.append({"_failure": f"its W&B run finished with exit code {exit_code}"})


def metric_defined(name: Any, summary: Any) -> None:
    if name == trial.METRIC and summary in ("mean", "last"):
        results.notice(
            f'ignoring define_metric("{name}", summary="{summary}"); troupe.rank_by selects the best or the last value'
        )


def sweep(*_args: Any, **_kwargs: Any) -> str:
    """Replaces `wandb.sweep()`: the sweep already exists."""
    return trial.SWEEP_ID


def agent(
    sweep_id: Any = None, function: Callable[[], Any] | None = None, *_args: Any, **_kwargs: Any
) -> None:
    """Replaces `wandb.agent()`: a trial is one call of the function."""
    if function is None:
        results.notice(
            "wandb.agent() without a function has no effect in a trial; sweep the training program itself"
        )
        return
    function()
    sys.modules["wandb"].finish()
