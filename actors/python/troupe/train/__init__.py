"""Runs your own PyTorch training loop on several ranks, with the names of Ray Train.

    from troupe import train
    from troupe.train.torch import prepare_model

    def loop():
        model = prepare_model(make_model())
        for epoch in range(10):
            train.report({"loss": train_one_epoch(model)})

    result = train.TorchTrainer(loop, scaling_config=train.ScalingConfig(num_workers=4, use_gpu=True)).fit()

After a failure, all ranks start again from the latest checkpoint. See docs/guides/python-training.md."""

import importlib as _importlib
from types import ModuleType as _ModuleType

from .._runs import Checkpoint, CheckpointConfig, FailureConfig
from ._config import CheckpointUploadMode, DataConfig, RunConfig, ScalingConfig, TorchConfig, UserCallback
from ._results import Result, TrainingFailedError, WorkerGroupError
from ._session import (
    PreemptionInfo,
    TrainContext,
    get_checkpoint,
    get_context,
    get_dataset_shard,
    get_preemption_info,
    report,
)
from ._trainer import TorchTrainer

__all__ = [
    "Checkpoint",
    "CheckpointConfig",
    "CheckpointUploadMode",
    "DataConfig",
    "FailureConfig",
    "PreemptionInfo",
    "Result",
    "RunConfig",
    "ScalingConfig",
    "TorchConfig",
    "TorchTrainer",
    "TrainContext",
    "TrainingFailedError",
    "UserCallback",
    "WorkerGroupError",
    "get_checkpoint",
    "get_context",
    "get_dataset_shard",
    "get_preemption_info",
    "report",
]


def __getattr__(name: str) -> _ModuleType:
    """A rank gets the loop without the imports of its script."""
    if name not in ("huggingface", "lightning", "torch"):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return _importlib.import_module(f".{name}", __name__)
