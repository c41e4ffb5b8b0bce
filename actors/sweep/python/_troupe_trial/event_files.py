"""Notifies the sweep of new TensorBoard event files, and makes their writers flush every event."""

from __future__ import annotations

import glob
import inspect
import os
from typing import Any

from . import results, trial
from .patching import wrap


def _announce(path: str) -> None:
    if trial.rank() != 0:
        return
    if "://" in path:
        results.notice("the sweep reads TensorBoard event files only from a local directory")
    else:
        results.append({"_tensorboard": os.path.abspath(path)})


def _create(original: Any, writer: Any, *args: Any, **kwargs: Any) -> None:
    original(writer, *args, **kwargs)
    with results.notice_on_error("cannot find the TensorBoard event file"):
        _announce(os.fspath(writer._file_name))


def _write(original: Any, writer: Any, *args: Any, **kwargs: Any) -> Any:
    result = original(writer, *args, **kwargs)
    if "://" not in str(getattr(writer, "_file_name", "")):  # Flushing a remote file uploads all of it.
        writer.flush()
    return result


def _create_tensorflow_writer(original: Any, *args: Any, **kwargs: Any) -> Any:
    call = inspect.signature(original).bind(*args, **kwargs)
    directory = call.arguments.get("logdir")
    if not isinstance(directory, (str, os.PathLike)):
        return original(*args, **kwargs)
    directory = os.fspath(directory)
    if "://" not in directory:
        call.arguments["max_queue"] = 0
    # Other trials may write to the same directory. The name of an event file contains the ID of its process.
    pattern = os.path.join(glob.escape(directory), f"events.out.tfevents.*.{os.getpid()}.*")
    earlier = set(glob.glob(pattern))
    writer = original(*call.args, **call.kwargs)
    for path in sorted(set(glob.glob(pattern)) - earlier) or [directory]:
        _announce(path)
    return writer


def observe_tensorboard(module: Any) -> None:
    wrap(module.EventFileWriter, "__init__", _create)
    wrap(module.EventFileWriter, "add_event", _write)


def observe_tensorboardx(module: Any) -> None:
    wrap(module.EventsWriter, "__init__", _create)
    wrap(module.EventsWriter, "write_event", _write)


def observe_tensorflow(module: Any) -> None:
    wrap(module, "create_file_writer_v2", _create_tensorflow_writer)
