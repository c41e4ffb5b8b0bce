"""The Python side of a trial. native/bind_sweeps.cpp calls run() on the main thread of a worker."""

from __future__ import annotations

import contextlib
import gc
import inspect
import numbers
import os
import threading
import time
import traceback
import warnings
from collections.abc import Callable, Mapping
from typing import Any

from .._runs import Checkpoint, Metrics, flattened
from .._runtime import assignment
from ._audit import Observe, observing
from ._plan import DEFAULT_METRIC, Experiment
from ._space import Coordinates
from ._trial_files import CHECKPOINT_KEY, TrialFiles

Send = Callable[
    [int, list[tuple[str, float]]], bool
]  # Takes a step and its numbers, and returns whether the trial continues.
_MAX_NOTE_LINES = 12


class TrialEnded(SystemExit):
    """Unwinds the function of a trial that must not continue. As in Ray, `except Exception` does not catch it."""


def _plain(value: Any) -> Any:
    """A scalar tensor becomes a number, so that the driver needs neither its device nor its graph."""
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    return value.item() if getattr(value, "shape", None) == () and hasattr(value, "item") else value


class TuneContext:
    """The running trial. Any of its threads may report."""

    def __init__(
        self,
        experiment: Experiment,
        send: Send,
        number: int,
        coordinates: Coordinates,
        files: TrialFiles,
        until: int,
    ) -> None:
        self.experiment, self.files, self.until = experiment, files, until
        self._send, self._number, self._coordinates = send, number, coordinates
        self._lock = threading.RLock()
        self._has_ended = False
        self._reported_at = time.monotonic()
        self._earlier_reports = len(files.reports)

    def get_trial_id(self) -> str:
        """Returns the ID of the trial."""
        return self.experiment.trial_id(self._number)

    def get_trial_name(self) -> str:
        """Returns the name of the sweep, followed by the ID of the trial."""
        return f"{self.experiment.name}_{self.get_trial_id()}"

    def get_trial_dir(self) -> str:
        """Returns the directory of the trial's files."""
        return str(self.files.directory)

    def get_experiment_name(self) -> str:
        """Returns the name of the sweep."""
        return self.experiment.name

    def get_trial_resources(self) -> Any:
        """Returns what the trial has reserved, as a PlacementGroupFactory."""
        from ._trainable import PlacementGroupFactory

        return PlacementGroupFactory([self.experiment.resources])

    def report(self, metrics: Mapping[str, Any], checkpoint: Checkpoint | None) -> None:
        with self._lock:
            if self._has_ended:
                raise TrialEnded
            own, now, reports = _plain(metrics), time.monotonic(), self.files.reports
            elapsed, self._reported_at = now - self._reported_at, now
            row = (
                {"training_iteration": len(reports) + 1, "done": False}
                | own
                | {
                    "iterations_since_restore": len(reports) + 1 - self._earlier_reports,
                    "timestamp": int(time.time()),
                    "pid": os.getpid(),
                    "time_this_iter_s": elapsed,
                    "time_total_s": elapsed + (reports[-1][0]["time_total_s"] if reports else 0),
                    CHECKPOINT_KEY: checkpoint and self.files.copy_checkpoint(checkpoint),
                }
            )
            self.files.append(row, self._coordinates)
            if checkpoint:
                self.files.remove_surplus_checkpoints(self.experiment.checkpoints)
            self.submit(row, flattened(own))

    def submit(self, row: Metrics, names: Mapping[str, Any]) -> None:
        """Passes the named values and the objectives to the controller. Raises TrialEnded if the trial must not continue."""
        flat, experiment = flattened(row), self.experiment
        if experiment.time_attr not in flat:
            raise ValueError(
                f"the scheduler's time_attr is {experiment.time_attr}, but the trial reported only {', '.join(names)}"
            )
        values = [
            (name, float(value))
            for name, value in flat.items()
            if isinstance(value, numbers.Real) and (name in names or name in experiment.objectives)
        ]
        stop = experiment.run_config.stop or {}
        if (
            not self._send(max(int(flat[experiment.time_attr]), 0), values)
            or row["done"]
            or (
                stop(self.get_trial_id(), row)
                if callable(stop)
                else any(name in flat and flat[name] >= limit for name, limit in stop.items())
            )
        ):
            self._has_ended = True
            raise TrialEnded

    def add_final_checkpoint(self, checkpoint: Checkpoint) -> None:
        """Attaches it to the last report."""
        self.files.reports[-1][0][CHECKPOINT_KEY] = self.files.copy_checkpoint(checkpoint)
        self.files.rewrite()
        self.files.remove_surplus_checkpoints(self.experiment.checkpoints)

    def close(self) -> None:
        with self._lock:
            self._has_ended = True


