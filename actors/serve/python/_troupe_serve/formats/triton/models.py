"""What all Triton models share: the checks of config.pbtxt, `reshape`, and the size of batches."""

from __future__ import annotations

import dataclasses
import math
import pathlib
from collections.abc import Sequence
from typing import Any, NoReturn, Union

import numpy as np

from ... import results
from ...errors import Refusal
from ...tensors import DTYPES, MISSING_TEXT, Array, BFloat16, datatype_of

Config = dict[str, Any]
Tensors = dict[str, Array]
Response = Union[Tensors, Exception]  # noqa: UP007  Models may run on Python 3.9.


@dataclasses.dataclass
class Call:
    inputs: Tensors
    outputs: list[str] = dataclasses.field(default_factory=list)  # If it is empty, all are wanted.
    parameters: dict[str, Any] = dataclasses.field(default_factory=dict)
    id: str = ""
    batch_rows: int | None = None  # For the statistics (scheduler/host_link.cpp).

    @staticmethod
    def of(inputs: Tensors, parameters: dict[str, Any]) -> Call:
        """The gateway adds the id and the outputs to the parameters of a client's request, but not to those of `warmup`."""
        address = parameters if ".parameters" in parameters else {".parameters": parameters}
        return Call(inputs, address.get(".outputs", []), address[".parameters"], address.get(".id", ""))


def datatype_in(port: Config) -> str:
    return str(port["data_type"]).removeprefix("TYPE_").replace("STRING", "BYTES")


def data_type_for(datatype: str) -> str:
    return "TYPE_" + datatype.replace("BYTES", "STRING")


def as_bytes(array: Array) -> Array:
    """Between models, all strings are bytes."""
    if array.dtype.kind not in "OSU":
        return array
    return np.array(
        [text if isinstance(text, bytes) else str(text).encode() for text in array.ravel().tolist()], object
    ).reshape(array.shape)


def fits(shape: tuple[int, ...], expected: list[int]) -> bool:
    return len(shape) == len(expected) and all(wanted in (-1, size) for size, wanted in zip(shape, expected))


def reshaped(array: Array, declared: list[int], target: list[int]) -> Array:
    """The open sizes of both shapes correspond in their order."""
    sizes = iter(size for size, dimension in zip(array.shape, declared) if dimension == -1)
    return array.reshape([next(sizes) if dimension == -1 else dimension for dimension in target])


