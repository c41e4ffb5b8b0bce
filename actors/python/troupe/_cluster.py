"""What the head knows about nodes and actors."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from typing import Any

from . import _native
from ._runtime import RESOURCE_NAMES, connect, current_namespace, named_head, receive, split_name

_PHASES = "PENDING_CREATION", "PENDING_CREATION", "ALIVE", "RESTARTING", "DEAD"
_HOST_PREFIX = "node:"


def with_names_of_ray(amounts: Mapping[str, float]) -> dict[str, float]:
    names = {ours: theirs for theirs, ours in RESOURCE_NAMES.items()}
    return {names.get(name, name): amount for name, amount in amounts.items()}


def get_node_ip_address() -> str:
    """Returns the address at which the other machines of the cluster reach this one. It is a loopback address if the cluster is local."""
    connect()
    return _native.node_address()


def nodes() -> list[dict[str, Any]]:
    """Returns the NodeName, NodeID (the same), NodeManagerAddress, NodeManagerHostname, Alive, Labels, Resources and Available of each node.

    The host name of another machine is its address."""
    own_address = get_node_ip_address()
    return [
        {
            "NodeID": name,
            "NodeName": name,
            "NodeManagerAddress": address,
            "NodeManagerHostname": socket.gethostname() if address == own_address else address,
            "Alive": is_alive,
            "Labels": dict(one.split("=", 1) for one in total if "=" in one),
            "Resources": with_names_of_ray(total),
            "Available": with_names_of_ray(free),
        }
        for name, address, is_alive, total, free in _native.nodes()
    ]


def sum_over_nodes(described: list[dict[str, Any]], key: str) -> dict[str, float]:
    sums: dict[str, float] = {}
    for node in described:
        for name, amount in node[key].items() if node["Alive"] else ():
            sums[name] = sums.get(name, 0) + amount
    return sums


def cluster_resources() -> dict[str, float]:
    """Returns the total amount of each resource, such as "CPU", summed over the live nodes."""
    return sum_over_nodes(nodes(), "Resources")


def available_resources() -> dict[str, float]:
    """Returns the free amount of each resource, such as "CPU", summed over the live nodes."""
    return sum_over_nodes(nodes(), "Available")


def count_cpus() -> int:
    return max(1, int(cluster_resources().get("CPU", 0)))


def live_node_at(address: str) -> str | None:
    return next(
        (
            name
            for name, its_address, is_alive, _, _ in _native.nodes()
            if is_alive and its_address == address
        ),
        None,
    )


def could_hold(node: str, amounts: Mapping[str, float]) -> bool:
    return any(
        is_alive
        and name == node
        and all(total.get(resource, 0) >= amount for resource, amount in amounts.items())
        for name, _, is_alive, total, _ in _native.nodes()
    )


def with_node_labels(amounts: Mapping[str, float]) -> dict[str, float]:
    """Replaces Ray's resource node:ADDRESS with the label of the node at that address, unless it is a custom resource."""
    result = dict(amounts)
    for name in [name for name in amounts if name.startswith(_HOST_PREFIX)]:
        if not any(name in total for _, _, _, total, _ in _native.nodes()) and (
            node := live_node_at(name.removeprefix(_HOST_PREFIX))
        ):
            result[f"node={node}"] = result.pop(name)
    return result


def list_actors() -> list[dict[str, Any]]:
    """Returns the actors that the user may see, including the workers of functions and those that have recently ended."""
    connect()
    return [
        {
            "actor_id": actor,
            "class_name": class_name,
            "state": _PHASES[phase],
            "job_id": job,
            "name": split_name(name)[1],
            "ray_namespace": split_name(name)[0],
            "node_id": node or None,
            "pid": pid,
            "num_restarts": restarts,
        }
        for actor, class_name, name, phase, job, node, pid, restarts in receive(_native.actors(named_head()))
    ]


def list_named_actors(all_namespaces: bool = False) -> list[Any]:
    """Returns the names of the live actors in this program's namespace, or dicts with the name and namespace of each live actor."""
    named = [
        {"name": actor["name"], "namespace": actor["ray_namespace"]}
        for actor in list_actors()
        if actor["name"] and actor["state"] != "DEAD"
    ]
    return (
        named
        if all_namespaces
        else [actor["name"] for actor in named if actor["namespace"] == current_namespace()]
    )
