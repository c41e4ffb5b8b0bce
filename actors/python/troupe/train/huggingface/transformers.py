"""Connects the Trainer of transformers, and those of TRL, to the checkpoints and the datasets of a training."""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Iterable, Iterator
from typing import Any

import torch.distributed
from torch.utils import data
from transformers import TrainerCallback

from ..._runs import Checkpoint
from .._session import get_checkpoint, get_context, get_preemption_info, report


class ReportCallback(TrainerCallback):  # type: ignore[misc]
    """Reports each checkpoint that the Trainer saves, with the latest metrics, and makes it save one before a preemption."""

    CHECKPOINT_NAME = "checkpoint"

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        control.should_save |= get_preemption_info() is not None

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        metrics = {key: value for log in state.log_history for key, value in log.items()}
        saved = os.path.abspath(os.path.join(args.output_dir, f"checkpoint-{state.global_step}"))
        torch.distributed.barrier()  # The ranks of a node write to the same directory.
        with tempfile.TemporaryDirectory() as directory:
            os.symlink(saved, os.path.join(directory, self.CHECKPOINT_NAME))
            report(metrics, Checkpoint(directory) if get_context().get_local_rank() == 0 and os.path.isdir(saved) else None)
        torch.distributed.barrier()  # The next save may remove it.


RayTrainReportCallback = ReportCallback


class _Batches(data.IterableDataset):  # type: ignore[misc]
    def __init__(self, batches: Iterable[Any]) -> None:
        self._batches = batches

    def __iter__(self) -> Iterator[Any]:
        return iter(self._batches)


def _loader_of(dataset: Any) -> Any:
    """Returns None unless the dataset is the result of iter_torch_batches(), which is already divided into batches and among the ranks."""
    iterators = sys.modules.get("troupe.data.iterator")
    return data.DataLoader(_Batches(dataset), collate_fn=lambda batches: batches[0]) if iterators and isinstance(dataset, iterators._Repeatable) else None


def prepare_trainer(trainer: Any) -> Any:
    """Lets the Trainer take the batches of a dataset shard. Its train() continues from ReportCallback's checkpoint, unless it is given another."""
    base = type(trainer)

    def get_train_dataloader(self: Any) -> Any:
        return loader if (loader := _loader_of(self.train_dataset)) is not None else base.get_train_dataloader(self)

    def get_eval_dataloader(self: Any, eval_dataset: Any = None) -> Any:
        dataset = self.eval_dataset if eval_dataset is None else self.eval_dataset[eval_dataset] if isinstance(eval_dataset, str) else eval_dataset
        return loader if (loader := _loader_of(dataset)) is not None else base.get_eval_dataloader(self, eval_dataset)

    def train(self: Any, resume_from_checkpoint: Any = None, *args: Any, **kwargs: Any) -> Any:
        checkpoint = get_checkpoint() if resume_from_checkpoint is None else None
        if checkpoint is None:
            return base.train(self, resume_from_checkpoint, *args, **kwargs)
        with checkpoint.as_directory() as directory:
            saved = os.path.join(directory, ReportCallback.CHECKPOINT_NAME)
            return base.train(self, saved if os.path.isdir(saved) else None, *args, **kwargs)  # The loop restores its own formats.

    trainer.__class__ = type(base.__name__, (base,), {method.__name__: method for method in (get_train_dataloader, get_eval_dataloader, train)})
    return trainer
