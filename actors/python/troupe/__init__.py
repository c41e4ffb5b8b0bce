"""Distributed actors and functions for Python and C++.

    import troupe

    @troupe.remote
    class Counter:
        def __init__(self): self.value = 0
        def add(self, n): self.value += n; return self.value

    print(Counter.remote().add.remote(2).get())

The first call connects to the current cluster, or starts one on this machine. All functions are thread-safe.
"""

try:
    from . import _native
except ImportError as error:
    raise ImportError(
        f"cannot load Troupe's extension: {error}; it needs the Python version for which it was built. A package "
        "that pip has compiled from source also needs the libraries of the machine that compiled it"
    ) from error

import importlib as _importlib
import os as _os
import typing as _typing

from . import exceptions, jobs
from ._actor_pool import ActorPool
from ._actors import ActorClass, ActorHandle, exit_actor, find, kill, make_group, method
from ._cluster import available_resources, cluster_resources, get_node_ip_address, list_named_actors, nodes
from ._functions import RemoteFunction, remote
from ._native import Group, ObjectRef
from ._objects import ObjectRefGenerator, cancel, get, put, wait
from ._placement import (
    NodeAffinitySchedulingStrategy,
    PlacementGroup,
    PlacementGroupSchedulingStrategy,
    get_current_placement_group,
    get_placement_group,
    placement_group,
    placement_group_table,
    remove_placement_group,
)
from ._queue import Queue
from ._runtime import RuntimeContext, get_gpu_ids, get_runtime_context, init, is_initialized, shutdown
from ._serializers import deregister_serializer, register_serializer

__version__ = _native.version
get_actor = find

__all__ = [
    "ActorClass",
    "ActorHandle",
    "ActorPool",
    "Group",
    "NodeAffinitySchedulingStrategy",
    "ObjectRef",
    "ObjectRefGenerator",
    "PlacementGroup",
    "PlacementGroupSchedulingStrategy",
    "Queue",
    "RemoteFunction",
    "RuntimeContext",
    "available_resources",
    "cancel",
    "cluster_resources",
    "deregister_serializer",
    "exceptions",
    "exit_actor",
    "find",
    "get",
    "get_actor",
    "get_current_placement_group",
    "get_gpu_ids",
    "get_node_ip_address",
    "get_placement_group",
    "get_runtime_context",
    "init",
    "is_initialized",
    "jobs",
    "kill",
    "list_named_actors",
    "make_group",
    "method",
    "nodes",
    "placement_group",
    "placement_group_table",
    "put",
    "register_serializer",
    "remote",
    "remove_placement_group",
    "shutdown",
    "wait",
]

if (
    _os.environ.get("TROUPE_RAY") == "1"
):  # This is a worker or a subprocess of a program that runs with troupe.ray.
    _importlib.import_module("._ray_import", __name__).answer_ray()


def __getattr__(name: str) -> _typing.Any:
    """These modules are imported at their first use."""
    if name not in (
        "data",
        "debugger",
        "futures",
        "joblib",
        "multiprocessing",
        "ray",
        "serve",
        "train",
        "tune",
    ):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return _importlib.import_module(f".{name}", __name__)
