"""Connects the Trainer of PyTorch Lightning to the ranks and the checkpoints of a training."""

from __future__ import annotations

import importlib
import importlib.util
import os
import tempfile
from typing import Any

from .._runs import Checkpoint, check_count
from ._config import CheckpointUploadMode
from ._session import get_checkpoint, get_context, report
from .torch import get_device

_lightning: Any = importlib.import_module(
    "lightning.pytorch" if importlib.util.find_spec("lightning") else "pytorch_lightning"
)
_environments: Any = importlib.import_module(f"{_lightning.__name__}.plugins.environments")


class _OnOwnDevice:
    @property
    def root_device(self) -> Any:
        return get_device()

    @property
    def distributed_sampler_kwargs(self) -> dict[str, int]:
        return {"num_replicas": get_context().get_world_size(), "rank": get_context().get_world_rank()}


class DDPStrategy(_OnOwnDevice, _lightning.strategies.DDPStrategy):  # type: ignore[misc]
    """Lightning's DDPStrategy, on the device of this rank."""


class FSDPStrategy(_OnOwnDevice, _lightning.strategies.FSDPStrategy):  # type: ignore[misc]
    """Lightning's FSDPStrategy, on the device of this rank."""


class DeepSpeedStrategy(_OnOwnDevice, _lightning.strategies.DeepSpeedStrategy):  # type: ignore[misc]
    """Lightning's DeepSpeedStrategy, on the device of this rank."""


class Environment(_environments.LightningEnvironment):  # type: ignore[misc]
    """Tells Lightning that the ranks exist already."""

    def world_size(self) -> int:
        return get_context().get_world_size()

    def global_rank(self) -> int:
        return get_context().get_world_rank()

    def set_world_size(self, size: int) -> None:
        """The driver has chosen it."""

    def set_global_rank(self, rank: int) -> None:
        """The driver has chosen it."""

    def teardown(self) -> None:
        """The variables must stay for a later fit() or test()."""


class ReportCallback(_lightning.callbacks.Callback):  # type: ignore[misc]
    """Reports the logged metrics and a checkpoint after every `checkpoint_frequency` epochs."""

    CHECKPOINT_NAME = "checkpoint.ckpt"

    def __init__(
        self, checkpoint_upload_mode: CheckpointUploadMode | None = None, checkpoint_frequency: int = 1
    ) -> None:
        check_count("checkpoint_frequency", checkpoint_frequency, 1)
        self._mode, self._frequency = (
            checkpoint_upload_mode or CheckpointUploadMode.SYNC,
            checkpoint_frequency,
        )

    def on_train_epoch_end(self, trainer: Any, pl_module: Any) -> None:
        if (trainer.current_epoch + 1) % self._frequency:
            return
        metrics = {**trainer.callback_metrics, "epoch": trainer.current_epoch, "step": trainer.global_step}
        with tempfile.TemporaryDirectory(prefix="checkpoint-") as directory:
            trainer.save_checkpoint(os.path.join(directory, self.CHECKPOINT_NAME), weights_only=False)
            report(metrics, Checkpoint(directory), checkpoint_upload_mode=self._mode)


RayDDPStrategy, RayFSDPStrategy, RayDeepSpeedStrategy = DDPStrategy, FSDPStrategy, DeepSpeedStrategy
RayLightningEnvironment, RayTrainReportCallback = Environment, ReportCallback


def prepare_trainer(trainer: Any) -> Any:
    """Checks the strategy and the environment. The Trainer's fit() continues from ReportCallback's checkpoint, unless it is given another."""
    environment = getattr(trainer.strategy, "cluster_environment", None)
    if not isinstance(trainer.strategy, _OnOwnDevice) or not isinstance(environment, Environment):
        raise RuntimeError(
            "the Trainer needs a strategy and the plugin Environment of troupe.train.lightning, "
            f"got {type(trainer.strategy).__name__} and {type(environment).__name__}"
        )
    plain_fit = trainer.fit

    def fit(*args: Any, **kwargs: Any) -> Any:
        has_path = len(args) > 4 or kwargs.get("ckpt_path") is not None
        if has_path or (checkpoint := get_checkpoint()) is None:
            return plain_fit(*args, **kwargs)
        with checkpoint.as_directory() as directory:
            saved = os.path.join(directory, ReportCallback.CHECKPOINT_NAME)
            return plain_fit(
                *args, **kwargs | ({"ckpt_path": saved} if os.path.exists(saved) else {})
            )  # The loop restores its own formats.

    trainer.fit = fit
    return trainer
