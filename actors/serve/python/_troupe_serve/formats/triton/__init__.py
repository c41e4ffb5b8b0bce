"""A Triton model repository. All of its models run in this process, so they are updated and rolled back together."""

from __future__ import annotations

import itertools
import json
import pathlib
import sys
from typing import Any

import numpy as np

from ... import results
from ...tensors import DTYPES, Array
from ..library import BatchModel, Request, succeeded
from . import backend_utils
from .backends import Ensemble, Onnx, TorchScript
from .models import Call, Config, Model, Response, Tensors, as_bytes, datatype_in
from .python_backend import Python

__all__ = ["Repository"]

BACKENDS: dict[str, type[Model]] = {"onnxruntime": Onnx, "pytorch": TorchScript, "python": Python, "": Ensemble}


def to_tensor(model: Model, port: Config, value: Any) -> Array:
    """A list fills the last dimension."""
    datatype, shape = datatype_in(port), model.shape_of(port)
    try:
        array = as_bytes(np.array(value, object)) if datatype == "BYTES" else np.array(value, DTYPES.get(datatype, "float32"))
    except (TypeError, OverflowError) as error:
        raise ValueError(f"{port['name']} must have the datatype {datatype}: {error}") from error
    return array.reshape([1] * (len(shape) - array.ndim) + list(array.shape))


class Repository(BatchModel):
    def __init__(self, _: pathlib.Path) -> None:
        """The gateway has read the config.pbtxt files (registry/triton.h)."""
        top = pathlib.Path.cwd()
        self.plan = json.loads((top / ".troupe" / "triton.json").read_text(encoding="utf-8"))
        sys.modules["triton_python_backend_utils"] = backend_utils
        backend_utils.InferenceRequest.run = self.run_nested
        self.models: dict[str, dict[int, Model]] = {}
        for entry in self.plan["models"]:
            config = entry["config"]
            self.models[config["name"]] = {
                version: BACKENDS[config["backend"]](config, top / entry["directory"], version, self.find) for version in entry["versions"]
            }
        # The initialization of a Python model may already call other models.
        all_models = [model for versions in self.models.values() for model in versions.values()]
        for model in sorted(all_models, key=lambda model: list(BACKENDS).index(model.config["backend"])):
            model.load()

    def find(self, name: str, version: int) -> Model:
        """A version below 1 selects the latest one."""
        versions = self.models.get(name, {})
        if not versions or (version > 0 and version not in versions):
            raise ValueError(f"the repository has no model '{name}'{f' with the version {version}' if version > 0 else ''}")
        return versions[version if version > 0 else max(versions)]

    def run_nested(self, name: str, version: int, call: Call) -> Tensors:
        return succeeded(self.find(name, version).infer([call])[0])

    def describe(self) -> dict[str, Any]:
        models = [{**versions[max(versions)].describe(), "versions": sorted(versions)} for versions in self.models.values()]
        skipped = ", ".join(self.plan["skipped"])
        warning = f"these fields of config.pbtxt do not change results and are not applied: {skipped}" if skipped else ""
        return {"models": models, "main": self.plan["main"], "warning": warning}

    def generate(self, _: Any, request: dict[str, Any]) -> dict[str, Any]:
        """Triton's route for JSON: the fields and parameters that name inputs are their values."""
        model, body = self.find(request.get(".model", self.plan["main"]), request.get(".version", 0)), request.get(".parameters", request)
        fields = {**(body.get("parameters") or {}), **{key: value for key, value in body.items() if key not in ("parameters", "id")}}
        inputs = {port["name"]: to_tensor(model, port, fields.pop(port["name"])) for port in model.config["input"] if port["name"] in fields}
        outputs = succeeded(model.infer([Call(inputs, [], fields, str(body.get("id", "")))])[0])
        values = {name: results.cast(name, array, "FP32") if hasattr(array, "bits") else array for name, array in outputs.items()}
        return {name: array.item() if array.size == 1 else array.ravel() for name, array in values.items()}

    def predict_batch(self, requests: list[Request]) -> list[Response]:
        """A request without an address, such as one of `warmup`, is for the main model."""

        def model_of(request: Request) -> Model:
            return self.find(request.parameters.get(".model", self.plan["main"]), request.parameters.get(".version", 0))

        def call_of(request: Request) -> Call:
            address = request.parameters if ".model" in request.parameters else {".parameters": request.parameters}
            return Call(request.inputs, address.get(".outputs", []), address[".parameters"], address.get(".id", ""))

        return [response for model, some in itertools.groupby(requests, model_of) for response in model.infer(list(map(call_of, some)))]
