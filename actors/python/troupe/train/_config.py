"""The settings of a training."""

from __future__ import annotations

import dataclasses
import enum
import os
from collections.abc import Mapping, Sequence
from typing import Any

from .. import _runs
from .._runs import Checkpoint, Metrics, check_count, local_path, refuse


def storage_place(name: str, path: str | os.PathLike[str]) -> str:
    return os.fspath(path).rstrip("/") if os.fspath(path).startswith("s3://") else local_path(name, path)


@dataclasses.dataclass
class ScalingConfig:
    """The number of ranks, and their resources.

    With `num_workers=(min, max)`, further ranks use the resources that are free, and give way to any other work.

    A rank has one GPU with `use_gpu`, and otherwise one CPU, unless `resources_per_worker` is set. `require_topology` and
    `prefer_topology` name a level of the cluster's topology, such as "rack"."""

    num_workers: int | tuple[int, int] = 1
    use_gpu: bool = False
    resources_per_worker: Mapping[str, float] | None = None
    placement_strategy: str = "PACK"
    label_selector: Mapping[str, str] | None = None
    require_topology: str = ""
    prefer_topology: str = ""
    accelerator_type: None = None

    def __post_init__(self) -> None:
        refuse(self, "accelerator_type")
        check_count("num_workers", self.min_workers, 1)
        check_count("the maximum of num_workers", self.max_workers, self.min_workers)
        if self.use_gpu != (self.resources.get("GPU", 0) > 0):
            raise ValueError(
                f"resources_per_worker must have a GPU exactly if use_gpu is set, got {self.resources_per_worker} and use_gpu={self.use_gpu}"
            )
        if self.min_workers < self.max_workers and (
            self.require_topology or self.placement_strategy.startswith("STRICT")
        ):
            raise ValueError(
                f"num_workers must be one number with require_topology or a strict placement_strategy, got {self.num_workers}"
            )

    @property
    def min_workers(self) -> int:
        """The minimum number of ranks."""
        return self.num_workers[0] if isinstance(self.num_workers, tuple) else self.num_workers

    @property
    def max_workers(self) -> int:
        """The maximum number of ranks."""
        return self.num_workers[-1] if isinstance(self.num_workers, tuple) else self.num_workers

    @property
    def resources(self) -> dict[str, float]:
        """The resources of each rank."""
        default = {"GPU": 1} if self.use_gpu else {"CPU": 1} if self.resources_per_worker is None else {}
        return {**default, **(self.resources_per_worker or {})}


@dataclasses.dataclass
class TorchConfig:
    """The settings of torch.distributed.

    `backend` defaults to NCCL with GPUs, and to Gloo. A rank counts as hung when others have waited `timeout_s` for it."""

    backend: str | None = None
    init_method: str = "env"  # It has no effect.
    timeout_s: float = 1800

    def __post_init__(self) -> None:
        if not self.timeout_s > 0:
            raise ValueError(f"timeout_s must be > 0, got {self.timeout_s!r}")


@dataclasses.dataclass
class DataConfig:
    """Chooses the datasets that are divided among the ranks.

    Each rank gets an equal share of the `datasets_to_split`, and all rows of the other datasets."""

    datasets_to_split: str | Sequence[str] = "all"

    def __post_init__(self) -> None:
        if isinstance(self.datasets_to_split, str) and self.datasets_to_split != "all":
            raise ValueError(
                f'datasets_to_split must be "all" or a list of names, got {self.datasets_to_split!r}'
            )


class CheckpointUploadMode(enum.Enum):
    """Chooses whether report() waits for the upload of its checkpoint.

    With ASYNC, report() returns at once, and moves the files out of the checkpoint's directory."""

    SYNC = "SYNC"
    ASYNC = "ASYNC"


class UserCallback:
    """The base class of the `callbacks` of a RunConfig. Its methods run in fit(), while the ranks continue."""

    def after_report(self, run_context: Any, metrics: list[Metrics], checkpoint: Checkpoint | None) -> None:
        """Is called when all ranks have reported. `metrics` has the report of each rank."""

    def after_exception(self, run_context: Any, worker_exceptions: dict[int, BaseException]) -> None:
        """Is called after a failure, with the exception of each rank at fault. The first cause is the first entry."""


@dataclasses.dataclass
class RunConfig(_runs.RunConfig):
    """The name, storage and fault tolerance of a training.

    The checkpoints are in `storage_path`/`name`, which is a directory that all nodes share, or an s3:// URL. A run with the same
    path and name continues from the latest of them."""

    callbacks: Sequence[UserCallback] | None = None  # type: ignore[assignment]
    worker_runtime_env: Mapping[str, Any] | None = None

    def __post_init__(self) -> None:
        refuse(self, "storage_filesystem sync_config log_to_file")
        if self.storage_path is not None:
            self.storage_path = storage_place("storage_path", self.storage_path)
        if others := [
            callback for callback in self.callbacks or () if not isinstance(callback, UserCallback)
        ]:
            raise ValueError(f"callbacks must be instances of UserCallback, got {others[0]!r}")
