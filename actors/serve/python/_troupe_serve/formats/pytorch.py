"""Files of torch.export.save and of torch.jit.save."""

from __future__ import annotations

import contextlib
import importlib
import pathlib
import re
import sys
import zipfile
from typing import Any

from .. import results
from ..environment import require
from ..tensors import DATATYPES, Array, datatype_of
from .library import LibraryModel, check_names, input_errors, widen


def port(value: Any) -> tuple[str, list[int]]:
    """Describes an example value of a graph: a tensor with symbolic sizes, a symbolic number or a constant."""
    if not hasattr(value, "shape"):
        scalars = {"bool": "BOOL", "int": "INT64", "float": "FP64"}
        return scalars.get(type(value).__name__.lower().removeprefix("sym"), "BYTES"), []
    dtype = str(value.dtype).removeprefix("torch.")
    datatype = "BF16" if dtype == "bfloat16" else DATATYPES.get(dtype, dtype.upper())
    return datatype, [size if isinstance(size, int) else -1 for size in value.shape]


def to_tensor(torch: Any, name: str, array: Array, device: Any) -> Any:
    if array.dtype.kind == "O":
        raise ValueError(f"input {name} must be numeric, got BYTES")
    return torch.from_numpy(array).to(device)


def name_outputs(result: Any) -> dict[str, Any]:
    outputs = results.flatten(result, {}, split_sequences=True)
    return {name: "null" if value is None else value for name, value in outputs.items()}


def import_container_types(file: pathlib.Path) -> None:
    """A program that takes or returns a class, such as a ModelOutput of transformers, loads only after its import."""
    with zipfile.ZipFile(file) as archive:
        names = archive.namelist()
        programs = [
            name for name in names if re.search(r"(models/[^/]+|serialized_exported_program)\.json$", name)
        ]
        if not programs and any("aotinductor" in name for name in names):
            sys.exit(
                f"{file.name} was compiled by AOTInductor; push a file of torch.export.save, or load it in a model.py"
            )
        for name in programs:
            for module in set(re.findall(r'\\"type\\": \\"([\w.]+)\.\w+\\"', archive.read(name).decode())):
                with contextlib.suppress(ImportError):  # torch.export.load then names the missing class.
                    importlib.import_module(module)


def training_operators(program: Any) -> list[str]:
    """Returns the operators of the program that behave as in training."""
    found = set()
    for node in (
        node
        for module in program.graph_module.modules()
        if hasattr(module, "graph")
        for node in module.graph.nodes
    ):
        if (schema := getattr(node.target, "_schema", None)) is None:
            continue
        values = {**dict(zip((argument.name for argument in schema.arguments), node.args)), **node.kwargs}
        is_random = values.get("train") is True and values.get("p", values.get("dropout", 1)) != 0
        updates_statistics = values.get("training") is True and values.get("running_mean") is not None
        if is_random or updates_statistics or values.get("dropout_p", 0) != 0:
            found.add(schema.name.rpartition(":")[2])
    return sorted(found)


class ExportedModel(LibraryModel):
    def __init__(self, file: pathlib.Path) -> None:
        self.torch = require("torch")
        if not hasattr(self.torch, "export"):
            sys.exit(
                f"{file.name} needs PyTorch 2, but {sys.executable} has {self.torch.__version__}; set `python` in the deployment file"
            )
        import_container_types(file)
        with file.open("rb") as stream:  # The loader refuses paths that do not end in .pt2.
            program = self.torch.export.load(stream)
        self.name, self.training_operators = file.name, training_operators(program)
        self.device = "cuda" if self.torch.cuda.is_available() else "cpu"
        if self.device != "cpu":
            program = importlib.import_module("torch.export.passes").move_to_device_pass(program, self.device)
        self.module, self.structure = program.module(), program.call_spec.in_spec
        signature = program.graph_signature
        examples = {node.name: node.meta.get("val") for node in program.graph.nodes}
        # An argument with a value is a constant of the program.
        self.arguments = [spec.arg for spec in signature.input_specs if spec.kind.name == "USER_INPUT"]
        self.INPUTS = {
            argument.name: port(examples[argument.name])
            for argument in self.arguments
            if not hasattr(argument, "value")
        }
        returned = [spec.arg for spec in signature.output_specs if spec.kind.name == "USER_OUTPUT"]
        example = program.call_spec.out_spec.unflatten(
            [one.value if hasattr(one, "value") else examples[one.name] for one in returned]
        )
        self.OUTPUTS = {name: port(value) for name, value in name_outputs(example).items()}

    def describe(self) -> dict[str, Any]:
        if not self.training_operators:
            return {}
        operators = ", ".join(self.training_operators)
        return {
            "warning": f"{self.name} runs {operators} in training mode, so its results vary; call eval() before the export"
        }

    def to_library(self, argument: Any, inputs: dict[str, Array]) -> Any:
        if hasattr(argument, "value"):
            return argument.value
        datatype = self.INPUTS[argument.name][0]
        array = widen(inputs[argument.name], datatype)
        if type(argument).__name__ != "TensorArgument":
            return array.item()
        tensor = to_tensor(self.torch, argument.name, array, self.device)
        return tensor.bfloat16() if datatype == "BF16" and array.dtype == "float32" else tensor

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        check_names(inputs, self.INPUTS)
        args, kwargs = self.structure.unflatten(
            [self.to_library(argument, inputs) for argument in self.arguments]
        )
        try:
            with self.torch.inference_mode(), input_errors():
                return name_outputs(self.module(*args, **kwargs))
        except RuntimeError as error:
            for name, (datatype, _shape) in self.INPUTS.items():
                if datatype not in (datatype_of(widen(inputs[name], datatype)), "BF16"):
                    raise ValueError(
                        f"input '{name}' has the datatype {datatype_of(inputs[name])}, expected {datatype}"
                    ) from error
            raise


class ScriptedModel:
    """TorchScript has no shapes, so the model declares no inputs."""

    def __init__(self, file: pathlib.Path) -> None:
        self.torch = require("torch")
        if not hasattr(getattr(self.torch, "jit", None), "load"):
            sys.exit(
                f"{file.name} is a TorchScript file, but PyTorch {self.torch.__version__} no longer has torch.jit.load; export"
                " the model with torch.export.save, or set an interpreter with an older PyTorch in the deployment file"
                " (python: /path/to/python3)"
            )
        self.device = "cuda" if self.torch.cuda.is_available() else "cpu"
        self.module = self.torch.jit.load(str(file), map_location=self.device).eval()
        arguments = self.module.forward.schema.arguments[1:]
        self.required = [argument.name for argument in arguments if not argument.has_default_value()]
        self.optional = [argument.name for argument in arguments if argument.has_default_value()]
        self.scalars = {
            argument.name for argument in arguments if str(argument.type) in ("int", "float", "bool")
        }

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        check_names(inputs, self.required, self.optional)
        arguments = {
            name: array.item() if name in self.scalars else to_tensor(self.torch, name, array, self.device)
            for name, array in inputs.items()
        }
        with self.torch.inference_mode(), input_errors():
            try:
                return name_outputs(self.module(**arguments))
            except RuntimeError as error:  # The other lines show the model's code, which is not for clients.
                raise RuntimeError(str(error).strip().rpartition("\n")[2]) from error
