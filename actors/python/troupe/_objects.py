"""Object references: waiting for them in threads and coroutines, and streams of them."""

from __future__ import annotations

import itertools
import os
import queue
import threading
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Generic, TypeVar, overload

from . import _native
from ._native import ObjectRef
from ._runtime import connect, hosted_actor, receive
from .exceptions import _Reduced

if TYPE_CHECKING:
    import asyncio
    import concurrent.futures

T = TypeVar("T")


@overload
def get(refs: ObjectRef[T], *, timeout: float | None = None) -> T: ...
@overload
def get(refs: Sequence[ObjectRef[T]], *, timeout: float | None = None) -> list[T]: ...
def get(refs: Any, *, timeout: float | None = None) -> Any:
    """Waits for the value of a reference, or for those of a list. Raises GetTimeoutError after `timeout` seconds."""
    if type(refs) is ObjectRef:
        return refs.get(timeout)
    if isinstance(refs, ObjectRefGenerator):
        return refs
    if not isinstance(refs, list | tuple):
        raise ValueError(f"get() takes an ObjectRef or a list of them, got {type(refs).__name__}")
    return _native.get(refs, timeout)


def put(value: T) -> ObjectRef[T]:
    """Stores a copy of the value. Readers on the same node share the memory of its large arrays."""
    if isinstance(value, ObjectRef):
        raise TypeError(
            "put() of an ObjectRef is not allowed; pass the reference itself, or put a list that contains it"
        )
    connect()
    return _native.put(value)


def wait(
    refs: list[T], *, num_returns: int = 1, timeout: float | None = None, fetch_local: bool = True
) -> tuple[list[T], list[T]]:
    """Returns the first `num_returns` references that are ready, and the others. After the timeout, it returns fewer.

    A generator is ready when its next item is. Objects are fetched only by get(), whatever `fetch_local` is."""
    if not isinstance(refs, list):
        raise TypeError(f"wait() takes a list of ObjectRefs, got {type(refs).__name__}")
    if not refs:
        return [], []
    if not 1 <= num_returns <= len(refs):
        raise ValueError(
            f"num_returns must be from 1 to the number of references, {len(refs)}, got {num_returns}"
        )
    if ObjectRefGenerator not in map(type, refs):
        return _native.wait(refs, num_returns, timeout)
    given = {one._stream.peek() if isinstance(one, ObjectRefGenerator) else one: one for one in refs}
    if len(given) != len(refs):
        raise ValueError("wait() takes distinct ObjectRefs, got one of them twice")
    ready, others = _native.wait(list(given), num_returns, timeout)
    return [given[ref] for ref in ready], [given[ref] for ref in others]


def cancel(
    ref: ObjectRef[Any] | ObjectRefGenerator[Any], *, force: bool = False, recursive: bool = True
) -> None:
    """Makes the call fail with TaskCancelledError, unless it has finished.

    Any process that has the reference may call this. A call that has not started never runs. A running function gets
    KeyboardInterrupt, and its process is killed if it has not returned after 5 s, or at once with `force`. A coroutine of an
    actor gets CancelledError, and other methods can poll is_canceled()."""
    if not recursive:
        raise ValueError(
            "recursive must be True, because the nested calls of a canceled call are always canceled"
        )
    if isinstance(ref, ObjectRefGenerator):
        ref._stream.cancel(bool(force))
    elif isinstance(ref, ObjectRef):
        _native.cancel(ref, bool(force))
    else:
        raise TypeError(f"cancel() takes an ObjectRef, got {type(ref).__name__}; use kill() for an actor")


def resolved_by_callee(ref: ObjectRef[Any]) -> object:
    return _Reduced(get, ref)


class _Notifier:
    """Completes the futures of references on a thread of its own."""

    lock = threading.Lock()
    of_process: dict[int, _Notifier] = {}

    def __init__(self) -> None:
        self.mailbox = _native.Mailbox()
        self.tags = itertools.count()
        self.waiting: dict[int, tuple[ObjectRef[Any], concurrent.futures.Future[Any]]] = {}
        threading.Thread(target=self.run, name="troupe-futures", daemon=True).start()
        self.awaited: queue.SimpleQueue[ObjectRef[Any]] | None = None
        if _native.is_worker() and not hosted_actor:
            self.awaited = queue.SimpleQueue()
            threading.Thread(
                target=self.lend_cpus, args=[self.awaited], name="troupe-waits", daemon=True
            ).start()

    @staticmethod
    def lend_cpus(awaited: queue.SimpleQueue[ObjectRef[Any]]) -> None:
        """A function lends its CPUs to other work only while one of its threads waits in the runtime."""
        while True:
            _native.wait([awaited.get()], 1, None)

    def run(self) -> None:
        while True:
            self.complete(*self.waiting.pop(receive(self.mailbox)))

    @staticmethod
    def complete(ref: ObjectRef[Any], future: concurrent.futures.Future[Any]) -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(ref.get())
            except BaseException as error:
                future.set_exception(error)


def future_of(ref: ObjectRef[T]) -> concurrent.futures.Future[T]:
    import concurrent.futures

    with _Notifier.lock:
        notifier = _Notifier.of_process.get(os.getpid()) or _Notifier.of_process.setdefault(
            os.getpid(), _Notifier()
        )
    future: concurrent.futures.Future[T] = concurrent.futures.Future()
    tag = next(notifier.tags)
    notifier.waiting[tag] = ref, future
    _native.notify(ref, notifier.mailbox, tag)
    if notifier.awaited:
        notifier.awaited.put(ref)
    return future


def _as_future(ref: ObjectRef[T]) -> asyncio.Future[T]:
    """Returns a future of the value on this thread's event loop."""
    import asyncio

    return asyncio.wrap_future(future_of(ref))


ObjectRef.as_future = _as_future  # type: ignore[assignment]
ObjectRef.binary = lambda self: bytes.fromhex(self.hex())  # type: ignore[assignment]


async def await_reference(ref: ObjectRef[T]) -> T:
    import asyncio  # Most workers never need it, and it takes longer to import than all of this package.

    return await asyncio.wrap_future(future_of(ref))


class ObjectRefGenerator(Generic[T]):
    """Yields a reference to each item of a remote generator. If that raises, the last reference has the exception.

    Only a generator with the option `backpressure` waits for its reader. It is closed when this object is dropped."""

    def __init__(self, stream: _native.Stream) -> None:
        self._stream = stream

    def __iter__(self) -> ObjectRefGenerator[T]:
        return self

    def __next__(self) -> ObjectRef[T]:
        if (ref := self._stream.take()) is None:
            raise StopIteration
        return ref

    def __aiter__(self) -> ObjectRefGenerator[T]:
        return self

    async def __anext__(self) -> ObjectRef[T]:
        try:
            await self._stream.peek()
        except Exception:
            pass  # The reference that take() returns has the exception.
        if (ref := self._stream.take()) is None:
            raise StopAsyncIteration
        return ref

    def __reduce__(self) -> Any:
        raise TypeError(
            "an ObjectRefGenerator cannot be passed to another process; pass the references that it yields"
        )
