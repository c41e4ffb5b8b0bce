"""Runs the calls of an async generate() concurrently.

The gateway opens a connection for each request and sends an HTTP POST. The response has one JSON message per line
(scheduler/chunk_reader.h). The gateway closes the connection to cancel the generation.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import json
import re
import socket
from collections.abc import Callable
from typing import Any

from . import chunks

BACKLOG = 4096


class GenerationServer:
    def __init__(self, generate: Callable[[Any], Any], loop: asyncio.AbstractEventLoop, path: str) -> None:
        self.generate, self.loop = generate, loop
        self.server = loop.run_until_complete(asyncio.start_unix_server(self.serve, path, backlog=BACKLOG))

    def run_until_readable(self, link: socket.socket) -> None:
        """Serves generations until the gateway sends another kind of request."""
        readable = self.loop.create_future()

        def on_readable() -> None:
            self.loop.remove_reader(link)
            readable.set_result(None)

        self.loop.add_reader(link, on_readable)
        self.loop.run_until_complete(readable)

    async def send_chunks(self, request: Any, writer: asyncio.StreamWriter) -> None:
        encoder = chunks.ChunkEncoder()

        async def send(chunk: Any) -> None:
            writer.write(chunks.encode(encoder.piece(chunk)))
            with contextlib.suppress(ConnectionError):  # serve() then cancels this task.
                await writer.drain()
            await asyncio.sleep(0)  # A model that never waits must not starve the other requests.

        result = self.generate(request)
        iterable = chunks.as_iterable(await result if inspect.isawaitable(result) else result)
        try:
            if hasattr(iterable, "__aiter__"):
                async for chunk in iterable:
                    await send(chunk)
            else:
                for chunk in iterable:
                    await send(chunk)
        finally:
            if hasattr(iterable, "aclose"):
                await iterable.aclose()
        encoder.check_complete()

    async def respond(self, request: bytes, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n")
        try:
            await self.send_chunks(json.loads(request), writer)
            writer.write(chunks.encode({"end": True}))
        except Exception as error:  # noqa: BLE001  Any exception of the model is reported to the client.
            writer.write(chunks.encode(chunks.report(error)))
        finally:
            writer.close()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(ConnectionError, asyncio.IncompleteReadError):
            length = re.search(rb"\r\nContent-Length: (\d+)", await reader.readuntil(b"\r\n\r\n"))
            response = asyncio.ensure_future(self.respond(await reader.readexactly(int(length[1]) if length else 0), writer))
            try:
                await reader.read()
            finally:
                response.cancel()
