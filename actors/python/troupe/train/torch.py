"""Prepares PyTorch's models and data loaders for the ranks of a training."""

from __future__ import annotations

import os
import random
from collections.abc import Iterator, Mapping
from typing import Any

import numpy
import torch
from torch.utils import data

from ._config import TorchConfig
from ._session import get_context
from ._trainer import TorchTrainer

__all__ = [
    "TorchConfig",
    "TorchTrainer",
    "enable_reproducibility",
    "get_device",
    "get_devices",
    "prepare_data_loader",
    "prepare_model",
]

_LOADER_SETTINGS = "num_workers collate_fn pin_memory timeout worker_init_fn multiprocessing_context generator prefetch_factor persistent_workers"


def get_devices() -> list[Any]:
    """Returns the torch.device of each GPU of this rank, or else that of the CPU."""
    return [torch.device("cuda", index) for index in get_context().gpus] or [torch.device("cpu")]


def get_device() -> Any:
    """Returns the torch.device of this rank: its first GPU, or else the CPU."""
    return get_devices()[0]


def enable_reproducibility(seed: int = 0) -> None:
    """Seeds PyTorch, NumPy and `random`, and makes PyTorch use only deterministic algorithms."""
    os.environ["CUBLAS_WORKSPACE_CONFIG"] = ":4096:8"
    for set_seed in (torch.manual_seed, random.seed, numpy.random.seed):
        set_seed(seed)
    torch.use_deterministic_algorithms(True)
    torch.backends.cudnn.benchmark = False


def prepare_model(
    model: Any,
    move_to_device: Any = True,
    parallel_strategy: str | None = "ddp",
    parallel_strategy_kwargs: Mapping[str, Any] | None = None,
) -> Any:
    """Moves the model to the rank's device, and wraps it if there are several ranks or could be. For FSDP2, call fully_shard() instead."""
    if parallel_strategy not in ("ddp", "fsdp", None):
        raise ValueError(f'parallel_strategy must be "ddp", "fsdp" or None, got {parallel_strategy!r}')
    context, device = (
        get_context(),
        move_to_device if isinstance(move_to_device, torch.device) else get_device(),
    )
    model = model.to(device) if move_to_device else model
    # The names in the state of an elastic training's model must not depend on the number of ranks.
    if parallel_strategy is None or (context.get_world_size() == 1 and not context.work.is_elastic):
        return model
    if parallel_strategy == "fsdp":
        from torch.distributed.fsdp import FullyShardedDataParallel

        return FullyShardedDataParallel(model, **parallel_strategy_kwargs or {})
    placement = {"device_ids": [device], "output_device": device} if device.type == "cuda" else {}
    return torch.nn.parallel.DistributedDataParallel(
        model, **placement | dict(parallel_strategy_kwargs or {})
    )


class _Batches:
    """This rank's batches of indices. The order is that of DistributedSampler, and `position` counts the samples of all ranks."""

    def __init__(self, loader: Any) -> None:
        context = get_context()
        self._rank, self.ranks = context.get_world_rank(), context.get_world_size()
        self._order = data.DistributedSampler(
            loader.dataset, 1, 0, shuffle=not isinstance(loader.sampler, data.SequentialSampler)
        )
        self.step, self._drops_last = loader.batch_size * self.ranks, loader.drop_last
        self.pads = not context.work.is_elastic
        self.epoch = self.position = 0
        self.is_epoch_set = False

    def set_epoch(self, epoch: int) -> None:
        self.epoch, self.position, self.is_epoch_set = (
            epoch,
            self.position if epoch == self.epoch else 0,
            True,
        )

    def bounds(self, position: int) -> list[int]:
        """Returns where the steps begin, and where the last one ends, which is beyond the data if it is padded."""
        size = len(self._order)
        end = size + -(size - position) % self.ranks if self.pads or size - position < self.ranks else size
        bounds = list(range(position, end + 1, self.step))
        if self._drops_last or bounds[-1] == end:
            return bounds
        return [
            *(bounds if end - bounds[-1] >= self.ranks else bounds[:-1]),
            end,
        ]  # Each rank needs a sample in each step.

    def __len__(self) -> int:
        return len(self.bounds(0)) - 1

    def __iter__(self) -> Iterator[list[int]]:
        self._order.set_epoch(self.epoch)
        order, bounds = list(self._order), self.bounds(self.position)
        return (
            [order[index % len(order)] for index in range(start + self._rank, end, self.ranks)]
            for start, end in zip(bounds, bounds[1:], strict=False)
        )


