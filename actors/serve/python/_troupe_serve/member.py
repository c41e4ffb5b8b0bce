"""The process of a member that takes all of its requests over its link: a class of an application, or a Triton model."""

from __future__ import annotations

import asyncio
import json
import socket
import traceback
from typing import Any

from .errors import Refusal
from .link import Link


class Member:
    def __init__(self, loop: asyncio.AbstractEventLoop, place: str, **begun: Any) -> None:
        """The gateway connects the link afterward, so the model can call others while it loads."""
        self.link = Link(loop, place)
        self.stopped = self.link.stopped = loop.create_future()
        self.control = socket.socket(socket.AF_UNIX)
        self.control.connect(place + "/socket")
        self.send({"inputs": {}, "outputs": {}, "linked": True, **begun})
        loop.add_reader(self.control, self.read_control)
        loop.run_until_complete(
            asyncio.wait([self.link.connected, self.stopped], return_when=asyncio.FIRST_COMPLETED)
        )

    def send(self, message: dict[str, Any]) -> None:
        self.control.sendall(json.dumps(message).encode() + b"\n")

    def read_control(self) -> None:
        """Only a warm-up request for a route that the member lacks arrives here."""
        if not (data := self.control.recv(1 << 16)):
            self.link.loop.remove_reader(self.control)
            self.link.stop()
        elif data.endswith(b"\n"):
            self.send({"error": "this model does not take such requests", "is_input": True})


def describe_failure(error: BaseException) -> str:
    text = (
        str(error)
        if isinstance(error, (SystemExit, Refusal))
        else "".join(traceback.format_exception(type(error), error, error.__traceback__))
    )
    print(text)
    return f"the model failed to load:\n{text}"
