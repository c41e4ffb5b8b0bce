"""Directories with an MLmodel file, run by mlflow.pyfunc. MLflow's own scoring code answers /invocations."""

from __future__ import annotations

import json
import os
import pathlib
import sys
from typing import Any

import numpy as np

from .. import results
from ..environment import require
from ..tensors import DATATYPES, Array
from .library import LibraryModel, Ports, check_names, decode, model_parameters
from .tabular import Estimator, to_numbers

COLUMN_DATATYPES = {"boolean": "BOOL", "integer": "INT32", "long": "INT64", "float": "FP32", "double": "FP64"}
JSON = {"Content-Type": "application/json"}


def type_name(spec: Any) -> str:
    """Returns an empty string for arrays, objects and maps."""
    return str(spec.type.name) if isinstance(spec.type, require("mlflow.types").DataType) else ""


def ports_of(schema: Any) -> Ports:
    if schema.is_tensor_spec():
        return {
            spec.name or "input": (DATATYPES.get(spec.type.name, "BYTES"), list(spec.shape))
            for spec in schema.inputs
        }
    datatypes = [COLUMN_DATATYPES.get(type_name(spec), "BYTES") for spec in schema.inputs]
    if schema.has_input_names():
        return {name: (datatype, [-1]) for name, datatype in zip(schema.input_names(), datatypes)}
    return {
        "input": (
            "BYTES" if "BYTES" in datatypes else datatypes[0],
            [-1, len(datatypes)] if datatypes[1:] else [-1],
        )
    }


def to_values(name: str, array: Array) -> Array:
    return decode(name, array, missing=None) if array.dtype.kind == "O" else array


def to_column(spec: Any, name: str, array: Array) -> Any:
    """MLflow enforces the type of a column, but converts only the values of its own requests to it."""
    kind = type_name(spec)
    if kind == "binary":
        return array
    if not kind:  # Each row is an array of numbers, or a JSON document.
        return (
            [json.loads(text) for text in decode(name, array)]
            if array.dtype.kind == "O" and array.ndim == 1
            else to_values(name, array).tolist()
        )
    if array.ndim == 0 or array.shape[1:] not in ((), (1,)):
        raise ValueError(f"column {name} must have the shape [-1] or [-1,1], got {list(array.shape)}")
    values = to_values(name, array.reshape(-1))
    if kind == "datetime":
        return require("pandas").to_datetime(values)
    if kind not in COLUMN_DATATYPES:
        return values
    numbers = (
        to_numbers(name, np.where(np.equal(values, np.array(None)), "", values))
        if values.dtype.kind == "O"
        else values
    )
    converted = numbers.astype(spec.type.to_numpy())
    if converted.dtype.kind != "f" and (converted != numbers).any():
        raise ValueError(
            f"column {name} must contain values of the type {kind}, got {numbers[converted != numbers][0]}"
        )
    return converted


class MlflowModel(LibraryModel):
    def __init__(self, directory: pathlib.Path) -> None:
        os.environ.setdefault("MLFLOW_DISABLE_TELEMETRY", "true")
        self.mlflow = require("mlflow")
        self.server = require("mlflow.pyfunc.scoring_server", "mlflow")
        flavors = self.mlflow.models.Model.load(str(directory)).flavors
        if "python_function" not in flavors:
            sys.exit(
                f"MLmodel must have the flavor python_function, got {', '.join(flavors) or 'none'}; load the model in a model.py"
            )
        self.model = self.mlflow.pyfunc.load_model(str(directory))
        os.environ["_MLFLOW_IS_IN_SERVING_ENVIRONMENT"] = "true"
        self.schema = self.model.metadata.get_input_schema()
        # An estimator knows its columns without a signature, and a classifier also gives its probabilities.
        has_raw_model = ("sklearn" in flavors or "xgboost" in flavors) and hasattr(
            self.model, "get_raw_model"
        )  # Since MLflow 2.16.
        raw = self.model.get_raw_model() if has_raw_model else None
        self.estimator = Estimator(raw) if hasattr(raw, "get_params") else None
        self.INPUTS = ports_of(self.schema) if self.schema else getattr(self.estimator, "INPUTS", {})

    def read_columns(self, inputs: dict[str, Array]) -> Any:
        specs = dict(zip(self.schema.input_names(), self.schema.inputs))
        if list(inputs) != ["input"] or "input" in specs:
            optional = self.schema.optional_input_names() if self.schema.has_input_names() else []
            check_names(inputs, [name for name in self.INPUTS if name not in optional], optional)
            columns = {name: inputs[name] for name in specs if name in inputs}
        elif len(specs) == 1:
            columns = dict.fromkeys(specs, inputs["input"])
        elif inputs["input"].shape[1:] == (len(specs),):
            columns = dict(zip(specs, inputs["input"].T))
        else:
            raise ValueError(
                f"input must have the shape [-1,{len(specs)}], got {list(inputs['input'].shape)}"
            )
        return require("pandas").DataFrame(
            {name: to_column(specs[name], str(name), array) for name, array in columns.items()}
        )

    def read_inputs(self, inputs: dict[str, Array]) -> Any:
        if self.schema and not self.schema.is_tensor_spec():
            return self.read_columns(inputs)
        if self.schema:
            check_names(inputs, self.INPUTS)
            arrays = {
                name: results.cast(name, to_values(name, array), self.INPUTS[name][0])
                for name, array in inputs.items()
            }
            return arrays if self.schema.has_input_names() else arrays["input"]
        if self.estimator:
            return self.estimator.read_inputs(inputs)
        arrays = {name: to_values(name, array) for name, array in inputs.items()}
        if list(arrays) == ["input"]:
            return arrays["input"]
        return (
            require("pandas").DataFrame(arrays)
            if all(array.ndim == 1 for array in arrays.values())
            else arrays
        )

    def predict(self, _: Any, inputs: dict[str, Array], parameters: dict[str, Any]) -> Any:
        data = self.read_inputs(inputs)
        try:
            result = self.model.predict(data, params=model_parameters(parameters) or None)
        except self.mlflow.exceptions.MlflowException as error:
            if error.get_http_status_code() >= 500 and "Failed to enforce schema" not in error.message:
                raise
            raise ValueError(error.message) from error
        return (
            {"output": result, **self.estimator.probabilities(data)}
            if self.estimator and not results.members_of(result)
            else result
        )

    def handle(self, _: Any, request: dict[str, Any]) -> tuple[Any, ...]:
        method = {"/invocations": "POST", "/ping": "GET", "/health": "GET", "/version": "GET"}.get(
            request["path"]
        )
        if method is None:
            return {"error": "no such route; an MLflow model has /invocations, /ping and /version"}, 404
        if request["method"].replace("HEAD", "GET") != method:
            return (
                {"error": f"the method must be {method} for this route, got {request['method']}"},
                405,
                {"Allow": method},
            )
        if method == "GET":
            return self.mlflow.__version__ if request["path"] == "/version" else "\n", JSON
        try:
            result = self.server.invocations(request["body"], request["type"], self.model, self.schema)
        except self.mlflow.exceptions.MlflowException as error:
            return error.serialize_as_json(), error.get_http_status_code(), JSON
        return result.response, result.status, {"Content-Type": result.mimetype}
