"""Starts a training, and passes on its reports. The engine in actors/train/loops makes all decisions."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import json
import os
import pickle
import secrets
import sys
import time
from collections.abc import Callable, Mapping
from typing import Any

from .. import _native, _preload, _ray_import
from .._options import Options, merged
from .._runs import CheckpointConfig, FailureConfig, Metrics, refuse
from .._runtime import RESOURCE_NAMES, connect
from ..exceptions import ActorDiedError, _unpack
from ._config import DataConfig, RunConfig, ScalingConfig, TorchConfig
from ._results import Result, WorkerGroupError, read_result, stored_checkpoint
from ._session import Work


class TorchTrainer:
    """Runs a PyTorch training loop on several ranks.

    Calls `train_loop_per_worker` on each rank, with `train_loop_config` if it takes an argument. torch.distributed is initialized."""

    def __init__(
        self,
        train_loop_per_worker: Callable[..., Any],
        *,
        train_loop_config: dict[str, Any] | None = None,
        torch_config: TorchConfig | None = None,
        scaling_config: ScalingConfig | None = None,
        run_config: RunConfig | None = None,
        datasets: Mapping[str, Any] | None = None,
        dataset_config: DataConfig | None = None,
    ) -> None:
        takes_config = bool(inspect.signature(train_loop_per_worker).parameters)
        if train_loop_config is not None and not takes_config:
            raise ValueError(
                "train_loop_per_worker must take an argument, because there is a train_loop_config"
            )
        self._loop = functools.partial(
            train_loop_per_worker, *[train_loop_config or {}] if takes_config else []
        )
        self.torch_config, self.scaling_config, self.run_config = (
            torch_config or TorchConfig(),
            scaling_config or ScalingConfig(),
            run_config or RunConfig(),
        )
        self.datasets, self.dataset_config = dict(datasets or {}), dataset_config or DataConfig()
        self._checkpoints = self.run_config.checkpoint_config or CheckpointConfig()
        refuse(self.run_config, "stop")
        refuse(self._checkpoints, "checkpoint_frequency checkpoint_at_end")
        self._split = set(
            self.datasets
            if self.dataset_config.datasets_to_split == "all"
            else self.dataset_config.datasets_to_split
        )
        if unknown := self._split - self.datasets.keys():
            raise ValueError(
                f"datasets_to_split must name datasets ({', '.join(self.datasets)}), got {min(unknown)!r}"
            )

    def _make_work(self, name: str, ranks: int) -> list[Work]:
        datasets = {
            key: dataset() if callable(dataset) else dataset for key, dataset in self.datasets.items()
        }
        shards = {
            key: dataset.streaming_split(ranks, equal=True) if key in self._split else [dataset] * ranks
            for key, dataset in datasets.items()
        }
        is_elastic = self.scaling_config.min_workers < self.scaling_config.max_workers
        return [
            Work(
                self._loop,
                name,
                self.torch_config,
                self._checkpoints,
                is_elastic,
                {key: some[rank] for key, some in shards.items()},
            )
            for rank in range(ranks)
        ]

    def _start(self, name: str, place: str) -> _native.LoopRun:
        scaling = self.scaling_config
        rank = Options.of(
            merged(
                "an actor",
                {},
                {
                    "label_selector": scaling.label_selector,
                    "runtime_env": getattr(self.run_config, "worker_runtime_env", None),
                },
            )
        )
        options = {
            "storage": place,
            "min_ranks": scaling.min_workers,
            "max_ranks": scaling.max_workers,
            "strategy": scaling.placement_strategy,
            "resources": {RESOURCE_NAMES.get(key, key): amount for key, amount in scaling.resources.items()}
            | rank.resources,
            "require_topology": scaling.require_topology,
            "prefer_topology": scaling.prefer_topology,
            "max_failures": (self.run_config.failure_config or FailureConfig()).max_failures,
            "timeout_ms": int(self.torch_config.timeout_s * 1000),
            "kept_checkpoints": self._checkpoints.num_to_keep or sys.maxsize,
        }
        variables = _preload.variables_for_ranks() | {
            os.fsdecode(key): os.fsdecode(value) for key, value in rank.variables.items()
        }
        return _native.LoopRun(options, functools.partial(self._make_work, name), variables)

    def fit(self) -> Result:
        """Runs the training.

        Returns when the loop has returned on all ranks. Raises WorkerGroupError if it fails more often than is allowed."""
        connect()
        name = self.run_config.name or f"train-{time.strftime('%Y-%m-%d_%H-%M-%S')}-{secrets.token_hex(2)}"
        default = (
            os.path.expanduser("~/ray_results")
            if _ray_import.FINDER.answers_ray
            else os.path.abspath("trainings")
        )
        place = f"{self.run_config.storage_path or default}/{name}"
        reports: list[Metrics] = []
        run = self._start(name, place)
        try:
            while event := run.next():
                self._pass_on(event, place, reports)
            return dataclasses.replace(
                read_result(place, self._checkpoints, reports),
                return_value=pickle.loads(run.returned_value()),
            )
        finally:
            run.close()

    def _pass_on(
        self,
        event: tuple[list[str], str, list[tuple[int, bytes]], str, bool],
        place: str,
        reports: list[Metrics],
    ) -> None:
        texts, checkpoint, failures, description, is_final = event
        metrics = [json.loads(text) for text in texts]
        reports += metrics[:1]
        errors = {
            rank: _unpack(*pickle.loads(packed)) if packed else ActorDiedError(description)
            for rank, packed in failures
        }
        for callback in self.run_config.callbacks or ():
            if errors:
                callback.after_exception(run_context=self, worker_exceptions=errors)
            else:
                callback.after_report(
                    run_context=self,
                    metrics=metrics,
                    checkpoint=stored_checkpoint(f"{place}/{checkpoint}") if checkpoint else None,
                )
        if is_final:
            raise WorkerGroupError(f"the training has failed, because {description}", errors)
