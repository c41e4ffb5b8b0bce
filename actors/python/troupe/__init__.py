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
    raise ImportError(f"cannot load Troupe's extension: {error}; it needs the Python version for which it was built. A package "
                      "that pip has compiled from source also needs the libraries of the machine that compiled it") from error

from . import exceptions, jobs
from ._actors import ActorClass, ActorHandle, exit_actor, find, kill, make_group, method
from ._functions import RemoteFunction, remote
from ._native import Group, ObjectRef
from ._objects import ObjectRefGenerator, cancel, get, put, wait
from ._placement import PlacementGroup, PlacementGroupSchedulingStrategy, placement_group, remove_placement_group
from ._runtime import RuntimeContext, available_resources, cluster_resources, get_gpu_ids, get_runtime_context, init, is_initialized, nodes, shutdown

__version__ = _native.version
get_actor = find

__all__ = [
    "ActorClass", "ActorHandle", "Group", "ObjectRef", "ObjectRefGenerator", "PlacementGroup", "PlacementGroupSchedulingStrategy",
    "RemoteFunction", "RuntimeContext", "available_resources", "cancel", "cluster_resources", "exceptions", "exit_actor", "find", "get",
    "get_actor", "get_gpu_ids", "get_runtime_context", "init", "is_initialized", "jobs", "kill", "make_group", "method", "nodes",
    "placement_group", "put", "remote", "remove_placement_group", "shutdown", "wait",
]
