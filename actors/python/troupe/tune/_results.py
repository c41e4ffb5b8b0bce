"""The results of a sweep, which are read from its directory."""

from __future__ import annotations

import math
import pickle
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .. import _native
from .._runs import Metrics, Result, check_mode, data_frame, flattened
from ..exceptions import TroupeError
from ._plan import Experiment
from ._space import Coordinates
from ._trial_files import TrialFiles

STATE_FILE, STATE_VERSION = "tuner.pickle", 1
_AVERAGED_REPORTS = {
    "last": 1,
    "last-5-avg": 5,
    "last-10-avg": 10,
    "avg": 0,
    "all": 0,
}  # 0 means all of them.
_UNFINISHED = ("running", "waiting")


class TuneError(TroupeError):
    """A sweep could not finish, or a trial has failed without an exception."""


def read_experiment(directory: Path) -> Experiment:
    if not (directory / STATE_FILE).exists():
        raise RuntimeError(
            f"{directory} has no sweep of a Tuner; its directory is storage_path/name of the RunConfig"
        )
    with (directory / STATE_FILE).open("rb") as file:
        if (version := pickle.load(file)) != STATE_VERSION:
            raise ValueError(
                f"{file.name} has version {version}, and this release reads version {STATE_VERSION}"
            )
        experiment: Experiment = pickle.load(file)
    return experiment


def _result(
    experiment: Experiment, number: int, state: str, note: str, coordinates: Coordinates, directory: str
) -> Result:
    files = TrialFiles(directory)
    identity: Metrics = {"trial_id": experiment.trial_id(number)}
    for metrics, at in files.reports:
        metrics.update(identity, config=experiment.config(number, at))
    history = [metrics for metrics, _ in files.reports]
    error = files.error() or TuneError(note) if state in ("failed", "timed_out") else None
    last = (
        history[-1] | {"done": state not in _UNFINISHED and not error}
        if history
        else {**identity, "config": experiment.config(number, coordinates)}
    )
    checkpoints = files.checkpoints()
    return Result(
        last,
        checkpoints[-1][0] if checkpoints else None,
        error,
        directory,
        experiment.checkpoints.kept(checkpoints),
        history,
    )


def read_result(path: str) -> Result:
    """`path` is the directory of a trial's files."""
    sweep = Path(path).resolve().parent.parent.parent
    for trial in _native.read_trials(str(sweep)) if (sweep / STATE_FILE).exists() else ():
        if Path(trial[-1]) == Path(path).resolve():
            return _result(read_experiment(sweep), *trial)
    raise RuntimeError(
        f"{path} is not the directory of a Tuner's trial, such as sweeps/train/trials/0001/files"
    )


def _values(result: Result, metric: str) -> list[tuple[float, Metrics]]:
    return [
        (value, row) for row in result.metrics_history if (value := flattened(row).get(metric)) is not None
    ]


class ResultGrid(Sequence[Result]):
    """A Result for each trial, in the order in which they started."""

    def __init__(self, experiment_path: str, experiment: Experiment) -> None:
        self.experiment_path = experiment_path
        self.default_metric = experiment.default_metric
        self._modes = experiment.objectives
        self._repeats = experiment.repeats
        self._sharing = _native.read_sharing(experiment_path)
        trials = _native.read_trials(experiment_path)
        if (
            experiment.population_size
        ):  # The copies of better trials stand for the members that they have replaced.
            stopped = [trial for trial in trials if trial[1] == "stopped"]
            replaced = {trial[0] for trial in stopped[: max(len(trials) - experiment.population_size, 0)]}
            trials = [trial for trial in trials if trial[0] not in replaced]
        self._results = [_result(experiment, *trial) for trial in trials]
        self._is_complete = [trial[1] == "complete" for trial in trials]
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
            raise ValueError(
                f"metric and mode are required, because TuneConfig does not have them, got {metric!r} and {mode!r}"
            )
        check_mode(mode)
        return metric, mode

    def _means_of_repeats(self, scores: dict[int, float]) -> dict[int, float]:
        """As in `troupe sweep best`, a config needs all its repeats, because a mean of the survivors would favor fragile ones."""
        points = [range(first, first + self._repeats) for first in range(0, len(self), self._repeats)]
        whole = [
            point for point in points if all(index in scores and self._is_complete[index] for index in point)
        ]
        if not whole:
            warnings.warn(
                f"no config has {self._repeats} complete repeats, so the best result is that of a single trial",
                stacklevel=3,
            )
        return {point[0]: sum(scores[index] for index in point) / self._repeats for point in whole} or scores

    def get_best_result(
        self,
        metric: str | None = None,
        mode: str | None = None,
        scope: str = "last",
        filter_nan_and_inf: bool = True,
        *,
        allow_shared: bool = False,
    ) -> Result:
        """Returns the result of the best trial.

        `scope` is the value that ranks a trial: "last", its best one ("all"), or a mean ("avg", "last-5-avg" or "last-10-avg").
        With a Repeater, the result is the first repeat of the config for which that value has the best mean.

        Raises TuneError if a trial has read another one's file, unless `allow_shared` is set."""
        if self._sharing and not allow_shared:
            raise TuneError(
                f"no trial is named the best, because {self._sharing}; write such files to the trial's directory, or list them in "
                "TuneConfig(shared=...) if they are a cache. If that was harmless, use get_best_result(allow_shared=True)"
            )
        if len(self) == 1:
            return self._results[0]
        metric, mode = self.objective(metric, mode)
        if scope not in _AVERAGED_REPORTS:
            raise ValueError(f"scope must be one of {', '.join(_AVERAGED_REPORTS)}, got {scope!r}")
        best_of = max if mode == "max" else min
        scores: dict[int, float] = {}
        for index, result in enumerate(self):
            if values := [value for value, _ in _values(result, metric)][-_AVERAGED_REPORTS[scope] :]:
                score = (
                    best_of((one for one in values if not math.isnan(one)), default=math.nan)
                    if scope == "all"
                    else sum(values) / len(values)
                )
                scores |= {index: score} if math.isfinite(score) or not filter_nan_and_inf else {}
        if not scores:
            raise RuntimeError(
                f"no trial has reported a finite value of {metric}; {self.num_errors} of {len(self)} trials have failed"
            )
        if self._repeats > 1:
            scores = self._means_of_repeats(scores)
        best = self._results[best_of(scores, key=scores.__getitem__)]
        if best.error is not None:
            warnings.warn(
                f"the best result is that of trial {best.metrics['trial_id']}, which failed after it had reported {metric}; "
                "`troupe sweep best` ignores failed trials",
                stacklevel=2,
            )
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
