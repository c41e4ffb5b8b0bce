"""Converts the result of a model to named tensors. A value is either converted completely or raises an exception."""

from __future__ import annotations

import dataclasses
import json
import numbers
import warnings
from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np

from .tensors import DTYPES, Array, BFloat16


def plain_value(value: Any) -> Any:
    """Returns a value that the json module can encode."""
    if isinstance(value, bytes):
        return value.decode()
    if isinstance(value, Mapping):
        return {plain_value(key): plain_value(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain_value(item) for item in value]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return plain_value(members_of(value))
    if hasattr(value, "isoformat"):
        return value.isoformat()
    if hasattr(value, "tolist"):
        return plain_value(value.tolist())
    if isinstance(value, float) and not np.isfinite(value):
        return None if np.isnan(value) else json.dumps(value)
    return value


def to_json(value: Any) -> str:
    """Arrays become lists, NaN becomes null, and an infinity becomes "Infinity" or "-Infinity"."""
    return json.dumps(plain_value(value))


def members_of(value: Any) -> dict[str, Any] | None:
    """Returns the named parts of a mapping, a data frame, a named tuple or a data class."""
    if isinstance(value, Mapping) or (hasattr(value, "columns") and hasattr(value, "items")):
        pairs = [(key.decode() if isinstance(key, bytes) else str(key), item) for key, item in value.items()]
        if len(dict(pairs)) < len(pairs):
            raise TypeError(
                f"the result has several parts with the same name: {', '.join(name for name, _ in pairs)}"
            )
        return dict(pairs)
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return dict(zip(value._fields, value))
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return None


def positional_name(index: int) -> str:
    return f"output_{index}" if index else "output"


def from_numbers(items: Any) -> Array:
    """NumPy would round a mix of small and very large integers to floats."""
    array = np.asarray(items)
    if array.dtype.kind == "f" and array.size and np.abs(array).max() >= 2**63:
        exact = np.asarray(items, object)
        if all(isinstance(item, numbers.Integral) for item in exact.ravel()):
            return exact.astype("uint64") if array.min() >= 0 else exact
    return array


def from_objects(array: Array) -> Array:
    """Strings stay strings and numbers stay numbers. Anything else becomes one JSON document per element.

    None is NaN among numbers, and the text "null" among strings."""
    items = array.ravel().tolist()
    present = [item for item in items if item is not None]
    if present and all(isinstance(item, (numbers.Real, np.bool_)) for item in present):
        numeric = from_numbers([np.nan if item is None else item for item in items]).reshape(array.shape)
        if numeric.dtype.kind != "O":
            return numeric
    is_flat = all(isinstance(item, (str, bytes, numbers.Real, np.bool_)) for item in present)
    texts = np.empty(len(items), object)
    texts[:] = [item if is_flat and isinstance(item, (str, bytes)) else to_json(item) for item in items]
    return texts.reshape(array.shape)


def json_elements(value: Any) -> Array:
    """Returns one JSON document for each element of a sequence, or a single one for any other value."""
    if isinstance(value, (list, tuple)):
        return np.array([to_json(item) for item in value], object)
    return np.array(to_json(value), object)


def from_sequence(value: Any) -> Array:
    value = [
        cast("", to_array(item), "FP32" if "bfloat" in str(item.dtype) else "")
        if hasattr(item, "detach")
        else item
        for item in value
    ]
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("error")  # NumPy before 1.24 only warns about rows of different lengths.
            array = from_numbers(value)
    except (ValueError, Warning):
        return json_elements(value)
    # NumPy's own strings would drop trailing zero bytes.
    return from_objects(np.asarray(value, object)) if array.dtype.kind in "OSU" else array


def to_array(value: Any) -> Array:
    if isinstance(value, BFloat16):
        return value
    if hasattr(value, "detach"):  # PyTorch
        tensor = value.detach().cpu()
        if str(tensor.dtype) == "torch.bfloat16":
            return BFloat16((tensor.float().numpy().view("int32") >> 16).astype("int16"))
        return tensor.numpy()
    if isinstance(value, (list, tuple)):
        return from_sequence(value)
    if isinstance(value, (str, bytes)):
        return np.array(value, object)
    if isinstance(value, Mapping):
        return json_elements(value)
    if isinstance(value, np.ma.MaskedArray) and value.mask.any():
        masked: Array = value
        return (
            masked.filled(np.nan)
            if masked.dtype.kind == "f"
            else from_objects(np.array(masked.tolist(), object))
        )
    array = np.asarray(value.toarray() if hasattr(value, "toarray") else value)  # SciPy's sparse matrices
    if array.dtype.name == "bfloat16":  # ml_dtypes
        return BFloat16(array.view("int16"))
    if array.dtype.kind == "M":
        return np.asarray(np.datetime_as_string(array))
    return from_objects(array.astype(object)) if array.dtype.kind in "OT" else array


def cast(name: str, array: Array, datatype: str) -> Array:
    """Converts numbers to the declared datatype, if they are of its kind: Python's floats are all FP64."""
    if isinstance(array, BFloat16):
        return (
            array
            if datatype not in DTYPES
            else cast(name, (array.bits.astype("int32") << 16).view("float32"), datatype)
        )
    if datatype == "BF16" and array.dtype.kind == "f":
        bits = array.astype("float32").view("uint32")
        rounded = np.where(np.isnan(array), 0x7FC00000, bits + np.uint32(0x7FFF) + ((bits >> 16) & 1))
        return BFloat16((rounded >> 16).astype("uint16").view("int16"))
    if datatype == "BYTES" and array.size == 0:
        return array.astype(object)
    if datatype not in DTYPES:
        return array
    if "INT" in datatype and array.dtype.kind in "iu":
        converted = array.astype(DTYPES[datatype], copy=False)
        if converted is not array and (converted != array).any():
            raise OverflowError(f"output {name} has values that are out of range for {datatype}")
        return converted
    if array.size == 0 or np.can_cast(array.dtype, DTYPES[datatype], "same_kind"):
        return array.astype(DTYPES[datatype], copy=False)
    return array


def leaves(
    name: str, value: Any, declared: Mapping[str, Any], split_sequences: bool
) -> Iterator[tuple[str, Any]]:
    """Nested parts get dotted names, such as `boxes.scores` and `output_1.0`."""
    members = None if name in declared else members_of(value)
    if members is None and split_sequences and isinstance(value, (list, tuple)):
        members = {str(index): item for index, item in enumerate(value)}
    if not members:
        yield name, value
        return
    for key, item in members.items():
        yield from leaves(f"{name}.{key}", item, declared, split_sequences)


def flatten(result: Any, declared: Mapping[str, Any], *, split_sequences: bool = False) -> dict[str, Any]:
    """Names the parts of a result. With `split_sequences`, each element of a list or tuple is a part of its own."""
    members = members_of(result)
    if members is None or (
        declared and not isinstance(result, Mapping) and not set(declared) <= set(members)
    ):
        is_several = isinstance(result, tuple) or (split_sequences and isinstance(result, list))
        names = list(declared)
        parts = result if is_several else (result,)
        members = {names[i] if i < len(names) else positional_name(i): part for i, part in enumerate(parts)}
        if len(members) < len(parts):
            raise TypeError(f"predict() returned {len(parts)} values, but OUTPUTS names {len(names)}")
    outputs: dict[str, Any] = {}
    for key, member in members.items():
        for name, value in leaves(key, member, declared, split_sequences):
            if name in outputs:
                raise TypeError(f"the result has several parts with the name {name}")
            outputs[name] = value
    return outputs


def to_outputs(result: Any, declared: Mapping[str, Any]) -> dict[str, Array]:
    outputs = {}
    for name, value in flatten(result, declared).items():
        if value is None and "." not in name:
            raise TypeError(f"predict() returned None for output {name}; is a return statement missing?")
        outputs[name] = cast(name, to_array(value), declared.get(name, ("",))[0])
    return outputs
