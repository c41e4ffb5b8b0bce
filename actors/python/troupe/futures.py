"""A concurrent.futures executor whose calls are remote functions.

with troupe.futures.Executor(cpus=2) as executor:
    results = list(executor.map(simulate, seeds))
"""

from __future__ import annotations

import atexit
import collections
import concurrent.futures
import functools
import os
import threading
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from . import _native
from ._cluster import count_cpus
from ._copies import Copy, original
from ._functions import remote
from ._native import ObjectRef
from ._objects import cancel

__all__ = ["Executor"]
T = TypeVar("T")
_Call = tuple[Callable[..., Any], tuple[Any, ...], dict[str, Any]]

_sessions: weakref.WeakKeyDictionary[Executor, int] = (
    weakref.WeakKeyDictionary()
)  # The session of each executor's last call.
os.register_at_fork(after_in_child=_sessions.clear)


@atexit.register
def _finish_pending_calls() -> None:
    """It runs before the handler that disconnects, which was registered earlier."""
    for executor, session in list(_sessions.items()):
        if session == _native.session() and not _native.is_worker():
            executor.shutdown()


def _run(call: _Call) -> Copy:
    function, args, kwargs = call
    return Copy(function(*args, **kwargs))


class Executor(concurrent.futures.Executor):
    """Runs each call as a remote function.

    At most `max_workers` calls are submitted to the cluster at a time (default: twice its CPUs). The others can be canceled.

    The `options` are those of a remote function. Arguments and results are private copies, as with a ProcessPoolExecutor."""

    def __init__(self, max_workers: int | None = None, **options: Any) -> None:
        if max_workers is not None and max_workers < 1:
            raise ValueError(f"max_workers must be >= 1 or None, got {max_workers}")
        if "num_returns" in options:
            raise ValueError("num_returns is not an option of an executor")
        self._function = remote(_run, **{"name": "Executor.submit", **options})
        self._max_workers = max_workers or 2 * count_cpus()
        self._changed = threading.Condition(threading.RLock())
        self._waiting: collections.deque[tuple[concurrent.futures.Future[Any], _Call]] = collections.deque()
        self._running: dict[concurrent.futures.Future[Any], ObjectRef[Any] | None] = {}
        self._is_shut_down = False

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> concurrent.futures.Future[T]:
        """Schedules `fn(*args, **kwargs)`, and returns its future."""
        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        with self._changed:
            if self._is_shut_down:
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._waiting.append((future, (fn, args, kwargs)))
        self._dispatch()
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Refuses further calls, and with `wait`, waits for the earlier ones. `cancel_futures` cancels those that are still waiting."""
        with self._changed:
            self._is_shut_down = True
            waiting = [future for future, _ in self._waiting] if cancel_futures else []
        for future in waiting:
            future.cancel()
        with self._changed:
            self._changed.wait_for(lambda: not wait or not (self._waiting or self._running))

    def terminate_workers(self) -> None:
        """Shuts down without waiting, and also cancels the calls that are running."""
        self.shutdown(wait=False, cancel_futures=True)
        with self._changed:
            refs = [ref for ref in self._running.values() if ref is not None]
        for ref in refs:
            cancel(ref)

    def _next(self) -> tuple[concurrent.futures.Future[Any], _Call] | None:
        with self._changed:
            while self._waiting and len(self._running) < self._max_workers:
                future, call = self._waiting.popleft()
                if future.set_running_or_notify_cancel():
                    self._running[future] = None
                    return future, call
            self._changed.notify_all()
        return None

    def _dispatch(self) -> None:
        """The callbacks of futures run without the lock. A call that is already done ends here, so that the stack does not grow."""
        while taken := self._next():
            future, call = taken
            try:
                ref = self._running[future] = self._function.remote(Copy(call))
                _sessions[self] = _native.session()
                outcome = ref.future()
            except BaseException as error:
                self._finish(future, None, error)
                if not isinstance(error, Exception):
                    raise
            else:
                outcome.add_done_callback(functools.partial(self._on_done, future, outcome.done()))

    def _on_done(
        self,
        future: concurrent.futures.Future[Any],
        is_dispatching: bool,
        outcome: concurrent.futures.Future[Any],
    ) -> None:
        error = outcome.exception()
        self._finish(future, outcome.result() if error is None else None, error)
        if not is_dispatching:
            self._dispatch()

    def _finish(
        self, future: concurrent.futures.Future[Any], result: Any, error: BaseException | None
    ) -> None:
        try:
            future.set_result(result) if error is None else future.set_exception(original(error))
        finally:
            with self._changed:
                del self._running[future]
