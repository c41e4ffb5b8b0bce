"""Actor classes, and the handles of Python and C++ actors."""

from __future__ import annotations

import atexit
import contextlib
import contextvars
import dataclasses
import functools
import inspect
import json
import os
import time
import types
import weakref
from collections.abc import Callable, Sequence
from typing import Any, Generic, NoReturn, TypeVar

from . import _native
from ._hosting import BUILT_IN_METHODS, construct
from ._options import AS_IN_RAY, GROUP_KEYWORD, Given, Options, merged
from ._runtime import (
    PYTHON_VERSION,
    Id,
    connect,
    full_name,
    get_runtime_context,
    init,
    is_initialized,
    kept_until_shutdown,
    named_head,
)
from .exceptions import (
    _DROPPED,
    ActorDiedError,
    AlreadyExistsError,
    NotFoundError,
    PermissionDeniedError,
    TroupeError,
    _ending_with_handles,
)

T = TypeVar("T")
_BUILD = f"Troupe {_native.version} on Python {PYTHON_VERSION}"
_UNLIMITED = 1 << 20
_NAME_RELEASE_SECONDS = 10

_pickles_by_id = contextvars.ContextVar("pickles_by_id", default=False)
_named_here: dict[
    str, weakref.ref[_native.Actor]
] = {}  # The last actor that this process has created with each name.
_counted: weakref.WeakValueDictionary[tuple[int, str], _native.Actor] = (
    weakref.WeakValueDictionary()
)  # For find(), by session and ID.


def is_generator(function: object) -> bool:
    return inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)


@dataclasses.dataclass
class Description:
    """What a caller needs to know about an actor. A Python actor sends it to its callers as JSON."""

    class_name: str
    methods: dict[
        str, Any
    ]  # For Python, whether each streams, and its options. For C++, the signatures of its overloads.
    is_ordered: bool = True  # A concurrent actor may start a caller's calls in any order.
    build: str | None = _BUILD  # It is None for C++.
    groups: dict[str, int] = dataclasses.field(
        default_factory=dict
    )  # The limit of each concurrency group. The default one has no name.
    nonce: str = ""  # It tells the actor from one with the same ID in another cluster.
    ends_with_handles: bool = False  # It is set only for an actor with a name.
    name: str = ""  # Without the namespace.

    @staticmethod
    def ask(actor: _native.Actor) -> Description:
        class_name, is_foreign, text, signatures = actor.describe()
        if text is None:
            if not signatures:
                raise TroupeError(
                    f"the C++ class {class_name} has no methods, or its program was built with a release of Troupe before {_native.version}"
                )
            return Description(
                class_name,
                {name: [one for same, one in signatures if same == name] for name, _ in signatures},
                build=None,
            )
        if is_foreign:
            raise PermissionDeniedError(
                f"this {class_name} is a Python actor of another user, and pickles are exchanged only within one user's processes"
            )
        description = json.loads(text)
        if description["build"] != _BUILD:
            raise TroupeError(
                f"this {class_name} runs {description['build']}, but its caller runs {_BUILD}; use the same versions"
            )
        return Description(**description)


class ActorMethod:
    """A method of an actor, which you get as an attribute of its handle.

    `remote(*args, **kwargs)` sends a call, and returns an ObjectRef, a list of them, or an ObjectRefGenerator."""

    def __init__(self, actor: _native.Actor, description: Description, name: str, given: Given) -> None:
        self._arguments = actor, description, name
        self._given = given
        method: Any = description.methods.get(name) or {"streams": False, "options": {}}
        self.remote: Callable[..., Any]
        if description.build is None:
            self.remote = _native.CppMethod(
                actor, f"{description.class_name}.{name}", method, Options.of(given)
            ).remote
        else:
            self.remote = _native.PythonMethod(
                actor, name, description.is_ordered, Options.of(method["options"] | given, method["streams"])
            ).remote
        if "concurrency_group" in given:
            _check_group(given["concurrency_group"], description.groups)
            self.remote = functools.partial(self.remote, **{GROUP_KEYWORD: given["concurrency_group"]})

    def options(self, **options: Any) -> ActorMethod:
        """Returns the method with some options replaced, as in `actor.step.options(timeout=5).remote()`."""
        subject = "a C++ method" if self._arguments[1].build is None else "a method"
        return ActorMethod(*self._arguments, merged(subject, self._given, options))

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        name = self._arguments[2]
        raise TypeError(
            f"an actor's method cannot be called directly; use {name}.remote() instead of {name}()"
        )

    def __reduce__(self) -> tuple[Any, ...]:
        actor, description, name = self._arguments
        return _method_of, (ActorHandle(actor, description), name, self._given)


