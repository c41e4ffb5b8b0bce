"""Checks the options of remote() and options(), under Troupe's names and under Ray's."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any

from . import _native
from ._cluster import could_hold, with_names_of_ray, with_node_labels
from ._environment import checked_option, variables_of_option
from ._placement import NodeAffinitySchedulingStrategy, PlacementGroup, PlacementGroupSchedulingStrategy
from ._runtime import RESOURCE_NAMES, assignment, full_name

Given = dict[str, Any]
GROUP_KEYWORD = "troupe concurrency group"  # The keyword argument that chooses the group of one call.
AS_IN_RAY = "as in Ray"  # It is given if an actor has Ray's defaults for its CPUs and its lifetime.
_SMALLEST_AMOUNT = 0.0001


def _is_amount(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and value >= 0


def _is_count(minimum: int) -> Callable[[Any], bool]:
    return lambda value: type(value) is int and minimum <= value < 2**31


def _is_retry_rule(value: Any) -> bool:
    return isinstance(value, bool) or (
        isinstance(value, list | tuple)
        and all(isinstance(one, type) and issubclass(one, BaseException) for one in value)
    )


_AMOUNT = "a number >= 0", _is_amount
_FLAG = "True or False", lambda value: isinstance(value, bool)
_LIMIT = "an integer >= 0, or -1 for no limit", _is_count(-1)
_RULES: dict[str, tuple[str, Callable[[Any], bool]]] = {
    "cpus": _AMOUNT,
    "gpus": _AMOUNT,
    "memory": _AMOUNT,
    "timeout": _AMOUNT,
    "max_restarts": _LIMIT,
    "max_retries": _LIMIT,
    "max_task_retries": _LIMIT,
    "resources": (
        "a dict of custom resources and amounts",
        lambda value: (
            isinstance(value, Mapping)
            and all(
                isinstance(name, str) and name.upper() not in RESOURCE_NAMES and _is_amount(amount)
                for name, amount in value.items()
            )
        ),
    ),
    "node": ("the name of a node", lambda value: isinstance(value, str)),
    "name": ("a string that is not empty", lambda value: isinstance(value, str) and value != ""),
    "lifetime": (
        '"detached", "job" or "non_detached"',
        lambda value: value in ("detached", "job", "non_detached"),
    ),
    "get_if_exists": ("True or False", lambda value: isinstance(value, bool)),
    "backpressure": ("True or False", lambda value: isinstance(value, bool)),
    "max_calls": ("an integer >= 0, where 0 means no limit", _is_count(0)),
    "max_concurrency": ("an integer >= 1", _is_count(1)),
    "num_returns": (
        'an integer from 0 to 32000, or "streaming"',
        lambda value: value == "streaming" or (_is_count(0)(value) and value <= 32000),
    ),
    "retry_exceptions": ("True, False or a list of exception classes", _is_retry_rule),
    "placement_group": ("a PlacementGroup", lambda value: isinstance(value, PlacementGroup)),
    "placement_group_bundle_index": ("an integer >= 0, or -1 for any bundle", _is_count(-1)),
    "runtime_env": ("a dict", lambda value: isinstance(value, Mapping)),
    "scheduling_strategy": (
        '"DEFAULT", "SPREAD", a PlacementGroupSchedulingStrategy or a NodeAffinitySchedulingStrategy',
        lambda value: (
            isinstance(value, PlacementGroupSchedulingStrategy | NodeAffinitySchedulingStrategy)
            or value in ("DEFAULT", "SPREAD")
        ),
    ),
    "placement_group_capture_child_tasks": _FLAG,
    "label_selector": (
        "a dict of labels and the values that they must equal",
        lambda value: (
            isinstance(value, Mapping)
            and all(
                isinstance(key, str) and isinstance(one, str) and not one.startswith("!") and "(" not in one
                for key, one in value.items()
            )
        ),
    ),
    "namespace": ("a string", lambda value: isinstance(value, str)),
    "concurrency_group": ("the name of a concurrency group", lambda value: isinstance(value, str)),
    "concurrency_groups": (
        "a dict of names and integers >= 1",
        lambda value: (
            isinstance(value, Mapping)
            and all(isinstance(name, str) and name and _is_count(1)(limit) for name, limit in value.items())
        ),
    ),
}
_ALIASES = {"num_cpus": "cpus", "num_gpus": "gpus"}
_PLACE = {
    "cpus",
    "gpus",
    "memory",
    "resources",
    "node",
    "placement_group",
    "placement_group_bundle_index",
    "scheduling_strategy",
    "placement_group_capture_child_tasks",
    "label_selector",
}
ALLOWED = {
    "an actor": _PLACE
    | {
        "name",
        "runtime_env",
        "lifetime",
        "get_if_exists",
        "max_restarts",
        "max_task_retries",
        "max_concurrency",
        "concurrency_groups",
        "namespace",
    },
    "a function": _PLACE
    | {
        "name",
        "runtime_env",
        "max_calls",
        "max_retries",
        "retry_exceptions",
        "num_returns",
        "timeout",
        "backpressure",
    },
    "a method": {
        "name",
        "concurrency_group",
        "max_task_retries",
        "retry_exceptions",
        "num_returns",
        "timeout",
        "backpressure",
    },
    "a C++ method": {"max_task_retries", "timeout"},
}


# Options of Ray that change no result, and the values with which its other options have no effect, in addition to None.
_IGNORED = {
    "enable_task_events",
    "allow_out_of_order_execution",
    "object_store_memory",
    "_labels",
    "_metadata",
}
_NEUTRAL: dict[str, tuple[object, ...]] = {
    "accelerator_type": (),
    "fallback_strategy": ([],),
    "max_pending_calls": (-1,),
    "enable_tensor_transport": (False,),
    "tensor_transport": (),
    "_generator_backpressure_num_objects": (-1,),
}


def _plain(value: Any) -> Any:
    """Replaces NumPy's scalars, also in a dict."""
    if isinstance(value, dict):
        return {key: _plain(one) for key, one in value.items()}
    return value.item() if type(value).__module__ == "numpy" and getattr(value, "ndim", 1) == 0 else value


