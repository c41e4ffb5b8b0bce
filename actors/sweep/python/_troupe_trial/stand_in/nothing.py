"""The parts of W&B that have no meaning without its service."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

_mentioned: set[str] = set()


class Nothing:
    """Accepts whatever a script does with a table, an artifact, a callback or their classes."""

    def __init__(self, *_args: Any, **_kwargs: Any) -> None:
        pass

    def __call__(self, *_args: Any, **_kwargs: Any) -> Nothing:
        return self

    def __getattr__(self, name: str) -> Nothing:
        if name.startswith("__"):
            raise AttributeError(name)
        return self

    def __getitem__(self, _key: Any) -> Nothing:
        return self

    def __setitem__(self, _key: Any, _value: Any) -> None:
        pass

    def __iter__(self) -> Iterator[Any]:
        return iter(())

    def __enter__(self) -> Nothing:
        return self

    def __exit__(self, *_error: Any) -> None:
        pass

    def __or__(self, _other: Any) -> Nothing:
        return self

    __ror__ = __or__

    def __mro_entries__(self, _bases: Any) -> tuple[type]:
        return (Nothing,)

    def __instancecheck__(self, _instance: Any) -> bool:
        return False


def unknown(owner: str, name: str) -> Nothing:
    """Implements `__getattr__`, and reports once for each public name that it has no effect."""
    if name.startswith("__"):
        raise AttributeError(name)
    if not name.startswith("_") and f"{owner}.{name}" not in _mentioned:
        _mentioned.add(f"{owner}.{name}")
        print(f"{owner}.{name} has no effect in a Troupe sweep", file=sys.stderr)
    return Nothing()