def _method_of(handle: ActorHandle, name: str, given: Given) -> ActorMethod:
    return ActorMethod(handle._troupe_actor, handle._troupe_describe(), name, given)


def _check_group(name: str, groups: dict[str, int]) -> None:
    if name not in groups:
        raise ValueError(
            f"concurrency_group must be one of the actor's concurrency_groups ({', '.join(filter(None, groups)) or 'it has none'}), got {name!r}"
        )


class ActorHandle:
    """Has an attribute for each method of the actor. Unless it has a `lifetime`, an actor ends when its last handle is dropped.
    A named actor does so only if it reserves resources and its creator has used the handle. A handle from find() counts
    only in the creator's process, and one that the program pickles by itself counts until its process ends.

    The first use of a handle from find() or from C++ waits until the actor has been constructed."""

    __class_getitem__ = classmethod(types.GenericAlias)

    def __init__(self, actor: _native.Actor, description: Description | None = None, nonce: str = "") -> None:
        self._troupe_actor = actor
        self._troupe_description = description
        self._troupe_nonce = nonce  # The description must have it.
        self._troupe_pin = ""  # The key under which the process keeps the actor until this handle is used.

    @property
    def _actor_id(self) -> Id:
        return Id(self._troupe_actor.id)

    @property
    def _troupe_identity(self) -> tuple[str, bytes]:
        return self._troupe_actor.id, self._troupe_actor.key

    def _troupe_describe(self) -> Description:
        if self._troupe_description is None:
            description = Description.ask(self._troupe_actor)
            if self._troupe_nonce not in ("", description.nonce):
                raise NotFoundError("this actor handle was pickled in another cluster")
            if description.ends_with_handles:
                _ending_with_handles.add((_native.session(), self._troupe_actor.id))
            self._troupe_description = description
        return self._troupe_description

    def __getattr__(self, name: str) -> ActorMethod:
        # Libraries and notebooks probe objects for such names.
        if (
            self._troupe_description is None
            and name.startswith(("__", "_ipython_", "_repr_"))
            and name not in ("__call__", *BUILT_IN_METHODS)
        ):
            raise AttributeError(name)
        description = self._troupe_describe()
        if name not in description.methods and not (description.build and name in BUILT_IN_METHODS):
            raise AttributeError(
                f"the actor class {description.class_name} has no method {name!r}; it has {', '.join(description.methods)}"
            )
        kept_until_shutdown.pop(self._troupe_pin, None)
        method = self.__dict__[name] = ActorMethod(self._troupe_actor, description, name, {})
        return method

    def __dir__(self) -> list[str]:
        return list(self._troupe_description.methods) if self._troupe_description else []

    def __reduce__(self) -> tuple[Any, ...]:
        kept_until_shutdown.pop(self._troupe_pin, None)
        if _native.is_pickling() and not _pickles_by_id.get():
            return ActorHandle, (self._troupe_actor, self._troupe_description, self._troupe_nonce)
        kept_until_shutdown[f"actor {id(self._troupe_actor)}"] = self._troupe_actor
        nonce = self._troupe_description.nonce if self._troupe_description else self._troupe_nonce
        return _handle_with_id, (
            self._troupe_actor.id,
            nonce,
            _native.head_address(named_head()),
            self._troupe_actor.key,
        )

    def __copy__(self) -> ActorHandle:
        return self

    def __deepcopy__(self, memo: object) -> ActorHandle:
        return self

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ActorHandle) and self._troupe_identity == other._troupe_identity

    def __hash__(self) -> int:
        return hash(self._troupe_identity)

    def __repr__(self) -> str:
        class_name = f"{self._troupe_description.class_name}, " if self._troupe_description else ""
        key = f", key={self._troupe_actor.key.decode(errors='replace')!r}" if self._troupe_actor.key else ""
        return f"ActorHandle({class_name}{self._troupe_actor.id}{key})"