def merged(subject: str, earlier: Given, later: Given) -> Given:
    """An option that is None has its default again."""
    result = dict(earlier)
    if later.get("scheduling_strategy") is not None:
        result = {name: value for name, value in result.items() if not name.startswith("placement_group")}
    for spelling, value in _plain(later).items():
        name = _ALIASES.get(spelling, spelling)
        if (
            name in _IGNORED
            or (name in _NEUTRAL and value in (None, *_NEUTRAL[name]))
            or (name, value) == ("placement_group", "default")
        ):
            continue
        if name not in ALLOWED[subject]:
            raise ValueError(
                f"{spelling} is not an option of {subject}; the options are {', '.join(sorted(ALLOWED[subject]))}"
            )
        if name != spelling and name in later:
            raise ValueError(f"{spelling} and {name} are the same option; give only one")
        expected, is_valid = _RULES[name]
        if subject == "a method" and name == "retry_exceptions":
            expected, is_valid = _RULES["get_if_exists"]
        if value is not None and not is_valid(value):
            raise ValueError(f"{spelling} must be {expected}, got {value!r}")
        result[name] = checked_option(value) if name == "runtime_env" and value is not None else value
    if isinstance(strategy := result.get("scheduling_strategy"), PlacementGroupSchedulingStrategy):
        # Only the group "default" leaves the choice to a group that captures its children.
        result["scheduling_strategy"] = None if strategy.placement_group == "default" else "DEFAULT"
        return merged(subject, result, vars(strategy))
    return {name: value for name, value in result.items() if value is not None}


def _resources_of(given: Given) -> dict[str, float]:
    own = {
        resource: given[option]
        for option, resource in (("cpus", "cpu"), ("gpus", "gpu"), ("memory", "memory"))
        if option in given
    }
    if given.get(AS_IN_RAY) and (own or "resources" in given):
        own.setdefault("cpu", 1)
    return {**given.get("resources", {}), **own}


def _labels_of(given: Given) -> dict[str, float]:
    return {
        f"{'node' if key == 'ray.io/node-id' else key}={value}": _SMALLEST_AMOUNT
        for key, value in given.get("label_selector", {}).items()
    }


def _node_of(given: Given, resources: dict[str, float]) -> str:
    strategy = given.get("scheduling_strategy")
    if not isinstance(strategy, NodeAffinitySchedulingStrategy):
        return str(given.get("node", ""))
    if given.get("node", strategy.node_id) != strategy.node_id:
        raise ValueError(
            f"node is {given['node']!r}, but scheduling_strategy names the node {strategy.node_id!r}; give only one"
        )
    return "" if strategy.soft and not could_hold(strategy.node_id, resources) else strategy.node_id


def _group_of(given: Given) -> tuple[PlacementGroup | None, bool]:
    """Also returns whether the group captures the children."""
    if assignment.get("captures") and not given.keys() & {"placement_group", "scheduling_strategy", "node"}:
        return assignment["group"], given.get("placement_group_capture_child_tasks", True)
    group = given.get("placement_group")
    return group, group is not None and given.get("placement_group_capture_child_tasks", False)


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
    spreads: bool = False
    ends_with_handles: bool = False
    assignment: dict[str, Any] = dataclasses.field(
        default_factory=dict
    )  # It is empty if the worker can tell by itself.

    @staticmethod
    def of(given: Given, is_generator: bool = False) -> Options:
        returns = given.get("num_returns", "streaming" if is_generator else 1)
        streams = returns == "streaming"
        if returns in (0, 1) if is_generator else streams:
            raise ValueError(
                f'num_returns must be "streaming" or at least 2 for a generator, and a number otherwise, got {returns!r}'
            )
        if given.get("backpressure") and not streams:
            raise ValueError("backpressure is an option of generators only")
        requested = _resources_of(given)
        resources = with_node_labels(requested) | _labels_of(given)
        group, captures = _group_of(given)
        options = Options(
            resources,
            _node_of(given, resources),
            group._gang if group else None,
            given.get("placement_group_bundle_index", -1),
            full_name(given.get("name", ""), given.get("namespace")),
            given.get("lifetime") == "detached",
            given.get("get_if_exists", False),
            given.get("max_restarts", 0),
            given.get("max_retries", given.get("max_task_retries", 0)),
            bool(given.get("retry_exceptions")),
            given.get("timeout"),
            1 if streams else returns,
            streams,
            given.get("backpressure", False),
            variables_of_option(given.get("runtime_env", {})),
        )
        options.spreads = given.get("scheduling_strategy") == "SPREAD"
        # Those who get an existing actor have handles that do not count.
        options.ends_with_handles = (
            given.get("lifetime") not in ("detached", "job") and not options.get_if_exists
        )
        # A named actor that blocks no other work stays for find().
        options.ends_with_handles &= not options.name or AS_IN_RAY in given or any(requested.values())
        if group or any(amount and name != "cpu" for name, amount in requested.items()):
            options.assignment = {
                "group": group,
                "captures": captures,
                "resources": {
                    name: one for name, one in with_names_of_ray(requested).items() if name != "CPU" and one
                },
            }
        return options