class Model:
    """One version of a model. The subclasses are the backends."""

    def __init__(self, config: Config, directory: pathlib.Path, version: int) -> None:
        self.config, self.directory, self.version = config, directory, version
        self.name: str = config["name"]
        self.file = directory / str(version) / config["default_model_filename"]

    def load(self) -> None:
        """It may complete the configuration, and must then call complete_ports()."""
        raise NotImplementedError

    def run(self, calls: list[Call]) -> Sequence[Response]:
        raise NotImplementedError

    def refuse(self, why: str) -> NoReturn:
        raise Refusal(f"the Triton model {self.name} cannot be served: {why}")

    def is_decoupled(self) -> bool:
        return bool(self.config.get("model_transaction_policy", {}).get("decoupled"))

    def complete_ports(self) -> None:
        defaults: dict[str, Config] = {
            "input": {"format": "FORMAT_NONE", "optional": False},
            "output": {"label_filename": ""},
        }
        for kind in defaults:
            for port in self.config[kind]:
                if "name" not in port or datatype_in({"data_type": "", **port}) not in (
                    *DTYPES,
                    "BYTES",
                    "BF16",
                ):
                    self.refuse(
                        f"each {kind} in config.pbtxt must have a name and a data_type such as TYPE_FP32, got {port}"
                    )
                port.update({**defaults[kind], "dims": [], **port})
                outer, inner = self.shape_of(port), self.inner_shape_of(port)
                if outer.count(-1) != inner.count(-1) or abs(math.prod(outer)) != abs(math.prod(inner)):
                    self.refuse(
                        f"the reshape of {port['name']} in config.pbtxt must keep the size of {outer}, got {inner}"
                    )

    def shape_of(self, port: Config) -> list[int]:
        return [*([-1] if self.config["max_batch_size"] > 0 else []), *port["dims"]]

    def inner_shape_of(self, port: Config) -> list[int]:
        """Returns the shape that the backend sees."""
        return self.shape_of({"dims": port["reshape"].get("shape", [])} if "reshape" in port else port)

    def has_dynamic_batching(self) -> bool:
        return "dynamic_batching" in self.config and self.config["max_batch_size"] > 0

    def labels(self) -> dict[str, list[str]]:
        files = {
            port["name"]: self.directory / port["label_filename"]
            for port in self.config["output"]
            if port["label_filename"]
        }
        labels = {}
        for name, file in files.items():
            try:
                labels[name] = file.read_text(encoding="utf-8-sig").splitlines()
            except UnicodeDecodeError as error:
                line = error.object[: error.start].count(b"\n") + 1
                raise ValueError(f"{file.name}:{line}: expected UTF-8 text; save the file as UTF-8") from None
        return labels

    def describe(self) -> dict[str, Any]:
        ports = {
            f"{kind}s": [
                {"name": port["name"], "datatype": datatype_in(port), "shape": self.shape_of(port)}
                for port in self.config[kind]
            ]
            for kind in ("input", "output")
        }
        platform = self.config["platform"] or self.config["backend"]
        identity = {
            "name": self.name,
            "version": self.version,
            "platform": platform,
            "decoupled": self.is_decoupled(),
        }
        return {
            **identity,
            **ports,
            "batches": self.has_dynamic_batching(),
            "labels": self.labels(),
            "config": self.config,
        }

    def to_tensor(self, port: Config, value: Any) -> Array:
        """A list fills the last dimension."""
        datatype, shape = datatype_in(port), self.shape_of(port)
        try:
            array = (
                as_bytes(np.array(value, object))
                if datatype == "BYTES"
                else np.array(value, DTYPES.get(datatype, "float32"))
            )
        except (TypeError, OverflowError) as error:
            raise ValueError(f"{port['name']} must have the datatype {datatype}: {error}") from error
        return array.reshape([1] * (len(shape) - array.ndim) + list(array.shape))

    def call_of_generation(self, request: dict[str, Any]) -> Call:
        """Triton's route for JSON: the fields and parameters that name inputs are their values."""
        body = request.get(".parameters", request)
        fields = {
            **(body.get("parameters") or {}),
            **{key: value for key, value in body.items() if key not in ("parameters", "id")},
        }
        inputs = {
            port["name"]: self.to_tensor(port, fields.pop(port["name"]))
            for port in self.config["input"]
            if port["name"] in fields
        }
        return Call(inputs, [], fields, str(body.get("id", "")))

    @staticmethod
    def to_chunk(outputs: Tensors) -> dict[str, Any]:
        values = {
            name: results.cast(name, array, "FP32") if isinstance(array, BFloat16) else array
            for name, array in outputs.items()
        }
        return {name: array.item() if array.size == 1 else array.ravel() for name, array in values.items()}

    def check_input(self, port: Config, array: Array) -> Array:
        """BF16 inputs arrive as FP32."""
        where, expected = f"input '{port['name']}' of the model '{self.name}'", datatype_in(port)
        if isinstance(array, BFloat16):
            array = results.cast("", array, "FP32")
        if datatype_of(array) != expected.replace("BF16", "FP32"):
            raise ValueError(f"{where} must have the datatype {expected}, got {datatype_of(array)}")
        if not fits(array.shape, self.shape_of(port)):
            raise ValueError(f"{where} must have the shape {self.shape_of(port)}, got {list(array.shape)}")
        if expected == "BYTES" and any(text == MISSING_TEXT for text in array.ravel()):
            raise ValueError(f"{where} must contain strings, got null")
        return reshaped(array, self.shape_of(port), self.inner_shape_of(port))

    def check_call(self, call: Call) -> Call:
        ports = {port["name"]: port for port in self.config["input"]}
        required = [name for name, port in ports.items() if not port["optional"]]
        if not set(required) <= set(call.inputs) <= set(ports):
            raise ValueError(
                f"the model '{self.name}' takes the inputs {', '.join(ports)}, got {', '.join(call.inputs) or 'none'}"
            )
        names = [port["name"] for port in self.config["output"]]
        if unknown := set(call.outputs) - set(names):
            raise ValueError(
                f"the model '{self.name}' has the outputs {', '.join(names)}, got {', '.join(sorted(unknown))}"
            )
        inputs = {name: self.check_input(ports[name], array) for name, array in call.inputs.items()}
        rows = {len(array) for array in inputs.values()} if self.config["max_batch_size"] > 0 else set()
        if len(rows) > 1:
            raise ValueError(
                f"the inputs of the model '{self.name}' must have one batch size, got {sorted(rows)}"
            )
        if any(count > self.config["max_batch_size"] for count in rows):
            raise ValueError(
                f"inference request batch-size must be <= {self.config['max_batch_size']} for '{self.name}'"
            )
        return dataclasses.replace(call, inputs=inputs, outputs=call.outputs or names)

    def finish(self, call: Call, outputs: Tensors) -> Tensors:
        """As in Triton, an output is checked only if it must be reshaped, and a Python model may leave it out."""
        finished = {}
        for port in self.config["output"]:
            if port["name"] not in call.outputs or (array := outputs.get(port["name"])) is None:
                continue
            if "reshape" in port:
                if not fits(array.shape, self.inner_shape_of(port)):
                    raise RuntimeError(
                        f"output '{port['name']}' of '{self.name}' must have the shape {self.inner_shape_of(port)}, got {list(array.shape)}"
                    )
                array = reshaped(array, self.inner_shape_of(port), self.shape_of(port))
            finished[port["name"]] = (
                results.cast(port["name"], array, "BF16") if datatype_in(port) == "BF16" else as_bytes(array)
            )
        return finished

    def infer(self, calls: list[Call]) -> list[Response]:
        """A request that is invalid, or that the model rejects, does not affect the others."""
        batches: list[list[Call]] = []
        free_rows = 0
        failures: dict[int, Exception] = {}
        for index, unchecked in enumerate(calls):
            try:
                call = self.check_call(unchecked)
            except ValueError as error:
                failures[index] = error
                continue
            rows = max(map(len, call.inputs.values()), default=1) if self.has_dynamic_batching() else math.inf
            if rows > free_rows:
                batches.append([])
                free_rows = self.config["max_batch_size"]
            batches[-1].append(call)
            free_rows = int(max(free_rows - rows, 0))
        pairs = [pair for batch in batches for pair in zip(batch, self.run(batch))]
        responses: list[Response] = [
            outputs if isinstance(outputs, Exception) else self.finish(call, outputs)
            for call, outputs in pairs
        ]
        for index, failure in failures.items():
            responses.insert(index, failure)
        return responses
