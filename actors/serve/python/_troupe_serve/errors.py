"""The errors of a model, as messages to the gateway."""

from __future__ import annotations

import traceback
from typing import Any


def report(error: BaseException) -> dict[str, Any]:
    """Prints the traceback, and returns the message for the client."""
    traceback.print_exception(type(error), error, error.__traceback__)
    message = str(error).partition("\nStack trace:")[0]  # XGBoost appends that of its C++ code.
    # No value in a request causes these exceptions. That is not true of their subclass UnboundLocalError.
    is_bug = type(error) in (NameError, ImportError, ModuleNotFoundError, SyntaxError)
    return {
        "error": f"{type(error).__name__}: {message}",
        "is_input": isinstance(error, ValueError),
        "is_bug": is_bug,
    }


class Refusal(Exception):  # noqa: N818
    """A model cannot be served. The message suffices, without a traceback."""
