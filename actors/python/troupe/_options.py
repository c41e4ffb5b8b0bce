"""Checks the options of remote() and options(), under Troupe's names and under Ray's."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any

from . import _native
from ._environment import checked_option, variables_of_option
from ._placement import PlacementGroup, PlacementGroupSchedulingStrategy
from ._runtime import RESOURCE_NAMES

Given = dict[str, Any]


def _is_amount(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and value >= 0


def _is_count(minimum: int) -> Callable[[Any], bool]:
    return lambda value: type(value) is int and minimum <= value < 2**31


def _is_retry_rule(value: Any) -> bool:
    return isinstance(value, bool) or (isinstance(value, list | tuple) and all(isinstance(one, type) and issubclass(one, BaseException) for one in value))


_AMOUNT = "a number >= 0", _is_amount
_LIMIT = "an integer >= 0, or -1 for no limit", _is_count(-1)
_RULES: dict[str, tuple[str, Callable[[Any], bool]]] = {
    "cpus": _AMOUNT, "gpus": _AMOUNT, "memory": _AMOUNT, "timeout": _AMOUNT,
    "max_restarts": _LIMIT, "max_retries": _LIMIT, "max_task_retries": _LIMIT,
    "resources": ("a dict of custom resources and amounts", lambda value: isinstance(value, Mapping) and all(
        isinstance(name, str) and name.upper() not in RESOURCE_NAMES and _is_amount(amount) for name, amount in value.items())),
    "node": ("the name of a node", lambda value: isinstance(value, str)),
    "name": ("a string that is not empty", lambda value: isinstance(value, str) and value != ""),
    "lifetime": ('"detached" or "non_detached"', lambda value: value in ("detached", "non_detached")),
    "get_if_exists": ("True or False", lambda value: isinstance(value, bool)),
    "backpressure": ("True or False", lambda value: isinstance(value, bool)),
    "max_calls": ("an integer >= 0, where 0 means no limit", _is_count(0)),
    "max_concurrency": ("an integer >= 1", _is_count(1)),
    "num_returns": ('an integer from 0 to 32000, or "streaming"', lambda value: value == "streaming" or (_is_count(0)(value) and value <= 32000)),
    "retry_exceptions": ("True, False or a list of exception classes", _is_retry_rule),
    "placement_group": ("a PlacementGroup", lambda value: isinstance(value, PlacementGroup)),
    "placement_group_bundle_index": ("an integer >= 0, or -1 for any bundle", _is_count(-1)),
    "runtime_env": ("a dict", lambda value: isinstance(value, Mapping)),
    "scheduling_strategy": ('"DEFAULT" or a PlacementGroupSchedulingStrategy', lambda value: value == "DEFAULT" or isinstance(value, PlacementGroupSchedulingStrategy)),
}
_ALIASES = {"num_cpus": "cpus", "num_gpus": "gpus"}
_PLACE = {"cpus", "gpus", "memory", "resources", "node", "placement_group", "placement_group_bundle_index", "scheduling_strategy"}
ALLOWED = {
    "an actor": _PLACE | {"name", "runtime_env", "lifetime", "get_if_exists", "max_restarts", "max_task_retries", "max_concurrency"},
    "a function": _PLACE | {"name", "runtime_env", "max_calls", "max_retries", "retry_exceptions", "num_returns", "timeout", "backpressure"},
    "a method": {"max_task_retries", "retry_exceptions", "num_returns", "timeout", "backpressure"},
    "a C++ method": {"max_task_retries", "timeout"},
}


def merged(subject: str, earlier: Given, later: Given) -> Given:
    """An option that is None has its default again."""
    result = dict(earlier)
    for spelling, value in later.items():
        name = _ALIASES.get(spelling, spelling)
        if name not in ALLOWED[subject]:
            raise ValueError(f"{spelling} is not an option of {subject}; the options are {', '.join(sorted(ALLOWED[subject]))}")
        if name != spelling and name in later:
            raise ValueError(f"{spelling} and {name} are the same option; give only one")
        expected, is_valid = _RULES[name]
        if subject == "a method" and name == "retry_exceptions":
            expected, is_valid = _RULES["get_if_exists"]
        if value is not None and not is_valid(value):
            raise ValueError(f"{spelling} must be {expected}, got {value!r}")
        result[name] = checked_option(value) if name == "runtime_env" and value is not None else value
    if isinstance(strategy := result.pop("scheduling_strategy", None), PlacementGroupSchedulingStrategy):
        result.update(vars(strategy))
    return {name: value for name, value in result.items() if value is not None}


@dataclasses.dataclass
class Options:
    """What the extension reads."""

    resources: dict[str, float]
    node: str
    gang: _native.Gang | None
    bundle: int
    name: str
    is_detached: bool
    get_if_exists: bool
    max_restarts: int
    retries: int
    retry_exceptions: bool
    timeout: float | None
    num_returns: int
    streams: bool
    backpressure: bool
    variables: dict[bytes, bytes]
    max_calls: int = 0

    @staticmethod
    def of(given: Given, is_generator: bool = False) -> Options:
        returns = given.get("num_returns", "streaming" if is_generator else 1)
        streams = returns == "streaming"
        if returns in (0, 1) if is_generator else streams:
            raise ValueError(f'num_returns must be "streaming" or at least 2 for a generator, and a number otherwise, got {returns!r}')
        if given.get("backpressure") and not streams:
            raise ValueError("backpressure is an option of generators only")
        own = {resource: given[option] for option, resource in (("cpus", "cpu"), ("gpus", "gpu"), ("memory", "memory")) if option in given}
        group = given.get("placement_group")
        return Options(
            {**given.get("resources", {}), **own}, given.get("node", ""), group and group._gang, given.get("placement_group_bundle_index", -1),
            given.get("name", ""), given.get("lifetime") == "detached", given.get("get_if_exists", False), given.get("max_restarts", 0),
            given.get("max_retries", given.get("max_task_retries", 0)), bool(given.get("retry_exceptions")), given.get("timeout"), 1 if streams else returns, streams,
            given.get("backpressure", False), variables_of_option(given.get("runtime_env", {})),
        )
