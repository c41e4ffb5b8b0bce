"""Triton's backends for ONNX Runtime and PyTorch."""

from __future__ import annotations

import re
from typing import Any

import numpy as np

from ... import results
from ..library import input_errors
from ..onnx import OnnxModel
from ..pytorch import ScriptedModel, to_tensor
from .models import Call, Config, Model, Tensors, data_type_for, datatype_in

DEFAULT_MAX_BATCH_SIZE = 4  # Triton's default for a model whose configuration it completes.


class TensorModel(Model):
    """It joins the rows of requests, for as long as its outputs follow the shapes of its inputs."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.forms: dict[Any, Any] | None = {}  # The shapes of the output rows for those of the input rows.

    def compute(self, inputs: Tensors) -> Tensors:
        raise NotImplementedError

    def has_usual_form(self, inputs: Tensors, outputs: Tensors) -> bool:
        """Once this is false, the model runs each request alone."""

        def form_of(tensors: Tensors) -> Any:
            return tuple((name, np.shape(array)[1:]) for name, array in tensors.items())

        rows = len(next(iter(inputs.values())))
        has_rows = all(np.shape(array)[:1] == (rows,) for array in outputs.values())
        if self.forms is not None and (
            not has_rows or self.forms.setdefault(form_of(inputs), form_of(outputs)) != form_of(outputs)
        ):
            self.forms = None
        return self.forms is not None

    def run(self, calls: list[Call]) -> list[Tensors]:
        first = calls[0].inputs
        shapes = [{name: array.shape[1:] for name, array in call.inputs.items()} for call in calls]
        if (
            len(calls) > 1
            and first
            and self.forms is not None
            and all(shape == shapes[0] for shape in shapes)
        ):
            joined = {name: np.concatenate([call.inputs[name] for call in calls]) for name in first}
            if self.has_usual_form(joined, outputs := self.compute(joined)):
                ends = np.cumsum([len(call.inputs[next(iter(first))]) for call in calls])
                return [
                    {name: array[begin:end] for name, array in outputs.items()}
                    for begin, end in zip([0, *ends], ends)
                ]
        responses = [self.compute(call.inputs) for call in calls]
        for call, response in zip(calls, responses):
            if self.has_dynamic_batching() and call.inputs:
                self.has_usual_form(call.inputs, response)
        return responses


class Onnx(TensorModel):
    def load(self) -> None:
        self.model = OnnxModel(self.file / "model.onnx" if self.file.is_dir() else self.file)
        declared = {"input": self.model.INPUTS, "output": self.model.OUTPUTS}
        has_rows = all(shape[:1] == [-1] for ports in declared.values() for _, shape in ports.values())
        if has_rows and not (self.config["input"] or self.config["output"] or self.config["max_batch_size"]):
            self.config["max_batch_size"] = DEFAULT_MAX_BATCH_SIZE
        skipped = 1 if self.config["max_batch_size"] > 0 else 0
        for kind, ports in declared.items():
            configured = {port.get("name"): port for port in self.config[kind]}
            if unknown := [
                str(name) for name in configured if name not in ports and name not in self.model.optional
            ]:
                self.refuse(
                    f"config.pbtxt has the {kind} {', '.join(unknown)}, but {self.file.name} has {', '.join(ports)}"
                )
            for name, (datatype, shape) in ports.items():
                if name not in configured and (kind == "input" or not configured):
                    self.config[kind].append({"name": name})
                for port in (port for port in self.config[kind] if port.get("name") == name):
                    port.update({"data_type": data_type_for(datatype), "dims": shape[skipped:], **port})
                    self.check_port(port, datatype, shape)
        self.complete_ports()

    def check_port(self, port: Config, datatype: str, shape: list[int]) -> None:
        """ONNX Runtime reports an unknown rank as an empty shape."""
        configured = self.inner_shape_of(port)
        has_shape = not shape or (
            len(shape) == len(configured) and all(-1 in (a, b) or a == b for a, b in zip(shape, configured))
        )
        if datatype_in(port) != datatype or not has_shape:
            self.refuse(
                f"{port['name']} is {datatype_in(port)} {configured} in config.pbtxt, but {datatype} {shape} in {self.file.name}"
            )

    def compute(self, inputs: Tensors) -> Tensors:
        outputs = self.model.predict(None, inputs)
        return {
            port["name"]: results.cast("", outputs[port["name"]], datatype_in(port).replace("BF16", "FP32"))
            for port in self.config["output"]
        }


def positions_of(ports: list[Config]) -> dict[str, int]:
    """Names such as INPUT__0 give the position. Otherwise, the order of config.pbtxt does."""
    matches = [re.fullmatch(r".*__(\d+)", port["name"]) for port in ports]
    return {
        port["name"]: int(match[1]) if match and all(matches) else index
        for index, (port, match) in enumerate(zip(ports, matches))
    }


class TorchScript(TensorModel):
    def load(self) -> None:
        self.model = ScriptedModel(self.file)
        if not self.config["input"] or not self.config["output"]:
            self.refuse("config.pbtxt must list the inputs and outputs of a TorchScript model")
        self.complete_ports()
        arguments = self.model.module.forward.schema.arguments[1:]
        self.takes_dictionary = len(arguments) == 1 and str(arguments[0].type).startswith("Dict")
        self.takes_names = {port["name"] for port in self.config["input"]} <= {
            argument.name for argument in arguments
        }

    def compute(self, inputs: Tensors) -> Tensors:
        torch = self.model.torch
        tensors = {name: to_tensor(torch, name, array, self.model.device) for name, array in inputs.items()}
        with torch.inference_mode(), input_errors():
            if self.takes_dictionary or self.takes_names:
                result = self.model.module(tensors) if self.takes_dictionary else self.model.module(**tensors)
            else:
                result = self.model.module(
                    *(
                        tensors[name]
                        for name in sorted(tensors, key=positions_of(self.config["input"]).__getitem__)
                    )
                )
        values = result if isinstance(result, (tuple, list, dict)) else (result,)
        outputs = {}
        for port, (name, position) in zip(self.config["output"], positions_of(self.config["output"]).items()):
            outputs[name] = results.cast(
                name,
                results.to_array(values[name] if isinstance(values, dict) else values[position]),
                datatype_in(port),
            )
        return outputs
