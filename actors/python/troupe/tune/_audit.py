"""Tells the sweep which files a trial opens through Python."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

Observe = Callable[[bytes, int], None]  # Takes a path and the flags of os.open().
_observers: list[Observe] = []


def _on_event(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "open":
        path, _, flags = arguments
    elif event == "os.rename":
        path, flags = arguments[1], os.O_WRONLY | os.O_TRUNC
    else:
        return
    if _observers and isinstance(path, str | bytes | os.PathLike):
        path = os.fsencode(path)
        for observe in _observers:
            observe(path, flags)


@functools.cache
def _install() -> None:
    """An audit hook cannot be removed."""
    sys.addaudithook(_on_event)


@contextlib.contextmanager
def observing(observe: Observe) -> Iterator[None]:
    _install()
    _observers.append(observe)
    try:
        yield
    finally:
        _observers.clear()
