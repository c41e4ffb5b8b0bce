"""The results of a sweep, which are read from its directory."""

from __future__ import annotations

import math
import warnings
from collections.abc import Sequence
from typing import Any

from .. import _native
from .._runs import Metrics, Result, check_mode, data_frame, flattened
from ..exceptions import TroupeError
from ._plan import Experiment
from ._space import Coordinates
from ._trial_files import TrialFiles

_AVERAGED_REPORTS = {"last": 1, "last-5-avg": 5, "last-10-avg": 10, "avg": 0, "all": 0}  # 0 means all of them.
_UNFINISHED = ("running", "waiting")


class TuneError(TroupeError):
    """A sweep could not finish, or a trial has failed without an exception."""


def _result(experiment: Experiment, number: int, state: str, note: str, coordinates: Coordinates, directory: str) -> Result:
    files = TrialFiles(directory)
    identity: Metrics = {"trial_id": experiment.trial_id(number)}
    for metrics, at in files.reports:
        metrics.update(identity, config=experiment.config(number, at))
    history = [metrics for metrics, _ in files.reports]
    error = files.error() or TuneError(note) if state in ("failed", "timed_out") else None
    last = history[-1] | {"done": state not in _UNFINISHED and not error} if history else {**identity, "config": experiment.config(number, coordinates)}
    checkpoints = files.checkpoints()
    return Result(last, checkpoints[-1][0] if checkpoints else None, error, directory, experiment.checkpoints.kept(checkpoints), history)


def _values(result: Result, metric: str) -> list[tuple[float, Metrics]]:
    return [(value, row) for row in result.metrics_history if (value := flattened(row).get(metric)) is not None]


class ResultGrid(Sequence[Result]):
    """A Result for each trial, in the order in which they started."""

    def __init__(self, experiment_path: str, experiment: Experiment) -> None:
        self.experiment_path = experiment_path
        self.default_metric = experiment.default_metric
        self._modes = experiment.objectives
        self._sharing = _native.read_sharing(experiment_path)
        trials = _native.read_trials(experiment_path)
        if experiment.population_size:  # The copies of better trials stand for the members that they have replaced.
            stopped = [trial for trial in trials if trial[1] == "stopped"]
            replaced = {trial[0] for trial in stopped[:max(len(trials) - experiment.population_size, 0)]}
            trials = [trial for trial in trials if trial[0] not in replaced]
        self._results = [_result(experiment, *trial) for trial in trials]
        self.errors = [result.error for result in self._results if result.error is not None]
        self.num_errors = len(self.errors)
        self.num_terminated = sum(trial[1] not in _UNFINISHED for trial in trials) - self.num_errors

    def __len__(self) -> int:
        return len(self._results)

    def __getitem__(self, index: Any) -> Any:
        return self._results[index]

    def __repr__(self) -> str:
        return "ResultGrid<[\n" + ",\n".join(f"  {result!r}" for result in self) + "\n]>"

    def objective(self, metric: str | None, mode: str | None) -> tuple[str, str]:
        """Completes a metric and a mode with those of the sweep."""
        metric = metric or self.default_metric
        mode = mode or self._modes.get(metric or "") or next(iter(self._modes.values()), None)
        if not metric or not mode:
            raise ValueError(f"metric and mode are required, because TuneConfig does not have them, got {metric!r} and {mode!r}")
        check_mode(mode)
        return metric, mode

    def get_best_result(self, metric: str | None = None, mode: str | None = None, scope: str = "last", filter_nan_and_inf: bool = True, *, allow_shared: bool = False) -> Result:
        """`scope` is the value that ranks a trial: "last", its best one ("all"), or a mean ("avg", "last-5-avg" or "last-10-avg").

        Raises TuneError if a trial has read another one's file, unless `allow_shared` is set."""
        if self._sharing and not allow_shared:
            raise TuneError(f"no trial is named the best, because {self._sharing}; write such files to the trial's directory, or list them in "
                            "TuneConfig(shared=...) if they are a cache. If that was harmless, use get_best_result(allow_shared=True)")
        if len(self) == 1:
            return self._results[0]
        metric, mode = self.objective(metric, mode)
        if scope not in _AVERAGED_REPORTS:
            raise ValueError(f"scope must be one of {', '.join(_AVERAGED_REPORTS)}, got {scope!r}")
        best_of = max if mode == "max" else min
        scored = []
        for result in self:
            if values := [value for value, _ in _values(result, metric)][-_AVERAGED_REPORTS[scope]:]:
                score = best_of((one for one in values if not math.isnan(one)), default=math.nan) if scope == "all" else sum(values) / len(values)
                scored += [(score, result)] if math.isfinite(score) or not filter_nan_and_inf else []
        if not scored:
            raise RuntimeError(f"no trial has reported a finite value of {metric}; {self.num_errors} of {len(self)} trials have failed")
        best = best_of(scored, key=lambda entry: entry[0])[1]
        if best.error is not None:
            warnings.warn(f"the best result is that of trial {best.metrics['trial_id']}, which failed after it had reported {metric}; "
                          "`troupe sweep best` ignores failed trials", stacklevel=2)
        return best

    def get_dataframe(self, filter_metric: str | None = None, filter_mode: str | None = None) -> Any:
        """Returns a pandas data frame with the last report of each trial, or with its best one for a metric and a mode."""
        rows = []
        for result in self:
            chosen = result.metrics_history[-1:]
            if filter_mode:
                metric, mode = self.objective(filter_metric, filter_mode)
                if valid := [entry for entry in _values(result, metric) if not math.isnan(entry[0])]:
                    chosen = [(max if mode == "max" else min)(valid, key=lambda entry: entry[0])[1]]
            rows += [row | {"logdir": row["trial_id"]} for row in chosen]
        return data_frame(rows)
