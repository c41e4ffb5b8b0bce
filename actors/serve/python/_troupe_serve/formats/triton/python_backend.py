"""Triton's Python backend: a model.py with the class TritonPythonModel."""

from __future__ import annotations

import atexit
import concurrent.futures
import contextlib
import importlib
import importlib.util
import inspect
import json
import os
import sys
from collections.abc import Iterator
from typing import Any

from . import backend_utils
from .backend_utils import InferenceRequest, ModelConfig, Tensor, TritonError
from .models import Call, Model, Response


class Surroundings:
    """The working directory and the environment variables."""

    def __init__(self) -> None:
        self.directory, self.variables = os.getcwd(), dict(os.environb)

    def replace(self, current: Surroundings) -> None:
        os.chdir(self.directory)
        for name in current.variables.keys() - self.variables.keys():
            del os.environb[name]
        os.environb.update(self.variables.items() - current.variables.items())


class ProcessState:
    """Triton gives each model a process, so two models may have modules and variables of the same name. Only the running one sees its own."""

    active: list[ProcessState] = []

    def __init__(self, directories: list[str]) -> None:
        self.path, self.modules = directories, dict[str, Any]()
        self.prefix, self.module_count = directories[-1] + "/", 0
        self.outside: Surroundings = self.active[0].outside if self.active else Surroundings()
        self.own = self.outside

    def show(self) -> None:
        self.own.replace(self.outside)
        sys.modules.update(self.modules)
        sys.path[:0] = self.path

    def hide(self) -> None:
        self.own = Surroundings()
        self.outside.replace(self.own)
        if len(sys.modules) != self.module_count:
            self.module_count = len(sys.modules)
            self.modules = {name: module for name, module in list(sys.modules.items()) if self.is_own(module)}
        for name in self.modules:
            sys.modules.pop(name, None)
        self.path = [entry for entry in sys.path if self.contains(f"{entry}/")]
        sys.path[:] = [entry for entry in sys.path if entry not in self.path]

    def contains(self, path: str) -> bool:
        """The runner itself is in the top directory too."""
        return path.startswith(self.prefix) and not path.startswith(self.prefix + ".troupe/")

    def is_own(self, module: Any) -> bool:
        spec = inspect.getattr_static(module, "__spec__", None)  # Some modules import others when an attribute is read.
        with contextlib.suppress(AttributeError, KeyError, TypeError):
            locations = [spec.origin] if spec.origin else list(spec.submodule_search_locations)
            return any(map(self.contains, locations))
        return False

    @contextlib.contextmanager
    def visible(self) -> Iterator[None]:
        for outer in self.active[-1:]:
            outer.hide()
        self.active.append(self)
        self.show()
        try:
            yield
        finally:
            self.active.pop().hide()
            for outer in self.active[-1:]:
                outer.show()


class Python(Model):
    def load_backend(self) -> None:
        self.state = ProcessState([str(self.file.parent), str(self.directory)])
        self.loop: Any = None
        with self.running():
            spec = importlib.util.spec_from_file_location(self.file.stem, self.file)
            if spec is None or spec.loader is None:
                self.refuse(f"{self.file.name} must be a .py file")
            module = sys.modules[self.file.stem] = importlib.util.module_from_spec(spec)
            spec.loader.exec_module(module)
            if not hasattr(getattr(module, "TritonPythonModel", None), "execute"):
                self.refuse(f"{self.file.name} must define the class TritonPythonModel with the method execute()")
            self.model = module.TritonPythonModel()
            if hasattr(self.model, "auto_complete_config"):
                self.config = self.model.auto_complete_config(ModelConfig(json.dumps(self.config))).as_dict()
            self.complete_ports()
            if hasattr(self.model, "initialize"):
                self.model.initialize(self.initialization())
        if hasattr(self.model, "finalize"):
            atexit.register(self.finalize)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        backend_utils.directories.append(str(self.file.parent))
        try:
            with self.state.visible():
                yield
        finally:
            backend_utils.directories.pop()

    def initialization(self) -> dict[str, str]:
        wants_gpu = any(group.get("kind") == "KIND_GPU" for group in self.config["instance_group"])
        kind = "GPU" if wants_gpu and os.environ.get("CUDA_VISIBLE_DEVICES") else "CPU"
        group = {"name": f"{self.name}_0", "kind": f"KIND_{kind}", "count": 1, "gpus": [0] if kind == "GPU" else []}
        self.config["instance_group"] = [{**group, **given} for given in self.config["instance_group"] or [{}]]
        defaults = {"model_transaction_policy": {"decoupled": False}}
        return {
            "model_config": json.dumps({**defaults, **self.config}),
            "model_instance_kind": kind,
            "model_instance_name": f"{self.name}_0",
            "model_instance_device_id": "0",
            "model_repository": str(self.directory),
            "model_version": str(self.version),
            "model_name": self.name,
        }

    def finalize(self) -> None:
        with self.running():
            self.model.finalize()

    def wait_for(self, coroutine: Any) -> Any:
        """Another thread runs it, because an async model may have called this one."""
        self.loop = self.loop or importlib.import_module("asyncio").new_event_loop()
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            return thread.submit(self.loop.run_until_complete, coroutine).result()

    def run(self, calls: list[Call]) -> list[Response]:
        requests = [
            InferenceRequest(call.id, 0, [Tensor(*one) for one in call.inputs.items()], call.outputs, self.name, self.version, parameters=call.parameters)
            for call in calls
        ]
        with self.running():
            responses = self.model.execute(requests)
            if inspect.isawaitable(responses):
                responses = self.wait_for(responses)
        if not isinstance(responses, list) or len(responses) != len(calls):
            raise RuntimeError(f"execute() of the model '{self.name}' must return a list with one response for each of its {len(calls)} requests")
        return [to_response(response) for response in responses]


def to_response(response: Any) -> Response:
    if (error := response.error()) is not None:
        return (ValueError if error.code() == TritonError.INVALID_ARG else RuntimeError)(error.message())
    return {tensor.name(): tensor.as_numpy() for tensor in response.output_tensors()}
