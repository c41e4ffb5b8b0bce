"""Runs the methods of a concurrent actor on an event loop or on threads. The runtime limits how many run at a time.

The runtime calls close() on what it gets when the call has ended or has been canceled."""

from __future__ import annotations

import abc
import asyncio
import concurrent.futures
import inspect
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from . import _native

_END = object()


def iterate(items: AsyncIterator[Any]) -> Iterator[Any]:
    """Runs an asynchronous generator on this thread. One task runs all of it, as its timeouts and context variables require."""
    loop = asyncio.new_event_loop()
    handed: list[tuple[Any, asyncio.Future[None]]] = []

    async def produce() -> None:
        try:
            async for item in items:
                handed.append((item, resumed := loop.create_future()))
                loop.stop()
                await resumed
        finally:
            if not is_closing:
                loop.stop()

    is_closing = False
    task = loop.create_task(produce())
    try:
        while not task.done():
            loop.run_forever()
            if handed:
                item, resumed = handed.pop()
                yield item
                resumed.set_result(None)
        task.result()
    finally:
        is_closing = True
        if unfinished := asyncio.all_tasks(loop):
            for one in unfinished:
                one.cancel()
            loop.run_until_complete(asyncio.wait(unfinished))
        loop.run_until_complete(loop.shutdown_asyncgens())
        loop.close()


class Work:
    def __init__(self, future: concurrent.futures.Future[Any]) -> None:
        self.close = future.cancel


class Items:
    """The generator of one stream."""

    def __init__(self, runner: Runner, start: Callable[[], Any]) -> None:
        self.runner = runner
        self.start = start
        self.iterator: Any = None
        self.step: Work | None = None
        self.is_running = threading.Lock()

    def advance(self) -> Any:
        with self.is_running:
            if self.iterator is None:
                items = self.start()
                self.iterator = aiter(items) if hasattr(items, "__aiter__") else iter(items)
            return (
                next(self.iterator, _END)
                if isinstance(self.iterator, Iterator)
                else anext(self.iterator, _END)
            )

    def request(self, reply: _native.Reply) -> None:
        self.step = self.runner.call(self.advance, (), {}, reply)

    def finish(self) -> Any:
        with self.is_running:
            if inspect.isgenerator(self.iterator):
                self.iterator.close()
            self.iterator = None  # The event loop closes an asynchronous generator when it is dropped.

    def close(self) -> None:
        if self.step:
            self.step.close()
        self.runner.call(self.finish, (), {}, None)


def answer(reply: _native.Reply | None, result: Any) -> None:
    if reply:
        reply.end_stream() if result is _END else reply.resolve(result)


class Runner(abc.ABC):
    def construct(self, make: Callable[[], Any]) -> Any:
        return make()

    @abc.abstractmethod
    def call(
        self,
        method: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        reply: _native.Reply | None,
    ) -> Work: ...

    def stream(self, method: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Items:
        return Items(self, lambda: method(*args, **kwargs))


class ThreadRunner(Runner):
    def __init__(self, threads: int) -> None:
        self.pool = concurrent.futures.ThreadPoolExecutor(threads, "troupe-actor")

    def call(
        self,
        method: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        reply: _native.Reply | None,
    ) -> Work:
        def run() -> None:
            try:
                answer(reply, method(*args, **kwargs))
            except BaseException as error:
                if reply:
                    reply.reject(error)

        return Work(self.pool.submit(run))


class LoopRunner(Runner):
    """The constructor and the plain methods also run on the event loop."""

    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self.tasks: set[asyncio.Task[Any] | None] = set()  # The loop has only weak references to them.
        threading.Thread(target=self.loop.run_forever, name="troupe-actor", daemon=True).start()

    def construct(self, make: Callable[[], Any]) -> Any:
        made: concurrent.futures.Future[Any] = concurrent.futures.Future()

        def run() -> None:
            try:
                made.set_result(make())
            except BaseException as error:
                made.set_exception(error)

        self.loop.call_soon_threadsafe(run)
        return made.result()

    def call(
        self,
        method: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        reply: _native.Reply | None,
    ) -> Work:
        async def run() -> None:
            self.tasks.add(task := asyncio.current_task())
            try:
                result = method(*args, **kwargs)
                answer(
                    reply,
                    await result
                    if inspect.isawaitable(result) and not isinstance(result, _native.ObjectRef)
                    else result,
                )
            except BaseException as error:
                if reply:
                    reply.reject(error)
            finally:
                self.tasks.discard(task)

        return Work(asyncio.run_coroutine_threadsafe(run(), self.loop))
