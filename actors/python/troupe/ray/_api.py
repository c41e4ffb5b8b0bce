"""The functions of Ray whose defaults, parameter names or results are not Troupe's."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .. import _cluster, _functions, _native, _objects, _runtime
from .._actors import ActorClass
from .._options import AS_IN_RAY
from .._runtime import Id


class _ActorClass(ActorClass[Any]):
    """Programs read the name of the class from that of its type, which is ActorClass(NAME) in Ray."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _actor_class, (self.__wrapped__, self._given)


@functools.lru_cache(maxsize=None)
def _type_for(name: str) -> type[_ActorClass]:
    return type(f"ActorClass({name})", (_ActorClass,), {})


def _actor_class(cls: type, given: dict[str, Any]) -> ActorClass[Any]:
    return _type_for(cls.__name__)(cls, given)


def remote(target: Any = None, /, **options: Any) -> Any:
    """Like troupe.remote, with the defaults of docs/guides/ray.md."""
    if target is None:
        return functools.partial(remote, **options)
    made = _functions.remote(target, **options)
    if isinstance(made, ActorClass):
        return _actor_class(target, made._given | {AS_IN_RAY: True})
    return made.options(max_calls=1) if made._given.get("gpus") and "max_calls" not in made._given else made


def get(object_refs: Any, *, timeout: float | None = None) -> Any:
    """Like troupe.get(), with Ray's name for the parameter."""
    return _objects.get(object_refs, timeout=timeout)


def put(value: Any, *, _owner: object = None) -> _native.ObjectRef[Any]:
    """Like troupe.put(). An object needs no owner, because it outlives the process that has created it."""
    return _objects.put(value)


def wait(
    ray_waitables: list[Any], *, num_returns: int = 1, timeout: float | None = None, fetch_local: bool = True
) -> tuple[list[Any], list[Any]]:
    """Like troupe.wait(), with Ray's name for the parameter."""
    return _objects.wait(ray_waitables, num_returns=num_returns, timeout=timeout, fetch_local=fetch_local)


def as_completed(refs: Sequence[Any], *, chunk_size: int = 10, yield_obj_refs: bool = False) -> Iterator[Any]:
    pending = list(refs)
    while pending:
        (ref,), pending = wait(pending)
        yield ref if yield_obj_refs else get(ref)


def nodes() -> list[dict[str, Any]]:
    """Like troupe.nodes(). As in Ray, a node's name is its address, it has the resource node:ADDRESS, and labels are no resources."""
    described = _cluster.nodes()
    for node in described:
        address = node["NodeManagerAddress"]
        for key in ("Resources", "Available"):
            node[key] = {name: amount for name, amount in node[key].items() if "=" not in name} | {
                f"node:{address}": 1.0
            }
        node.update(
            NodeID=Id(node["NodeID"]),
            NodeName=address,
            alive=node["Alive"],
            Labels=node["Labels"] | {"ray.io/node-id": node["NodeID"]},
        )
    return described


def cluster_resources() -> dict[str, float]:
    """Like troupe.cluster_resources(), with the resources that nodes() of this module reports."""
    return _cluster.sum_over_nodes(nodes(), "Resources")


def available_resources() -> dict[str, float]:
    """Like troupe.available_resources(), with the resources that nodes() of this module reports."""
    return _cluster.sum_over_nodes(nodes(), "Available")


def resources_per_node(key: str) -> dict[str, dict[str, float]]:
    return {node["NodeID"]: node[key] for node in nodes() if node["Alive"]}


class Worker:
    """What programs read from Ray's global_worker."""

    @property
    def connected(self) -> bool:
        return _runtime.is_initialized()

    @property
    def mode(self) -> int | None:
        return int(_native.is_worker()) if self.connected else None

    @property
    def node_ip_address(self) -> str:
        return _cluster.get_node_ip_address()


class RuntimeContext:
    """Adds Ray's other names to Troupe's context. A driver belongs to the node at its address, or else to the first one."""

    worker = Worker()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        value = getattr(_runtime.get_runtime_context(), name)
        return Id(value) if name in ("job_id", "actor_id") and value else value

    def get_node_id(self) -> Id:
        node = (
            self.node
            or _cluster.live_node_at(_cluster.get_node_ip_address())
            or next((one["NodeID"] for one in nodes() if one["Alive"]), None)
        )
        if node is None:
            raise RuntimeError("the cluster has no node yet")
        return Id(node)

    node_id = property(get_node_id)

    def get_node_labels(self) -> dict[str, str]:
        own = self.get_node_id()
        return next(dict(node["Labels"]) for node in nodes() if node["NodeID"] == own)

    def get_worker_id(self) -> str:
        return f"{self.job_id}.{os.environ['TROUPE_PROCESS'] if _native.is_worker() else 'driver'}"

    def get_resource_ids(self) -> dict[str, list[str]]:
        return dict(self.get_accelerator_ids())

    @property
    def current_placement_group_id(self) -> Id:
        return Id(self.get_placement_group_id() or "")

    @property
    def gcs_address(self) -> str:
        _runtime.connect()
        return _native.head_address(_runtime.named_head())


def get_runtime_context() -> RuntimeContext:
    """Like troupe.get_runtime_context(), with Ray's further names, such as `node_id` and get_worker_id()."""
    _runtime.connect()
    return RuntimeContext()


class Record(dict[str, Any]):
    """A result of Ray's state API, whose keys are also attributes."""

    def __getattr__(self, name: str) -> Any:
        if name not in self:
            raise AttributeError(name)
        return self[name]


def _listing(rows: Callable[[], list[dict[str, Any]]]) -> Callable[..., list[Record]]:
    def listed(
        filters: Sequence[tuple[str, str, Any]] | None = None,
        limit: int | None = None,
        timeout: float = 30,
        detail: bool = False,
    ) -> list[Record]:
        found = rows()
        for key, operator, value in filters or ():
            if operator not in ("=", "!=") or any(key not in row for row in found):
                raise ValueError(
                    f"a filter must compare one of {', '.join(found[0] if found else ())} with = or !=, got {(key, operator, value)!r}"
                )
            found = [
                row for row in found if (str(row[key]).lower() == str(value).lower()) == (operator == "=")
            ]
        return [Record(row) for row in found[:limit]]

    return listed


def _node_rows() -> list[dict[str, Any]]:
    return [
        {
            "node_id": node["NodeID"],
            "node_ip": node["NodeManagerAddress"],
            "node_name": node["NodeName"],
            "state": "ALIVE" if node["Alive"] else "DEAD",
            "resources_total": node["Resources"],
            "labels": node["Labels"],
        }
        for node in nodes()
    ]


list_actors, list_nodes = _listing(_cluster.list_actors), _listing(_node_rows)


def get_actor_state(id: str, timeout: float = 30) -> Record | None:
    return next(iter(list_actors([("actor_id", "=", id)])), None)


def annotation(*args: Any, **kwargs: Any) -> Any:
    """Ray's decorators that only document the stability of an API."""
    return args[0] if len(args) == 1 and callable(args[0]) and not kwargs else lambda target: target


class RuntimeEnv(dict[str, Any]):
    """init() and options() check the keys."""

    def __init__(self, **keys: Any) -> None:
        super().__init__({key: value for key, value in keys.items() if value is not None})

    def to_dict(self) -> dict[str, Any]:
        return dict(self)

    def env_vars(self) -> dict[str, str]:
        return dict(self.get("env_vars", {}))

    def working_dir(self) -> str | None:
        return self.get("working_dir")

    def py_modules(self) -> list[Any]:
        return list(self.get("py_modules", []))
