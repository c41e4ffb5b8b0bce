"""Placement groups: bundles of resources that are reserved together."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence

from . import _native
from ._runtime import RESOURCE_NAMES, connect, kept_until_shutdown
from .exceptions import GetTimeoutError


@dataclasses.dataclass(frozen=True, eq=False)
class PlacementGroup:
    _gang: _native.Gang
    bundle_specs: list[dict[str, float]]

    @property
    def id(self) -> str:
        return self._gang.id

    @property
    def bundle_count(self) -> int:
        return len(self.bundle_specs)

    def ready(self) -> _native.ObjectRef[PlacementGroup]:
        """The reference raises InfeasibleError if the current nodes could never hold the group."""
        return self._gang.when_placed(self)

    def wait(self, timeout_seconds: float = 30) -> bool:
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
    placement_group: PlacementGroup | None
    placement_group_bundle_index: int = -1


def placement_group(bundles: Sequence[Mapping[str, float]], strategy: str = "PACK", name: str = "", lifetime: str | None = None) -> PlacementGroup:
    """Reserves all bundles, such as {"CPU": 2, "GPU": 1}, or none. They stay reserved until the group is removed or its creator exits."""
    if lifetime not in (None, "detached"):
        raise ValueError(f'lifetime must be None or "detached", got {lifetime!r}')
    if not bundles or not all(isinstance(bundle, Mapping) and any(bundle.values()) for bundle in bundles):
        raise ValueError(f"bundles must be a list of dicts that each have a resource, got {bundles!r}")
    connect()
    amounts = [{RESOURCE_NAMES.get(name, name): amount for name, amount in bundle.items()} for bundle in bundles]
    group = PlacementGroup(_native.Gang(amounts, strategy, name, lifetime == "detached"), [dict(bundle) for bundle in bundles])
    kept_until_shutdown[group.id] = group
    return group


def remove_placement_group(group: PlacementGroup) -> None:
    """Frees the bundles, and kills the actors in them."""
    group._gang.remove()
    kept_until_shutdown.pop(group.id, None)
