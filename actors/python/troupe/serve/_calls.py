"""How a handle reaches the gateway: over the link in a replica, and through the gateway's actor in any other process.

Either way, the calls belong to one event loop."""

from __future__ import annotations

import asyncio
import functools
import threading
from typing import Any

from _troupe_serve.link import Part

from .._actors import find
from .._objects import cancel
from ..exceptions import TroupeError
from . import _command, _context
from .exceptions import DeploymentUnavailableError


class _ActorCall:
    def __init__(self, channel: _ActorChannel, head: bytes, body: bytes) -> None:
        self.channel = channel
        self.replies = channel.gateway().call.remote(head.decode(), body)

    async def next(self) -> Part:
        try:
            reply = await (await anext(self.replies))
        except TroupeError as error:
            self.channel.forget()
            raise DeploymentUnavailableError(f"the gateway was lost during the call: {error}") from error
        return Part(reply["kind"], reply["head"].encode(errors="surrogateescape"), reply["body"])

    def cancel(self) -> None:
        cancel(self.replies)


class _ActorChannel:
    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self.known: Any = None
        threading.Thread(target=self.loop.run_forever, name="troupe.serve", daemon=True).start()

    def gateway(self) -> Any:
        if self.known is None:
            names = [name for deployment in _command.deployments() for name in deployment["gateways"]]
            if not names:
                raise DeploymentUnavailableError("no gateway serves a deployment; see `troupe serve status`")
            self.known = find(names[0], namespace="")
        return self.known

    def forget(self) -> None:
        self.known = None

    def call(self, head: bytes, body: bytes) -> _ActorCall:
        return _ActorCall(self, head, body)


actor_channel = functools.cache(_ActorChannel)


def channel() -> Any:
    """The result has a `loop`, on which call(head, body) returns an object with the methods next() and cancel()."""
    return actor_channel() if _context.replica is None else _context.replica.link
