"""Placement groups, which are bundles of resources that are reserved together, and scheduling strategies."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Any

from . import _native
from ._cluster import with_names_of_ray, with_node_labels
from ._runtime import (
    RESOURCE_NAMES,
    Id,
    assignment,
    connect,
    full_name,
    kept_until_shutdown,
    named_head,
    receive,
    split_name,
)
from .exceptions import GetTimeoutError, NotFoundError

_STRATEGIES = "PACK", "SPREAD", "STRICT_PACK", "STRICT_SPREAD"


@dataclasses.dataclass(frozen=True, eq=False)
class PlacementGroup:
    """Bundles of resources that are reserved together. placement_group() creates it, and the option `placement_group` runs work in it."""

    _gang: _native.Gang
    bundle_specs: list[dict[str, float]]

    @property
    def id(self) -> Id:
        """The group's ID, which is its key in placement_group_table()."""
        return Id(self._gang.id)

    @property
    def bundle_count(self) -> int:
        """The number of bundles."""
        return len(self.bundle_specs)

    @property
    def is_empty(self) -> bool:
        """Whether the group has no bundles."""
        return not self.bundle_specs

    def ready(self) -> _native.ObjectRef[PlacementGroup]:
        """Returns a reference that is ready when the bundles are reserved.

        The reference raises InfeasibleError if the current nodes could never hold the group."""
        return self._gang.when_placed(self)

    def wait(self, timeout_seconds: float = 30) -> bool:
        """Returns True when the bundles are reserved, or False after the timeout."""
        try:
            self.ready().get(timeout_seconds)
        except GetTimeoutError:
            return False
        return True

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PlacementGroup) and self.id == other.id

    def __hash__(self) -> int:
        return hash(self.id)


@dataclasses.dataclass(frozen=True)
class PlacementGroupSchedulingStrategy:
    """Runs an actor or function in a placement group.

    With `placement_group_capture_child_tasks`, what the actor or function starts runs in the group too, unless it has a strategy."""

    placement_group: PlacementGroup | str | None
    placement_group_bundle_index: int = -1
    placement_group_capture_child_tasks: bool | None = None


@dataclasses.dataclass(frozen=True)
class NodeAffinitySchedulingStrategy:
    """Requires the node. With `soft`, any node is used if that one is gone or could never provide the resources."""

    node_id: str
    soft: bool

    def __post_init__(self) -> None:
        if not isinstance(self.node_id, str) or not self.node_id:
            raise ValueError(f"node_id must be the NodeID of a node, got {self.node_id!r}")


def placement_group(
    bundles: Sequence[Mapping[str, float]],
    strategy: str = "PACK",
    name: str = "",
    lifetime: str | None = None,
) -> PlacementGroup:
    """Reserves all bundles, such as {"CPU": 2, "GPU": 1}, or none. They stay reserved until the group is removed or its creator exits."""
    if lifetime not in (None, "detached"):
        raise ValueError(f'lifetime must be None or "detached", got {lifetime!r}')
    if not bundles or not all(isinstance(bundle, Mapping) and any(bundle.values()) for bundle in bundles):
        raise ValueError(f"bundles must be a list of dicts that each have a resource, got {bundles!r}")
    connect()
    amounts = [
        with_node_labels({RESOURCE_NAMES.get(name, name): amount for name, amount in bundle.items()})
        for bundle in bundles
    ]
    group = PlacementGroup(
        _native.Gang(amounts, strategy, full_name(name), lifetime == "detached"),
        [dict(bundle) for bundle in bundles],
    )
    kept_until_shutdown[group.id] = group
    return group


def remove_placement_group(group: PlacementGroup) -> None:
    """Frees the bundles, and kills the actors in them."""
    group._gang.remove()
    kept_until_shutdown.pop(group.id, None)


def get_current_placement_group() -> PlacementGroup | None:
    """Returns the group in which the calling actor or function runs."""
    group: PlacementGroup | None = assignment.get("group")
    return group


def get_placement_group(placement_group_name: str) -> PlacementGroup:
    """Returns the group with this name in the program's namespace. Raises NotFoundError, a ValueError, if there is none."""
    connect()
    for group, name, _, bundles, _, _ in receive(_native.gangs(named_head())):
        if name and name == full_name(placement_group_name):
            return PlacementGroup(
                _native.gang_with_id(int(group), len(bundles)),
                [with_names_of_ray(bundle) for bundle in bundles],
            )
    raise NotFoundError(f"there is no placement group with the name {placement_group_name!r}")


def _entry(
    group: str, name: str, strategy: str | None, bundles: list[dict[str, float]], state: str, nodes: list[str]
) -> dict[str, Any]:
    return {
        "placement_group_id": group,
        "name": split_name(name)[1],
        "strategy": strategy,
        "state": state,
        "bundles": dict(enumerate(bundles)),
        "bundles_to_node_id": dict(enumerate(nodes or [""] * len(bundles))),
    }


def placement_group_table(placement_group: PlacementGroup | str | None = None) -> dict[str, Any]:
    """Describes a group, given itself or its ID. Without one, it returns the descriptions of the cluster's groups by their IDs.

    The keys are placement_group_id, name, strategy, state (PENDING, CREATED or REMOVED), bundles and bundles_to_node_id."""
    connect()
    table = {
        group: _entry(
            group,
            name,
            _STRATEGIES[strategy],
            [with_names_of_ray(one) for one in bundles],
            "CREATED" if is_placed else "PENDING",
            nodes,
        )
        for group, name, strategy, bundles, is_placed, nodes in receive(_native.gangs(named_head()))
    }
    if placement_group is None:
        return table
    key = placement_group.id if isinstance(placement_group, PlacementGroup) else placement_group
    known = kept_until_shutdown.get(key, placement_group)
    entry = table.get(key) or _entry(key, "", None, [], "REMOVED", [])
    if not isinstance(known, PlacementGroup):
        return entry
    # In a batch job, a group may be a part of the job's reservation, which is what the head lists.
    nodes = known._gang.nodes() if entry["state"] == "CREATED" else []
    return _entry(key, "", entry["strategy"], known.bundle_specs, entry["state"], nodes) | {
        "name": entry["name"]
    }
