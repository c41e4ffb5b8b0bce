"""Runs one replica of a deployment in a process that the gateway has started. As in Ray, async methods share the main thread's
event loop, and the others run in threads."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import json
import os
import pickle
import traceback
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cloudpickle
from _troupe_serve import asgi
from _troupe_serve.link import Incoming, Link, to_the_end

from ..exceptions import _pack
from . import _context, _ingress
from ._deployment import Application

_END = object()
_MAX_THREADS = 1024


def _to_response(result: Any) -> Any:
    from starlette import responses

    if isinstance(result, responses.Response):
        return result
    if isinstance(result, Iterator | AsyncIterator):
        return responses.StreamingResponse(result)
    if result is None or isinstance(result, bytes):
        return responses.Response(result or b"", headers={"content-type": "text/plain"})
    if isinstance(result, str):
        return responses.PlainTextResponse(result)
    return responses.Response(
        json.dumps(result, separators=(",", ":"), default=_to_plain), media_type="application/json"
    )


def _to_plain(value: Any) -> Any:
    if hasattr(value, "tolist"):
        return value.tolist()
    if hasattr(value, "columns") and hasattr(value, "to_dict"):
        return value.to_dict(orient="records")
    from fastapi.encoders import jsonable_encoder

    return jsonable_encoder(value)


def _call(function: Callable[[], Any]) -> Any:
    """A future cannot hold StopIteration. Python converts it in the same way when a coroutine raises it."""
    try:
        return function()
    except StopIteration as error:
        raise RuntimeError("the method raised StopIteration") from error


class Replica:
    def __init__(self, name: str, member: Application, ingress: str) -> None:
        self.name, self.member, self.ingress, self.settings = (
            name,
            member,
            ingress,
            member.deployment.settings,
        )
        self.threads = ThreadPoolExecutor(
            _MAX_THREADS
        )  # The gateway limits the calls, and threads start on demand.

    async def construct(self) -> Any:
        definition: Any = self.member.deployment.func_or_class
        if inspect.isfunction(self.member.deployment.func_or_class):
            return definition
        if not inspect.iscoroutinefunction(definition.__init__):
            return definition(*self.member.args, **self.member.kwargs)
        instance = definition.__new__(definition)
        await instance.__init__(*self.member.args, **self.member.kwargs)
        return instance

    async def start(self, link: Link) -> None:
        context = _context.replica = _context.ReplicaContext(
            os.environ["TROUPE_MODEL_DEPLOYMENT"], self.name, uuid.uuid4().hex[:8], link, self.ingress
        )
        self.instance = context.servable_object = await self.construct()
        given = os.environ.get("TROUPE_MODEL_USER_CONFIG")
        if (user_config := self.settings["user_config"] if given is None else json.loads(given)) is not None:
            await self.invoke(self.method("reconfigure"), user_config)
        if hasattr(self.instance, "check_health"):
            await self.invoke(self.instance.check_health)
            self.watch = asyncio.ensure_future(self.watch_health(link))
        self.application = _ingress.application_of(self.instance)
        self.server = asgi.Server(self.answer_request if self.application is None else self.application)
        if self.application is not None:
            await self.server.start()
        await link.serve(
            {"http": self.answer_http, "method": self.answer_call}, {"warning": self.server.warning()}
        )

    async def stop(self) -> None:
        await self.server.stop()
        if inspect.isclass(self.member.deployment.func_or_class) and hasattr(self.instance, "__del__"):
            destructor = self.instance.__del__
            type(self.instance).__del__ = lambda _: None  # Python would call it again.
            if inspect.isawaitable(result := destructor()):
                await result

    async def watch_health(self, link: Link) -> None:
        try:
            while True:
                await asyncio.sleep(self.settings["health_check_period_s"])
                check = asyncio.ensure_future(self.invoke(self.instance.check_health))
                if not (await asyncio.wait([check], timeout=self.settings["health_check_timeout_s"]))[0]:
                    raise TimeoutError("it has exceeded health_check_timeout_s")
                check.result()
        except Exception as error:
            traceback.print_exc()
            link.give_up(f"check_health() of {self.name} failed: {error!r}")

    def method(self, name: str) -> Callable[..., Any]:
        found: Any = (
            self.instance
            if name == "__call__" and inspect.isfunction(self.instance)
            else getattr(self.instance, name, None)
        )
        if not callable(found):
            raise AttributeError(f"the deployment {self.name} has no method {name}")
        return found  # type: ignore[no-any-return]

    async def in_thread(self, function: Callable[..., Any], *args: Any) -> Any:
        context = contextvars.copy_context()
        return await to_the_end(
            asyncio.wrap_future(self.threads.submit(lambda: context.run(function, *args)))
        )

    async def invoke(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            result = function(*args, **kwargs)
        else:
            result = await self.in_thread(_call, functools.partial(function, *args, **kwargs))
        return await result if inspect.iscoroutine(result) else result

    async def answer_http(self, call: Incoming) -> None:
        for name, value in zip(call.fields[4::2], call.fields[5::2], strict=True):
            if name in (b"serve_multiplexed_model_id", b"serve-multiplexed-model-id"):
                _context.MODEL_ID.set(value.decode(errors="replace"))
        await self.server.answer(call)

    async def answer_request(self, scope: asgi.Message, receive: Any, send: Any) -> None:
        from starlette.requests import Request

        function = self.method("__call__")
        takes_request = (
            function is not self.instance
            or function.__code__.co_argcount > 0
            or inspect.signature(function).parameters
        )
        result = await self.invoke(function, *([Request(scope, receive, send)] if takes_request else []))
        await _to_response(result)(scope, receive, send)

    async def answer_call(self, call: Incoming) -> None:
        name, is_stream, model_id = (field.decode() for field in call.fields)
        _context.MODEL_ID.set(model_id)
        try:
            args, kwargs = pickle.loads(call.body)
            result = await self.invoke(self.method(name), *args, **kwargs)
            is_generator = inspect.isgenerator(result) or inspect.isasyncgen(result)
            if is_generator and not is_stream:
                raise TypeError(
                    f"{self.name}.{name}() is a generator; call it through handle.options(stream=True)"
                )
            if not is_stream:
                call.end(b"", cloudpickle.dumps(result))
            elif isinstance(result, Iterator | AsyncIterator):
                await self.stream(call, result)
            else:
                raise TypeError(
                    f"a handle with stream=True needs a generator, but {self.name}.{name}() returned {type(result).__name__}"
                )
        except Exception as error:
            if not call.is_cancelled:
                traceback.print_exc()
                call.fail(500, f"{type(error).__name__}: {error}", pickle.dumps(_pack(error)))

    async def stream(self, call: Incoming, items: Any) -> None:
        try:
            if isinstance(items, AsyncIterator):
                async for item in items:
                    await call.send(b"", cloudpickle.dumps(item))
            else:
                while (item := await self.in_thread(next, items, _END)) is not _END:
                    await call.send(b"", cloudpickle.dumps(item))
        finally:
            if hasattr(items, "aclose"):
                await items.aclose()
            elif hasattr(items, "close"):
                await self.in_thread(items.close)