_running: list[TuneContext] = []


def get_context() -> TuneContext:
    """Returns the running trial. Raises RuntimeError outside of a trial."""
    if not _running:
        raise RuntimeError("get_context() works only in the function of a trial, which Tuner.fit() calls")
    return _running[0]


def report(metrics: Mapping[str, Any], *, checkpoint: Checkpoint | None = None) -> None:
    """Reports the metrics of an iteration, and stores a copy of the checkpoint. It does not return if the trial is stopped or
    paused. Outside of a trial, it only warns, so that the function can also run by itself."""
    if not isinstance(metrics, Mapping) or not isinstance(checkpoint, Checkpoint | None):
        raise TypeError(
            f"report() takes a dict of metrics and optionally a Checkpoint, got {metrics!r} and {checkpoint!r}"
        )
    if _running:
        _running[0].report(metrics, checkpoint)
    else:
        warnings.warn("report() has no effect outside of the process of a trial", stacklevel=2)


def get_checkpoint() -> Checkpoint | None:
    """Returns the trial's latest checkpoint, from which a retried, resumed or restored trial must continue."""
    checkpoints = _running[0].files.checkpoints() if _running else []
    return checkpoints[-1][0] if checkpoints else None


def _call(function: Callable[[dict[str, Any]], Any], config: dict[str, Any]) -> None:
    returned = function(config)
    for output in returned if inspect.isgenerator(returned) else [returned]:
        if isinstance(output := _plain(output), numbers.Real):
            report({DEFAULT_METRIC: output})
        elif output is not None and not isinstance(output, Mapping):
            raise ValueError(
                f"a trial must return or yield a dict of metrics, a number or None, got {type(output).__name__}"
            )
        elif output:
            report(output)


def _attempt(
    load: Callable[[], Any], send: Send, number: int, coordinates: Coordinates, files: TrialFiles, until: int
) -> None:
    function, experiment = load()
    assignment["resources"] = {name: amount for name, amount in experiment.resources.items() if name != "CPU"}
    context = TuneContext(experiment, send, number, coordinates, files, until)
    with contextlib.ExitStack() as stack:
        _running.append(context)
        stack.callback(_running.clear)
        stack.callback(context.close)
        if os.environ.get("RAY_CHDIR_TO_TRIAL_DIR") != "0":
            stack.callback(os.chdir, os.getcwd())
            os.chdir(files.directory)
        if files.reports:  # The controller may lack the report of the checkpoint, and the function may have nothing left to do.
            context.submit(files.reports[-1][0], {})
        config = experiment.config(number, coordinates)
        files.save_config(config)
        _call(function, config)


def run(
    load: Callable[[], Any],
    send: Send,
    observe: Observe,
    number: int,
    coordinates: Coordinates,
    directory: str,
    until: int,
) -> str:
    """Returns why the trial has failed, or an empty string."""
    files = TrialFiles(directory)
    files.rewind()
    try:
        with observing(observe):
            _attempt(load, send, number, coordinates, files, until)
        return ""
    except BaseException as error:
        if isinstance(error, SystemExit):
            if error.code in (None, 0):
                return ""
            error = RuntimeError(f"the trial called sys.exit({error.code!r})")
        while (
            (frames := error.__traceback__)
            and frames.tb_next
            and frames.tb_frame.f_globals.get("__package__") == __package__
        ):
            error.__traceback__ = frames.tb_next
        files.save_error(error)
        lines = (
            "".join(traceback.format_exception(error)).encode(errors="backslashreplace").decode().splitlines()
        )
        return "\n".join(
            ["the function raised an exception:", *(line[:1000] for line in lines[-_MAX_NOTE_LINES:])]
        )
    finally:
        gc.collect()  # The trial's actors end with their handles.
