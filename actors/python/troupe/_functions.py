"""Remote functions, and the decorator for functions and classes."""

from __future__ import annotations

import functools
import inspect
import pickle
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any, Generic, NoReturn, Protocol, TypeVar, overload

from . import _native
from ._actors import ActorClass, is_generator
from ._hosting import run_assigned
from ._options import Given, Options, merged
from ._runtime import connect
from .exceptions import _pack, _raise_packed, _Reduced

T = TypeVar("T")


def _retrying_only(
    classes: tuple[type[BaseException], ...],
    results: int,
    function: Callable[..., Any],
    /,
    *args: Any,
    **kwargs: Any,
) -> Any:
    """The runtime retries every exception, so the others become results that raise when they are read."""
    try:
        return function(*args, **kwargs)
    except classes:
        raise
    except Exception as error:
        raising = _Reduced(_raise_packed, *_pack(error))
        return raising if results <= 1 else [raising] * results


def _iterating(function: Callable[..., AsyncIterator[Any]], /, *args: Any, **kwargs: Any) -> Iterator[Any]:
    from ._runners import iterate  # Most workers never need asyncio.

    return iterate(function(*args, **kwargs))


def _adapted(
    is_async: bool,
    retried: tuple[type[BaseException], ...] | None,
    results: int,
    assigned: dict[str, Any],
    function: Callable[..., Any],
) -> Callable[..., Any]:
    """The worker applies the options, so that all of them share one definition."""
    if is_async:
        function = functools.partial(_iterating, function)
    if retried is not None:
        function = functools.partial(_retrying_only, retried, results, function)
    if assigned:
        function = functools.partial(run_assigned, assigned, function)
    return function


class _Definition:
    """A function is pickled at its first call in a session, with the values that it captures at that time."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self.function = function
        self.exported: tuple[int, _native.ObjectRef[Any]] | None = None

    def export(self) -> _native.ObjectRef[Any]:
        if self.exported is None or self.exported[0] != _native.session():
            try:
                self.exported = _native.session(), _native.export_function(self.function)
            except (TypeError, pickle.PicklingError) as error:
                raise TypeError(
                    f"cannot send {self.function!r} with the variables that it uses: {error}"
                ) from error
        return self.exported[1]

    def __getstate__(self) -> dict[str, Any]:
        return {"function": self.function, "exported": None}


class RemoteFunction(Generic[T]):
    """The result of @troupe.remote on a function."""

    def __init__(self, definition: _Definition, given: Given) -> None:
        function = self.__wrapped__ = self._function = definition.function
        self.__name__ = getattr(function, "__name__", type(function).__name__)
        self.__doc__ = function.__doc__
        self._definition = definition
        self._given = given
        self._session = -1  # The session for which _submit is valid.
        self._submit: Callable[..., Any] = self.remote

    def options(self, **options: Any) -> RemoteFunction[T]:
        """Returns the function with some options replaced."""
        return RemoteFunction(self._definition, merged("a function", self._given, options))

    def remote(self, /, *args: Any, **kwargs: Any) -> Any:
        """Submits a call, and returns an ObjectRef, a list of them, or an ObjectRefGenerator."""
        if self._session != _native.session():
            connect()
            self._submit = self._prepare()
            # A soft affinity depends on the nodes at the time of each call.
            self._session = (
                -1 if getattr(self._given.get("scheduling_strategy"), "soft", False) else _native.session()
            )
        return self._submit(*args, **kwargs)

    def _remote(self, args: Any = None, kwargs: dict[str, Any] | None = None, **options: Any) -> Any:
        return self.options(**options).remote(*args or (), **kwargs or {})

    def _prepare(self) -> Callable[..., Any]:
        function = self.__wrapped__
        given: Given = {"max_retries": 3, **self._given}
        name = given.pop("name", self.__name__)
        options = Options.of(given, is_generator(function))
        options.max_calls = given.get("max_calls", 0)
        if options.streams and options.retry_exceptions:
            raise ValueError("retry_exceptions is not an option of a generator")
        is_async = inspect.isasyncgenfunction(function)
        retried = (
            tuple(classes)
            if isinstance(classes := given.get("retry_exceptions"), list | tuple) and not options.streams
            else None
        )
        adapter = None
        if is_async or retried is not None or options.assignment:
            adapter = _Definition(
                functools.partial(_adapted, is_async, retried, options.num_returns, options.assignment)
            ).export()
        return _native.Function(self._definition.export(), adapter, name, options).remote

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        raise TypeError(
            f"a remote function cannot be called directly; use {self.__name__}.remote() instead of {self.__name__}()"
        )

    def __getstate__(self) -> dict[str, Any]:
        return self.__dict__ | {"_session": -1, "_submit": None}


class _Decorator(Protocol):
    @overload
    def __call__(self, target: type[T], /) -> ActorClass[T]: ...  # type: ignore[misc]
    @overload
    def __call__(self, target: Callable[..., T], /) -> RemoteFunction[T]: ...


@overload
def remote(target: type[T], /, **options: Any) -> ActorClass[T]: ...  # type: ignore[misc]
@overload
def remote(target: Callable[..., T], /, **options: Any) -> RemoteFunction[T]: ...
@overload
def remote(**options: Any) -> _Decorator: ...
def remote(target: Any = None, /, **options: Any) -> Any:
    """Turns a class into an actor class, or a function into a remote function. Use it as @remote or @remote(**options).

    The options, such as `cpus`, `gpus` and `max_restarts`, are listed in docs/reference/python.md."""
    if target is None:
        return functools.partial(remote, **options)
    if isinstance(target, type):
        return ActorClass(target, merged("an actor", {}, options))
    if not callable(target) or isinstance(target, ActorClass | RemoteFunction):
        raise TypeError(f"remote() takes a plain class or function, got {type(target).__name__}")
    if inspect.iscoroutinefunction(target):
        raise ValueError(
            "a remote function cannot be `async def`; call asyncio.run() in a plain function, or use an actor"
        )
    return RemoteFunction(_Definition(target), merged("a function", {}, options))
