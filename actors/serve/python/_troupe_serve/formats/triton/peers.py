"""Calls from a Triton model to the other models of its repository, through the gateway (scheduler/peers.h)."""

from __future__ import annotations

import json
from collections.abc import AsyncGenerator
from typing import Any

from ... import tensors
from ...link import FAIL, PART, Link, Part, join_fields
from .models import Call, Tensors


class PeerError(RuntimeError):
    def __init__(self, part: Part) -> None:
        self.status, message = part.failure()
        super().__init__(message.removeprefix("the model failed: "))


def address(operation: str, name: str, version: int, *more: str) -> bytes:
    return join_fields([field.encode() for field in (operation, "", name, str(max(version, 0)), *more)])


async def describe(link: Link, name: str, version: int) -> Any:
    part = await link.call(address("describe", name, version), b"").next()
    if part.kind == FAIL:
        raise PeerError(part)
    return json.loads(part.body)


async def infer(
    link: Link, name: str, version: int, call: Call, *, is_decoupled: bool
) -> AsyncGenerator[Tensors, None]:
    """Yields the responses. `is_decoupled` tells whether the caller expects any number of them."""
    outgoing = link.call(
        address("infer", name, version, json.dumps(call.parameters), call.id, *call.outputs),
        tensors.pack(call.inputs.items()),
    )
    try:
        while (part := await outgoing.next()).kind == PART:
            if not is_decoupled:
                raise ValueError(f"the model '{name}' is decoupled, so it must be called with decoupled=True")
            yield tensors.unpack(part.body)
        if part.kind == FAIL:
            raise PeerError(part)
        if part.body or not is_decoupled:
            yield tensors.unpack(part.body)
    finally:
        outgoing.cancel()
