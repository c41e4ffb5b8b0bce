"""The settings, checkpoints and results of a run, whether it is a trial or a training. They have Ray's names."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

Metrics = dict[str, Any]
_METADATA = ".metadata.json"


def refuse(settings: Any, names: str) -> None:
    """Raises ValueError if one of these fields of a dataclass differs from its default."""
    for field in dataclasses.fields(settings):
        value = getattr(settings, field.name)
        if field.name in names.split() and value is not None and value not in (field.default, [], {}):
            raise ValueError(
                f"Troupe does not support the argument {field.name} of {type(settings).__name__}, got {value!r}; leave it out"
            )


def check_count(name: str, value: object, minimum: int) -> None:
    if not hasattr(value, "__index__") or value.__index__() < minimum:
        raise ValueError(f"{name} must be an integer >= {minimum}, got {value!r}")


def check_mode(mode: object, name: str = "mode") -> None:
    if mode not in ("min", "max"):
        raise ValueError(f'{name} must be "min" or "max", got {mode!r}')


def local_path(name: str, path: str | os.PathLike[str]) -> str:
    text = os.fspath(path).removeprefix("file://")
    if "://" in text:
        raise ValueError(f"{name} must be a local or mounted directory, got {text!r}")
    return os.path.abspath(os.path.expanduser(text))


def flattened(values: Mapping[Any, Any], prefix: str = "") -> Metrics:
    """Joins the keys of nested dicts with slashes."""
    flat: Metrics = {}
    for key, value in values.items():
        flat |= (
            flattened(value, f"{prefix}{key}/")
            if isinstance(value, Mapping) and value
            else {f"{prefix}{key}": value}
        )
    return flat


def data_frame(rows: list[Metrics]) -> Any:
    try:
        import pandas
    except ImportError as error:
        raise ImportError(
            "data frames of results need pandas; install it with `pip install pandas`"
        ) from error
    return pandas.DataFrame([flattened(row) for row in rows])


class Checkpoint:
    """A directory with the state of a run. report() copies it, so it may be a temporary one."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.path = local_path("the path of a checkpoint", path)

    @classmethod
    def from_directory(cls, path: str | os.PathLike[str]) -> Checkpoint:
        """Returns the checkpoint whose files are in this directory."""
        return cls(path)

    @contextlib.contextmanager
    def as_directory(self) -> Iterator[str]:
        """Yields the directory itself, which the caller must not change."""
        yield self.path

    def to_directory(self, path: str | os.PathLike[str] | None = None) -> str:
        """Copies the files to the directory (default: a new temporary one), and returns it."""
        target = tempfile.mkdtemp(prefix="checkpoint-") if path is None else os.path.expanduser(path)
        shutil.copytree(self.path, target, dirs_exist_ok=True)
        return target

    def get_metadata(self) -> dict[str, Any]:
        """Returns the dict that is stored with the checkpoint, or an empty one."""
        file = Path(self.path, _METADATA)
        return dict(json.loads(file.read_text())) if file.exists() else {}

    def set_metadata(self, metadata: dict[str, Any]) -> None:
        """Stores a dict with the checkpoint, as JSON."""
        Path(self.path, _METADATA).write_text(json.dumps(metadata))

    def update_metadata(self, metadata: dict[str, Any]) -> None:
        """Adds these keys to the checkpoint's metadata."""
        self.set_metadata(self.get_metadata() | metadata)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Checkpoint) and self.path == other.path

    def __hash__(self) -> int:
        return hash(self.path)

    def __repr__(self) -> str:
        return f"Checkpoint(path={self.path})"


@dataclasses.dataclass
class CheckpointConfig:
    """Chooses the checkpoints to keep.

    A run keeps its latest checkpoint, and the `num_to_keep` (default: all) with the best score, or else the newest.

    `checkpoint_frequency` and `checkpoint_at_end` apply to a Trainable class."""

    num_to_keep: int | None = None
    checkpoint_score_attribute: str | None = None
    checkpoint_score_order: str = "max"
    checkpoint_frequency: int = 0
    checkpoint_at_end: bool | None = None

    def __post_init__(self) -> None:
        if self.num_to_keep is not None:
            check_count("num_to_keep", self.num_to_keep, 1)
        check_count("checkpoint_frequency", self.checkpoint_frequency, 0)
        check_mode(self.checkpoint_score_order, "checkpoint_score_order")

    def kept(self, checkpoints: list[tuple[Checkpoint, Metrics]]) -> list[tuple[Checkpoint, Metrics]]:
        """Takes checkpoints in the order of their reports. Returns the `num_to_keep` best ones, the worst first."""

        def score(entry: tuple[Checkpoint, Metrics]) -> tuple[bool, float]:
            value = float(flattened(entry[1]).get(self.checkpoint_score_attribute or "", "nan"))
            return (
                (True, value if self.checkpoint_score_order == "max" else -value)
                if value == value
                else (False, 0)
            )

        return sorted(checkpoints, key=score)[-(self.num_to_keep or len(checkpoints)) :]


