"""ray.util.metrics, on the runtime's custom metrics. As in Ray, each name gets the prefix ray_."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .. import _native

__all__ = ["Counter", "Gauge", "Histogram"]
Tags = Mapping[str, str]


class _Metric:
    def __init__(self, name: str, description: str = "", tag_keys: Sequence[str] | None = None) -> None:
        self._name, self._description, self._keys = name, description, tuple(tag_keys or ())
        self._defaults: dict[str, str] = {}

    def set_default_tags(self, default_tags: Tags) -> Any:
        self._defaults = dict(default_tags)
        return self

    @property
    def info(self) -> dict[str, Any]:
        return {
            "name": self._name,
            "description": self._description,
            "tag_keys": self._keys,
            "default_tags": self._defaults,
        }

    def _labels(self, tags: Tags | None) -> list[tuple[str, str]]:
        labels = {**self._defaults, **(tags or {})}
        if labels.keys() != set(self._keys):
            raise ValueError(f"the tags of {self._name} must be {self._keys}, got {tuple(labels)}")
        return sorted(labels.items())


class Counter(_Metric):
    def inc(self, value: float = 1, tags: Tags | None = None) -> None:
        if value <= 0:
            raise ValueError(f"value must be > 0, got {value}")
        _native.add_to_counter(
            f"ray_{self._name.removesuffix('_total')}_total", self._description, self._labels(tags), value
        )


class Gauge(_Metric):
    def set(self, value: float | None, tags: Tags | None = None) -> None:
        if value is not None:
            _native.set_gauge(f"ray_{self._name}", self._description, self._labels(tags), value)


class Histogram(_Metric):
    def __init__(
        self,
        name: str,
        description: str = "",
        boundaries: Sequence[float] | None = None,
        tag_keys: Sequence[str] | None = None,
    ) -> None:
        if not boundaries:
            raise ValueError(f"boundaries must be a list of increasing numbers, got {boundaries!r}")
        super().__init__(name, description, tag_keys)
        self.boundaries = list(boundaries)

    def observe(self, value: float, tags: Tags | None = None) -> None:
        _native.observe(f"ray_{self._name}", self._description, self._labels(tags), self.boundaries, value)
