"""What a worker adds to the code of an actor or a function: its assignment, and the methods that every actor has."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

from ._runtime import assignment


def _call(self: object, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    return function(self, *args, **kwargs)


def _ready(self: object) -> bool:
    return True


def _terminate(self: object) -> None:
    from . import exit_actor

    exit_actor()


BUILT_IN_METHODS: dict[str, Callable[..., Any]] = {
    "__ray_call__": _call,
    "__ray_ready__": _ready,
    "__ray_terminate__": _terminate,
}


def run_assigned(assigned: dict[str, Any], function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    """Only functions with the same resources and bundle share a worker, so the assignment can stay."""
    assignment.update(assigned)
    return function(*args, **kwargs)


def construct(assigned: dict[str, Any], cls: type, /, *args: Any, **kwargs: Any) -> Any:
    instance = run_assigned(assigned, cls, *args, **kwargs)
    for name, method in BUILT_IN_METHODS.items():
        with contextlib.suppress(TypeError):  # The class of an extension is immutable.
            if name not in dir(type(instance)):
                setattr(type(instance), name, method)
    return instance
