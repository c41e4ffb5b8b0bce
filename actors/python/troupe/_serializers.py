"""Custom serializers, for classes that the program cannot give a __reduce__()."""

from __future__ import annotations

import collections
from collections.abc import Callable
from typing import Any

from ._serialization import _Pickler

_reducers: dict[type, Callable[[Any], Any]] = {}


def register_serializer(
    cls: type, *, serializer: Callable[[Any], Any], deserializer: Callable[[Any], Any]
) -> None:
    """Sets how instances of a class are serialized.

    This process then sends instances of exactly this class as `serializer(value)`, and readers get `deserializer()` of that."""
    if not isinstance(cls, type) or not callable(serializer) or not callable(deserializer):
        raise TypeError(
            f"register_serializer() takes a class and two functions, got {cls!r}, {serializer!r} and {deserializer!r}"
        )
    if "dispatch_table" not in vars(_Pickler):
        _Pickler.dispatch_table = collections.ChainMap(_reducers, _Pickler.dispatch_table)
    _reducers[cls] = lambda value: (deserializer, (serializer(value),))


def deregister_serializer(cls: type) -> None:
    """Undoes register_serializer() for this class."""
    _reducers.pop(cls, None)
