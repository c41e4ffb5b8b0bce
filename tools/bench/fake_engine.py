"""An OpenAI-compatible server without a model, for benchmarks and tests of the gateway.

Token i is the text "i ". The request field `fake` controls the response:
  gate, gate_at  wait before token `gate_at` (default: 0) until the file `gate` exists
  delay          seconds between tokens
  padding        bytes added to each token
  status, body   respond with this error
  events         stream these named events, as the routes other than the completions do
  end            "exit" kills the server, "cut" closes the connection, and "error" sends an error event, after the tokens
"""

import argparse
import asyncio
import contextlib
import functools
import json
import os
import re
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]


async def poll_for_file(path: str) -> None:
    while not os.path.exists(path):
        await asyncio.sleep(0.01)


@functools.cache
def gate(path: str) -> "asyncio.Task[None]":
    return asyncio.ensure_future(poll_for_file(path))


async def tokens(request: Json) -> AsyncIterator[str]:
    fake = request.get("fake", {})
    for index in range(request.get("max_tokens", 3)):
        if "gate" in fake and index == fake.get("gate_at", 0):
            await asyncio.shield(gate(fake["gate"]))
        await asyncio.sleep(fake.get("delay", 0))
        yield f"{index} " + "x" * fake.get("padding", 0)
    if fake.get("end") == "exit":
        os._exit(1)


class Response:
    def __init__(self, request: Json, writer: asyncio.StreamWriter) -> None:
        self.request, self.writer, self.fake = request, writer, request.get("fake", {})
        self.head = {"id": "fake", "created": 1, "model": "internal", "pid": os.getpid()}
        count = request.get("max_tokens", 3)
        self.usage = {
            "prompt_tokens": 10,
            "completion_tokens": count,
            "total_tokens": 10 + count,
            "prompt_tokens_details": {"cached_tokens": 4},
        }

    def send_json(self, status: int, body: Any) -> None:
        data = json.dumps(body).encode()
        self.writer.write(
            b"HTTP/1.1 %d X\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
            % (status, len(data), data)
        )

    async def send_event(self, data: Json | str) -> None:
        event = f"data: {data if isinstance(data, str) else json.dumps({**self.head, **data})}\n\n".encode()
        self.writer.write(b"%x\r\n%s\r\n" % (len(event), event))
        await self.writer.drain()

    async def stream(self) -> None:
        self.writer.write(
            b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n"
        )
        await self.send_event(
            {"choices": [{"index": 0, "delta": {"role": "assistant"}, "finish_reason": None}]}
        )
        async for token in tokens(self.request):
            await self.send_event(
                {"choices": [{"index": 0, "delta": {"content": token}, "finish_reason": None}]}
            )
        if self.fake.get("end") == "error":
            await self.send_event({"error": {"message": "out of memory", "code": 500}})
        elif self.fake.get("end") != "cut":
            await self.send_event({"choices": [{"index": 0, "delta": {}, "finish_reason": "length"}]})
            if self.request.get("stream_options", {}).get("include_usage"):
                await self.send_event({"choices": [], "usage": self.usage})
            await self.send_event("[DONE]")
        self.writer.write(b"0\r\n\r\n")

    async def stream_named(self) -> None:
        self.writer.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n")
        for event in self.fake["events"]:
            self.writer.write(f"event: {event['type']}\ndata: {json.dumps(event)}\n\n".encode())
        await self.writer.drain()

    async def send(self) -> None:
        if "status" in self.fake:
            self.send_json(self.fake["status"], self.fake.get("body"))
        elif "events" in self.fake:
            await self.stream_named()
        elif self.request.get("stream"):
            await self.stream()
        else:
            message = {
                "role": "assistant",
                "content": "".join([token async for token in tokens(self.request)]),
            }
            choice = {"index": 0, "message": message, "finish_reason": "length"}
            self.send_json(
                200,
                {
                    **self.head,
                    "choices": [choice],
                    "usage": self.usage,
                    "request": self.request,
                    "argv": sys.argv[1:],
                    "gpus": os.environ.get("CUDA_VISIBLE_DEVICES"),
                },
            )


def log(options: argparse.Namespace, event: str, request: Json) -> None:
    if options.log:
        with options.log.open("a") as file:
            file.write(json.dumps({"event": event, "pid": os.getpid(), "user": request.get("user")}) + "\n")


async def serve(
    options: argparse.Namespace, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    with contextlib.closing(writer), contextlib.suppress(ConnectionError, asyncio.IncompleteReadError):
        length = re.search(rb"(?i)\r\ncontent-length: (\d+)", await reader.readuntil(b"\r\n\r\n"))
        if not length:
            Response({}, writer).send_json(
                503 if options.healthy_if and not options.healthy_if.exists() else 200, {}
            )
            return
        body = await reader.readexactly(int(length[1]))
        request = {"form": body.decode()} if body.startswith(b"--") else json.loads(body)
        if options.broken:
            request["fake"] = {"status": 500, "body": {"detail": "this version is broken"}}
        log(options, "started", request)
        sending, disconnect = (
            asyncio.ensure_future(Response(request, writer).send()),
            asyncio.ensure_future(reader.read()),
        )
        await asyncio.wait([sending, disconnect], return_when=asyncio.FIRST_COMPLETED)
        log(options, "finished" if sending.done() and not sending.exception() else "canceled", request)
        sending.cancel()
        disconnect.cancel()
        await asyncio.gather(sending, disconnect, return_exceptions=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--host", default="127.0.0.1")
    parser.add_argument("--port", type=int, required=True)
    parser.add_argument("--log", type=Path, help="file that gets a JSON line for each event")
    parser.add_argument(
        "--healthy-if", type=Path, help="file that must exist for the health check to succeed"
    )
    parser.add_argument("--broken", action="store_true", help="fail all requests")
    options, _ = parser.parse_known_args()
    server = await asyncio.start_server(
        functools.partial(serve, options), options.host, options.port, backlog=4096
    )
    log(options, "listening", {})
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
