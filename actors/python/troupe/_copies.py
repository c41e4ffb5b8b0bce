"""What the executor and the pool share: they deliver values and exceptions as those of the standard library do."""

from __future__ import annotations

import io
import pickle
from typing import Any

from ._serialization import _Pickler
from .exceptions import TaskError


class Copy:
    """Arrives as a private copy of the value, whose arrays are writable."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def __reduce__(self) -> tuple[Any, ...]:
        file = io.BytesIO()
        _Pickler(file, protocol=4).dump(self.value)
        return pickle.loads, (file.getvalue(),)


class RemoteTraceback(Exception):
    pass


def original(error: BaseException) -> BaseException:
    """Returns the exception that the function has raised, with its traceback as the cause."""
    if not isinstance(error, TaskError) or not isinstance(error.cause, Exception):
        return error
    error.cause.__cause__ = RemoteTraceback(f"\n{error.remote_traceback}")
    return error.cause
