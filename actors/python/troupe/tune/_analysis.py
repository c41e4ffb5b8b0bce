"""tune.run(), the older interface of Ray Tune, on top of Tuner."""

from __future__ import annotations

import dataclasses
import os
from pathlib import Path
from typing import Any

from .._runs import Checkpoint, FailureConfig, Metrics, Result, RunConfig, data_frame, flattened, local_path
from ._plan import DEFAULT_METRIC, TuneConfig
from ._results import ResultGrid, TuneError, read_experiment
from ._trainable import with_resources
from ._tuner import Tuner


class CLIReporter:
    """Programs pass it as `progress_reporter`. It has no effect on how Troupe shows the progress."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        pass

    def add_metric_column(self, *args: Any, **kwargs: Any) -> None:
        """Has no effect."""


JupyterNotebookReporter = CLIReporter


class SyncConfig(dict[str, Any]):
    """Programs pass it as `sync_config`. It holds no settings, because all files of a trial always reach `storage_path`."""

    def __init__(
        self,
        sync_period: int = 300,
        sync_timeout: int = 1800,
        sync_artifacts: bool = False,
        sync_artifacts_on_checkpoint: bool = True,
    ) -> None:
        super().__init__()


class Trial:
    """One trial of an ExperimentAnalysis. It has `trial_id`, `config`, `last_result`, `checkpoint`, `path` and `status`."""

    def __init__(self, result: Result, evaluated_params: Metrics) -> None:
        self.result, self.evaluated_params = result, evaluated_params
        self.trial_id: str = result.metrics["trial_id"]
        self.config, self.last_result, self.checkpoint, self.path = (
            result.config,
            result.metrics,
            result.checkpoint,
            result.path,
        )
        self.status = "ERROR" if result.error else "TERMINATED"

    def __repr__(self) -> str:
        return self.trial_id


class ExperimentAnalysis:
    """The result of run(), or of the sweep in a directory."""

    def __init__(
        self,
        experiment_checkpoint_path: str | os.PathLike[str] | ResultGrid,
        *,
        default_metric: str | None = None,
        default_mode: str | None = None,
    ) -> None:
        given = experiment_checkpoint_path
        self.experiment_path = (
            given.experiment_path
            if isinstance(given, ResultGrid)
            else local_path("experiment_checkpoint_path", given)
        )
        experiment = read_experiment(Path(self.experiment_path))
        experiment.default_metric = (
            default_metric or experiment.default_metric or (default_mode and DEFAULT_METRIC)
        )
        if default_mode and experiment.default_metric:
            experiment.objectives[experiment.default_metric] = default_mode
        self._results = (
            given if isinstance(given, ResultGrid) else ResultGrid(self.experiment_path, experiment)
        )
        self.trials = [
            Trial(result, experiment.space.parameters_in(result.metrics["config"]))
            for result in self._results
        ]

    def get_best_trial(
        self,
        metric: str | None = None,
        mode: str | None = None,
        scope: str = "last",
        filter_nan_and_inf: bool = True,
    ) -> Trial:
        """Returns the best trial. The arguments are those of ResultGrid.get_best_result()."""
        best = self._results.get_best_result(metric, mode, scope, filter_nan_and_inf)
        return next(trial for trial in self.trials if trial.result is best)

    def get_best_config(
        self, metric: str | None = None, mode: str | None = None, scope: str = "last"
    ) -> dict[str, Any] | None:
        """Returns the config of the best trial."""
        return self.get_best_trial(metric, mode, scope).config

    def get_best_checkpoint(
        self, trial: Trial, metric: str | None = None, mode: str | None = None
    ) -> Checkpoint | None:
        """Returns the trial's checkpoint with the best value of the metric, or None if it has no checkpoint."""
        return trial.checkpoint and trial.result.get_best_checkpoint(*self._results.objective(metric, mode))

    def get_last_checkpoint(
        self, trial: Trial | None = None, metric: str = "training_iteration", mode: str = "max"
    ) -> Checkpoint | None:
        """Returns the latest checkpoint of the trial (default: the best one for the metric)."""
        return (trial or self.get_best_trial(metric, mode)).checkpoint

    def get_all_configs(self, prefix: bool = False) -> dict[str, Any]:
        """Returns the config of each trial by its ID. With `prefix`, the keys are flattened, and start with "config/"."""
        return {
            trial.trial_id: flattened({"config": trial.config}) if prefix else trial.config
            for trial in self.trials
        }

    def dataframe(self, metric: str | None = None, mode: str | None = None) -> Any:
        """Like ResultGrid.get_dataframe()."""
        return self._results.get_dataframe(metric, mode)

    @property
    def best_trial(self) -> Trial:
        """The best trial for the sweep's metric and mode."""
        return self.get_best_trial()

    @property
    def best_config(self) -> dict[str, Any] | None:
        """The config of the best trial."""
        return self.best_trial.config

    @property
    def best_result(self) -> Metrics:
        """The last report of the best trial."""
        return self.best_trial.last_result

    @property
    def best_checkpoint(self) -> Checkpoint | None:
        """The best checkpoint of the best trial."""
        return self.get_best_checkpoint(self.best_trial)

    @property
    def best_result_df(self) -> Any:
        """A pandas data frame with the last report of the best trial."""
        return data_frame([self.best_result]).set_index("trial_id")

    @property
    def best_dataframe(self) -> Any:
        """A pandas data frame with all reports of the best trial."""
        return self.best_trial.result.metrics_dataframe

    @property
    def results_df(self) -> Any:
        """A pandas data frame with the last report of each trial, indexed by the trials' IDs."""
        return self.dataframe().set_index("trial_id")

    @property
    def trial_dataframes(self) -> dict[str, Any]:
        """A pandas data frame with all reports of each trial, by the trial's ID."""
        return {trial.trial_id: trial.result.metrics_dataframe for trial in self.trials}


def run(
    run_or_experiment: Any,
    *,
    config: dict[str, Any] | None = None,
    resources_per_trial: Any = None,
    max_failures: int = 0,
    fail_fast: bool = False,
    raise_on_failed_trial: bool = True,
    **settings: Any,
) -> ExperimentAnalysis:
    """Runs a sweep through Ray Tune's older interface. The other arguments are the fields of TuneConfig and RunConfig."""
    of_tune, of_run = (
        {field.name: settings.pop(field.name) for field in dataclasses.fields(kind) if field.name in settings}
        for kind in (TuneConfig, RunConfig)
    )
    if settings:
        raise TypeError(f"Troupe does not support these arguments of tune.run(): {', '.join(settings)}")
    trainable = (
        with_resources(run_or_experiment, resources_per_trial) if resources_per_trial else run_or_experiment
    )
    of_run.setdefault("failure_config", FailureConfig(max_failures, fail_fast))
    results = Tuner(
        trainable, param_space=config, tune_config=TuneConfig(**of_tune), run_config=RunConfig(**of_run)
    ).fit()
    if results.errors and raise_on_failed_trial:
        raise TuneError(
            f"{results.num_errors} of {len(results)} trials have failed; see {results.experiment_path}"
        ) from results.errors[0]
    return ExperimentAnalysis(results)
