"""What Ray's references have in addition: programs can pickle them by themselves, and register callbacks."""

from __future__ import annotations

import copyreg
from collections.abc import Callable
from typing import Any

from .. import _native
from .._actors import ActorClass, ActorHandle
from .._native import ObjectRef
from .._runtime import kept_until_shutdown


class _Keeper:
    """Holds the references that a process has pickled, until that process ends."""

    def __init__(self) -> None:
        self.refs: dict[str, ObjectRef[Any]] = {}

    def keep(self, refs: list[ObjectRef[Any]]) -> None:
        self.refs[refs[0].hex()] = refs[0]

    def find(self, key: str) -> list[ObjectRef[Any]]:
        return [self.refs[key]]


def _restore(keeper: ActorHandle, key: str) -> object:
    return kept_until_shutdown.get(f"reference {key}") or keeper.find.remote(key).get()[0]


def _reduce(ref: ObjectRef[Any]) -> Any:
    if _native.is_pickling():
        return ref.__reduce__()
    keeper: Any = kept_until_shutdown.get("keeper") or kept_until_shutdown.setdefault(
        "keeper", ActorClass(_Keeper, {}, "troupe.ray.PickledReferences").remote()
    )
    if f"reference {ref.hex()}" not in kept_until_shutdown:
        keeper.keep.remote([ref]).get()
        kept_until_shutdown[f"reference {ref.hex()}"] = ref
    return _restore, (keeper, ref.hex())


def _on_completed(ref: ObjectRef[Any], callback: Callable[[Any], object]) -> ObjectRef[Any]:
    """The callback gets the value or the exception."""
    ref.future().add_done_callback(lambda done: callback(done.exception() or done.result()))
    return ref


def allow_pickling() -> None:
    copyreg.pickle(ObjectRef, _reduce)
    ObjectRef._on_completed = _on_completed  # type: ignore[attr-defined]
