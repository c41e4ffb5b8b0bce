"""The functions of a model.py that take their requests over the link: handle(), and those that are async.

The async functions run concurrently on the model's event loop. The others run on the same thread while that loop is stopped,
so they may start loops of their own."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import inspect
import json
import socket
import urllib.parse
from collections.abc import Callable
from typing import Any

from . import chunks, plain, tensors
from .link import Handler, Incoming, Link, join_fields, to_the_end

_END = object()


class LinkedModel:
    def __init__(
        self, replica: Any, operations: dict[str, bool], loop: asyncio.AbstractEventLoop, place: str
    ) -> None:
        """`replica` is that of runner.py. `operations` tells for each whether its function is async."""
        self.replica, self.loop, self.is_async = replica, loop, operations
        self.jobs: collections.deque[tuple[Callable[[], Any], asyncio.Future[Any]]] = collections.deque()
        self.woken: asyncio.Future[None] = loop.create_future()
        self.link = Link(loop, place)
        handlers: dict[str, Handler] = {"infer": self.predict, "generate": self.generate, "http": self.handle}
        description = {**replica.describe(), **({} if any(operations.values()) else {"concurrency": 1})}
        self.serving = loop.create_task(
            self.link.serve({name: handlers[name] for name in operations}, description)
        )

    def wake(self) -> None:
        if not self.woken.done():
            self.woken.set_result(None)

    def run_until_readable(self, control: socket.socket) -> None:
        """Serves the link until the gateway sends another kind of request."""
        readable: list[None] = []

        def on_readable() -> None:
            self.loop.remove_reader(control)
            readable.append(None)
            self.wake()

        self.loop.add_reader(control, on_readable)
        while not readable:
            self.woken = self.loop.create_future()
            if self.jobs:
                self.wake()
            self.loop.run_until_complete(self.woken)
            if self.jobs:
                function, future = self.jobs.popleft()
                try:
                    future.set_result(function())
                except Exception as error:  # noqa: BLE001  The call that waits for it reports it.
                    future.set_exception(
                        RuntimeError("the function raised StopIteration")
                        if isinstance(error, StopIteration)
                        else error
                    )

    async def outside_loop(self, function: Callable[[], Any]) -> Any:
        future = self.loop.create_future()
        self.jobs.append((function, future))
        self.wake()
        return await to_the_end(future)

    async def invoke(self, call: Incoming, function: Callable[[], Any]) -> Any:
        if self.is_async[call.operation.decode()]:
            result = function()
        else:
            result = await self.outside_loop(lambda: None if call.is_cancelled else function())
        return await result if inspect.isawaitable(result) else result

    async def stream(self, call: Incoming, items: Any, send: Callable[[Any], Any]) -> None:
        if hasattr(items, "__aiter__"):
            try:
                async for item in items:
                    await send(item)
            finally:
                if hasattr(items, "aclose"):
                    await items.aclose()
            return
        iterator = iter(items)
        try:
            while (item := await self.outside_loop(lambda: next(iterator, _END))) is not _END:
                await send(item)
        finally:
            with contextlib.suppress(AttributeError):
                await self.outside_loop(iterator.close)

    async def predict(self, call: Incoming) -> None:
        outputs = self.replica.to_outputs(
            await self.invoke(call, lambda: self.replica.call_predict(tensors.unpack(call.body)))
        )
        with chunks.converting_result():
            call.end(b"", tensors.pack(outputs))

    async def generate(self, call: Incoming) -> None:
        encoder = chunks.ChunkEncoder()
        result = await self.invoke(
            call, lambda: self.replica.code.generate(self.replica.model, json.loads(call.body))
        )
        await self.stream(
            call,
            chunks.as_iterable(result),
            lambda chunk: call.send(b"", chunks.encode(encoder.piece(chunk)["piece"])[:-1]),
        )
        encoder.check_complete()

    async def handle(self, call: Incoming) -> None:
        method, path, query, _, *fields = call.fields
        request = plain.to_request(method, urllib.parse.unquote_to_bytes(path), query, call.body, fields)
        result = await self.invoke(call, lambda: self.replica.code.handle(self.replica.model, request))
        with chunks.converting_result():
            body, content_type, status, headers = plain.to_response(result)
        head = join_fields([status, content_type, b"", *headers])
        if isinstance(body, bytes):
            call.end(head, body)
            return

        async def send(chunk: Any) -> None:
            nonlocal head
            if not isinstance(chunk, (str, bytes)):
                raise TypeError(f"handle() must yield str or bytes, got {type(chunk).__name__}")
            first, head = head, b""
            await call.send(first, plain.to_bytes(chunk))

        await self.stream(call, body, send)
        call.end(head)