@dataclasses.dataclass
class FailureConfig:
    """Chooses what happens after a failure.

    A run that fails is repeated up to `max_failures` times from its latest checkpoint, and -1 means 1,000 times.
    With `fail_fast`, the first failed trial ends the sweep."""

    max_failures: int = 0
    fail_fast: bool = False

    def __post_init__(self) -> None:
        check_count("max_failures", self.max_failures, -1)
        if not isinstance(self.fail_fast, bool) or (self.fail_fast and self.max_failures):
            raise ValueError(f"fail_fast must be False, or True with max_failures=0, got {self.fail_fast!r}")


@dataclasses.dataclass
class RunConfig:
    """The name, storage and fault tolerance of a sweep.

    The files are in the directory `storage_path`/`name`. `verbose=0` prints only warnings and failures.

    `stop` ends a trial. It is a dict of metrics and the values that they must reach, or a function of the trial's ID and
    its report, which runs in the trial's process."""

    name: str | None = None
    storage_path: str | os.PathLike[str] | None = None
    storage_filesystem: None = None
    failure_config: FailureConfig | None = None
    checkpoint_config: CheckpointConfig | None = None
    sync_config: None = None
    verbose: int | None = None
    stop: Mapping[str, float] | Callable[[str, Metrics], bool] | None = None
    callbacks: None = None
    progress_reporter: object = None  # It has no effect.
    log_to_file: bool = False

    def __post_init__(self) -> None:
        refuse(self, "storage_filesystem sync_config callbacks log_to_file")
        if self.storage_path is not None:
            self.storage_path = local_path("storage_path", self.storage_path)
        if not (self.stop is None or isinstance(self.stop, Mapping) or callable(self.stop)):
            raise ValueError(f"stop must be a dict or a function, got {self.stop!r}")


@dataclasses.dataclass(repr=False)
class Result:
    """The result of a trial or a training.

    `metrics` is the last report, `checkpoint` the latest one, and `path` the directory of the run's files."""

    metrics: Metrics
    checkpoint: Checkpoint | None
    error: BaseException | None
    path: str
    best_checkpoints: list[tuple[Checkpoint, Metrics]] = dataclasses.field(default_factory=list)
    metrics_history: list[Metrics] = dataclasses.field(default_factory=list)  # All reports.

    @classmethod
    def from_path(cls, path: str | os.PathLike[str]) -> Result:
        """Reads the result of a Tuner's trial from its `path`."""
        from .tune._results import read_result

        return read_result(local_path("path", path))

    @property
    def config(self) -> dict[str, Any] | None:
        """The trial's config."""
        return self.metrics.get("config")

    @functools.cached_property
    def metrics_dataframe(self) -> Any:
        """A pandas data frame with a row for each report."""
        return data_frame(self.metrics_history)

    def get_best_checkpoint(self, metric: str, mode: str) -> Checkpoint:
        """Returns the kept checkpoint with the best value of the metric. `mode` is "min" or "max". Raises RuntimeError if none has the metric."""
        check_mode(mode)
        scored = [
            (flattened(metrics).get(metric), checkpoint) for checkpoint, metrics in self.best_checkpoints
        ]
        valid: list[tuple[Any, Checkpoint]] = [
            (score, checkpoint) for score, checkpoint in scored if score is not None and score == score
        ]
        if not valid:
            raise RuntimeError(
                f"none of the {len(scored)} checkpoints in {self.path} was reported with the metric {metric}"
            )
        return (max if mode == "max" else min)(valid, key=lambda entry: float(entry[0]))[1]

    def __repr__(self) -> str:
        error = f"error={type(self.error).__name__!r}, " if self.error else ""
        return f"Result({error}metrics={self.metrics!r}, path={self.path!r}, checkpoint={self.checkpoint!r})"
