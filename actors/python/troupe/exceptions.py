"""The exceptions of calls. Each has the attribute `kind`, the number of the runtime's ErrorKind."""

from __future__ import annotations

import contextlib
import copyreg
import functools
import os
import pickle
import reprlib
import sys
import traceback
from typing import Any, NoReturn

import cloudpickle

from . import _native


class TroupeError(Exception):
    """The base class of Troupe's exceptions."""

    kind = 0


class TaskError(TroupeError):
    """A function or method raised an exception. If possible, this is also an instance of that exception's class.

    `cause` is the exception itself, or None if it is from C++ or cannot be unpickled here."""

    cause: BaseException | None = None
    type_name = remote_traceback = ""
    _troupe_text = ""
    _troupe_packed: tuple[str, str, list[str], bytes] | None = None

    @property
    def traceback_str(self) -> str:
        """The traceback of the exception in the worker."""
        return self.remote_traceback

    def as_instanceof_cause(self) -> TaskError:
        """Returns this exception, which already is such an instance if it can be."""
        return self

    def __str__(self) -> str:
        return self._troupe_text or super().__str__()

    def __reduce__(self) -> Any:
        return (_unpack, self._troupe_packed) if self._troupe_packed else super().__reduce__()


class ActorDiedError(TroupeError):
    """The actor was killed, crashed, or failed in its constructor."""


class WorkerCrashedError(TroupeError):
    """The process of a function died, and no retries are left."""


class GetTimeoutError(TroupeError, TimeoutError):
    """The timeout of get() has passed. The call continues."""


class DeadlineExceededError(TroupeError, TimeoutError):
    """The `timeout` option of a call, or the time limit of another operation, has passed."""


class TaskCancelledError(TroupeError):
    """The call was canceled."""


class InfeasibleError(TroupeError):
    """No node of the cluster could ever provide the resources."""


class UnavailableError(TroupeError, ConnectionError):
    """The cluster or an actor's process could not be reached in time."""


class OverloadedError(TroupeError):
    """A queue of calls is full."""


class DeadlockError(TroupeError):
    """The callee is waiting for the caller."""


class PermissionDeniedError(TroupeError, PermissionError):
    """The user may not do this."""


class InvalidArgumentError(TroupeError, ValueError):
    """The runtime has refused an option or a value."""


class NotFoundError(TroupeError, ValueError):
    """There is no such actor or job."""


class AlreadyExistsError(TroupeError, ValueError):
    """The name is taken."""


class ObjectLostError(TroupeError):
    """No copy of an object is left, and it cannot be recomputed."""


class ObjectStoreFullError(TroupeError):
    """Neither the memory nor the disk of the node can hold the object."""


_MAX_PICKLED_BYTES = 1 << 20  # For each attribute of an exception.
_ACTOR_DIED, _ACTOR_ERROR, _CANCELED = 5, 6, 8
_DROPPED = 'unless kill() has ended the actor, its last handle was dropped; keep the handle from remote(), or create the actor with lifetime="job"'
_ending_with_handles: set[tuple[int, str]] = (
    set()
)  # The sessions and IDs of such actors that this process has found by name.
_CLASSES: dict[int, type[TroupeError]] = {
    1: InvalidArgumentError,
    2: NotFoundError,
    3: AlreadyExistsError,
    4: UnavailableError,
    _ACTOR_DIED: ActorDiedError,
    7: DeadlineExceededError,
    _CANCELED: TaskCancelledError,
    9: OverloadedError,
    10: PermissionDeniedError,
    11: InfeasibleError,
    13: DeadlockError,
    15: ObjectLostError,
    16: ObjectStoreFullError,
}


def _from_error(error: _native.Error, is_from_python: bool, is_from_function: bool) -> BaseException:
    """Only a Python call has an exception that a process of this user has pickled."""
    if error.kind == _ACTOR_ERROR:
        result = _unpack(
            error.type, error.message, error.backtrace, error.exception if is_from_python else b""
        )
    else:
        lines: list[str] = []
        link: _native.Error | None = error
        while link is not None:
            if not any(link.message in line for line in lines):
                lines.append(f"caused by: {link.message}" if lines else link.message)
            lines += link.backtrace
            link = link.cause
        if (
            error.cause
            and error.cause.kind == _CANCELED
            and (_native.session(), error.actor) in _ending_with_handles
        ):
            lines.append(_DROPPED)
        kind = _CLASSES.get(error.kind, TroupeError)
        if is_from_function and kind is ActorDiedError:
            kind = WorkerCrashedError
        result = kind("\n".join(lines))
    result.__dict__.setdefault("kind", error.kind)
    return result


