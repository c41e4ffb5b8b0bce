"""Hyperparameter sweeps over a Python function, with the names of Ray Tune.

    from troupe import tune

    def train(config):
        for epoch in range(10):
            tune.report({"loss": (config["lr"] - 0.01) ** 2 + 1 / (epoch + 1)})

    settings = tune.TuneConfig(metric="loss", mode="min", num_samples=20, scheduler=tune.schedulers.ASHAScheduler())
    results = tune.Tuner(train, param_space={"lr": tune.loguniform(1e-4, 1)}, tune_config=settings).fit()
    print(results.get_best_result().config)

The controller of `troupe sweep` runs the sweep. Data frames need pandas. See docs/guides/tune.md."""

from .._runs import Checkpoint, CheckpointConfig, FailureConfig, Result, RunConfig
from . import schedulers, search
from ._analysis import CLIReporter, ExperimentAnalysis, JupyterNotebookReporter, SyncConfig, run
from ._domains import (
    choice,
    grid_search,
    lograndint,
    loguniform,
    qlograndint,
    qloguniform,
    qrandint,
    qrandn,
    quniform,
    randint,
    randn,
    sample_from,
    uniform,
)
from ._plan import TuneConfig
from ._results import ResultGrid, TuneError
from ._trainable import PlacementGroupFactory, Trainable, with_parameters, with_resources
from ._trial import TuneContext, get_checkpoint, get_context, report
from ._tuner import Tuner

__all__ = [
    "CLIReporter",
    "Checkpoint",
    "CheckpointConfig",
    "ExperimentAnalysis",
    "FailureConfig",
    "JupyterNotebookReporter",
    "PlacementGroupFactory",
    "Result",
    "ResultGrid",
    "RunConfig",
    "SyncConfig",
    "Trainable",
    "TuneConfig",
    "TuneContext",
    "TuneError",
    "Tuner",
    "choice",
    "get_checkpoint",
    "get_context",
    "grid_search",
    "lograndint",
    "loguniform",
    "qlograndint",
    "qloguniform",
    "qrandint",
    "qrandn",
    "quniform",
    "randint",
    "randn",
    "report",
    "run",
    "sample_from",
    "schedulers",
    "search",
    "uniform",
    "with_parameters",
    "with_resources",
]
