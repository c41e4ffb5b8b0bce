"""What a trial runs: a function or a Trainable class, with its resources and its constant arguments."""

from __future__ import annotations

import dataclasses
import os
import pickle
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import cloudpickle

from .._native import ObjectRef
from .._objects import get
from .._runs import Checkpoint
from .._runtime import RESOURCE_NAMES
from ._trial import TrialEnded, get_checkpoint, get_context, report
from ._trial_files import CHECKPOINT_KEY

_RETURNED_STATE = "dict_checkpoint.pkl"


class Trainable:
    """The base of a class whose step() is called until a scheduler or RunConfig(stop=...) ends the trial, or until it returns
    {"done": True}. The trial calls save_checkpoint() when it ends or pauses, and at each `checkpoint_frequency`."""

    def __init__(self, config: dict[str, Any] | None = None, **parameters: Any) -> None:
        self.config = config or {}
        self.setup(self.config, **parameters)

    def setup(self, config: dict[str, Any]) -> None:
        """Override it to prepare the trial. It also gets the arguments of with_parameters()."""

    def step(self) -> dict[str, Any]:
        """Override it to run one iteration, and return a dict of metrics."""
        raise NotImplementedError(
            f"{type(self).__name__} must define step(), which returns a dict of metrics"
        )

    def save_checkpoint(self, checkpoint_dir: str) -> Any:
        """Writes files to the directory, or returns a dict. load_checkpoint() gets the directory or that dict."""

    def load_checkpoint(self, checkpoint: Any) -> None:
        """Override it to restore what save_checkpoint() has saved."""
        raise NotImplementedError(
            f"{type(self).__name__} has saved a checkpoint, so it must define load_checkpoint()"
        )

    def cleanup(self) -> None:
        """Override it to release resources when the trial stops or pauses."""

    @property
    def iteration(self) -> int:
        """The number of steps that are complete."""
        return len(get_context().files.reports)

    training_iteration = iteration

    @property
    def trial_id(self) -> str:
        """The ID of the trial."""
        return get_context().get_trial_id()

    @property
    def logdir(self) -> str:
        """The directory of the trial's files."""
        return get_context().get_trial_dir()


def _saved(trainable: Trainable, directory: str) -> Checkpoint | None:
    if isinstance(state := trainable.save_checkpoint(directory), dict):
        Path(directory, _RETURNED_STATE).write_bytes(cloudpickle.dumps(state))
    return Checkpoint(directory) if os.listdir(directory) else None


def _run_steps(trainable: Trainable) -> None:
    context = get_context()
    config = context.experiment.checkpoints
    try:
        if checkpoint := get_checkpoint():
            state = Path(checkpoint.path, _RETURNED_STATE)
            trainable.load_checkpoint(pickle.loads(state.read_bytes()) if state.exists() else checkpoint.path)
        while True:
            metrics = trainable.step()
            if metrics.get("should_checkpoint") or (
                config.checkpoint_frequency and (trainable.iteration + 1) % config.checkpoint_frequency == 0
            ):
                with tempfile.TemporaryDirectory() as directory:
                    report(metrics, checkpoint=_saved(trainable, directory))
            else:
                report(metrics)
    except TrialEnded:
        if (config.checkpoint_at_end is not False or context.until) and not context.files.reports[-1][0][
            CHECKPOINT_KEY
        ]:
            with tempfile.TemporaryDirectory() as directory:
                if checkpoint := _saved(trainable, directory):
                    context.add_final_checkpoint(checkpoint)
    finally:
        trainable.cleanup()


@dataclasses.dataclass
class PlacementGroupFactory:
    """The resources of a trial that starts actors or functions.

    A trial reserves the first bundle. The sweep runs so few trials at a time that the other bundles, which are for
    their actors and functions, fit in the cluster too."""

    bundles: Sequence[Mapping[str, float]]
    strategy: str = "PACK"

    def __post_init__(self) -> None:
        if self.strategy != "PACK" or not self.bundles:
            raise ValueError(
                f'PlacementGroupFactory needs a list of bundles and the strategy "PACK", got {self.bundles!r} and {self.strategy!r}'
            )
        names = {own: of_ray for of_ray, own in RESOURCE_NAMES.items()}
        self.bundles = [
            {names.get(name, name): float(amount) for name, amount in bundle.items() if amount}
            for bundle in self.bundles
        ]

    @property
    def required_resources(self) -> dict[str, float]:
        """The sum of all bundles."""
        return {
            name: sum(bundle.get(name, 0) for bundle in self.bundles) for one in self.bundles for name in one
        }


class Configured:
    """A trainable as a function of the config."""

    def __init__(self, trainable: Any) -> None:
        self.target: Callable[..., Any] = trainable
        self.parameters: dict[str, Any] = {}
        self.resources = PlacementGroupFactory([{"CPU": 1}])
        self.__name__: str = getattr(getattr(trainable, "func", trainable), "__name__", "trainable")
        if isinstance(trainable, Configured):
            vars(self).update(vars(trainable))
        elif not (issubclass(trainable, Trainable) if isinstance(trainable, type) else callable(trainable)):
            raise TypeError(
                f"trainable must be a function of the config or a subclass of Trainable, got {trainable!r}"
            )

    def __call__(self, config: dict[str, Any]) -> Any:
        returned = self.target(
            config,
            **{
                name: get(value) if isinstance(value, ObjectRef) else value
                for name, value in self.parameters.items()
            },
        )
        return _run_steps(returned) if isinstance(self.target, type) else returned


def with_parameters(trainable: Any, **kwargs: Any) -> Configured:
    """Passes further arguments to the function, or to setup() of a class. Large ones are put in the object store once."""
    configured = Configured(trainable)
    configured.parameters = configured.parameters | kwargs
    return configured


def with_resources(trainable: Any, resources: Mapping[str, Any] | PlacementGroupFactory) -> Configured:
    """Sets what each trial reserves, as in {"cpu": 2, "gpu": 0.5} (default: one CPU)."""
    if isinstance(resources, Mapping):
        resources = PlacementGroupFactory(
            [
                {name: amount for name, amount in resources.items() if name != "custom_resources"}
                | resources.get("custom_resources", {})
            ]
        )
    if not isinstance(resources, PlacementGroupFactory):
        raise ValueError(
            f"resources must be a dict or a PlacementGroupFactory, because all trials reserve the same, got {resources!r}"
        )
    configured = Configured(trainable)
    configured.resources = resources
    return configured
