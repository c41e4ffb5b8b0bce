"""Joins the concurrent calls of a method into one."""

from __future__ import annotations

import asyncio
import collections
import contextvars
import dataclasses
import functools
import inspect
import itertools
import time
from collections.abc import AsyncIterator, Callable
from typing import Any

from .._runs import check_count
from . import _context
from .exceptions import RayServeException

_END = object()


@dataclasses.dataclass
class _Request:
    args: tuple[Any, ...]
    kwargs: dict[str, Any]
    arrived: float = dataclasses.field(default_factory=time.monotonic)
    results: asyncio.Queue[Any] = dataclasses.field(default_factory=asyncio.Queue)
    is_wanted: bool = True


@dataclasses.dataclass
class _Failure:
    error: BaseException


class _Queue:
    """The requests for one object and one multiplexed model."""

    def __init__(
        self, function: Callable[..., Any], settings: dict[str, Any], on_idle: Callable[[], object]
    ) -> None:
        self.function, self.settings, self.on_idle = function, settings, on_idle
        self.waiting: collections.deque[_Request] = collections.deque()
        self.running: dict[asyncio.Task[None], list[_Request]] = {}
        self.timer: asyncio.TimerHandle | None = None
        # A batch belongs to none of its requests, so no single client can cancel the calls that it makes.
        self.context = contextvars.Context()
        self.context.run(_context.MODEL_ID.set, _context.MODEL_ID.get())

    def size_of(self, requests: list[_Request]) -> int:
        measure = self.settings["batch_size_fn"] or len
        return int(measure([[*request.args, *request.kwargs.values(), None][0] for request in requests]))

    def start_due(self, _: object = None) -> None:
        loop, limit = asyncio.get_running_loop(), self.settings["max_batch_size"]
        if self.timer is not None:
            self.timer.cancel()
        while self.waiting and len(self.running) < self.settings["max_concurrent_batches"]:
            left = self.waiting[0].arrived + self.settings["batch_wait_timeout_s"] - time.monotonic()
            count = 1
            while (
                count < len(self.waiting)
                and self.size_of(list(itertools.islice(self.waiting, count + 1))) <= limit
            ):
                count += 1
            if left > 0 and count == len(self.waiting) and self.size_of(list(self.waiting)) < limit:
                self.timer = loop.call_later(left, self.start_due)
                return
            batch = [self.waiting.popleft() for _ in range(count)]
            run_in_context: Any = self.context.copy().run
            task = run_in_context(loop.create_task, self.run(batch))
            self.running[task] = batch
            task.add_done_callback(self.running.pop)
            task.add_done_callback(self.start_due)
        if not self.waiting and not self.running:
            self.on_idle()

    def distribute(self, batch: list[_Request], results: Any) -> None:
        if not hasattr(results, "__len__") or len(results) != len(batch):
            got = len(results) if hasattr(results, "__len__") else type(results).__name__
            raise RayServeException(
                f"a batched function must return one result for each of its {len(batch)} requests, got {got}"
            )
        for request, result in zip(batch, results, strict=True):
            request.results.put_nowait(
                _END if result is StopIteration or result is StopAsyncIteration else result
            )

    async def run(self, batch: list[_Request]) -> None:
        last: object = _END
        try:
            if any(
                (len(request.args), request.kwargs.keys()) != (len(batch[0].args), batch[0].kwargs.keys())
                for request in batch
            ):
                raise ValueError("all calls of a batched function must pass the same arguments")
            args = [list(values) for values in zip(*(request.args for request in batch), strict=True)]
            result = self.function(
                *args, **{name: [request.kwargs[name] for request in batch] for name in batch[0].kwargs}
            )
            if inspect.isasyncgen(result):
                async for results in result:
                    self.distribute(batch, results)
                    await asyncio.sleep(0)
            else:
                self.distribute(batch, await result)
        except (Exception, asyncio.CancelledError) as error:
            last = _Failure(error)
        for request in batch:
            request.results.put_nowait(last)

    async def results_of(self, request: _Request) -> AsyncIterator[Any]:
        if (size := self.size_of([request])) > self.settings["max_batch_size"]:
            raise ValueError(
                f"the size of a request must be at most max_batch_size, {self.settings['max_batch_size']}, got {size}"
            )
        self.waiting.append(request)
        self.start_due()
        try:
            while (result := await request.results.get()) is not _END:
                if isinstance(result, _Failure):
                    raise result.error
                yield result
        except (asyncio.CancelledError, GeneratorExit):
            self.leave(request)
            raise

    def leave(self, request: _Request) -> None:
        """A batch is cancelled when the last of its clients has left."""
        request.is_wanted = False
        self.waiting = collections.deque(other for other in self.waiting if other is not request)
        for task, batch in self.running.items():
            if not any(other.is_wanted for other in batch):
                task.cancel()


def _batched(function: Callable[..., Any], settings: dict[str, Any]) -> Any:
    if not inspect.iscoroutinefunction(function) and not inspect.isasyncgenfunction(function):
        raise TypeError(f"@serve.batch needs a function that is defined with `async def`, got {function!r}")
    is_method = list(inspect.signature(function).parameters)[:1] == ["self"]
    queues: dict[tuple[int, str], _Queue] = {}

    def results_of(args: tuple[Any, ...], kwargs: dict[str, Any]) -> AsyncIterator[Any]:
        own, args = args[:is_method], args[is_method:]
        key = (id(own[0]) if own else 0, _context.MODEL_ID.get())
        if key not in queues:
            queues[key] = _Queue(functools.partial(function, *own), settings, lambda: queues.pop(key, None))
        return queues[key].results_of(_Request(args, kwargs))

    async def call(*args: Any, **kwargs: Any) -> Any:
        return [result async for result in results_of(args, kwargs)][0]  # noqa: RUF015  The call lasts until its batch ends.

    async def stream(*args: Any, **kwargs: Any) -> AsyncIterator[Any]:
        results: Any = results_of(args, kwargs)
        try:
            async for result in results:
                yield result
        finally:
            await results.aclose()

    wrapper: Any = functools.wraps(function)(stream if inspect.isasyncgenfunction(function) else call)
    wrapper.set_max_batch_size = lambda size: settings.update(max_batch_size=size)
    wrapper.set_batch_wait_timeout_s = lambda seconds: settings.update(batch_wait_timeout_s=seconds)
    return wrapper


def batch(
    function: Callable[..., Any] | None = None,
    /,
    max_batch_size: int = 10,
    batch_wait_timeout_s: float = 0.01,
    max_concurrent_batches: int = 1,
    batch_size_fn: Callable[[list[Any]], int] | None = None,
) -> Any:
    """Combines concurrent calls of a function or method into batches.

    The function takes a list for each argument, and returns or yields a list of results. Its callers pass single values.

    The deployment's max_ongoing_requests limits the size of a batch too."""
    check_count("max_batch_size", max_batch_size, 1)
    check_count("max_concurrent_batches", max_concurrent_batches, 1)
    if not batch_wait_timeout_s >= 0:
        raise ValueError(f"batch_wait_timeout_s must be >= 0, got {batch_wait_timeout_s!r}")
    settings = {
        "max_batch_size": max_batch_size,
        "batch_wait_timeout_s": batch_wait_timeout_s,
        "max_concurrent_batches": max_concurrent_batches,
        "batch_size_fn": batch_size_fn,
    }
    return (
        (lambda target: _batched(target, dict(settings)))
        if function is None
        else _batched(function, settings)
    )
