"""Runs an ASGI application on the HTTP requests of a link."""

from __future__ import annotations

import asyncio
import ipaddress
import os
import re
import traceback
import urllib.parse
from collections.abc import Awaitable, Callable
from typing import Any

from .link import Incoming, http_head

Message = dict[str, Any]
Application = Callable[[Message, Any, Any], Awaitable[None]]
VERSIONS = {"version": "3.0", "spec_version": "2.3"}


class Exchange:
    """The functions `receive` and `send` of one request."""

    def __init__(self, call: Incoming) -> None:
        self.call = call
        self.has_body = True
        self.head: bytes | None = None  # It is empty once it has been sent.
        self.ended: asyncio.Event | None = None

    async def receive(self) -> Message:
        if self.has_body:
            self.has_body = False
            return {"type": "http.request", "body": self.call.body, "more_body": False}
        if not self.call.is_answered and not self.call.is_cancelled:
            self.ended = self.ended or asyncio.Event()
            await self.ended.wait()
        return {"type": "http.disconnect"}

    async def send(self, message: Message) -> None:
        kind = message["type"]
        if kind == "http.response.start" and self.head is None:
            self.head = http_head(int(message["status"]), message.get("headers", ()))
        elif kind != "http.response.body" or self.head is None or self.call.is_answered:
            raise RuntimeError(f"the ASGI message {kind} is not expected at this point of the response")
        else:
            head, self.head = self.head, b""
            if message.get("more_body", False):
                await self.call.send(head, bytes(message.get("body", b"")))
            else:
                self.call.end(head, bytes(message.get("body", b"")))
                self.end()

    def end(self) -> None:
        if self.ended is not None:
            self.ended.set()


class Proxies:
    """The clients whose X-Forwarded-Proto and X-Forwarded-For count, with the setting and the rules of uvicorn."""

    def __init__(self) -> None:
        allowed = [
            item.strip()
            for item in os.environ.get("FORWARDED_ALLOW_IPS", "127.0.0.1,::1").split(",")
            if item.strip()
        ]
        self.trusts_all = "*" in allowed
        try:
            self.networks = [ipaddress.ip_network(item) for item in allowed if item != "*"]
        except ValueError as error:
            raise ValueError(
                f"FORWARDED_ALLOW_IPS must be * or a list of addresses and networks: {error}"
            ) from None

    def trusts(self, host: str) -> bool:
        try:
            address = ipaddress.ip_address(host)
        except ValueError:
            return self.trusts_all
        return self.trusts_all or any(
            (getattr(address, "ipv4_mapped", None) or address) in network for network in self.networks
        )

    def apply(self, scope: Message) -> None:
        if not self.trusts(scope["client"][0] if scope["client"] else ""):
            return
        hops = []
        for name, value in scope["headers"]:
            if name == b"x-forwarded-proto" and value.strip() in (b"http", b"https"):
                scope["scheme"] = value.strip().decode()
            elif name == b"x-forwarded-for":
                hops += [_host_and_port(hop.strip()) for hop in value.decode("latin-1").split(",")]
        # Each proxy appends its client, so only the last one that is not a proxy is certain.
        if hops and (client := next((hop for hop in reversed(hops) if not self.trusts(hop[0])), hops[0]))[0]:
            scope["client"] = client


def _host_and_port(text: str) -> tuple[str, int]:
    found = re.fullmatch(r"(\[.*\]|[^:]*)(?::([0-9]{1,5}))?", text)
    return (found[1].strip("[]"), int(found[2] or 0)) if found else (text, 0)


class Server:
    def __init__(self, application: Application) -> None:
        self.application = application
        self.root = os.environ.get("TROUPE_MODEL_ROUTE_PREFIX", "").rstrip("/")
        self.proxies = Proxies()
        self.state: Message = {}
        self.events: asyncio.Queue[Message] = asyncio.Queue()
        self.replies: asyncio.Queue[Message | None] = asyncio.Queue()
        self.lifespan: asyncio.Future[None] | None = None

    async def run_lifespan(self) -> None:
        scope = {"type": "lifespan", "asgi": VERSIONS, "state": self.state}
        try:
            await self.application(scope, self.events.get, self.replies.put)
        except Exception:  # noqa: BLE001  An application without a lifespan raises before it reads an event.
            if self.events.empty():
                await self.replies.put({"type": "lifespan.failed", "message": traceback.format_exc()})
        await self.replies.put(None)

    async def announce(self, event: str) -> None:
        await self.events.put({"type": f"lifespan.{event}"})
        if (reply := await self.replies.get()) is not None and reply["type"].endswith(".failed"):
            raise RuntimeError(f"the application's {event} failed: {reply.get('message', '')}")

    async def start(self) -> None:
        self.lifespan = asyncio.ensure_future(self.run_lifespan())
        await self.announce("startup")

    async def stop(self) -> None:
        if self.lifespan is not None and not self.lifespan.done():
            await self.announce("shutdown")

    def scope_of(self, call: Incoming) -> Message:
        method, rest, query, client, *fields = call.fields
        path = self.root + rest.decode("latin-1")
        host, _, port = client.decode().partition(" ")
        scope = {
            "type": "http", "asgi": VERSIONS, "http_version": "1.1", "scheme": "https" if port.endswith(" tls") else "http",
            "method": method.decode(), "root_path": self.root, "path": urllib.parse.unquote(path) if "%" in path else path,
            "raw_path": path.encode("latin-1"), "query_string": query, "headers": list(zip(fields[::2], fields[1::2])),
            "client": (host, int(port.removesuffix(" tls"))) if port else None, "server": None, "state": self.state.copy(),
        }  # fmt: skip
        if b"x-forwarded-for" in fields or b"x-forwarded-proto" in fields:
            self.proxies.apply(scope)
        return scope

    async def answer(self, call: Incoming) -> None:
        exchange = Exchange(call)
        try:
            await self.application(self.scope_of(call), exchange.receive, exchange.send)
        except Exception:  # noqa: BLE001  The client gets status 500, and the log gets the reason.
            traceback.print_exc()
        finally:
            exchange.end()
        if call.is_answered:
            return
        if exchange.head == b"":
            call.fail(500, "the application has not completed its response")
        else:
            call.end(
                http_head(500, [(b"content-type", b"text/plain; charset=utf-8")]), b"Internal Server Error"
            )

    def warning(self) -> str:
        """Names the routes of a Starlette application that no request can reach."""
        routes = getattr(self.application, "routes", ())
        problems = [
            f"WebSockets are not supported, so {route.path} is not served"
            for route in routes
            if "WebSocket" in type(route).__name__
        ]
        if not self.root and any(getattr(route, "path", "") == "/metrics" for route in routes):
            problems.append(
                "the gateway answers /metrics itself, so that route of the application needs a route_prefix"
            )
        return "; ".join(problems)
