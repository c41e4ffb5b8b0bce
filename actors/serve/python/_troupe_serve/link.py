"""The replica's side of its link to the gateway, on which both may call each other. engine/frame.h describes the frames.

Everything here belongs to one event loop. It uses only the standard library."""

from __future__ import annotations

import asyncio
import collections
import contextvars
import json
import struct
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from .errors import report

CALL, CANCEL, CREDIT, PART, END, FAIL, DONE, READY, BROKEN, STARTED, STOP = range(1, 12)
HEADER = struct.Struct("<IIQB")
CREDIT_WINDOW = 64 << 10
CANCELLED = 499


class Part(NamedTuple):
    kind: int
    head: bytes
    body: bytes

    def failure(self) -> tuple[int, str]:
        """Returns the status and the message of a part of the kind FAIL."""
        status, _, message = self.head.decode(errors="replace").split("\0", 2)
        return int(status), message


class Incoming:
    """A call from the gateway. If its caller leaves, its task and the calls that it has made are cancelled."""

    def __init__(self, link: Link, number: int, head: bytes, body: bytes) -> None:
        self.link, self.number, self.body = link, number, body
        self.operation, *self.fields = head.split(b"\0")
        self.task: asyncio.Task[None] | None = None
        self.children: set[Outgoing] = set()
        self.is_cancelled = self.is_answered = False
        self.unconsumed = 0
        self.credit: asyncio.Future[None] | None = None

    async def send(self, head: bytes, body: bytes) -> None:
        """Waits while the caller is behind."""
        if not self.is_cancelled:
            self.link.write(PART, self.number, head, body)
            self.unconsumed += HEADER.size + len(head) + len(body)
        await asyncio.sleep(0)  # Code that never waits must not starve the other calls.
        while self.unconsumed >= CREDIT_WINDOW and not self.is_cancelled:
            self.credit = self.link.loop.create_future()
            await self.credit

    def end(self, head: bytes = b"", body: bytes = b"", kind: int = END) -> None:
        if not self.is_answered and not self.is_cancelled:
            self.link.hold(kind, self.number, head, body)
        self.is_answered = True

    def fail(self, status: int, message: str, body: bytes = b"", *, is_bug: bool = False) -> None:
        self.end(f"{status}\0{'bug' if is_bug else ''}\0{message}".encode(errors="replace"), body, FAIL)

    def cancel(self) -> None:
        self.is_cancelled = True
        for child in list(self.children):
            child.cancel()
        if self.task is not None:
            self.task.cancel()

    def add_credit(self, consumed: int) -> None:
        self.unconsumed -= consumed
        if self.credit is not None and not self.credit.done():
            self.credit.set_result(None)


CURRENT: contextvars.ContextVar[Incoming | None] = contextvars.ContextVar("CURRENT", default=None)


class Outgoing:
    """A call to another member or deployment (scheduler/peers.h). It belongs to the call whose code makes it."""

    def __init__(self, link: Link, head: bytes, body: bytes) -> None:
        link.last_number += 1
        self.link, self.number = link, link.last_number
        self.parts: collections.deque[Part] = collections.deque()
        self.waiter: asyncio.Future[None] | None = None
        self.consumed = 0
        parent = CURRENT.get()
        # A background task keeps the context of a call that is long over.
        self.parent = parent if parent is not None and parent.number in link.incoming else None
        link.outgoing[self.number] = self
        if link.transport.is_closing() or (self.parent is not None and self.parent.is_cancelled):
            self.cancel()
            return
        if self.parent is not None:
            self.parent.children.add(self)
        link.write(CALL, self.number, head, body)

    def receive(self, part: Part) -> None:
        self.parts.append(part)
        if part.kind != PART:
            del self.link.outgoing[self.number]
            if self.parent is not None:
                self.parent.children.discard(self)
        if self.waiter is not None and not self.waiter.done():
            self.waiter.set_result(None)

    def cancel(self) -> None:
        if self.number in self.link.outgoing:
            self.link.write(CANCEL, self.number)
            self.parts.clear()
            self.receive(Part(FAIL, f"{CANCELLED}\0\0the request was cancelled".encode(), b""))

    async def next(self) -> Part:
        """The last part is not of the kind PART."""
        while not self.parts:
            self.waiter = self.link.loop.create_future()
            await self.waiter
        part = self.parts.popleft()
        self.consumed += HEADER.size + len(part.head) + len(part.body)
        if part.kind == PART and self.consumed >= CREDIT_WINDOW // 2:
            self.link.write(CREDIT, self.number, b"%d" % self.consumed)
            self.consumed = 0
        return part


Handler = Callable[[Incoming], Awaitable[None]]


