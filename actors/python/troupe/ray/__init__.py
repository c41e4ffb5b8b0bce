"""Ray's API on Troupe, with Ray's defaults. To run a program and its libraries unchanged:

    python -m troupe.ray script.py

In a notebook, call troupe.ray.install() before anything imports Ray. docs/guides/ray.md lists the modules."""

from __future__ import annotations

import logging
import sys
from typing import Any

from .. import _ray_import, _runtime
from .._actors import find as get_actor
from .._actors import kill, method
from .._native import ObjectRef
from .._objects import ObjectRefGenerator, cancel
from .._runtime import Id, get_gpu_ids, is_initialized
from . import _references
from ._api import available_resources, cluster_resources, get, get_runtime_context, nodes, put, remote, wait
from ._init import init, shutdown

__all__ = [
    "ActorID",
    "JobID",
    "NodeID",
    "ObjectID",
    "ObjectRef",
    "ObjectRefGenerator",
    "PlacementGroupID",
    "available_resources",
    "cancel",
    "cluster_resources",
    "get",
    "get_actor",
    "get_gpu_ids",
    "get_runtime_context",
    "init",
    "install",
    "is_initialized",
    "kill",
    "method",
    "nodes",
    "put",
    "remote",
    "shutdown",
    "wait",
]
__version__ = _ray_import.RAY_VERSION
ObjectID = ObjectRef
ActorID = JobID = NodeID = PlacementGroupID = Id
SCRIPT_MODE, WORKER_MODE = 0, 1
logger = logging.getLogger("ray")

_runtime.implicit_init[0] = init
_references.allow_pickling()
_ray_import.add_finder()


def install() -> None:
    """Makes `import ray` give this module, in this process and in the workers and Python subprocesses that it starts.

    Raises RuntimeError if Ray itself has been imported, or if the program has already connected to a cluster."""
    if _ray_import.FINDER.answers_ray:
        return
    if sys.modules.get("ray") is not None:
        raise RuntimeError(
            "Ray has already been imported; call troupe.ray.install() first, or run the program with `python -m troupe.ray`"
        )
    if is_initialized():
        raise RuntimeError(
            "the workers of this connection would not get troupe.ray; call troupe.ray.install() before init(), or after shutdown()"
        )
    _ray_import.answer_ray()


def __getattr__(name: str) -> Any:
    from ._modules import submodule

    return submodule(__name__, name)
