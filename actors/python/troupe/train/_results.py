"""The checkpoints, the result and the errors of a training."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import tempfile
from collections.abc import Iterator
from typing import Any

from .. import _native, _runs
from .._runs import Checkpoint, CheckpointConfig, Metrics
from ..exceptions import TroupeError
from ._config import storage_place


class TrainingFailedError(TroupeError):
    """A training has failed more often than its FailureConfig allows."""


class WorkerGroupError(TrainingFailedError):
    """The ranks have failed, and no retries are left.

    `worker_failures` has the exception of each rank at fault. The first cause is first, there and in the message."""

    def __init__(self, message: str, worker_failures: dict[int, BaseException]) -> None:
        super().__init__(message)
        self.worker_failures = worker_failures

    def __reduce__(self) -> tuple[Any, ...]:
        return WorkerGroupError, (str(self), {})


class _CheckpointInS3(Checkpoint):
    def __init__(self, path: str) -> None:
        self.path = path

    @contextlib.contextmanager
    def as_directory(self) -> Iterator[str]:
        with tempfile.TemporaryDirectory(prefix="checkpoint-") as directory:
            yield self.to_directory(directory)

    def to_directory(self, path: str | os.PathLike[str] | None = None) -> str:
        target = tempfile.mkdtemp(prefix="checkpoint-") if path is None else os.path.expanduser(path)
        _native.download_checkpoint(self.path, target)
        return target

    def get_metadata(self) -> dict[str, Any]:
        with self.as_directory() as directory:
            return Checkpoint(directory).get_metadata()

    def set_metadata(self, metadata: dict[str, Any]) -> None:
        raise ValueError(f"the checkpoint {self.path} cannot be changed; set its metadata before report()")


def stored_checkpoint(path: str) -> Checkpoint:
    return _CheckpointInS3(path) if path.startswith("s3://") else Checkpoint(path)


@dataclasses.dataclass(repr=False)
class Result(_runs.Result):
    """The result of a training. `metrics` are those of rank 0 at the latest checkpoint, or at the last report if there is no checkpoint."""

    return_value: Any = None  # That of rank 0.

    @classmethod
    def from_path(cls, path: str | os.PathLike[str]) -> Result:
        """Reads the checkpoints of the run in `storage_path`/`name`."""
        result = read_result(storage_place("path", path), CheckpointConfig(), [])
        if result.checkpoint is None:
            raise RuntimeError(
                f"{path} has no checkpoint of a training; its directory is storage_path/name of the RunConfig"
            )
        return result


def read_result(place: str, config: CheckpointConfig, reports: list[Metrics]) -> Result:
    checkpoints = [
        (stored_checkpoint(f"{place}/{name}"), json.loads(metrics))
        for name, metrics in _native.read_checkpoints(place)
    ]
    checkpoint, metrics = checkpoints[-1] if checkpoints else (None, reports[-1] if reports else {})
    best = dataclasses.replace(config, num_to_keep=None).kept(checkpoints)
    return Result(metrics, checkpoint, None, place, best, reports or [metrics for _, metrics in checkpoints])