class Link(asyncio.Protocol):
    def __init__(self, loop: asyncio.AbstractEventLoop, place: str) -> None:
        """Starts listening. The loop must not be running yet."""
        self.loop = loop
        self.connected: asyncio.Future[None] = loop.create_future()
        self.stopped: asyncio.Future[None] | None = (
            None  # If the process sets it, the gateway lets it shut down.
        )
        self.transport: Any = None
        self.handlers: dict[bytes, Handler] = {}
        self.incoming: dict[int, Incoming] = {}
        self.outgoing: dict[int, Outgoing] = {}
        self.last_number = self.received_calls = 0
        self.unread = bytearray()
        self.held = b""
        self.server = loop.run_until_complete(loop.create_unix_server(lambda: self, place + "/link"))

    async def serve(self, handlers: dict[str, Handler], description: dict[str, Any]) -> None:
        """Tells the gateway that the model is loaded. The description may limit the `concurrency`."""
        self.handlers = {name.encode(): handler for name, handler in handlers.items()}
        await self.connected
        self.write(
            READY,
            0,
            b"",
            json.dumps(
                {**description, "operations": list(handlers), "stops": self.stopped is not None}
            ).encode(),
        )

    def stop(self) -> None:
        if self.stopped is not None and not self.stopped.done():
            self.stopped.set_result(None)

    def give_up(self, why: str) -> None:
        self.write(BROKEN, 0, b"", why.encode(errors="replace"))

    def call(self, head: bytes, body: bytes) -> Outgoing:
        return Outgoing(self, head, body)

    def write(self, kind: int, number: int, head: bytes = b"", body: bytes = b"") -> None:
        """The frame leaves at once, because the code that follows may block the loop."""
        self.held += HEADER.pack(len(head), len(body), number, kind) + head + body
        self.flush()

    def hold(self, kind: int, number: int, head: bytes, body: bytes) -> None:
        """The end of a response is usually followed by DONE, and both then take one system call."""
        self.held += HEADER.pack(len(head), len(body), number, kind) + head + body
        self.loop.call_soon(self.flush)

    def flush(self) -> None:
        if self.held and not self.transport.is_closing():
            self.transport.write(self.held)
        self.held = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self.connected.set_result(None)

    def connection_lost(self, _: Exception | None) -> None:
        for call in [*self.incoming.values(), *self.outgoing.values()]:
            call.cancel()  # type: ignore[attr-defined]

    def data_received(self, data: bytes) -> None:
        unread = self.unread
        unread += data
        begin, earlier_calls = 0, self.received_calls
        while len(unread) - begin >= HEADER.size:
            head_size, body_size, number, kind = HEADER.unpack_from(unread, begin)
            head = begin + HEADER.size
            body = head + head_size
            if len(unread) < body + body_size:
                break
            begin = body + body_size
            self.receive(kind, number, bytes(unread[head:body]), bytes(unread[body:begin]))
        del unread[:begin]
        if self.received_calls > earlier_calls:
            self.write(STARTED, self.received_calls)

    def receive(self, kind: int, number: int, head: bytes, body: bytes) -> None:
        if kind == CALL:
            self.received_calls += 1
            call = self.incoming[number] = Incoming(self, number, head, body)
            call.task = self.loop.create_task(self.run(call))
        elif kind == STOP:
            self.stop()
        elif kind in (PART, END, FAIL):
            if number in self.outgoing:
                self.outgoing[number].receive(Part(kind, head, body))
        elif (known := self.incoming.get(number)) is None or known.task is None:
            return
        elif kind == CREDIT:
            known.add_credit(int(head))
        elif not known.is_answered:
            known.task.add_done_callback(lambda _: self.finish(number))  # The task may not have started yet.
            known.cancel()

    async def run(self, call: Incoming) -> None:
        CURRENT.set(call)
        try:
            while (
                self.transport.get_write_buffer_size()
            ):  # Until STARTED has left, the gateway might repeat the call.
                await asyncio.sleep(0.001)
            await self.handlers[call.operation](call)
            call.end()
        except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001  Any exception of the model is reported to the client.
            if not call.is_cancelled:
                message = report(error)
                call.fail(400 if message["is_input"] else 500, message["error"], is_bug=message["is_bug"])
        self.finish(call.number)

    def finish(self, number: int) -> None:
        if self.incoming.pop(number, None) is not None:
            self.write(DONE, number)


async def to_the_end(future: asyncio.Future[Any]) -> Any:
    """Awaits code that cannot be interrupted, so that a cancelled call keeps its place until that code returns."""
    try:
        return await asyncio.shield(future)
    except asyncio.CancelledError:
        await asyncio.wait([future])
        if not future.cancelled():
            future.exception()  # Nobody waits for it any longer.
        raise


def http_head(status: object, headers: Any) -> bytes:
    """Returns the head of a response (protocol/plain.h) with the content type and the length among the headers."""
    fields = [str(status).encode(), b"", b""]
    for name, value in headers:
        key = name.lower()
        if key == b"content-type":
            fields[1] = value
        elif key == b"content-length":
            fields[2] = value
        elif key not in (b"transfer-encoding", b"connection", b"date"):
            fields += (name, value)
    return join_fields(fields)


def join_fields(fields: list[bytes]) -> bytes:
    head = b"\0".join(fields)
    if head.count(0) >= len(fields):
        raise TypeError("a name or a header must not contain a zero byte")
    return head
