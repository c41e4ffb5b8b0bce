"""Tensors in the memory that a replica shares with its gateway, and in the frames of its link."""

from __future__ import annotations

import math
import mmap
import os
import struct
from collections.abc import Iterable
from typing import Any

import numpy as np

Array = Any  # A NumPy array. BYTES tensors are arrays of objects.

DTYPES = {
    "BOOL": "bool", "UINT8": "uint8", "UINT16": "uint16", "UINT32": "uint32", "UINT64": "uint64", "INT8": "int8",
    "INT16": "int16", "INT32": "int32", "INT64": "int64", "FP16": "float16", "FP32": "float32", "FP64": "float64",
}  # fmt: skip
DATATYPES = {dtype: datatype for datatype, dtype in DTYPES.items()}
ALIGNMENT = 64
PACKED_SIZES = struct.Struct("<IQ")
MISSING_TEXT = b"\xff"  # A null in the JSON data of a BYTES input (kMissingText in protocol/values.h).
SEPARATOR = ".end"  # It follows each request of a batch, and each response (kSeparatorName).


class BFloat16:
    """An output of a type that NumPy lacks."""

    def __init__(self, bits: Array) -> None:
        self.bits = bits  # int16


def datatype_of(array: Array) -> str:
    return "BYTES" if array.dtype.kind in "OSU" else DATATYPES.get(array.dtype.name, str(array.dtype))


def read_array(buffer: Any, offset: int, datatype: str, shape: list[int]) -> Array:
    """Returns a copy. BF16 becomes float32, which is lossless."""
    count = math.prod(shape)
    if datatype == "BYTES":
        flat = np.empty(count, object)
        for i in range(count):
            (size,) = struct.unpack_from("<I", buffer, offset)
            flat[i] = buffer[offset + 4 : offset + 4 + size]
            offset += 4 + size
    elif datatype == "BF16":
        flat = (np.frombuffer(buffer, "uint16", count, offset).astype("uint32") << 16).view("float32")
    else:
        flat = np.frombuffer(buffer, DTYPES[datatype], count, offset).copy()
    return flat.reshape(shape)


def to_data(name: str, output: Array) -> tuple[str, list[int], Any]:
    """Returns the datatype, the shape and the bytes."""
    array = output.bits if isinstance(output, BFloat16) else output
    datatype = "BF16" if isinstance(output, BFloat16) else datatype_of(array)
    if datatype == "BYTES":
        texts = [text if isinstance(text, bytes) else text.encode() for text in array.ravel().tolist()]
        return datatype, list(array.shape), b"".join(struct.pack("<I", len(text)) + text for text in texts)
    if array.dtype.name not in DATATYPES:
        raise TypeError(f"output {name} has the unsupported dtype {array.dtype}")
    return (
        datatype,
        list(array.shape),
        np.ascontiguousarray(array, array.dtype.name).reshape(-1).view("uint8").data,
    )


def pack(arrays: Iterable[tuple[str, Array]]) -> bytes:
    """Returns the tensors as the body of a frame (protocol/packed_values.h)."""
    parts: list[Any] = []
    for name, array in arrays:
        datatype, shape, data = to_data(name, array)
        label = f"{datatype} {','.join(map(str, shape))} {name}".encode()
        parts += (PACKED_SIZES.pack(len(label), len(data)), label, data)
    return b"".join(parts)


def unpack(packed: bytes) -> dict[str, Array]:
    arrays, offset = {}, 0
    while offset < len(packed):
        label_size, data_size = PACKED_SIZES.unpack_from(packed, offset)
        data = offset + PACKED_SIZES.size + label_size
        datatype, sizes, name = packed[data - label_size : data].decode().split(" ", 2)
        arrays[name] = read_array(packed, data, datatype, [int(size) for size in sizes.split(",") if size])
        offset = data + data_size
    return arrays


class SharedMemory:
    """The file grows on demand, and either process may grow it."""

    def __init__(self, path: str) -> None:
        self.file = os.open(path, os.O_RDWR)
        self.map = mmap.mmap(self.file, 0)

    def reserve(self, size: int) -> None:
        if len(self.map) >= size:
            return
        if os.fstat(self.file).st_size < size:
            os.posix_fallocate(self.file, 0, 2 * size)
        self.map = mmap.mmap(self.file, 0)

    def read(self, tensor: dict[str, Any]) -> Array:
        """Returns a copy, because the next request overwrites the memory."""
        return read_array(self.map, tensor["at"], tensor["datatype"], tensor["shape"])

    def write(self, outputs: Iterable[tuple[str, Array]], offset: int) -> list[dict[str, Any]]:
        tensors = []
        for name, output in outputs:
            datatype, shape, data = to_data(name, output)
            self.reserve(offset + len(data))
            self.map[offset : offset + len(data)] = data
            tensors.append(
                {"name": name, "datatype": datatype, "shape": shape, "at": offset, "size": len(data)}
            )
            offset += -(-len(data) // ALIGNMENT) * ALIGNMENT
        return tensors