def _handle_with_id(actor: str, nonce: str, head: str, key: bytes = b"") -> ActorHandle:
    """A process without a connection, such as a spawned worker of a DataLoader, connects to the actor's cluster."""
    if not is_initialized():
        init(head, ignore_reinit_error=True)
    return ActorHandle(_native.actor_with_id(actor, key), None, nonce)


def _spawn(class_name: str, options: Options, args: tuple[Any, ...], kwargs: dict[str, Any]) -> _native.Actor:
    """An actor ends some time after its last handle, so its name may be about to become free."""
    earlier = _named_here.get(options.name)
    limit = time.monotonic() + (_NAME_RELEASE_SECONDS if earlier and earlier() is None else 0)
    # The head keeps the arguments of a detached actor, and cannot count the handles in them.
    token = _pickles_by_id.set(options.is_detached)
    try:
        while time.monotonic() < limit:
            with contextlib.suppress(AlreadyExistsError):
                return _native.spawn(class_name, options, args, kwargs)
            time.sleep(0.02)
        return _native.spawn(class_name, options, args, kwargs)
    finally:
        _pickles_by_id.reset(token)


class ActorClass(Generic[T]):
    """The result of @troupe.remote on a class."""

    def __init__(self, cls: type[T], given: Given, class_name: str | None = None) -> None:
        self.__wrapped__ = self.__ray_actor_class__ = cls
        self.__name__ = class_name or cls.__name__
        self.__doc__ = cls.__doc__
        self._given = given

    def options(self, **options: Any) -> ActorClass[T]:
        """Returns the class with some options replaced."""
        return ActorClass(self.__wrapped__, merged("an actor", self._given, options), self.__name__)

    def remote(self, /, *args: Any, **kwargs: Any) -> ActorHandle:
        """Starts an actor with these constructor arguments. Calls to it wait until it has been constructed."""
        cls, given = self.__wrapped__, self._given
        members = {
            name: one for name, one in inspect.getmembers(cls, inspect.isroutine) if name not in dir(object)
        }
        defaults = {name: value for name, value in given.items() if name == "max_task_retries"}
        methods: dict[str, Any] = {
            name: {"streams": is_generator(one), "options": defaults | getattr(one, "_troupe_options", {})}
            for name, one in members.items()
        }
        is_async = any(
            inspect.iscoroutinefunction(one) or inspect.isasyncgenfunction(one) for one in members.values()
        )
        concurrency = given.get("max_concurrency", 1000 if is_async else 1)
        groups = {"": concurrency, **given["concurrency_groups"]} if given.get("concurrency_groups") else {}
        for one in methods.values():
            if "concurrency_group" in one["options"]:
                _check_group(one["options"]["concurrency_group"], groups)
        connect()
        options = Options.of(given)
        description = Description(
            self.__name__,
            methods,
            concurrency == 1,
            groups=groups,
            nonce=os.urandom(8).hex(),
            ends_with_handles=bool(options.name) and options.ends_with_handles,
            name=given.get("name", ""),
        )
        hosted = (
            functools.partial(construct, options.assignment, cls),
            json.dumps(vars(description)),
            is_async,
            _UNLIMITED if groups else concurrency,
        )
        handle = ActorHandle(
            _spawn(self.__name__, options, (*hosted, *args), kwargs),
            None if options.get_if_exists else description,
        )
        if description.ends_with_handles:
            _named_here[options.name] = weakref.ref(handle._troupe_actor)
            if (
                AS_IN_RAY not in given
            ):  # If the program drops the handle without using it, the actor is meant for find().
                handle._troupe_pin = f"unused {description.nonce}"
                kept_until_shutdown[handle._troupe_pin] = handle
                _counted[_native.session(), handle._troupe_actor.id] = handle._troupe_actor
        return handle

    def _remote(
        self, args: Sequence[Any] | None = None, kwargs: dict[str, Any] | None = None, **options: Any
    ) -> ActorHandle:
        return self.options(**options).remote(*args or (), **kwargs or {})

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        return getattr(self.__wrapped__, name)

    def __dir__(self) -> list[str]:
        return [*super().__dir__(), *(name for name in dir(self.__wrapped__) if not name.startswith("__"))]

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        raise TypeError(
            f"an actor class cannot be instantiated directly; use {self.__name__}.remote() instead of {self.__name__}()"
        )

    def __mro_entries__(self, bases: object) -> NoReturn:
        raise TypeError(
            f"a class cannot inherit from the actor class {self.__name__}; inherit from a plain class, and decorate the subclasses"
        )


