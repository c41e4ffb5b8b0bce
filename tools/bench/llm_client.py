"""A small client of the OpenAI API that takes little CPU time from the engine beside it."""

import asyncio
import dataclasses
import json
import time
from collections.abc import Callable
from typing import Any

from jobs_slurm import TIMEOUT_SECONDS, BenchmarkError

Json = dict[str, Any]


@dataclasses.dataclass
class Completion:
    text: str = ""
    first_token_seconds: float = 0
    usage: Json = dataclasses.field(default_factory=dict)


async def read_completion(
    reader: asyncio.StreamReader, begin: float, on_first_token: Callable[[], None]
) -> Completion:
    if b" 200 " not in (head := await reader.readuntil(b"\r\n\r\n")):
        raise BenchmarkError(f"a request failed: {head.decode()}{(await reader.read(1000)).decode()}")
    completion, unread = Completion(), b""
    while size := int(await reader.readline(), 16):
        *events, unread = (unread + (await reader.readexactly(size + 2))[:-2]).split(b"\n\n")
        for event in (json.loads(line[6:]) for line in events if line.startswith(b"data: {")):
            if "error" in event:
                raise BenchmarkError(f"a stream failed: {event}")
            completion.usage = event.get("usage") or completion.usage
            if text := event["choices"] and event["choices"][0]["delta"].get("content"):
                if not completion.text:
                    completion.first_token_seconds = time.perf_counter() - begin
                    on_first_token()
                completion.text += text
    return completion


async def chat(
    port: int, messages: list[Json], on_first_token: Callable[[], None] = lambda: None, **fields: Any
) -> Completion:
    """Streams one completion. The time to the first token excludes the client's own connection."""
    request = {
        "model": "llm",
        "messages": messages,
        "stream": True,
        "stream_options": {"include_usage": True},
        "temperature": 0,
        **fields,
    }
    body = json.dumps(request).encode()
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        begin = time.perf_counter()
        writer.write(
            b"POST /v1/chat/completions HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
            % (len(body), body)
        )
        return await asyncio.wait_for(read_completion(reader, begin, on_first_token), TIMEOUT_SECONDS)
    finally:
        writer.close()
