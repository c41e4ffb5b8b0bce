"""Answers `import wandb` in the trials of a sweep: parameters come from the sweep, and what is logged goes to it.

The names are those that scripts use. What has no meaning here does nothing, and says so once."""

from __future__ import annotations

import atexit
import json
import os
import sys
from collections.abc import Mapping
from types import TracebackType
from typing import Any


class Config(dict[str, Any]):
    """Parameters, as items and as attributes."""

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(f"the sweep has no parameter {name}, and wandb.init() sets no default") from None

    def __setattr__(self, name: str, value: Any) -> None:
        self[name] = value

    def setdefaults(self, defaults: Mapping[str, Any]) -> None:
        for name, value in defaults.items():
            self.setdefault(name, value)

    def update(self, values: Any = None, allow_val_change: bool = False, **more: Any) -> None:  # type: ignore[override]
        """The sweep's own parameters stay as they are."""
        for name, value in {**_as_dict(values), **more}.items():
            if name not in _given:
                self[name] = value

    def as_dict(self) -> dict[str, Any]:
        return dict(self)


class Summary(dict[str, Any]):
    def __getattr__(self, name: str) -> Any:
        return self.get(name)

    def __setattr__(self, name: str, value: Any) -> None:
        self[name] = value


class Nothing:
    """Takes whatever it is asked for."""

    def __call__(self, *_: Any, **__: Any) -> Nothing:
        return self

    def __getattr__(self, _: str) -> Nothing:
        return self


class Run:
    def __init__(self) -> None:
        self.id = self.name = "trial-" + os.environ.get("TROUPE_TRIAL", "0")
        self.dir = os.environ.get("TROUPE_TRIAL_DIR", ".")
        self.config = config
        self.summary = summary
        self.project = self.entity = self.group = self.notes = self.url = ""
        self.sweep_id = "troupe"
        self.step = 0

    def log(self, data: Mapping[str, Any], step: int | None = None, commit: bool | None = None, **_: Any) -> None:
        log(data, step, commit)

    def finish(self, *_: Any, **__: Any) -> None:
        finish()

    def __enter__(self) -> Run:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        finish()

    def __getattr__(self, name: str) -> Any:
        return _unknown("run." + name)


def _as_dict(values: Any) -> dict[str, Any]:
    if values is None:
        return {}
    return dict(values) if isinstance(values, Mapping) else dict(vars(values))  # argparse.Namespace


def _unknown(name: str) -> Nothing:
    if name not in _told:
        _told.add(name)
        print(f"wandb.{name} has no effect in a Troupe sweep", file=sys.stderr)
    return Nothing()


def _numbers(data: Mapping[str, Any], before: str = "") -> dict[str, float]:
    out: dict[str, float] = {}
    for name, value in data.items():
        if isinstance(value, Mapping):
            out.update(_numbers(value, f"{before}{name}."))
        elif not isinstance(value, (str, bytes)):
            try:
                out[before + str(name)] = float(value)
            except (TypeError, ValueError, RuntimeError):
                continue  # pictures, tables, tensors of many numbers
    return out


def _write(row: dict[str, float], step: int) -> None:
    path = os.environ.get("TROUPE_RESULTS_PATH")
    if path is None or not row:
        return
    values = {name: value if abs(value) < float("inf") else str(value) for name, value in row.items()}
    with open(path, "a", encoding="utf-8") as out:
        out.write(json.dumps({**values, "_step": step + 1}) + "\n")


def init(*_: Any, config: Any = None, **__: Any) -> Run:  # pylint: disable=redefined-outer-name
    globals()["config"].update(config)
    globals()["run"] = Run()
    return run  # type: ignore[return-value]


def log(data: Mapping[str, Any], step: int | None = None, commit: bool | None = None, **_: Any) -> None:
    """A row is complete when the next step begins, or at once without a step."""
    global _step, _row  # pylint: disable=global-statement
    if step is not None and step != _step:
        _write(_row, _step)
        _row, _step = {}, step
    _row.update(_numbers(data))
    summary.update(_numbers(data))
    _logged.update(_row)
    if commit or (commit is None and step is None):
        _write(_row, _step)
        _row, _step = {}, _step + 1


def finish(*_: Any, **__: Any) -> None:
    """What was put into the summary by hand counts too."""
    global _row  # pylint: disable=global-statement
    _row.update({name: value for name, value in _numbers(summary).items() if _logged.get(name) != value})
    _logged.update(_row)
    _write(_row, _step)
    _row = {}


def sweep(*_: Any, **__: Any) -> str:
    """The sweep is there already."""
    return "troupe"


def agent(_: Any = None, function: Any = None, **__: Any) -> None:
    """A trial is one run of the function."""
    if function is not None:
        function()


def __getattr__(name: str) -> Any:
    if name.startswith("__"):
        raise AttributeError(name)
    return _unknown(name)


__version__ = "0.0.0"
_given: dict[str, Any] = json.loads(os.environ.get("TROUPE_PARAMETERS", "{}"))
_told: set[str] = set()
_logged: dict[str, float] = {}
_row: dict[str, float] = {}
_step = 0
config = Config(_given)
summary = Summary()
run: Run | None = None
atexit.register(finish)
