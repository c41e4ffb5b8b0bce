"""ONNX files, run by ONNX Runtime."""

from __future__ import annotations

import ctypes
import json
import os
import pathlib
import re
from typing import Any

import numpy as np

from .. import results
from ..environment import require
from ..tensors import DATATYPES, Array, BFloat16, datatype_of
from .library import LibraryModel, check_names, decode, input_errors, widen

ELEMENT_TYPES = {**DATATYPES, "float": "FP32", "double": "FP64", "string": "BYTES", "bfloat16": "BF16"}
BFLOAT16 = 16  # TensorProto.BFLOAT16


def element_type(value: Any) -> str | None:
    """Returns None for a sequence or a map, which is transferred as JSON."""
    match = re.fullmatch(r"(?:optional\()?tensor\((\w+)\)\)?", value.type)
    return None if match is None else ELEMENT_TYPES.get(match[1], match[1].upper())


def port(value: Any) -> tuple[str, list[int]]:
    datatype = element_type(value)
    if datatype is None:
        return "BYTES", [-1] if value.type.startswith("seq") else []
    return datatype, [size if isinstance(size, int) else -1 for size in value.shape]


class OnnxModel(LibraryModel):
    def __init__(self, file: pathlib.Path) -> None:
        self.runtime = require("onnxruntime")
        options = self.runtime.SessionOptions()
        # ONNX Runtime does not read this variable itself.
        threads = os.environ.get("OMP_NUM_THREADS", "")
        options.intra_op_num_threads = int(threads) if threads.isdigit() else 0
        providers = ["CUDAExecutionProvider", "CPUExecutionProvider"]
        available = [name for name in providers if name in self.runtime.get_available_providers()]
        self.session = self.runtime.InferenceSession(str(file), options, available)
        inputs, self.outputs = self.session.get_inputs(), self.session.get_outputs()
        self.inputs = {value.name: value for value in (*inputs, *self.session.get_overridable_initializers())}
        self.required = [value.name for value in inputs if not value.type.startswith("optional")]
        self.optional = [name for name in self.inputs if name not in self.required]
        self.INPUTS = {value.name: port(value) for value in inputs}
        self.OUTPUTS = {value.name: port(value) for value in self.outputs}

    def to_library(self, name: str, array: Array) -> Any:
        onnx_type, datatype = self.inputs[name].type, element_type(self.inputs[name])
        if datatype is None:
            documents = [json.loads(text) for text in decode(name, array).ravel()]
            return self.from_documents(name, onnx_type, documents)
        if datatype == "BF16" and array.dtype == "float32":
            bits = results.cast(name, array, "BF16").bits
            return self.runtime.OrtValue.ortvalue_from_numpy_with_onnx_type(bits, BFLOAT16)
        array = widen(array, datatype)
        if datatype_of(array) != datatype:
            raise ValueError(f"input '{name}' has the datatype {datatype_of(array)}, expected {datatype}")
        return decode(name, array) if datatype == "BYTES" else array

    @staticmethod
    def from_documents(name: str, onnx_type: str, documents: list[Any]) -> Any:
        if match := re.fullmatch(r"seq\(tensor\((\w+)\)\)", onnx_type):
            return [results.cast(name, results.to_array(item), ELEMENT_TYPES[match[1]]) for item in documents]
        if not all(isinstance(item, dict) for item in documents) or (
            onnx_type.startswith("map") and len(documents) != 1
        ):
            raise ValueError(
                f"input {name} has the type {onnx_type}, so it must contain one JSON object per map"
            )
        to_key: Any = int if "map(int64" in onnx_type else str
        maps = [{to_key(key): value for key, value in item.items()} for item in documents]
        return maps[0] if onnx_type.startswith("map") else maps

    def run(self, feed: dict[str, Any]) -> list[Any]:
        if all(element_type(output) != "BF16" for output in self.outputs):
            return list(self.session.run(None, feed))
        # run() cannot return a type that NumPy lacks.
        wrap = self.runtime.OrtValue.ortvalue_from_numpy
        wrapped = {
            name: wrap(value) if isinstance(value, np.ndarray) else value for name, value in feed.items()
        }
        values = []
        for output, value in zip(self.outputs, self.session.run_with_ort_values(None, wrapped)):
            if element_type(output) == "BF16":
                data = ctypes.string_at(value.data_ptr(), value.tensor_size_in_bytes())
                values.append(BFloat16(np.frombuffer(data, "int16").reshape(value.shape())))
            else:
                values.append(value.numpy())
        return values

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        check_names(inputs, self.required, self.optional)
        feed = {name: self.to_library(name, array) for name, array in inputs.items()}
        with input_errors():
            values = self.run(feed)
        return {
            output.name: value if element_type(output) and value is not None else results.json_elements(value)
            for output, value in zip(self.outputs, values)
        }
