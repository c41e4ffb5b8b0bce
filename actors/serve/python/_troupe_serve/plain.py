"""The requests and the results of handle() (protocol/plain.h)."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import Any

from . import results


def to_bytes(text: Any) -> bytes:
    return text if isinstance(text, bytes) else str(text).encode()


def to_request(
    method: bytes, path: bytes, query: bytes, body: bytes, fields: Sequence[bytes]
) -> dict[str, Any]:
    """`fields` are the names and the values of the headers."""
    headers: dict[str, str] = {}
    for name, value in zip(fields[::2], fields[1::2]):
        key, text = name.decode(errors="replace"), value.decode(errors="replace")
        headers[key] = f"{headers[key]}{'; ' if key == 'cookie' else ', '}{text}" if key in headers else text
    texts = {"method": method, "path": path or b"/", "query": query}
    return {
        **{key: text.decode(errors="replace") for key, text in texts.items()},
        "type": headers.get("content-type", ""),
        "body": body,
        "headers": headers,
    }


def to_response(result: Any) -> tuple[Any, bytes, bytes, list[bytes]]:
    """Returns the body as bytes or as an iterator, the content type, the status, and the names and the values of the headers."""
    body, *rest = result if isinstance(result, tuple) and result else (result,)
    headers = rest.pop() if rest and isinstance(rest[-1], (Mapping, list)) else {}
    if len(rest) > 1:
        raise TypeError(
            f"handle() must return a body, with an optional status and headers, got a tuple of {len(result)} items"
        )
    content_type = b"application/octet-stream" if isinstance(body, bytes) else b"text/plain; charset=utf-8"
    if not isinstance(body, (str, bytes, Iterator, AsyncIterator)):
        body, content_type = results.to_json(body), b"application/json"
    fields = [
        to_bytes(part)
        for name, value in (headers.items() if isinstance(headers, Mapping) else headers)
        for part in (name, value)
    ]
    return (
        body.encode() if isinstance(body, str) else body,
        content_type,
        b"%d" % (int(rest[0]) if rest else 200),
        fields,
    )
