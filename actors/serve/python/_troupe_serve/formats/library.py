"""The shared code of the loaders for the libraries' model files."""

from __future__ import annotations

import contextlib
import fnmatch
import os
import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from ..tensors import MISSING_TEXT, Array, datatype_of

Ports = dict[str, tuple[str, list[int]]]

# The libraries raise the same exceptions for invalid inputs as for other errors, so only the message tells them apart.
# tools/backends/backend.h has a subset of this list for the native backends.
INPUT_ERROR = re.compile(
    "shape|imension|size of tensor|size mismatch|input of size|expected input|dtype|scalar type|input type|broadcast"
    "|out of range|out of bounds|invalid_argument|guard failed|runtime assertion failed",
    re.IGNORECASE,
)


class LibraryModel:
    """Its INPUTS and OUTPUTS are informational: the library decides which inputs are valid."""

    INPUTS: Ports = {}
    OUTPUTS: Ports = {}

    def describe(self) -> dict[str, Any]:
        """Returns a ModelDescription (scheduler/repository.h)."""
        return {}


class Request(NamedTuple):
    inputs: dict[str, Array]
    parameters: dict[str, Any]


class BatchModel(LibraryModel):
    """Takes the requests of a batch one by one, and gives each the response that it gets alone."""

    def predict_batch(self, requests: list[Request]) -> Sequence[dict[str, Any] | Exception]:
        """It may return the failure of a single request. If it raises an exception, the gateway sends each request alone."""
        raise NotImplementedError

    def predict(self, _: Any, inputs: dict[str, Array], parameters: dict[str, Any]) -> dict[str, Any]:
        return succeeded(self.predict_batch([Request(inputs, parameters)])[0])


def succeeded(response: dict[str, Any] | Exception) -> dict[str, Any]:
    if isinstance(response, Exception):
        raise response
    return response


def model_parameters(parameters: dict[str, Any]) -> dict[str, Any]:
    """Drops the parameters that the clients of Triton and MLServer add for their protocol."""
    prefixes = ("triton_",) if parameters.get("sequence_id") else ("triton_", "sequence_")
    return {
        key: value
        for key, value in parameters.items()
        if key not in ("content_type", "headers") and not key.startswith(prefixes)
    }


def is_ignored(name: str) -> bool:
    """Returns whether the key `ignore` of the deployment file matches the name."""
    return any(
        fnmatch.fnmatchcase(name, pattern)
        for pattern in os.environ.get("TROUPE_MODEL_IGNORE", "").splitlines()
    )


@contextlib.contextmanager
def input_errors() -> Iterator[None]:
    """Turns the library's complaints about the inputs into ValueError, which the client receives as status 400."""
    try:
        yield
    except Exception as error:
        if isinstance(error, ValueError) or not INPUT_ERROR.search(str(error)):
            raise
        raise ValueError(str(error).strip()) from error


def check_names(inputs: Collection[str], required: Collection[str], optional: Collection[str] = ()) -> None:
    if not set(required) <= set(inputs) <= {*required, *optional}:
        more = f" (optional: {', '.join(optional)})" if optional else ""
        raise ValueError(
            f"the model takes the inputs {', '.join(required) or 'none'}{more}, got {', '.join(inputs) or 'none'}"
        )


def widen(array: Array, datatype: str) -> Array:
    """FP32 is accepted for FP64, as the gateway does for a model.py."""
    return array.astype("float64") if datatype == "FP64" and array.dtype == "float32" else array


def decode(name: str, array: Array, *, missing: Any = ValueError) -> Array:
    """Returns the elements of a BYTES input as strings. Missing elements become `missing`, if it is given."""
    if array.dtype.kind != "O":
        raise ValueError(f"input {name} must have the datatype BYTES, got {datatype_of(array)}")
    texts = np.empty(array.size, object)
    for index, text in enumerate(array.ravel().tolist()):
        if text == MISSING_TEXT and missing is ValueError:
            raise ValueError(f"input {name} must contain strings, got null at index {index}")
        try:
            texts[index] = missing if text == MISSING_TEXT else text.decode()
        except UnicodeDecodeError as error:
            raise ValueError(
                f"input {name} must contain UTF-8 text, but element {index} does not: {error}"
            ) from error
    return texts.reshape(array.shape)


def read_texts(inputs: dict[str, Array], name: str) -> list[str]:
    array = inputs[name]
    if array.ndim == 0 or array.shape[1:] not in ((), (1,)) or array.size == 0:
        raise ValueError(
            f"input {name} must have the shape [N] or [N,1] with N >= 1, got {list(array.shape)}"
        )
    return list(decode(name, array).ravel())
