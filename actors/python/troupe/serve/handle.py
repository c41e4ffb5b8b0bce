"""Handles to deployments, and the responses to their calls."""

from __future__ import annotations

import asyncio
import concurrent.futures
import json
import pickle
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterator, Mapping
from typing import Any

import cloudpickle
from _troupe_serve.link import CANCELLED, FAIL, PART, Part, join_fields

from .._native import ObjectRef
from ..exceptions import ActorDiedError, _unpack
from . import _calls, _context
from .exceptions import (
    BackPressureError,
    DeploymentUnavailableError,
    RayServeException,
    RequestCancelledError,
)

_FAILURES: dict[int, type[Exception]] = {
    400: ValueError, 429: BackPressureError, CANCELLED: RequestCancelledError, 502: ActorDiedError, 503: DeploymentUnavailableError, 504: TimeoutError,
}  # fmt: skip
_running: set[asyncio.Task[Any]] = set()  # A call continues if its response is dropped.


def _checked(part: Part) -> Part:
    if part.kind != FAIL:
        return part
    if part.body:
        raise _unpack(*pickle.loads(part.body))
    status, message = part.failure()
    raise _FAILURES.get(status, RayServeException)(message)


class _Pending:
    """A coroutine on the loop of the calls, whose result any thread and any loop can wait for."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._loop: asyncio.AbstractEventLoop = _calls.channel().loop
        self._is_cancelled = False
        self._future: asyncio.Task[Any] | concurrent.futures.Future[Any]
        if asyncio._get_running_loop() is self._loop:
            self._future = self._loop.create_task(coroutine)
        else:
            self._future = asyncio.run_coroutine_threadsafe(coroutine, self._loop)
        _running.add(self._future)  # type: ignore[arg-type]
        self._future.add_done_callback(_running.discard)  # type: ignore[arg-type]

    def _for_other_thread(self) -> concurrent.futures.Future[Any]:
        async def wait() -> Any:
            return await self

        return (
            asyncio.run_coroutine_threadsafe(wait(), self._loop)
            if isinstance(self._future, asyncio.Task)
            else self._future
        )

    def __await__(self) -> Generator[Any, None, Any]:
        is_here = isinstance(self._future, asyncio.Task) and asyncio.get_running_loop() is self._loop
        try:
            future: Any = self._future if is_here else asyncio.wrap_future(self._for_other_thread())
            return (yield from future.__await__())
        except asyncio.CancelledError:
            if not self._is_cancelled:
                raise
            raise RequestCancelledError("the call was cancelled") from None

    def result(self, *, timeout_s: float | None = None) -> Any:
        """Waits for the result. The call continues after a TimeoutError."""
        if asyncio._get_running_loop() is self._loop:
            raise RuntimeError(
                "result() would block the replica's event loop; use `await response` in async code"
            )
        future = self._for_other_thread()
        try:
            return future.result(timeout_s)
        except concurrent.futures.CancelledError:
            raise RequestCancelledError("the call was cancelled") from None
        except concurrent.futures.TimeoutError:
            if future.done():
                raise
            raise TimeoutError(f"the call has not finished within {timeout_s} s") from None

    def cancel(self) -> None:
        """Cancels the call, and the calls that it has made."""
        self._is_cancelled = True
        if isinstance(self._future, asyncio.Task):
            self._loop.call_soon_threadsafe(self._future.cancel)
        else:
            self._future.cancel()

    def cancelled(self) -> bool:
        """Returns whether cancel() has been called."""
        return self._is_cancelled


class DeploymentResponse(_Pending):
    """The result of a call. Await it, call result(), or pass it as an argument of another call."""

    def __reduce__(self) -> Any:
        raise RayServeException("a response can only be a whole argument of another call; await it first")


class DeploymentResponseGenerator:
    """The items of a call with stream=True. Iterate with `for` or `async for`. Dropping it cancels the call."""

    def __init__(self, opening: Coroutine[Any, Any, Any], decode: Callable[[bytes], Any]) -> None:
        self._call, self._decode = _Pending(opening), decode
        self._is_over = False

    async def _next(self) -> tuple[Any, ...]:
        """Returns an empty tuple at the end."""
        if self._is_over:
            return ()
        call = await self._call
        if self._call.cancelled():
            raise RequestCancelledError("the call was cancelled")
        part = await call.next()
        self._is_over = part.kind != PART
        return (self._decode(part.body),) if _checked(part).body else ()

    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        for item in _Pending(self._next()).result():
            return item
        raise StopIteration

    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        following: Any = (
            self._next() if asyncio.get_running_loop() is self._call._loop else _Pending(self._next())
        )
        for item in await following:
            return item
        raise StopAsyncIteration

    def cancel(self) -> None:
        """Cancels the call."""

        def cancel_call(opened: Any) -> None:
            if not opened.cancelled() and opened.exception() is None:
                loop.call_soon_threadsafe(opened.result().cancel)

        loop, opening = self._call._loop, self._call._future
        self._call._is_cancelled = True
        if not self._is_over and not loop.is_closed():
            loop.call_soon_threadsafe(opening.add_done_callback, cancel_call)

    def cancelled(self) -> bool:
        """Returns whether cancel() has been called."""
        return self._call.cancelled()

    __del__ = cancel


async def _open(head: bytes, body: bytes | tuple[tuple[Any, ...], dict[str, Any]]) -> Any:
    """Arguments that are responses or references are replaced by their values."""
    if not isinstance(body, bytes):
        args = [
            await value if isinstance(value, DeploymentResponse | ObjectRef) else value for value in body[0]
        ]
        kwargs = {
            name: await value if isinstance(value, DeploymentResponse | ObjectRef) else value
            for name, value in body[1].items()
        }
        body = cloudpickle.dumps((args, kwargs))
    return _calls.channel().call(head, body)


async def _only_result(head: bytes, body: Any, decode: Callable[[bytes], Any]) -> Any:
    call = await _open(head, body)
    try:
        part = await call.next()
    except asyncio.CancelledError:
        call.cancel()
        raise
    if part.kind == PART:
        call.cancel()
        raise TypeError("the model sends several responses; call it through handle.options(stream=True)")
    return decode(_checked(part).body)


def _respond(head: bytes, body: Any, decode: Callable[[bytes], Any], is_stream: bool) -> Any:
    return (
        DeploymentResponseGenerator(_open(head, body), decode)
        if is_stream
        else DeploymentResponse(_only_result(head, body, decode))
    )


class DeploymentHandle:
    """Calls a deployment: `handle.remote(x)` or `handle.method.remote(x)`. Within an application, a call stays in the caller's version."""

    def __init__(
        self,
        deployment_name: str,
        app_name: str | None = None,
        method_name: str = "__call__",
        stream: bool = False,
        model_id: str = "",
    ) -> None:
        """An empty deployment is the application's ingress. Without an application, it is that of the calling replica."""
        self.deployment_name, self._app_name = deployment_name, app_name
        self._options = (method_name, stream, model_id)

    @property
    def app_name(self) -> str | None:
        """The name of the deployment's application."""
        return self._app_name or (_context.replica and _context.replica.app_name)  # type: ignore[return-value]

    def __reduce__(self) -> Any:
        return DeploymentHandle, (self.deployment_name, self.app_name, *self._options)

    def __repr__(self) -> str:
        return f"DeploymentHandle(deployment={self.deployment_name!r}, app={self.app_name!r})"

    def __getattr__(self, name: str) -> DeploymentHandle:
        if name.startswith("__") and name.endswith("__"):
            raise AttributeError(name)
        return self.options(method_name=name)

    def options(
        self,
        *,
        method_name: str | None = None,
        stream: bool | None = None,
        multiplexed_model_id: str | None = None,
    ) -> DeploymentHandle:
        """Returns a handle with these options. With `stream`, calls return the items of a generator."""
        options: Any = (
            old if new is None else new
            for old, new in zip(self._options, (method_name, stream, multiplexed_model_id), strict=True)
        )
        return DeploymentHandle(self.deployment_name, self._app_name, *options)

    def remote(self, /, *args: Any, **kwargs: Any) -> Any:
        """Returns a DeploymentResponse, or a DeploymentResponseGenerator with stream=True."""
        method, is_stream, model_id = self._options
        application, member = self._app_name or "", self.deployment_name
        if (replica := _context.replica) is not None and application in ("", replica.app_name):
            application, member = "", member or replica.ingress
        head = join_fields(
            [
                field.encode()
                for field in (
                    "method",
                    application,
                    member,
                    "0",
                    method,
                    "stream" if is_stream else "",
                    model_id,
                )
            ]
        )
        has_pending = any(
            isinstance(value, DeploymentResponse | ObjectRef) for value in (*args, *kwargs.values())
        )
        return _respond(
            head,
            (args, kwargs) if has_pending else cloudpickle.dumps((args, kwargs)),
            pickle.loads,
            is_stream,
        )


class ModelHandle:
    """Calls a model that `troupe serve` has deployed, such as a C++ program, an ONNX file or a model of a Triton repository."""

    def __init__(self, deployment: str, model: str = "", stream: bool = False) -> None:
        self.deployment, self.model, self.stream = deployment, model, stream

    def options(self, *, stream: bool) -> ModelHandle:
        """Returns a handle whose calls yield several responses if `stream` is set."""
        return ModelHandle(self.deployment, self.model, stream)

    def remote(self, inputs: Mapping[str, Any], parameters: Mapping[str, Any] | None = None) -> Any:
        """Takes arrays by the names of the inputs. The response is a dict of arrays."""
        from _troupe_serve import results, tensors  # They import NumPy.

        head = join_fields(
            [
                field.encode()
                for field in (
                    "infer",
                    self.deployment,
                    self.model,
                    "0",
                    json.dumps(dict(parameters or {})),
                    "",
                )
            ]
        )
        return _respond(
            head,
            tensors.pack((name, results.to_array(value)) for name, value in inputs.items()),
            tensors.unpack,
            self.stream,
        )
