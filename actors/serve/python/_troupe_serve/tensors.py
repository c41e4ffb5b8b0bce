"""Tensors in the memory that a replica shares with its gateway."""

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
MISSING_TEXT = b"\xff"  # A null in the JSON data of a BYTES input (kMissingText in protocol/values.h).
SEPARATOR = ".end"  # It follows each request of a batch, and each response (kSeparatorName).


class BFloat16:
    """An output of a type that NumPy lacks."""

    def __init__(self, bits: Array) -> None:
        self.bits = bits  # int16


def datatype_of(array: Array) -> str:
    return "BYTES" if array.dtype.kind in "OSU" else DATATYPES.get(array.dtype.name, str(array.dtype))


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
        """Returns a copy, because the next request overwrites the memory. BF16 becomes float32, which is lossless."""
        count, offset = math.prod(tensor["shape"]), tensor["at"]
        if tensor["datatype"] == "BYTES":
            flat = np.empty(count, object)
            for i in range(count):
                (size,) = struct.unpack_from("<I", self.map, offset)
                flat[i] = self.map[offset + 4 : offset + 4 + size]
                offset += 4 + size
        elif tensor["datatype"] == "BF16":
            flat = (np.frombuffer(self.map, "uint16", count, offset).astype("uint32") << 16).view("float32")
        else:
            flat = np.frombuffer(self.map, DTYPES[tensor["datatype"]], count, offset).copy()
        return flat.reshape(tensor["shape"])

    def write(self, outputs: Iterable[tuple[str, Array]], offset: int) -> list[dict[str, Any]]:
        tensors = []
        for name, output in outputs:
            array = output.bits if isinstance(output, BFloat16) else output
            datatype = "BF16" if isinstance(output, BFloat16) else datatype_of(array)
            if datatype == "BYTES":
                texts = [text if isinstance(text, bytes) else text.encode() for text in array.ravel().tolist()]
                data: Any = b"".join(struct.pack("<I", len(text)) + text for text in texts)
            elif array.dtype.name in DATATYPES:
                data = np.ascontiguousarray(array, array.dtype.name).reshape(-1).view("uint8").data
            else:
                raise TypeError(f"output {name} has the unsupported dtype {array.dtype}")
            self.reserve(offset + len(data))
            self.map[offset : offset + len(data)] = data
            tensors.append({"name": name, "datatype": datatype, "shape": list(array.shape), "at": offset, "size": len(data)})
            offset += -(-len(data) // ALIGNMENT) * ALIGNMENT
        return tensors
