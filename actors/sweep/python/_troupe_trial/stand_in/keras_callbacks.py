"""The stand-ins for W&B's Keras callbacks, which log under the same names as the real ones."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Mapping
from typing import Any

_callbacks: Any = importlib.import_module("keras").callbacks


class WandbMetricsLogger(_callbacks.Callback):  # type: ignore[misc]
    _prefix = "epoch/"

    def __init__(self, *_args: Any, **_kwargs: Any) -> None:
        super().__init__()

    def on_epoch_end(self, epoch: int, logs: Mapping[str, Any] | None = None) -> None:
        values = {**(logs or {}), "epoch": epoch}
        sys.modules["wandb"].log({self._prefix + name: value for name, value in values.items()})


class WandbCallback(WandbMetricsLogger):
    _prefix = ""


class WandbModelCheckpoint(_callbacks.ModelCheckpoint):  # type: ignore[misc]
    pass
