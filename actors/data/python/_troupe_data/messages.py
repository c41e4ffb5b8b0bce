"""Requests, replies and errors, and the encoding of records as JSON Lines."""

import base64
import contextlib
import datetime
import decimal
import importlib
import json
import sys
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

Request = dict[str, Any]
Record = dict[str, Any]
Reply = tuple[dict[str, Any], bytes]
Operation = Callable[[Request, bytes], Reply]
Parts = Iterator[Any]  # The buffers of a request, which arrive as they are consumed.
PartsReply = tuple[dict[str, Any], list[Any]]

BYTES_KEY = "$bytes"


class InputError(Exception):
    """An error whose message needs no traceback."""


class MissingPackageError(Exception):
    pass


def require(module: str, purpose: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError as error:
        package = module.partition(".")[0]
        raise MissingPackageError(
            f"{purpose} requires the Python package {package}, which {sys.executable} cannot import ({error}); "
            f"run `pip install {package}`, or select another interpreter with TROUPE_PYTHON"
        ) from error


class Package:
    """A package that is imported at its first use, because many pipelines do without it."""

    def __init__(self, name: str, purpose: str) -> None:
        self._name, self._purpose = name, purpose

    def __getattr__(self, name: str) -> Any:
        value = getattr(require(self._name, self._purpose), name)
        setattr(self, name, value)
        return value


def printable(text: str) -> str:
    return text.encode("utf-8", "backslashreplace").decode()


def describe_error(error: BaseException) -> str:
    """Returns a short message for one record."""
    return printable(str(error) if isinstance(error, InputError) else f"{type(error).__name__}: {error}")[
        :500
    ]


def _to_json_value(value: Any) -> Any:
    if isinstance(value, bytes | bytearray | memoryview):
        return {BYTES_KEY: base64.b64encode(value).decode()}
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, decimal.Decimal | uuid.UUID):
        return str(value)
    if isinstance(value, Mapping):
        return dict(value)
    if hasattr(value, "tolist"):  # NumPy and PyTorch
        return value.tolist()
    raise InputError(
        f"a record cannot hold a value of type {type(value).__name__}; return JSON values, bytes or arrays"
    )


def _from_json_object(value: Record) -> Any:
    if len(value) == 1 and isinstance(value.get(BYTES_KEY), str):
        with contextlib.suppress(ValueError):
            decoded = base64.b64decode(value[BYTES_KEY])
            if base64.b64encode(decoded).decode() == value[BYTES_KEY]:
                return decoded
    return value


_encode = json.JSONEncoder(
    ensure_ascii=False, check_circular=False, separators=(",", ":"), default=_to_json_value
).encode
decode_json = json.JSONDecoder(object_hook=_from_json_object).decode


def encode_json(value: Any) -> str:
    return printable(_encode(value))


def dump_records(records: Iterable[Any]) -> bytes:
    # The error handler writes an unpaired surrogate as a JSON escape.
    return "".join([_encode(record) + "\n" for record in records]).encode("utf-8", "backslashreplace")


def parse_lines(lines: Iterable[bytes]) -> list[Record]:
    text = b"[" + b",".join(lines) + b"]"
    records: list[Record] = (
        decode_json(text.decode()) if BYTES_KEY.encode() in text else json.loads(text.decode())
    )
    return records


def load_records(lines: bytes) -> list[Record]:
    return parse_lines(lines.splitlines())
