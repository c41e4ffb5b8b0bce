"""Connects the Trainer of transformers, and those of TRL, to the checkpoints and the datasets of a training."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
from collections.abc import Iterable, Iterator
from typing import Any

import torch.distributed
from torch.utils import data
from transformers import TrainerCallback

from ..._runs import Checkpoint
from .._session import get_checkpoint, get_context, get_preemption_info, report

_RANKS_KEY = "ranks"


def _directory_of(args: Any, state: Any) -> str:
    return os.path.abspath(os.path.join(args.output_dir, f"checkpoint-{state.global_step}"))


def _require_steps(args: Any) -> None:
    """The Trainer derives its epoch from its step and the current number of ranks, so it would skip or repeat data."""
    if args.max_steps <= 0:
        raise ValueError(
            f"max_steps must be > 0 if the number of ranks changes, got {args.max_steps}; a number of epochs would be miscounted"
        )


class ReportCallback(TrainerCallback):  # type: ignore[misc]
    """Reports each checkpoint that the Trainer saves, with the latest metrics, and makes it save one before a preemption."""

    CHECKPOINT_NAME = "checkpoint"

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if get_context().work.is_elastic:
            _require_steps(args)

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        control.should_save |= get_preemption_info() is not None
        self.on_epoch_end(args, state, control)

    def on_epoch_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """An earlier attempt may have left files of other ranks in the directory of the coming checkpoint."""
        if control.should_save:
            if get_context().get_local_rank() == 0:
                shutil.rmtree(_directory_of(args, state), ignore_errors=True)
            torch.distributed.barrier()

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        metrics = {key: value for log in state.log_history for key, value in log.items()}
        saved = _directory_of(args, state)
        torch.distributed.barrier()  # The ranks of a node write to the same directory.
        with tempfile.TemporaryDirectory() as directory:
            os.symlink(saved, os.path.join(directory, self.CHECKPOINT_NAME))
            Checkpoint(directory).set_metadata({_RANKS_KEY: get_context().get_world_size()})
            report(
                metrics,
                Checkpoint(directory)
                if get_context().get_local_rank() == 0 and os.path.isdir(saved)
                else None,
            )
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
    return (
        data.DataLoader(_Batches(dataset), collate_fn=lambda batches: batches[0])
        if iterators and isinstance(dataset, iterators._Repeatable)
        else None
    )


def prepare_trainer(trainer: Any) -> Any:
    """Lets the Trainer take the batches of a dataset shard. Its train() continues from ReportCallback's checkpoint, unless it is given another."""
    base = type(trainer)

    def get_train_dataloader(self: Any) -> Any:
        return (
            loader
            if (loader := _loader_of(self.train_dataset)) is not None
            else base.get_train_dataloader(self)
        )

    def get_eval_dataloader(self: Any, eval_dataset: Any = None) -> Any:
        dataset = (
            self.eval_dataset
            if eval_dataset is None
            else self.eval_dataset[eval_dataset]
            if isinstance(eval_dataset, str)
            else eval_dataset
        )
        return (
            loader
            if (loader := _loader_of(dataset)) is not None
            else base.get_eval_dataloader(self, eval_dataset)
        )

    def train(self: Any, resume_from_checkpoint: Any = None, *args: Any, **kwargs: Any) -> Any:
        checkpoint = get_checkpoint() if resume_from_checkpoint is None else None
        if checkpoint is None:
            return base.train(self, resume_from_checkpoint, *args, **kwargs)
        with checkpoint.as_directory() as directory:
            if (
                Checkpoint(directory).get_metadata().get(_RANKS_KEY, ranks := get_context().get_world_size())
                != ranks
            ):
                _require_steps(self.args)
            saved = os.path.join(directory, ReportCallback.CHECKPOINT_NAME)
            return base.train(
                self, saved if os.path.isdir(saved) else None, *args, **kwargs
            )  # The loop restores its own formats.

    trainer.__class__ = type(
        base.__name__,
        (base,),
        {method.__name__: method for method in (get_train_dataloader, get_eval_dataloader, train)},
    )
    return trainer
