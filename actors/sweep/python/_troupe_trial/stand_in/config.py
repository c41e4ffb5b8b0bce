"""The stand-in for `wandb.config`."""

from __future__ import annotations

import enum
import os
import sys
from collections.abc import Mapping
from typing import Any, Dict

from .. import trial
from . import config_file

_DEFAULTS_FILE = "config-defaults.yaml"
_METHODS_THAT_WANDB_LACKS = ("clear", "copy", "pop", "values")


def parse_config(params: Any, exclude: Any = None, include: Any = None) -> dict[str, Any]:
    """Accepts a mapping, the path of a file, absl's flags, or an object such as an `argparse.Namespace`."""
    if params is None:
        params = {}
    elif isinstance(params, str):
        params = config_file.read(params)
    elif hasattr(type(params), "flag_values_dict"):
        params = params.flag_values_dict()
    elif not isinstance(params, Mapping):
        params = vars(params)
    return {
        name: value
        for name, value in params.items()
        if name not in (exclude or ()) and (not include or name in include)
    }


def _plain(value: Any) -> Any:
    """Converts a value as W&B does, which stores only what JSON can represent."""
    if isinstance(value, enum.Enum):
        return value.name
    if isinstance(value, Mapping):
        return {name: _plain(item) for name, item in value.items()}
    if isinstance(value, bytes):
        return value.decode()
    if isinstance(value, (list, tuple, set, range)):
        return [_plain(item) for item in value]
    if hasattr(type(value), "tolist"):
        return value.tolist()
    if hasattr(type(value), "__dataclass_fields__"):
        return {name: _plain(getattr(value, name)) for name in value.__dataclass_fields__}
    if callable(value) and hasattr(value, "__qualname__"):
        return f"{value.__module__}.{value.__qualname__}"
    return value if type(value).__module__ == "builtins" else str(value)


def _merged(default: Any, value: Any) -> Any:
    if not isinstance(default, dict) or not isinstance(value, dict):
        return value
    return {**default, **{name: _merged(default.get(name), item) for name, item in value.items()}}


class Config(Dict[str, Any]):
    """Parameters, as items and as attributes. The names that the sweep sets are locked."""

    _locked: frozenset[str] = frozenset()

    def __getattribute__(self, name: str) -> Any:
        if name in _METHODS_THAT_WANDB_LACKS and name in self:
            return self[name]
        return super().__getattribute__(name)

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(
                f"the sweep has no parameter {name}, and wandb.init() sets no default"
            ) from None

    def __setitem__(self, name: str, value: Any) -> None:
        name = name.strip("-")
        if name not in self._locked:
            super().__setitem__(name, _plain(value))
        elif _plain(value) != self.get(name):
            print(f"wandb: the sweep sets {name}, so the script's value is ignored", file=sys.stderr)

    def __setattr__(self, name: str, value: Any) -> None:
        self[name] = value

    def __reduce__(self) -> tuple[Any, ...]:
        return Config, (dict(self),), vars(self)

    @property
    def _items(self) -> dict[str, Any]:
        return dict(self)

    def as_dict(self) -> dict[str, Any]:
        return dict(self)

    _as_dict = as_dict

    def update(self, d: Any = None, allow_val_change: Any = None, **more: Any) -> None:  # type: ignore[override]
        for name, value in {**parse_config(d), **more}.items():
            self[name] = value

    def setdefaults(self, d: Any) -> None:
        self.update({name: value for name, value in parse_config(d).items() if name not in self})

    def persist(self) -> None:
        pass

    def _start(self, defaults: Mapping[str, Any]) -> None:
        """Applies config-defaults.yaml, then the script's defaults, and then merges the sweep's values into them."""
        vars(self)["_locked"] = frozenset()
        if os.path.exists(_DEFAULTS_FILE):
            self.update(config_file.read(_DEFAULTS_FILE))
        self.update(defaults)
        self._lock_parameters()

    def _lock_parameters(self) -> None:
        parameters = trial.wandb_config()
        for name, value in parameters.items():
            self[name] = _merged(self.get(name), value)
        vars(self)["_locked"] = frozenset(parameters)
