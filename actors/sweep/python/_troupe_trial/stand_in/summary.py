"""The stand-in for `wandb.summary`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Dict

from .. import wandb_reports


class Summary(Dict[str, Any]):
    """The last logged values, and those that the script sets directly."""

    _prefix = ""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        return self.get(name)

    def __setitem__(self, name: str, value: Any) -> None:
        self.update({name: value})

    def __setattr__(self, name: str, value: Any) -> None:
        self.update({name: value})

    def __reduce__(self) -> tuple[Any, ...]:
        return Summary, (dict(self),), vars(self)

    def _as_dict(self) -> dict[str, Any]:
        return dict(self)

    def update(self, d: Any = (), **more: Any) -> None:  # type: ignore[override]
        values = dict(d, **more)
        self._store(values)
        wandb_reports.summarized({f"{self._prefix}{name}": value for name, value in values.items()})

    def _log(
        self, data: Mapping[str, Any], step: int | None = None, *_args: Any, run: Any = None, **_kwargs: Any
    ) -> None:
        self._store(data)
        wandb_reports.logged(data, step, run)

    def _store(self, values: Mapping[str, Any]) -> None:
        for name, value in values.items():
            if isinstance(value, Mapping):
                nested = Summary()
                vars(nested)["_prefix"] = f"{self._prefix}{name}."
                nested._store(value)
                value = nested
            elif getattr(value, "shape", None) == ():  # A tensor would keep its graph alive.
                value = value.item() if hasattr(value, "item") else value
            super().__setitem__(name, value)