def _builtin_parts(exception: BaseException) -> tuple[type[BaseException], tuple[Any, ...], dict[str, Any]]:
    """Returns what restores an exception without its class's own constructor, which may take other arguments."""
    base = next(one for one in type(exception).__mro__ if one.__module__ == "builtins")
    reduce: Any = base.__reduce__
    _, arguments, *state = reduce(exception)
    names = copyreg._slotnames(type(exception))  # type: ignore[attr-defined]
    slots = {name: getattr(exception, name) for name in names if hasattr(exception, name)}
    return base, arguments, slots | (dict(state[0]) if state else {})


def _restore(
    cls: type[BaseException], base: type[BaseException], arguments: tuple[Any, ...], state: dict[str, Any]
) -> BaseException:
    exception = base.__new__(cls, *arguments)
    base.__init__(exception, *arguments)
    for name, value in state.items():
        object.__setattr__(exception, name, value)
    return exception


def _sendable(value: object) -> object:
    with contextlib.suppress(Exception):
        if len(cloudpickle.dumps(value)) <= _MAX_PICKLED_BYTES:
            return value
    return f"<not sent, because it is too large or cannot be pickled: {reprlib.repr(value)}>"


class _Reduced:
    def __init__(self, function: Any, *arguments: Any) -> None:
        self.reduced = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self.reduced


def _pickle(exception: BaseException) -> bytes:
    base, arguments, state = _builtin_parts(exception)
    arguments, state = tuple(map(_sendable, arguments)), {name: _sendable(one) for name, one in state.items()}
    has_own_reduce = type(exception).__reduce__ is not base.__reduce__
    for candidate in [exception] * has_own_reduce + [
        _Reduced(_restore, type(exception), base, arguments, state)
    ]:
        with contextlib.suppress(Exception):
            data: bytes = cloudpickle.dumps(candidate)
            if len(data) <= 8 * _MAX_PICKLED_BYTES and isinstance(pickle.loads(data), type(exception)):
                return data
    return b""


def _exit_process(request: SystemExit) -> NoReturn:
    if not isinstance(request.code, int | None):
        print(request.code, file=sys.stderr)
    os._exit(request.code if isinstance(request.code, int) else int(request.code is not None))


def _pack(exception: BaseException) -> tuple[str, str, list[str], bytes]:
    """Returns the type, the message, the traceback and the pickle of what a call has raised."""
    if isinstance(exception, SystemExit):
        _exit_process(exception)
    if isinstance(exception, TaskError) and exception._troupe_packed and exception.__traceback__ is None:
        return exception._troupe_packed  # An argument has failed, so the call has not run.
    text = (
        "".join(traceback.format_exception(exception))[-_MAX_PICKLED_BYTES:]
        .encode(errors="backslashreplace")
        .decode()
        .replace("\0", "\\0")
    )
    if (
        isinstance(exception, TaskError) and exception._troupe_packed
    ):  # The call passes on the failure of another one.
        name, message, _, data = exception._troupe_packed
        return name, message, text.splitlines(), data
    cls = type(exception)
    name = (
        cls.__qualname__
        if cls.__module__ in ("builtins", "__main__")
        else f"{cls.__module__}.{cls.__qualname__}"
    )
    message = "".join(traceback.format_exception_only(cls, exception)).strip().partition(": ")[2]
    data = b""
    with contextlib.suppress(Exception):
        data = _pickle(exception)
    return (
        name,
        message[:_MAX_PICKLED_BYTES].encode(errors="backslashreplace").decode(),
        text.splitlines(),
        data,
    )


@functools.lru_cache(maxsize=256)
def _task_error_class(cls: type[BaseException]) -> type[BaseException]:
    return type(f"TaskError({cls.__name__})", (TaskError, cls), {"__module__": __name__})


def _unpack(type_name: str, message: str, lines: list[str], data: bytes) -> BaseException:
    cause: BaseException | None = None
    remote_traceback = "\n".join(lines)
    text = f"{message}\n\nRemote traceback:\n{remote_traceback}" if lines else message
    try:
        cause = pickle.loads(data) if data else None
    except Exception as problem:
        text += f"\n\nThe exception cannot be unpickled here: {problem!r}"
    details = {"cause": cause, "type_name": type_name, "remote_traceback": remote_traceback}
    private = {"_troupe_text": text, "_troupe_packed": (type_name, message, lines, data)}
    plain = TaskError(message)
    plain.__dict__.update(details | private, _troupe_text=f"{type_name}: {text}")
    # A remote KeyboardInterrupt must not look like this process's, and a remote StopIteration must not end its loops.
    if not isinstance(cause, Exception) or isinstance(cause, StopIteration | StopAsyncIteration | TaskError):
        return plain
    try:
        base, arguments, state = _builtin_parts(cause)
        return _restore(_task_error_class(type(cause)), base, arguments, details | state | private)  # type: ignore[arg-type]
    except Exception:  # The class cannot have subclasses.
        return plain


def _raise_packed(*packed: Any) -> NoReturn:
    raise _unpack(*packed)
