"""Turns the values of a logging call into a line of the results file."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from . import results, trial

_RESERVED_NAMES = ("_logger", "_notice", "_rank", "_returned", "_run", "_source", "_step", "_tensorboard")


def _number(value: Any) -> float | str | None:
    """Returns the value as it is written to the results file, or None if it is not a scalar number."""
    if isinstance(value, (str, bytes)):
        return None
    try:
        number = float(value.item() if hasattr(value, "item") else value)
    except Exception:  # Images, tables and larger tensors each raise an error of their own.
        return None
    return number if math.isfinite(number) else str(number)


def numbers(data: Mapping[Any, Any], prefix: str = "") -> dict[str, float | str]:
    found: dict[str, float | str] = {}
    for key, value in data.items():
        name = f"{prefix}{key}"
        if isinstance(value, Mapping):
            found.update(numbers(value, name + "."))
        elif name not in _RESERVED_NAMES and (number := _number(value)) is not None:
            found[name] = number
    return found


def send(values: Mapping[str, float | str], source: str, step: Any = None, other_run: str = "") -> None:
    line: dict[str, object] = {**values, "_source": source}
    if other_run:
        line["_run"] = other_run
    if isinstance(number := _number(step), float):
        line["_step"] = int(number)
    if rank := trial.rank():
        line["_rank"] = rank
    results.append(line)
