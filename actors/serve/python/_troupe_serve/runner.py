"""Answers the requests of a gateway, one at a time. The functions that linked_model.py serves may run concurrently."""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import json
import os
import pathlib
import socket
import sys
import warnings
from collections.abc import Callable
from typing import Any

import numpy as np

from . import formats, plain, results
from .chunks import ChunkEncoder, Message, as_iterable, converting_result, encode
from .errors import report
from .tensors import SEPARATOR, Array, SharedMemory

Outputs = list[tuple[str, Array]]


class UndefinedFunction(Exception):
    """The request is for a route that the model does not have."""


@functools.cache
def event_loop() -> Any:
    """Returns the loop that the model has created, or a new one."""
    asyncio = importlib.import_module("asyncio")  # It is slow to import, and most models do not need it.
    with warnings.catch_warnings(), contextlib.suppress(RuntimeError):
        warnings.simplefilter("ignore", DeprecationWarning)
        return asyncio.get_event_loop()
    return asyncio.new_event_loop()


def awaited(result: Any) -> Any:
    return event_loop().run_until_complete(result) if inspect.isawaitable(result) else result


def for_each_chunk(chunks: Any, send: Callable[[Any], bool]) -> None:
    """Stops when `send` returns False."""

    async def in_one_task() -> None:
        try:
            async for chunk in chunks:
                if not send(chunk):
                    return
        finally:
            if hasattr(chunks, "aclose"):
                await chunks.aclose()

    if hasattr(chunks, "__aiter__"):
        awaited(in_one_task())
    else:
        all(map(send, chunks))


def takes_parameters(code: Any) -> bool:
    try:
        return "parameters" in list(inspect.signature(code.predict).parameters)[2:]
    except (AttributeError, TypeError, ValueError):  # There is no such function, or it is compiled.
        return False


def is_async(function: Any) -> bool:
    return any(
        inspect.isasyncgenfunction(one) or inspect.iscoroutinefunction(one)
        for one in (function, inspect.unwrap(function))
    )


def check_functions(code: Any) -> None:
    """Exits unless the model has a function that can be called."""
    problem = (
        "model.py must define predict(model, inputs), generate(model, request) or handle(model, request)"
    )
    if hasattr(code, "TritonPythonModel"):
        problem += "; a Triton model needs its config.pbtxt beside the numbered directory that has model.py"
    for name in ("predict", "generate", "handle"):
        options: dict[str, Any] = {"parameters": {}} if name == "predict" and takes_parameters(code) else {}
        try:
            inspect.signature(getattr(code, name), follow_wrapped=False).bind(None, None, **options)
            return
        except AttributeError:
            continue
        except TypeError as error:
            problem += f"; {name}() cannot be called that way ({error}), and a third argument must be named `parameters`"
        except ValueError:  # It is compiled.
            return
    sys.exit(problem)


