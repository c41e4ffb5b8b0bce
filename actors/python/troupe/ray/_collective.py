"""ray.util.collective, on the runtime's groups. The members are actors, and the operations work in place."""

from __future__ import annotations

import asyncio
import enum
from collections.abc import Sequence
from typing import Any

from .. import _native
from .._actors import ActorClass, ActorHandle, make_group
from .._objects import get
from .._runtime import get_runtime_context

__all__ = [
    "Backend",
    "ReduceOp",
    "allgather",
    "allreduce",
    "barrier",
    "broadcast",
    "create_collective_group",
    "destroy_collective_group",
    "get_collective_group_size",
    "get_rank",
    "init_collective_group",
    "is_group_initialized",
    "recv",
    "reduce",
    "reducescatter",
    "send",
]
_RENDEZVOUS_SECONDS = 300
_groups: dict[str, _native.Group] = {}


class Backend(str, enum.Enum):
    NCCL = "nccl"
    GLOO = "gloo"


class ReduceOp(enum.Enum):
    SUM = "sum"
    PRODUCT = "product"
    MIN = "min"
    MAX = "max"


def _uses_gpus(backend: str) -> bool:
    name = backend.lower().removeprefix("torch_")
    if name not in ("gloo", "nccl"):
        raise ValueError(f'backend must be "gloo" or "nccl", got {backend!r}')
    return name == "nccl"


class _Rendezvous:
    """Collects the members of a group, and then those of the next group with that name."""

    def __init__(self) -> None:
        self.members: dict[int, ActorHandle] = {}
        self.formed: asyncio.Future[_native.Group] = asyncio.get_running_loop().create_future()

    async def arrive(self, member: ActorHandle, rank: int, size: int, uses_gpus: bool) -> _native.Group:
        members, formed = self.members, self.formed
        if members.setdefault(rank, member) != member:
            raise ValueError(f"rank {rank} of the group is taken by {members[rank]!r}")
        if len(members) == size:
            self.members, self.formed = {}, asyncio.get_running_loop().create_future()
            formed.set_result(make_group([members[index] for index in range(size)], gpu=uses_gpus))
        try:
            return await asyncio.wait_for(asyncio.shield(formed), _RENDEZVOUS_SECONDS)
        except asyncio.TimeoutError:
            arrived = sorted(members)
            del members[rank]
            raise TimeoutError(
                f"only the ranks {arrived} of {size} have joined the group within {_RENDEZVOUS_SECONDS} s"
            ) from None


def _join(_: object, group: _native.Group, name: str) -> None:
    if name in _groups:
        raise RuntimeError(f"this actor is already a member of the group {name!r}")
    group.join()
    _groups[name] = group


def init_collective_group(
    world_size: int, rank: int, backend: str = "nccl", group_name: str = "default", gloo_timeout: int = 30000
) -> None:
    """Each member calls it. It returns when all have."""
    if not 0 <= rank < world_size:
        raise ValueError(f"rank must be from 0 to {world_size - 1}, got {rank}")
    member = get_runtime_context().current_actor
    rendezvous = ActorClass(
        _Rendezvous,
        {"name": f"collective group {group_name}", "get_if_exists": True},
        "troupe.ray.Rendezvous",
    ).remote()
    _join(None, rendezvous.arrive.remote(member, rank, world_size, _uses_gpus(backend)).get(), group_name)


def create_collective_group(
    actors: Sequence[ActorHandle],
    world_size: int,
    ranks: Sequence[int],
    backend: str = "nccl",
    group_name: str = "default",
    gloo_timeout: int = 30000,
) -> None:
    """Makes the actors join, after the calls that this process has already sent to them."""
    if len(actors) != world_size or sorted(ranks) != list(range(world_size)):
        raise ValueError(
            f"each of {world_size} actors needs one of the ranks 0 to {world_size - 1}, got {len(actors)} actors and the ranks {ranks}"
        )
    group = make_group(
        [actors[list(ranks).index(rank)] for rank in range(world_size)], gpu=_uses_gpus(backend)
    )
    get([actor.__ray_call__.remote(_join, group, group_name) for actor in actors])


def destroy_collective_group(group_name: str = "default") -> None:
    _groups.pop(group_name, None)


def is_group_initialized(group_name: str = "default") -> bool:
    return group_name in _groups


def get_rank(group_name: str = "default") -> int:
    return _groups[group_name].rank if group_name in _groups else -1


def get_collective_group_size(group_name: str = "default") -> int:
    return _groups[group_name].size if group_name in _groups else -1


def _group(name: str) -> _native.Group:
    if name not in _groups:
        raise RuntimeError(
            f"this process is not a member of the group {name!r}; call init_collective_group() first"
        )
    return _groups[name]


def _stacked(group: _native.Group, tensors: Sequence[Any]) -> Any:
    if len(tensors) != group.size:
        raise ValueError(
            f"tensor_list must have a tensor for each of the {group.size} ranks, got {len(tensors)}"
        )
    import numpy

    return (
        numpy.stack(tensors)
        if isinstance(tensors[0], numpy.ndarray)
        else __import__("torch").stack(list(tensors))
    )


def barrier(group_name: str = "default") -> None:
    _group(group_name).barrier()


def broadcast(tensor: Any, src_rank: int = 0, group_name: str = "default") -> None:
    _group(group_name).broadcast(tensor, src_rank)


def allreduce(tensor: Any, group_name: str = "default", op: ReduceOp = ReduceOp.SUM) -> None:
    _group(group_name).all_reduce(tensor, op.value)


def reduce(tensor: Any, dst_rank: int = 0, group_name: str = "default", op: ReduceOp = ReduceOp.SUM) -> None:
    group = _group(group_name)
    group.reduce(tensor, tensor if group.rank == dst_rank else None, dst_rank, op.value)


def allgather(tensor_list: Sequence[Any], tensor: Any, group_name: str = "default") -> None:
    group = _group(group_name)
    group.all_gather(tensor, gathered := _stacked(group, tensor_list))
    for output, part in zip(tensor_list, gathered, strict=True):
        output[...] = part


def reducescatter(
    tensor: Any, tensor_list: Sequence[Any], group_name: str = "default", op: ReduceOp = ReduceOp.SUM
) -> None:
    group = _group(group_name)
    group.reduce_scatter(_stacked(group, tensor_list), tensor, op.value)


def send(tensor: Any, dst_rank: int, group_name: str = "default") -> None:
    _group(group_name).send(tensor, dst_rank)


def recv(tensor: Any, src_rank: int, group_name: str = "default") -> None:
    _group(group_name).recv(tensor, src_rank)
