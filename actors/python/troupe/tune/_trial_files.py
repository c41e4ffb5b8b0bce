"""The reports, checkpoints and error in a trial's directory. The journal has only the numbers of the reports.

The file of the reports is a series of pickles: the version of the format, and then (metrics, coordinates) for each."""

from __future__ import annotations

import contextlib
import io
import json
import os
import pickle
import shutil
import traceback
from pathlib import Path
from typing import Any

import cloudpickle

from .._runs import Checkpoint, CheckpointConfig, Metrics
from ..exceptions import _pack, _unpack
from ._space import Coordinates, label_of

CHECKPOINT_KEY = "checkpoint_dir_name"
_ERROR_TEXT_FILE, _CONFIG_FILE = "error.txt", "params.json"  # These are only for people.
_VERSION = 1


def describe_error(directory: Path, text: str) -> None:
    """Keeps an existing description."""
    directory.mkdir(parents=True, exist_ok=True)
    if not (directory / _ERROR_TEXT_FILE).exists():
        (directory / _ERROR_TEXT_FILE).write_text(text, "utf-8", "backslashreplace")


class TrialFiles:
    """One thread at a time may use it."""

    def __init__(self, directory: str) -> None:
        self.directory = Path(directory)
        self._reports_file = self.directory / "reports.pickle"
        self._error_file = self.directory / "error.pickle"
        self.reports: list[tuple[Metrics, Coordinates]] = []
        data = io.BytesIO(self._reports_file.read_bytes() if self._reports_file.exists() else b"")
        with contextlib.suppress(
            EOFError, pickle.UnpicklingError
        ):  # A trial that was killed may have written half a report.
            if (version := pickle.load(data)) != _VERSION:
                raise ValueError(
                    f"{self._reports_file} has version {version}, and this release reads version {_VERSION}"
                )
            while True:
                self.reports.append(pickle.load(data))

    def checkpoints(self) -> list[tuple[Checkpoint, Metrics]]:
        """Returns those that still exist, the oldest first."""
        named = [
            (self.directory / metrics[CHECKPOINT_KEY], metrics)
            for metrics, _ in self.reports
            if metrics[CHECKPOINT_KEY]
        ]
        return [(Checkpoint(path), metrics) for path, metrics in named if path.exists()]

    def rewind(self) -> None:
        """Starts an attempt, which repeats everything after the latest checkpoint."""
        self._error_file.unlink(missing_ok=True)
        (self.directory / _ERROR_TEXT_FILE).unlink(missing_ok=True)
        checkpoints = self.checkpoints()
        while self.reports and not (checkpoints and self.reports[-1][0] is checkpoints[-1][1]):
            self.reports.pop()
        self.rewrite()

    def rewrite(self) -> None:
        partial = self._reports_file.with_suffix(".partial")
        partial.write_bytes(b"".join(map(cloudpickle.dumps, (_VERSION, *self.reports))))
        partial.replace(self._reports_file)

    def append(self, metrics: Metrics, coordinates: Coordinates) -> None:
        with self._reports_file.open("ab") as file:
            file.write(cloudpickle.dumps((metrics, coordinates)))
        self.reports.append((metrics, coordinates))

    def copy_checkpoint(self, checkpoint: Checkpoint) -> str:
        """Returns the name of the copy, which counts only once a report has it."""
        names = [metrics[CHECKPOINT_KEY] for metrics, _ in self.reports if metrics[CHECKPOINT_KEY]]
        target = self.directory / f"checkpoint_{len(names):06}"
        own = [*names, self._reports_file.name, _CONFIG_FILE]
        if Path(checkpoint.path).resolve() != target.resolve():
            shutil.rmtree(target, ignore_errors=True)
            shutil.copytree(
                checkpoint.path,
                target,
                ignore=lambda parent, _: own if os.path.samefile(parent, self.directory) else [],
            )
        return target.name

    def remove_surplus_checkpoints(self, config: CheckpointConfig) -> None:
        checkpoints = self.checkpoints() if config.num_to_keep else []
        for checkpoint in {one for one, _ in checkpoints[:-1]} - {one for one, _ in config.kept(checkpoints)}:
            shutil.rmtree(checkpoint.path)

    def save_config(self, config: dict[str, Any]) -> None:
        (self.directory / _CONFIG_FILE).write_text(
            json.dumps(config, indent=2, skipkeys=True, default=label_of) + "\n"
        )

    def save_error(self, error: BaseException) -> None:
        self._error_file.write_bytes(pickle.dumps(_pack(error)))
        describe_error(self.directory, "".join(traceback.format_exception(error)))

    def error(self) -> BaseException | None:
        return _unpack(*pickle.loads(self._error_file.read_bytes())) if self._error_file.exists() else None
