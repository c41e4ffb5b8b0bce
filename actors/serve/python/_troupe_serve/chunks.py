"""The chunks that generate() yields, as messages to the gateway."""

from __future__ import annotations

import codecs
import contextlib
import json
import numbers
from collections.abc import Iterator, Mapping
from typing import Any

from . import results

Message = dict[str, Any]


@contextlib.contextmanager
def converting_result() -> Iterator[None]:
    """A ValueError while a result is converted is not the client's fault."""
    try:
        yield
    except ValueError as error:
        raise TypeError(f"cannot convert the model's result: {error}") from error


def encode(message: Message) -> bytes:
    return json.dumps(message, ensure_ascii=False).encode(errors="replace") + b"\n"


def as_iterable(result: Any) -> Any:
    """Returns the result of generate() as an iterable or an async iterable of chunks."""
    if result is None:
        raise TypeError("generate() returned None; it must yield or return text")
    return [result] if isinstance(result, (str, bytes, Mapping)) else result


class ChunkEncoder:
    """Converts the chunks of one generation."""

    def __init__(self) -> None:
        self.decoder = codecs.getincrementaldecoder(
            "utf-8"
        )()  # A token may end in the middle of a character.

    def piece(self, chunk: Any) -> Message:
        with converting_result():
            if isinstance(chunk, Mapping):
                return {"piece": json.loads(results.to_json(chunk))}
            if isinstance(chunk, (str, bytes, numbers.Number)):
                return {
                    "piece": {
                        "text_output": self.decoder.decode(chunk) if isinstance(chunk, bytes) else str(chunk)
                    }
                }
        raise TypeError(f"generate() must yield str, bytes or dict, got {type(chunk).__name__}")

    def check_complete(self) -> None:
        with converting_result():
            self.decoder.decode(b"", final=True)
