"""A first-in, first-out queue that drivers, actors and functions share."""

from __future__ import annotations

import queue
from collections.abc import Iterable, Mapping
from typing import Any

from ._actors import ActorClass, ActorHandle, kill
from ._native import ObjectRef, cancel_at_exit
from ._objects import cancel, wait
from ._options import merged


class _Items:
    """The actor decides each timeout, so a timeout never discards an item."""

    def __init__(self, maxsize: int) -> None:
        import asyncio

        self.items: asyncio.Queue[Any] = asyncio.Queue(maxsize)

    @staticmethod
    async def _within(timeout: float | None, operation: Any) -> list[Any] | None:
        import asyncio

        try:
            return [await asyncio.wait_for(operation, timeout)]
        except asyncio.TimeoutError:
            return None

    def qsize(self) -> int:
        return self.items.qsize()

    async def put(self, item: Any, timeout: float | None = None) -> bool:
        return self.put_batch([item]) or (
            timeout != 0 and await self._within(timeout, self.items.put(item)) is not None
        )

    async def get(self, timeout: float | None = None) -> list[Any] | None:
        return self.get_batch(1) or (None if timeout == 0 else await self._within(timeout, self.items.get()))

    def put_batch(self, items: list[Any]) -> bool:
        if 0 < self.items.maxsize < self.qsize() + len(items):
            return False
        for item in items:
            self.items.put_nowait(item)
        return True

    def get_batch(self, count: int) -> list[Any] | None:
        return [self.items.get_nowait() for _ in range(count)] if count <= self.qsize() else None


def _limit(block: bool, timeout: float | None) -> float | None:
    if block and timeout is not None and timeout < 0:
        raise ValueError(f"timeout must be >= 0 seconds or None, got {timeout}")
    return timeout if block else 0


def _answer(ref: ObjectRef[Any]) -> Any:
    cancel_at_exit(ref)
    try:
        return ref.get()
    except KeyboardInterrupt:
        cancel(ref)
        raise


async def _answer_async(ref: ObjectRef[Any]) -> Any:
    import asyncio

    cancel_at_exit(ref)
    try:
        return await ref
    except asyncio.CancelledError:
        cancel(ref)
        raise


def _expect_added(is_added: bool) -> None:
    if not is_added:
        raise queue.Full("the queue is full")


def _expect_items(items: list[Any] | None) -> list[Any]:
    if items is None:
        raise queue.Empty("the queue has too few items")
    return items


class Queue:
    """A first-in, first-out queue that programs, actors and functions share.

    Has the methods and exceptions of queue.Queue, and can be passed to actors and functions. Thread-safe.

    `actor` holds the items, and has the `actor_options`. Each item is delivered at most once: it is lost if its reader is
    canceled or dies just as it is sent. A `maxsize` of 0 means no limit."""

    def __init__(self, maxsize: int = 0, actor_options: Mapping[str, Any] | None = None) -> None:
        self.maxsize = maxsize
        given = merged("an actor", {"max_concurrency": 1 << 20}, dict(actor_options or {}))
        self.actor: ActorHandle | None = ActorClass(_Items, given, "troupe.Queue").remote(maxsize)

    @property
    def _items(self) -> ActorHandle:
        if self.actor is None:
            raise RuntimeError("the queue has been shut down")
        return self.actor

    def qsize(self) -> int:
        """Returns the number of items in the queue."""
        return int(self._items.qsize.remote().get())

    size = __len__ = qsize

    def empty(self) -> bool:
        """Returns whether the queue has no items."""
        return self.qsize() == 0

    def full(self) -> bool:
        """Returns whether the queue has `maxsize` items."""
        return 0 < self.maxsize <= self.qsize()

    def put(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        """Adds an item. While the queue is full, it waits, and raises queue.Full after the timeout or without `block`.

        As in any call, an item that is a reference stands for its value."""
        _expect_added(_answer(self._items.put.remote(item, _limit(block, timeout))))

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        """Takes the oldest item. While the queue is empty, it waits, and raises queue.Empty after the timeout or without `block`."""
        return _expect_items(_answer(self._items.get.remote(_limit(block, timeout))))[0]

    async def put_async(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        """Like put(), for a coroutine."""
        _expect_added(await _answer_async(self._items.put.remote(item, _limit(block, timeout))))

    async def get_async(self, block: bool = True, timeout: float | None = None) -> Any:
        """Like get(), for a coroutine."""
        return _expect_items(await _answer_async(self._items.get.remote(_limit(block, timeout))))[0]

    def put_nowait(self, item: Any) -> None:
        """Adds an item, or raises queue.Full."""
        self.put(item, block=False)

    def get_nowait(self) -> Any:
        """Takes the oldest item, or raises queue.Empty."""
        return self.get(block=False)

    def put_nowait_batch(self, items: Iterable[Any]) -> None:
        """Adds all items or none."""
        _expect_added(self._items.put_batch.remote(list(items)).get())

    def get_nowait_batch(self, num_items: int) -> list[Any]:
        """Takes that many items or none."""
        if not isinstance(num_items, int):
            raise TypeError(f"num_items must be an integer, got {type(num_items).__name__}")
        if num_items < 0:
            raise ValueError(f"num_items must be >= 0, got {num_items}")
        return _expect_items(self._items.get_batch.remote(num_items).get())

    def shutdown(self, force: bool = False, grace_period_s: float = 5) -> None:
        """Ends the actor. Without `force`, it first serves the calls that it has received and that need not wait."""
        if actor := self.actor:
            if not force:
                wait([actor.qsize.remote()], timeout=grace_period_s)
            kill(actor)
        self.actor = None
