"""Answers the requests of a gateway, one at a time. Only the calls of an async generate() run concurrently."""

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
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from . import formats, results
from .chunks import ChunkEncoder, Message, as_iterable, converting_result, encode, report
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


def to_response(result: Any) -> list[Any]:
    """Returns the body, the content type, the status, and the names and values of the headers (protocol/plain.h)."""
    body, *rest = result if isinstance(result, tuple) and result else (result,)
    headers = rest.pop() if rest and isinstance(rest[-1], (Mapping, list)) else {}
    if len(rest) > 1:
        raise TypeError(f"handle() must return a body, with an optional status and headers, got a tuple of {len(result)} items")
    if isinstance(body, (str, bytes)):
        content_type = "text/plain; charset=utf-8" if isinstance(body, str) else "application/octet-stream"
    else:
        body, content_type = results.to_json(body), "application/json"
    pairs = headers.items() if isinstance(headers, Mapping) else headers
    fields = [part if isinstance(part, bytes) else str(part) for name, value in pairs for part in (name, value)]
    return [body, content_type, str(int(rest[0])) if rest else "200", *fields]


def takes_parameters(code: Any) -> bool:
    try:
        return "parameters" in list(inspect.signature(code.predict).parameters)[2:]
    except (AttributeError, TypeError, ValueError):  # There is no such function, or it is compiled.
        return False


def is_async(function: Any) -> bool:
    return any(inspect.isasyncgenfunction(one) or inspect.iscoroutinefunction(one) for one in (function, inspect.unwrap(function)))


def check_functions(code: Any) -> None:
    """Exits unless the model has a function that can be called."""
    problem = "model.py must define predict(model, inputs), generate(model, request) or handle(model, request)"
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
        self.code = formats.load(os.environ["TROUPE_MODEL_FORMAT"], directory / os.environ["TROUPE_MODEL_FILE"])
        check_functions(self.code)
        self.model = awaited(self.code.load(directory)) if hasattr(self.code, "load") else None
        self.is_informational = isinstance(self.code, formats.LibraryModel)
        self.generations: Any = None
        if is_async(getattr(self.code, "generate", None)):
            from .concurrent_generation import GenerationServer  # It imports asyncio.

            self.generations = GenerationServer(functools.partial(self.code.generate, self.model), event_loop(), place + "/stream")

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
            return list(results.to_outputs(result, {} if self.is_informational else getattr(self.code, "OUTPUTS", {})).items())

    def predict(self, request: Message) -> Outputs:
        tensors = request["inputs"]
        if ends := [index for index, tensor in enumerate(tensors) if tensor["name"] == SEPARATOR]:
            batch = [self.read_request(tensors[begin + 1 : end]) for begin, end in zip([-1, *ends], ends)]
            separator = (SEPARATOR, np.empty(0, object))
            return [output for result in self.code.predict_batch(batch) for output in (*self.to_outputs(result), separator)]
        inputs, parameters = self.read_request(tensors)
        options = {"parameters": parameters} if len(inputs) < len(tensors) else {}
        return self.to_outputs(awaited(self.function("predict")(self.model, inputs, **options)))

    def handle(self, request: Message) -> Outputs:
        result: Any = {"error": "this model has no plain HTTP handler; use the routes under /v2/models"}, 404
        texts = self.memory.read(request["plain"][0])
        if not texts[0]:  # description_request() in protocol/plain.h
            result = self.code.describe() if self.is_informational else {"has_handler": hasattr(self.code, "handle")}
        elif hasattr(self.code, "handle"):
            fields = dict(zip(("method", "path", "query", "type"), (text.decode(errors="replace") for text in texts)))
            headers: dict[str, str] = {}
            for name, value in zip(texts[5::2], texts[6::2]):
                key, text = name.decode(errors="replace"), value.decode(errors="replace")
                headers[key] = f"{headers[key]}{'; ' if key == 'cookie' else ', '}{text}" if key in headers else text
            result = awaited(self.code.handle(self.model, {**fields, "body": texts[4], "headers": headers}))
        with converting_result():
            return [(".plain", np.array(to_response(result), object))]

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
        if self.generations:
            self.generations.run_until_readable(self.link)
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
        generation = {"generates": hasattr(self.code, "generate"), "concurrent": self.generations is not None}
        self.send({**ports, **generation, "parameters": takes_parameters(self.code), "informational": self.is_informational})
        while line := self.next_request():
            try:
                response = self.answer(json.loads(line))
            except UndefinedFunction as error:
                response = {"error": f"ValueError: this model does not define {error}()", "is_input": True}
            except Exception as error:  # noqa: BLE001  Any exception of the model is reported to the client.
                response = report(error)
            self.send(response)


def serve(place: str) -> None:
    Replica(place).run()
