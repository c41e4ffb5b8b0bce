"""A multiprocessing pool whose processes are actors.

with troupe.multiprocessing.Pool(initializer=load_model) as pool:
    labels = pool.map(classify, images)
"""

from __future__ import annotations

import contextlib
import multiprocessing.pool
import sys
import threading
import types
from collections.abc import Callable, Iterable, Mapping
from multiprocessing import TimeoutError
from typing import Any

from ._actors import ActorClass, ActorHandle, kill
from ._cluster import count_cpus
from ._copies import Copy, original
from ._options import merged
from .exceptions import ActorDiedError, TaskError, TroupeError

__all__ = ["Pool", "TimeoutError"]


def _sent_globals(function: Any) -> dict[str, Any] | None:
    """Returns the globals of a function of the script, which each pickle copies."""
    while hasattr(function, "func"):  # It is a partial function.
        function = function.func
    found: dict[str, Any] | None = getattr(function, "__globals__", None) or getattr(
        type(function).__call__, "__globals__", None
    )
    return (
        None
        if found is None or getattr(sys.modules.get(found.get("__name__", "")), "__dict__", None) is found
        else found
    )


class _Process:
    """The script's globals last from one task to the next, as in a process that has been forked."""

    def __init__(self) -> None:
        self.globals: dict[str, dict[str, Any]] = {}

    def run(
        self, task: tuple[Callable[..., Any], Callable[..., Any], tuple[Any, ...], dict[str, Any]]
    ) -> Copy:
        users_function, function, args, kwargs = task
        sent = _sent_globals(users_function)
        if sent is None:
            return Copy(function(*args, **kwargs))
        kept = self.globals.setdefault(sent.get("__name__", ""), {})
        sent.update(kept)
        try:
            return Copy(function(*args, **kwargs))
        finally:
            kept.update(
                {
                    name: value
                    for name, value in sent.items()
                    if not (isinstance(value, types.FunctionType) and value.__globals__ is sent)
                }
            )


class _Processes:
    """Each thread of the pool has one actor, which it replaces when that has died or has run its share of tasks."""

    def __init__(
        self,
        options: Mapping[str, Any],
        initializer: Callable[..., object] | None,
        initargs: Iterable[Any],
        max_tasks: int | None,
    ) -> None:
        self.cls = ActorClass(_Process, merged("an actor", {}, dict(options)), "troupe.multiprocessing.Pool")
        self.initial: Any = initializer and (initializer, initializer, tuple(initargs), {})
        self.max_tasks = max_tasks
        self.own = threading.local()
        self.lock = threading.Lock()
        self.actors: set[ActorHandle] | None = set()  # It is None after the end.

    def start(self) -> None:
        with self.lock:
            if self.actors is None:
                raise ValueError("the pool has been terminated")
            actor = self.cls.remote()
            self.actors.add(actor)
        self.own.actor, self.own.tasks = actor, 0
        self.own.ready = actor.run.remote(Copy(self.initial)) if self.initial else None

    def start_early(self) -> None:
        with contextlib.suppress(Exception):  # The first task tries again, and reports the error.
            self.start()

    def retire(self) -> None:
        with self.lock:
            (self.actors or set()).discard(self.own.actor)
        self.own.actor = self.own.ready = None

    def run(self, function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if getattr(self.own, "actor", None) is None:
            self.start()
        is_chunk = getattr(function, "__module__", "") == "multiprocessing.pool"
        try:
            if self.own.ready is not None:
                self.own.ready.get()
            return self.own.actor.run.remote(
                Copy((args[0][0] if is_chunk and args else function, function, args, kwargs))
            ).get()
        except TaskError as error:
            failure = original(error)
        except ActorDiedError:
            self.retire()
            raise
        finally:
            self.own.tasks += 1
            if self.own.tasks == self.max_tasks and self.own.actor is not None:
                self.retire()
        raise failure

    def end(self) -> None:
        with self.lock:
            actors, self.actors = self.actors or (), None
        for actor in actors:
            with contextlib.suppress(TroupeError):  # The connection has already ended.
                kill(actor)


class Pool(multiprocessing.pool.ThreadPool):
    """Has the methods of multiprocessing.Pool. The default number of `processes` is that of the cluster's CPUs.

    `ray_remote_args` has the options of the actors, which by default reserve nothing. A task whose process dies raises
    ActorDiedError, and the process is replaced. An exception of the initializer is raised by the tasks."""

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] | None = (),
        maxtasksperchild: int | None = None,
        context: object = None,
        *,
        ray_remote_args: Mapping[str, Any] | None = None,
    ) -> None:
        self._state = "INIT"  # The destructor reads it.
        if maxtasksperchild is not None and maxtasksperchild < 1:
            raise ValueError(f"maxtasksperchild must be >= 1 or None, got {maxtasksperchild}")
        if initializer is not None and not callable(initializer):
            raise TypeError(f"initializer must be callable, got {type(initializer).__name__}")
        self._remote = _Processes(ray_remote_args or {}, initializer, initargs or (), maxtasksperchild)
        cpus = count_cpus()  # It also connects.
        super().__init__(cpus if processes is None else processes, self._remote.start_early)

    def _setup_queues(self) -> None:
        """Every task of the base class passes through _quick_put."""
        super()._setup_queues()  # type: ignore[misc]
        put, run = self._inqueue.put, self._remote.run  # type: ignore[attr-defined]

        def put_remote(task: tuple[Any, ...] | None) -> None:
            # An exception of the caller's iterable arrives as a task that raises it.
            is_local = task is None or getattr(task[2], "__name__", "") == "_helper_reraises_exception"
            put(task if task is None or is_local else (*task[:2], run, task[2:], {}))

        self._quick_put = put_remote

    def terminate(self) -> None:
        """Kills the pool's actors without finishing their tasks."""
        self._remote.end()
        super().terminate()

    def join(self) -> None:
        """Waits for the tasks, and then terminates the actors. Call close() or terminate() first."""
        super().join()
        self._remote.end()