def method(**options: Any) -> Callable[[T], T]:
    """Sets the default options of one method of an actor class."""
    given = merged("a method", {}, options)

    def decorate(function: T) -> T:
        plain: Any = getattr(function, "__func__", function)
        plain._troupe_options = given
        return function

    return decorate


def find(name: str, namespace: str | None = None, *, key: str | bytes | None = None) -> ActorHandle:
    """Returns the live Python or C++ actor with this name. Raises NotFoundError, a ValueError, if there is none.

    The default namespace is the program's. That of C++ programs is the empty string.

    With `key`, it returns the durable actor of that key in a running C++ service that was spawned with by_key().
    The default namespace is then that of C++ programs."""
    connect()
    if key is not None:
        if not isinstance(key, (str, bytes)):
            raise TypeError(f"key must be a str or bytes, got {key!r}")
        return ActorHandle(
            _native.find_key(full_name(name, namespace or ""), key.encode() if isinstance(key, str) else key)
        )
    name = full_name(name, namespace)
    try:
        actor = _native.find(name)
    except NotFoundError as error:
        if name in _named_here and _named_here[name]() is None:
            error.args = (f"{error}\n{_DROPPED}",)
        raise
    return ActorHandle(_counted.get((_native.session(), actor.id), actor))


def _actor_of(handle: ActorHandle, caller: str) -> _native.Actor:
    if not isinstance(handle, ActorHandle):
        raise ValueError(f"{caller}() takes an actor handle, got {type(handle).__name__}")
    if handle._troupe_nonce:
        with contextlib.suppress(ActorDiedError):
            handle._troupe_describe()
    return handle._troupe_actor


def kill(actor: ActorHandle, *, no_restart: bool = True) -> None:
    """Terminates the actor. Its pending calls fail with ActorDiedError. With no_restart=False, it restarts if it has restarts left."""
    _actor_of(actor, "kill").kill(no_restart)


def exit_actor() -> NoReturn:
    """Terminates the actor that calls it, without a restart."""
    if (context := get_runtime_context()).actor_id is None:
        raise TypeError("exit_actor() can be called only inside an actor")
    atexit._run_exitfuncs()
    context.current_actor._troupe_actor.exit()
    raise SystemExit


def make_group(
    actors: Sequence[ActorHandle], *, gpu: bool = False, timeout: float = 300, join_timeout: float = 30
) -> _native.Group:
    """Describes a group for collectives, in which the rank of an actor is its index. Pass it to the actors, which call join()."""
    return _native.Group([_actor_of(actor, "make_group") for actor in actors], gpu, timeout, join_timeout)
