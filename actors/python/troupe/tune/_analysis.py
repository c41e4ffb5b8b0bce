"""tune.run(), the older interface of Ray Tune, on top of Tuner."""

from __future__ import annotations

import dataclasses
from typing import Any

from .._runs import Checkpoint, FailureConfig, Metrics, Result, RunConfig
from ._plan import TuneConfig
from ._results import ResultGrid, TuneError
from ._trainable import with_resources
from ._tuner import Tuner


class CLIReporter:
    """Programs pass it as `progress_reporter`. It has no effect on how Troupe shows the progress."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        pass

    def add_metric_column(self, *args: Any, **kwargs: Any) -> None:
        pass


JupyterNotebookReporter = CLIReporter


class Trial:
    def __init__(self, result: Result) -> None:
        self.result = result
        self.trial_id: str = result.metrics["trial_id"]
        self.config, self.last_result, self.checkpoint, self.path = result.config, result.metrics, result.checkpoint, result.path
        self.status = "ERROR" if result.error else "TERMINATED"

    def __repr__(self) -> str:
        return self.trial_id


class ExperimentAnalysis:
    """The result of run()."""

    def __init__(self, results: ResultGrid) -> None:
        self._results = results
        self.experiment_path = results.experiment_path
        self.trials = [Trial(result) for result in results]

    def get_best_trial(self, metric: str | None = None, mode: str | None = None, scope: str = "last", filter_nan_and_inf: bool = True) -> Trial:
        best = self._results.get_best_result(metric, mode, scope, filter_nan_and_inf)
        return next(trial for trial in self.trials if trial.result is best)

    def get_best_config(self, metric: str | None = None, mode: str | None = None, scope: str = "last") -> dict[str, Any] | None:
        return self.get_best_trial(metric, mode, scope).config

    def get_best_checkpoint(self, trial: Trial, metric: str | None = None, mode: str | None = None) -> Checkpoint | None:
        return trial.checkpoint and trial.result.get_best_checkpoint(*self._results.objective(metric, mode))

    def dataframe(self, metric: str | None = None, mode: str | None = None) -> Any:
        return self._results.get_dataframe(metric, mode)

    @property
    def best_trial(self) -> Trial:
        return self.get_best_trial()

    @property
    def best_config(self) -> dict[str, Any] | None:
        return self.best_trial.config

    @property
    def best_result(self) -> Metrics:
        return self.best_trial.last_result

    @property
    def best_checkpoint(self) -> Checkpoint | None:
        return self.get_best_checkpoint(self.best_trial)

    @property
    def results_df(self) -> Any:
        return self.dataframe().set_index("trial_id")

    @property
    def trial_dataframes(self) -> dict[str, Any]:
        return {trial.trial_id: trial.result.metrics_dataframe for trial in self.trials}


def run(run_or_experiment: Any, *, config: dict[str, Any] | None = None, resources_per_trial: Any = None, max_failures: int = 0, fail_fast: bool = False,
        raise_on_failed_trial: bool = True, **settings: Any) -> ExperimentAnalysis:
    """The other arguments are the fields of TuneConfig and RunConfig."""
    of_tune, of_run = ({field.name: settings.pop(field.name) for field in dataclasses.fields(kind) if field.name in settings} for kind in (TuneConfig, RunConfig))
    if settings:
        raise TypeError(f"Troupe does not support these arguments of tune.run(): {', '.join(settings)}")
    trainable = with_resources(run_or_experiment, resources_per_trial) if resources_per_trial else run_or_experiment
    of_run.setdefault("failure_config", FailureConfig(max_failures, fail_fast))
    results = Tuner(trainable, param_space=config, tune_config=TuneConfig(**of_tune), run_config=RunConfig(**of_run)).fit()
    if results.errors and raise_on_failed_trial:
        raise TuneError(f"{results.num_errors} of {len(results)} trials have failed; see {results.experiment_path}") from results.errors[0]
    return ExperimentAnalysis(results)
