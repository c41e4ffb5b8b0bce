"""Keeps a copy of a saved model in the trial's directory, because other trials may overwrite the original."""

from __future__ import annotations

import contextlib
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from . import locks, results, trial

_thread = threading.local()
_copies: dict[str, str] = {}  # The copy of each file or directory that the script saved.
_versions: dict[str, tuple[int, ...]] = {}  # The version of each file when this trial saved it.


def _is_inside(path: str, directory: str) -> bool:
    return os.path.commonpath([path, directory]) == directory


def shared_path(path: Any) -> str | None:
    """Returns the real path, or None for a stream, a URL, a device or a path in the trial's directory."""
    if not isinstance(path, (str, os.PathLike)):
        return None
    name = os.fsdecode(path)
    if "://" in name or "\0" in name:
        return None
    real = os.path.realpath(name)
    is_special = os.path.exists(real) and not os.path.isfile(real) and not os.path.isdir(real)
    return None if is_special or _is_inside(real, os.path.realpath(trial.DIRECTORY)) else real


def copy_path(path: Any) -> str:
    """Returns the path in the trial's directory that corresponds to one of the script's paths."""
    absolute = os.path.abspath(os.fsdecode(path))
    for base in (trial.hydra_directory(), os.getcwd()):
        for candidate in (absolute, os.path.realpath(absolute)):
            if _is_inside(candidate, base):
                return os.path.normpath(os.path.join(trial.DIRECTORY, os.path.relpath(candidate, base)))
    return os.path.join(trial.DIRECTORY, os.path.basename(absolute))


def _version(path: str) -> tuple[int, ...]:
    status = os.stat(path)
    return status.st_mtime_ns, status.st_size, status.st_ino


def _files(path: str, is_wanted: Callable[[str], bool], depth: int) -> dict[str, tuple[int, ...]]:
    """Returns the versions of a file, or of the files up to `depth` levels below a directory."""
    found: dict[str, tuple[int, ...]] = {}
    with contextlib.suppress(FileNotFoundError):
        if os.path.isfile(path):
            found[path] = _version(path)
        elif depth > 0 and os.path.isdir(path):
            for name in filter(is_wanted, os.listdir(path)):
                found.update(_files(os.path.join(path, name), is_wanted, depth - 1))
    return found


def _wait_for_new_timestamp(files: dict[str, tuple[int, ...]]) -> None:
    """A file that is written twice within the resolution of its timestamp would look unchanged."""
    if files:
        newest = max(version[0] for version in files.values())
        resolution = 1.0 if newest % 10**9 == 0 else 0.02
        time.sleep(min(resolution, max(0.0, newest / 1e9 + resolution - time.time())))


def _copy_file(source: str, target: str) -> None:
    """A trial that is killed during the copy keeps its previous copy."""
    os.makedirs(os.path.dirname(target), exist_ok=True)
    partial = os.path.join(os.path.dirname(target), f".partial-{os.urandom(8).hex()}")
    try:
        shutil.copyfile(source, partial)
        os.replace(partial, target)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(partial)


@contextlib.contextmanager
def _copying(path: Any, source: str, is_wanted: Callable[[str], bool]) -> Iterator[None]:
    failure = "cannot keep a copy of a saved model in the trial's directory"
    with contextlib.ExitStack() as stack:
        before = None
        with results.notice_on_error(failure):
            depth = 1 if source == os.getcwd() else 2
            stack.enter_context(locks.exclusive(source))
            before = _files(source, is_wanted, depth)
            _wait_for_new_timestamp(before)
        yield
        if before is None:
            return
        with results.notice_on_error(failure):
            target = copy_path(path)
            for file, version in _files(source, is_wanted, depth).items():
                if before.get(file) != version:
                    _copy_file(file, os.path.normpath(os.path.join(target, os.path.relpath(file, source))))
                    _copies[source] = target
                    _versions[file] = version
                    locks.record_writer(file)


@contextlib.contextmanager
def saving(path: Any, is_writer: bool = True, is_wanted: Callable[[str], bool] = lambda name: True) -> Iterator[None]:
    """Copies the files that the body writes to a path, under a lock that keeps other trials from writing there.

    Saves that the body makes are part of this one. In a save that involves all ranks, only one rank may be the writer,
    because the others would wait for its lock. `is_wanted` selects the entries of a directory by name."""
    if getattr(_thread, "is_saving", False):
        yield
        return
    source = shared_path(path) if is_writer else None
    _thread.is_saving = True
    try:
        with contextlib.nullcontext() if source is None else _copying(path, source, is_wanted):
            yield
    finally:
        _thread.is_saving = False


def has_copy(path: Any) -> bool:
    return shared_path(path) in _copies


def was_overwritten(path: Any) -> bool:
    """Returns whether a file has changed since this process saved it."""
    source = shared_path(path)
    return source is not None and source in _versions and os.path.isfile(source) and _version(source) != _versions[source]


def is_from_other_trial(path: Any) -> bool:
    source = shared_path(path)
    return source is not None and locks.has_other_writer(source)


def duplicate_copy(old: Any, new: Any) -> None:
    """Follows a script that copies its checkpoint, as in `shutil.copyfile("last.pt", "best.pt")`."""
    source = shared_path(old)
    duplicate = shared_path(new)
    if source is None or duplicate is None or source not in _versions or source not in _copies:
        return
    with results.notice_on_error("cannot keep a copy of a saved model in the trial's directory"):
        _copy_file(_copies[source], copy_path(new))
        _copies[duplicate] = copy_path(new)
        _versions[duplicate] = _version(duplicate)
        locks.record_writer(duplicate)


def remove_copy(path: Any) -> None:
    with results.notice_on_error("cannot remove the copy of an older model from the trial's directory"):
        source = shared_path(path) or ""
        _versions.pop(source, None)
        copy = _copies.pop(source, None)
        if copy is None or copy == trial.DIRECTORY or copy in _copies.values():
            return
        if os.path.isdir(copy):
            shutil.rmtree(copy)
        elif os.path.exists(copy):
            os.unlink(copy)


def rename_copy(old: Any, new: Any) -> None:
    """Follows a script that saves under a temporary name and then renames the file."""
    source = shared_path(old)
    if source is None or source not in _versions or source not in _copies:
        return
    with results.notice_on_error("cannot rename the copy of a saved model in the trial's directory"):
        version = _versions.pop(source)
        copy = _copies.pop(source)
        renamed = shared_path(new)
        if renamed is None:
            os.unlink(copy)
            return
        target = copy_path(new)
        os.makedirs(os.path.dirname(target), exist_ok=True)
        os.replace(copy, target)
        _copies[renamed] = target
        _versions[renamed] = version
        locks.record_writer(renamed)