class Replica:
    def __init__(self, place: str) -> None:
        self.link = socket.socket(socket.AF_UNIX)
        self.link.connect(place + "/socket")
        self.messages = self.link.makefile("rwb")
        self.memory = SharedMemory(place + "/memory")
        directory = pathlib.Path.cwd()
        self.code = formats.load(
            os.environ["TROUPE_MODEL_FORMAT"], directory / os.environ["TROUPE_MODEL_FILE"]
        )
        check_functions(self.code)
        self.model = awaited(self.code.load(directory)) if hasattr(self.code, "load") else None
        self.is_informational = isinstance(self.code, formats.LibraryModel)
        operations = {"infer": "predict", "generate": "generate", "http": "handle"}
        functions = {
            operation: getattr(self.code, name)
            for operation, name in operations.items()
            if hasattr(self.code, name)
        }
        linked = {
            operation: is_async(function)
            for operation, function in functions.items()
            if operation == "http" or is_async(function)
        }
        self.linked: Any = None
        if linked and not self.is_informational:
            from .linked_model import LinkedModel  # It imports asyncio.

            self.linked = LinkedModel(self, linked, event_loop(), place)

    def send(self, message: Message) -> None:
        self.messages.write(encode(message))
        self.messages.flush()

    def function(self, name: str) -> Any:
        if not hasattr(self.code, name):
            raise UndefinedFunction(name)
        return getattr(self.code, name)

    def read_request(self, tensors: list[Message]) -> formats.Request:
        inputs = {tensor["name"]: self.memory.read(tensor) for tensor in tensors}
        parameters = json.loads(inputs.pop(".parameters")[0]) if ".parameters" in inputs else {}
        return formats.Request(inputs, parameters)

    def to_outputs(self, result: Any) -> Outputs:
        if isinstance(result, Exception) and self.is_informational:  # One request of a batch has failed.
            message = report(result)
            return [(".error", np.array(["400" if message["is_input"] else "500", message["error"]], object))]
        with converting_result():
            return list(
                results.to_outputs(
                    result, {} if self.is_informational else getattr(self.code, "OUTPUTS", {})
                ).items()
            )

    def predict(self, request: Message) -> Outputs:
        tensors = request["inputs"]
        if ends := [index for index, tensor in enumerate(tensors) if tensor["name"] == SEPARATOR]:
            batch = [self.read_request(tensors[begin + 1 : end]) for begin, end in zip([-1, *ends], ends)]
            separator = (SEPARATOR, np.empty(0, object))
            return [
                output
                for result in self.code.predict_batch(batch)
                for output in (*self.to_outputs(result), separator)
            ]
        return self.to_outputs(
            awaited(self.call_predict({tensor["name"]: self.memory.read(tensor) for tensor in tensors}))
        )

    def call_predict(self, inputs: dict[str, Array]) -> Any:
        options = {"parameters": json.loads(inputs.pop(".parameters")[0])} if ".parameters" in inputs else {}
        return self.function("predict")(self.model, inputs, **options)

    def describe(self) -> Message:
        return self.code.describe() if isinstance(self.code, formats.LibraryModel) else {}

    def handle(self, request: Message) -> Outputs:
        """A request without a method asks for the description (protocol/plain.h). The handle() of a model.py has the link."""
        method, path, query, content_type, body, *fields = self.memory.read(request["plain"][0])
        result: Any = {"error": "this model has no plain HTTP handler; use the routes under /v2/models"}, 404
        if not method:
            result = self.describe()
        elif hasattr(self.code, "handle"):
            result = self.code.handle(
                self.model,
                {
                    **plain.to_request(method, path, query, body, fields),
                    "type": content_type.decode(errors="replace"),
                },
            )
        with converting_result():
            *parts, headers = plain.to_response(result)
        return [(".plain", np.array([*parts, *headers], object))]

    def generate(self, request: Message) -> None:
        encoder = ChunkEncoder()
        is_wanted = True

        def send(chunk: Any) -> bool:
            nonlocal is_wanted
            self.send(encoder.piece(chunk))
            is_wanted = self.messages.readline() == b"more\n"
            return is_wanted

        for_each_chunk(as_iterable(awaited(self.function("generate")(self.model, request["generate"]))), send)
        if is_wanted:
            encoder.check_complete()

    def next_request(self) -> bytes:
        if self.linked:
            self.linked.run_until_readable(self.link)
        return self.messages.readline()

    def answer(self, request: Message) -> Message:
        if "generate" in request:
            self.generate(request)
            return {"end": True}
        self.memory.reserve(request["end"])
        outputs = self.handle(request) if "plain" in request else self.predict(request)
        with converting_result():
            return {"outputs": self.memory.write(outputs, request["end"])}

    def run(self) -> None:
        ports = {"inputs": getattr(self.code, "INPUTS", {}), "outputs": getattr(self.code, "OUTPUTS", {})}
        generation = {"generates": hasattr(self.code, "generate"), "linked": self.linked is not None}
        self.send(
            {
                **ports,
                **generation,
                "parameters": takes_parameters(self.code),
                "informational": self.is_informational,
            }
        )
        while line := self.next_request():
            try:
                response = self.answer(json.loads(line))
            except UndefinedFunction as error:
                response = {"error": f"ValueError: this model does not define {error}()", "is_input": True}
            except Exception as error:  # noqa: BLE001  Any exception of the model is reported to the client.
                response = report(error)
            self.send(response)


def serve(place: str) -> None:
    if os.environ["TROUPE_MODEL_FORMAT"] == "triton" and formats.triton.member_plan()[0]["backend"] in (
        "python",
        "",
    ):
        from .formats.triton import linked  # It imports asyncio.

        linked.serve(place)
    else:
        Replica(place).run()
