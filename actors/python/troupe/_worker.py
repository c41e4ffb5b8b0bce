"""The Python side of a worker process. The runtime calls into it; see native/host.cpp."""

from __future__ import annotations

import atexit
import json
import os
import signal
import sys
import threading
import traceback
from types import FrameType
from typing import TYPE_CHECKING, Any

from . import _native, _preload, _runtime
from ._actors import ActorHandle, Description
from ._environment import PATH_VARIABLE

if TYPE_CHECKING:
    from ._runners import Runner


def main(drivers_version: str) -> None:
    if drivers_version != _runtime.PYTHON_VERSION:
        sys.exit(
            f"troupe: {sys.executable} is Python {_runtime.PYTHON_VERSION} on this node, but the driver runs Python {drivers_version}"
        )
    sys.argv[:] = [""]
    sys.path[:0] = [
        os.path.abspath(path) for path in os.environ.get(PATH_VARIABLE, "").split(os.pathsep) if path
    ]
    _native.run_worker()


def on_start() -> None:
    """The runtime has set this worker's variables, such as CUDA_VISIBLE_DEVICES, after Python read the environment."""
    variables = dict(entry.partition(b"=")[::2] for entry in _native.environment() if entry.find(b"=") > 0)
    for name in os.environb.keys() - variables.keys():
        del os.environb[name]
    os.environb.update({name: value for name, value in variables.items() if os.environb.get(name) != value})
    _preload.note_variables()
    _preload.reseed()
    signal.signal(_native.interrupt_signal, _interrupt)


def _interrupt(_: int, frame: FrameType | None) -> None:
    """The signal may arrive after the canceled function has returned."""
    while frame is not None and not frame.f_code.co_filename.startswith("<frozen importlib."):
        frame = frame.f_back
    if _native.take_interrupt(frame is not None):
        raise KeyboardInterrupt


def describe_stacks() -> str:
    frames = [frame for thread, frame in sys._current_frames().items() if thread != threading.get_ident()]
    text = "".join(
        f"Python thread (most recent call last):\n{''.join(traceback.format_stack(frame))}\n"
        for frame in frames
    )
    return text.encode(errors="backslashreplace").decode()


class Host:
    """Constructs and owns the actor of this process."""

    def __init__(
        self, cls: type, description: str, is_async: bool, concurrency: int, /, *args: Any, **kwargs: Any
    ) -> None:
        identity = _native.identity()
        own = Description(**json.loads(description))
        _runtime.hosted_actor.update(
            identity,
            actor_name=own.name,
            _handle=ActorHandle(_native.actor_with_id(identity["actor_id"], b""), own),
        )
        self.methods = own.methods
        self.description = description
        self.concurrency = concurrency
        self.runner: Runner | None = None
        if own.groups:
            from ._groups import GroupRunner

            self.runner = GroupRunner(own.groups, is_async)
        elif is_async or concurrency > 1:
            from ._runners import LoopRunner, ThreadRunner

            self.runner = LoopRunner() if is_async else ThreadRunner(concurrency)
        self.instance = (
            self.runner.construct(lambda: cls(*args, **kwargs)) if self.runner else cls(*args, **kwargs)
        )

    def method_for_cpp(self, name: str, streams: bool) -> Any:
        """The caller may be another user, so it reaches only the methods of the class."""
        if name not in self.methods:
            raise AttributeError(f"the actor class {type(self.instance).__name__} has no method {name!r}")
        if self.methods[name]["streams"] and not streams:
            raise TypeError(f"{name}() is a generator, so its C++ declaration must return a Generator")
        return getattr(self.instance, name)

    def close(self) -> None:
        self.instance = None
        atexit._run_exitfuncs()
