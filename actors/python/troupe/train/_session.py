"""What a training loop can ask and report. In a trial of troupe.tune, the same functions serve the trial."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import datetime
import json
import math
import numbers
import os
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Mapping
from typing import Any

from .. import _native
from .._runs import Checkpoint, CheckpointConfig, flattened
from ._config import CheckpointUploadMode, TorchConfig
from ._results import stored_checkpoint

_LOSS_NAMES = "loss", "train_loss", "train/loss"  # The dashboard draws the first that a report has.
_POLL_SECONDS = 0.005


@dataclasses.dataclass
class Work:
    """What the driver sends to a rank."""

    loop: Callable[[], Any]
    name: str
    torch_config: TorchConfig
    checkpoint_config: CheckpointConfig
    is_elastic: bool
    shards: dict[str, Any]


@dataclasses.dataclass(frozen=True)
class PreemptionInfo:
    """The ranks are stopped after their next checkpoint, because one is being preempted, or more can join."""


def _json_value(value: Any) -> Any:
    return value.tolist() if hasattr(value, "tolist") else str(value)


def _finite(value: Any) -> float | None:
    return float(value) if isinstance(value, numbers.Real) and math.isfinite(value) else None


def _taken(directory: str) -> str:
    """Moves the files to a private directory, so that the loop or another rank may use or delete the original at once."""
    private = tempfile.mkdtemp(prefix=".checkpoint-", dir=os.path.dirname(directory))
    for name in os.listdir(directory):
        with contextlib.suppress(FileNotFoundError):  # Another rank has taken it.
            os.rename(os.path.join(directory, name), os.path.join(private, name))
    return private


class TrainContext:
    """One rank of a training. Any of its threads may use it."""

    def __init__(self, link: _native.RankLink, work: Work) -> None:
        self.work, self.assignment = work, link.assignment
        self.next_report = self.assignment.first_report
        self.wants_checkpoint = False
        self.gpus: list[int] = []  # The indices of its own among those that it sees.
        self.checkpoint = (
            stored_checkpoint(self.assignment.checkpoint) if self.assignment.checkpoint else None
        )
        self._link = link
        self._lock = threading.Lock()
        self._uploader = concurrent.futures.ThreadPoolExecutor(1, "checkpoint upload")
        self._upload: concurrent.futures.Future[None] | None = None
        self._control_group: Any = None

    @property
    def collective_timeout(self) -> datetime.timedelta:
        """The driver must notice a hung rank before PyTorch fails its peers."""
        return datetime.timedelta(seconds=self.work.torch_config.timeout_s + 30)

    def get_experiment_name(self) -> str:
        """Returns the name of the run."""
        return self.work.name

    def get_world_size(self) -> int:
        """Returns the number of ranks."""
        return self.assignment.ranks

    def get_world_rank(self) -> int:
        """Returns the index of this rank, from 0."""
        return self.assignment.rank

    def get_local_world_size(self) -> int:
        """Returns the number of ranks on this node."""
        return self.assignment.local_ranks

    def get_local_rank(self) -> int:
        """Returns the index of this rank among those on its node."""
        return self.assignment.local_rank

    def get_node_rank(self) -> int:
        """Returns the index of this node among the nodes of the training."""
        return self.assignment.node_rank

    def finish_upload(self) -> None:
        """Raises the error of an upload in the background."""
        upload, self._upload = self._upload, None
        if upload:
            upload.result()

    def report(
        self,
        metrics: Mapping[str, Any],
        checkpoint: Checkpoint | None,
        name: str,
        is_async: bool,
        deletes: bool,
    ) -> None:
        text = json.dumps(dict(metrics), default=_json_value)
        flat, config = flattened(json.loads(text)), self.work.checkpoint_config
        attribute = config.checkpoint_score_attribute
        if checkpoint and attribute and attribute not in flat and self.assignment.rank == 0:
            raise ValueError(
                f"a report with a checkpoint must have the checkpoint_score_attribute {attribute}, got {', '.join(flat)}"
            )
        loss, score = (
            next((_finite(flat[key]) for key in _LOSS_NAMES if key in flat), None),
            _finite(flat.get(attribute or "")),
        )
        score = -score if score is not None and config.checkpoint_score_order == "min" else score

        def send() -> None:
            self._link.report(number, text, loss, score, directory, name)
            if directory and deletes:
                shutil.rmtree(directory)

        directory = checkpoint.path if checkpoint else ""

        with self._lock:
            if checkpoint or (self._upload and self._upload.done()):  # Uploads must not pile up.
                self.finish_upload()
            directory = _taken(directory) if directory and deletes else directory
            number, self.next_report = self.next_report, self.next_report + 1
            if checkpoint and is_async:
                self._upload = self._uploader.submit(send)
                return
            send()
        # The driver limits this wait.
        while checkpoint and self._link.beat(number + 1, [], "").next_report <= number:
            time.sleep(_POLL_SECONDS)

    def on_any_rank(self, condition: bool) -> bool:
        """All ranks must call it together. It does not make them wait for their GPUs."""
        import torch.distributed

        if self._control_group is None and torch.distributed.get_backend() != "gloo":
            self._control_group = torch.distributed.new_group(backend="gloo", timeout=self.collective_timeout)
        count = torch.tensor([int(condition)], device="cpu")
        torch.distributed.all_reduce(count, group=self._control_group)
        return bool(count.item())


running: list[TrainContext] = []


def _trial() -> Any:
    """Returns the module with the functions of a trial, if this process runs one instead of a rank."""
    module = sys.modules.get("troupe.tune._trial")
    return module if not running and module and module._running else None


def get_context() -> TrainContext:
    """Returns a description of the calling rank. Raises RuntimeError outside of a training loop or a trial."""
    if _trial():
        return _trial().get_context()  # type: ignore[no-any-return]
    if not running:
        raise RuntimeError(
            "this function of troupe.train works only in a training loop, which TorchTrainer.fit() calls"
        )
    return running[0]


def report(
    metrics: Mapping[str, Any],
    checkpoint: Checkpoint | None = None,
    checkpoint_dir_name: str | None = None,
    checkpoint_upload_mode: CheckpointUploadMode = CheckpointUploadMode.SYNC,
    delete_local_checkpoint_after_upload: bool | None = None,
) -> None:
    """Reports metrics, and optionally a checkpoint.

    All ranks must call it equally often. The files that they pass are merged into one checkpoint, which exists only when all have
    reported. With files, it returns once that is so, unless the mode is ASYNC. Without files, it does not wait."""
    if _trial():
        return _trial().report(metrics, checkpoint=checkpoint)  # type: ignore[no-any-return]
    if not isinstance(metrics, Mapping) or not isinstance(checkpoint, Checkpoint | None):
        raise TypeError(
            f"report() takes a dict of metrics and optionally a Checkpoint, got {metrics!r} and {checkpoint!r}"
        )
    if (name := checkpoint_dir_name or "").startswith(".") or "/" in name:
        raise ValueError(
            f"checkpoint_dir_name must be a name without slashes that is not hidden, got {name!r}"
        )
    is_async = CheckpointUploadMode(checkpoint_upload_mode) is CheckpointUploadMode.ASYNC
    return get_context().report(
        metrics,
        checkpoint,
        name,
        is_async,
        is_async if delete_local_checkpoint_after_upload is None else delete_local_checkpoint_after_upload,
    )


def get_checkpoint() -> Checkpoint | None:
    """Returns the checkpoint from which this start of the loop must continue."""
    return _trial().get_checkpoint() if _trial() else get_context().checkpoint


def get_dataset_shard(dataset_name: str) -> Any:
    """Returns this rank's iterator of one of the trainer's datasets."""
    shards = get_context().work.shards
    if dataset_name not in shards:
        raise KeyError(
            f"dataset_name must be one of the trainer's datasets ({', '.join(shards) or 'it has none'}), got {dataset_name!r}"
        )
    return shards[dataset_name]


def get_preemption_info() -> PreemptionInfo | None:
    """Returns a notice if the loop should report a checkpoint now. All ranks must call it together, and get the same answer."""
    context = get_context()
    return PreemptionInfo() if context.on_any_rank(context.wants_checkpoint) else None
