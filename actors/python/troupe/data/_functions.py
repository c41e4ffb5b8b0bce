"""Turns a user's function or class, and its options, into a step."""

from __future__ import annotations

import dataclasses
import functools
import os
from collections.abc import Callable
from typing import Any

from .._environment import checked_option, variables_of_option
from .._runtime import RESOURCE_NAMES
from ._engine import Step, check_count, refuse


@dataclasses.dataclass
class TaskPoolStrategy:
    """Runs a function in at most `size` tasks at a time. Pass it as `compute`."""

    size: int | None = None  # The most tasks at a time.


@dataclasses.dataclass(kw_only=True)
class ActorPoolStrategy:
    """A pool has `size` actors, or grows from `min_size` to `max_size`, which by default is what the cluster has room for."""

    size: int | None = None
    min_size: int | None = None
    max_size: int | None = None
    initial_size: int | None = None
    max_tasks_in_flight_per_actor: int | None = None  # It is always two.


def check_batch_format(batch_format: str | None) -> str:
    if batch_format not in (None, "default", "numpy", "pandas", "pyarrow"):
        raise ValueError(
            f"batch_format must be default, numpy, pandas, pyarrow or None, got {batch_format!r}"
        )
    return "numpy" if batch_format == "default" else batch_format or "pyarrow"


def _call_with(
    function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any], value: Any
) -> Any:
    return function(value, *args, **kwargs)


@dataclasses.dataclass(frozen=True)
class _Maker:
    function: Any
    arguments: tuple[tuple[Any, ...], dict[str, Any]] = ((), {})
    constructor_arguments: tuple[tuple[Any, ...], dict[str, Any]] | None = None
    wrap: Callable[..., Any] | None = None  # It takes the function and its argument.

    def __call__(self) -> Any:
        function = (
            self.function(*self.constructor_arguments[0], **self.constructor_arguments[1])
            if self.constructor_arguments
            else self.function
        )
        function = (
            functools.partial(_call_with, function, *self.arguments) if any(self.arguments) else function
        )
        return functools.partial(self.wrap, function) if self.wrap else function


def _pool_size(compute: Any, concurrency: Any) -> dict[str, int]:
    if isinstance(compute, ActorPoolStrategy):
        concurrency = compute.size or (compute.initial_size or compute.min_size or 1, compute.max_size)
    low, high = (
        (1, None)
        if concurrency is None
        else (concurrency[-1 if len(concurrency) == 3 else 0], concurrency[1])
        if isinstance(concurrency, tuple)
        else (concurrency,) * 2
    )
    return {
        "concurrency": check_count("concurrency", low),
        "max_concurrency": 0
        if high in (None, float("inf"))
        else check_count("the maximum concurrency", high, low),
    }


def _resources(options: dict[str, Any]) -> dict[str, Any]:
    given = {
        "cpu": options.pop("num_cpus", None),
        "gpu": options.pop("num_gpus", None),
        "memory": options.pop("memory", None),
    }
    given |= {
        RESOURCE_NAMES.get(name, name): amount
        for name, amount in (options.pop("resources", None) or {}).items()
    }
    amounts = {name: amount for name, amount in given.items() if amount is not None}
    if negative := [name for name, amount in amounts.items() if not amount >= 0]:
        raise ValueError(f"the amount of the resource {negative[0]} must be >= 0, got {amounts[negative[0]]}")
    return {"resources": {"cpu": 0 if amounts.get("gpu") else 1} | amounts} if amounts else {}


def function_step(
    role: str,
    function: Any,
    options: dict[str, Any],
    name: str = "",
    wrap: Callable[..., Any] | None = None,
    **settings: Any,
) -> Step:
    """`options` are those of Dataset.map(), and `settings` are for _troupe_data.user_steps."""
    if not callable(function):
        raise TypeError(f"{role}() takes a function or a class, got {type(function).__name__}")
    options = {**options, **(options.get("ray_remote_args") or {}), "ray_remote_args": None}
    compute, concurrency = options.pop("compute", None), options.pop("concurrency", None)
    is_class = isinstance(function, type)
    is_pool = is_class or isinstance(compute, ActorPoolStrategy)
    arguments, constructor_arguments = (
        (tuple(options.pop(f"{key}_args", None) or ()), dict(options.pop(f"{key}_kwargs", None) or {}))
        for key in ("fn", "fn_constructor")
    )
    if not is_class and (any(constructor_arguments) or (isinstance(concurrency, tuple) and not is_pool)):
        raise ValueError(
            f"fn_constructor_args, fn_constructor_kwargs and a range of concurrency require a class, got the function {function!r}"
        )
    placement = _resources(options)
    if variables := variables_of_option(checked_option(options.pop("runtime_env", None) or {})):
        placement["variables"] = {os.fsdecode(name): os.fsdecode(value) for name, value in variables.items()}
    if is_pool:
        placement |= _pool_size(compute, concurrency)
    elif (limit := getattr(compute, "size", None) or concurrency) is not None:
        placement["concurrency"] = check_count("concurrency", limit)
    if "batch_size" in settings:
        placement["has_batches"] = True
    refuse(name or role, options)
    name = f"{name or role}({getattr(function, '__name__', type(function).__name__)})"
    maker = _Maker(function, arguments, constructor_arguments if is_class else None, wrap)
    return Step("python", name, {"role": role, "target": name, **settings}, placement, maker, is_pool)


def table_step(name: str, function: Callable[..., Any], *arguments: Any) -> Step:
    """Returns a step of Troupe's own, which calls function(*arguments, table). Its errors are not those of a row."""
    settings = {
        "role": "map_batches",
        "target": name,
        "batch_format": "pyarrow",
        "is_internal": True,
        "is_indivisible": True,
    }
    return Step("python", name, settings, {}, _Maker(functools.partial(function, *arguments)))