def _moved(value: Any, device: Any) -> Any:
    if hasattr(value, "to"):
        return value.to(device, non_blocking=True) if isinstance(value, torch.Tensor) else value.to(device)
    if isinstance(value, Mapping):
        return {key: _moved(item, device) for key, item in value.items()}
    if not isinstance(value, list | tuple):
        return value
    items = [_moved(item, device) for item in value]
    return type(value)(*items) if hasattr(value, "_fields") else type(value)(items)


class PreparedLoader:
    """The result of prepare_data_loader().

    Has the attributes of its DataLoader. Each loop is another epoch, unless `sampler.set_epoch()` chooses them."""

    def __init__(self, loader: Any, is_divided: bool, device: Any) -> None:
        self._loader, self._original, self._device = loader, loader, device
        self._batches = _Batches(loader) if is_divided else None
        self._is_restored = self._has_begun = False
        if self._batches is not None:
            self.sampler = self._batches
            self._loader = data.DataLoader(
                loader.dataset,
                batch_sampler=self._batches,
                **{name: getattr(loader, name) for name in _LOADER_SETTINGS.split()},
            )

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return getattr(self._original, name)

    def __len__(self) -> int:
        return len(self._loader)

    def __iter__(self) -> Iterator[Any]:
        batches = self._batches
        if batches is not None and self._has_begun and not self._is_restored:
            batches.epoch, batches.position = batches.epoch + (not batches.is_epoch_set), 0
        self._has_begun, self._is_restored = True, False
        # A DataLoader draws a seed, which it had already done in the epoch that is being continued.
        with torch.random.fork_rng([], enabled=batches is not None and batches.position > 0):
            items = iter(self._loader)
        ends = iter(batches.bounds(batches.position)[1:] if batches is not None else ())
        for item in items:
            if batches is not None:
                batches.position = min(next(ends), len(self._loader.dataset))
            yield item if self._device is None else _moved(item, self._device)

    def _divided(self) -> _Batches:
        if self._batches is None:
            raise TypeError(
                "only a loader that prepare_data_loader() has divided among the ranks has a state"
            )
        return self._batches

    def state_dict(self) -> dict[str, int]:
        """Returns the `epoch`, and the `position` after the last batch. It is the same on all ranks."""
        batches = self._divided()
        return {"version": 1, "epoch": batches.epoch, "position": batches.position, "ranks": batches.ranks}

    def load_state_dict(self, state: Mapping[str, int]) -> None:
        """Restores a state_dict(). The next loop yields the rest of that epoch, also with another number of ranks."""
        batches = self._divided()
        batches.epoch, batches.position, self._is_restored = state["epoch"], state["position"], True
        batches.pads &= state["ranks"] == batches.ranks


def prepare_data_loader(
    data_loader: Any, add_dist_sampler: bool = True, move_to_device: bool = True, auto_transfer: bool = True
) -> PreparedLoader:
    """Gives each rank its share of the samples, on its device. `batch_size` is that of one rank.

    The last step of an epoch repeats a few samples so that the batches have equal sizes, unless the number of ranks can change."""
    is_divisible = (
        add_dist_sampler
        and not isinstance(data_loader.dataset, data.IterableDataset)
        and not isinstance(data_loader.sampler, data.DistributedSampler)
    )
    sampler = data_loader.sampler
    is_plain = data_loader.batch_size is not None and (
        type(sampler) is data.SequentialSampler
        or (
            type(sampler) is data.RandomSampler
            and not sampler.replacement
            and len(sampler) == len(data_loader.dataset)
        )
    )
    if is_divisible and not is_plain and get_context().get_world_size() > 1:
        raise ValueError(
            "prepare_data_loader() would replace this loader's own sampler; divide the samples among the ranks in it, and pass add_dist_sampler=False"
        )
    device = get_device()
    return PreparedLoader(
        data_loader, is_divisible and is_plain, device if move_to_device and device.type != "cpu" else None
    )
