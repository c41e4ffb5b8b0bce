"""Hands each piece of work to an idle actor."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ._native import ObjectRef
from ._objects import get, wait

Submit = Callable[[Any, Any], Any]


class ActorPool:
    """Gives each actor one call at a time. One thread at a time may use it.

        pool = troupe.ActorPool([Worker.remote() for _ in range(4)])
        squares = list(pool.map(lambda worker, x: worker.square.remote(x), range(100)))

    The private attributes have the names and meanings of Ray's, because subclasses use them."""

    def __init__(self, actors: Iterable[Any]) -> None:
        self._idle_actors = list(actors)
        self._pending_submits: list[tuple[Submit, Any]] = []
        self._future_to_actor: dict[Any, tuple[int, Any]] = {}  # It is in the order of submission.
        self._index_to_future: dict[int, Any] = {}
        self._next_task_index = 0

    def submit(self, fn: Submit, value: Any) -> None:
        """Calls `fn(actor, value)`, which returns a reference or a list of them, as soon as an actor is idle."""
        if not self._idle_actors:
            self._pending_submits.append((fn, value))
            return
        future = fn(self._idle_actors[-1], value)
        self._index_to_future[self._next_task_index] = future
        self._future_to_actor[tuple(future) if isinstance(future, list) else future] = (
            self._next_task_index,
            self._idle_actors.pop(),
        )
        self._next_task_index += 1

    def has_next(self) -> bool:
        """Returns whether a call has been submitted whose result has not been taken."""
        return bool(self._future_to_actor)

    def get_next(self, timeout: float | None = None, ignore_if_timedout: bool = False) -> Any:
        """Returns the result of the oldest call. Raises StopIteration if there is none, and TimeoutError after the timeout.

        With `ignore_if_timedout`, the pool then gives up that result."""
        self._expect_calls()
        oldest = next(iter(self._future_to_actor))
        return self._take([oldest], timeout, ignore_if_timedout)

    def get_next_unordered(self, timeout: float | None = None, ignore_if_timedout: bool = False) -> Any:
        """Like get_next(), but it returns any result that is ready."""
        self._expect_calls()
        return self._take(list(self._future_to_actor), timeout, ignore_if_timedout)

    def map(self, fn: Submit, values: Iterable[Any]) -> Iterator[Any]:
        """Submits each value, and yields the results in that order. It discards the results of earlier calls."""
        return self._map(fn, values, self.get_next)

    def map_unordered(self, fn: Submit, values: Iterable[Any]) -> Iterator[Any]:
        """Like map(), but it yields the results as they become ready."""
        return self._map(fn, values, self.get_next_unordered)

    def has_free(self) -> bool:
        """Returns whether a call that is submitted now would start at once."""
        return bool(self._idle_actors) and not self._pending_submits

    def pop_idle(self) -> Any:
        """Removes an idle actor from the pool and returns it, or returns None."""
        return self._idle_actors.pop() if self.has_free() else None

    def push(self, actor: Any) -> None:
        """Adds an actor to the pool. Raises ValueError if it is already in the pool."""
        if actor in self._idle_actors or any(actor == busy[1] for busy in self._future_to_actor.values()):
            raise ValueError(f"{actor!r} is already in the pool")
        self._return_actor(actor)

    def _return_actor(self, actor: Any) -> None:
        self._idle_actors.append(actor)
        if self._pending_submits:
            self.submit(*self._pending_submits.pop(0))

    def _expect_calls(self) -> None:
        if not self.has_next():
            raise StopIteration("the pool has no more results")

    def _release(self, key: Any) -> Any:
        index, actor = self._future_to_actor.pop(key)
        future = self._index_to_future.pop(index)
        self._return_actor(actor)
        return future

    def _take(self, keys: list[Any], timeout: float | None, gives_up: bool) -> Any:
        by_ref: dict[ObjectRef[Any], Any] = {key[0] if isinstance(key, tuple) else key: key for key in keys}
        if ready := wait(list(by_ref), timeout=timeout)[0]:
            return get(self._release(by_ref[ready[0]]))
        if gives_up:
            self._release(keys[0])
        raise TimeoutError(f"no result is ready after {timeout} s")

    def _map(self, fn: Submit, values: Iterable[Any], take: Callable[[], Any]) -> Iterator[Any]:
        while self.has_next():
            self._release(next(iter(self._future_to_actor)))
        if not self._idle_actors:
            raise ValueError("the pool has no actors")
        for value in values:
            self.submit(fn, value)

        def results() -> Iterator[Any]:
            while self.has_next():
                yield take()

        return results()
