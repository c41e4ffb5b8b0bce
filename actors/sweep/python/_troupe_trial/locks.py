"""Locks that the trials of a sweep share, named after the paths that they protect.

The lock files are in the sweep's directory, so they also work between nodes that share a file system. The kernel
releases the locks of a trial that is killed."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import tempfile
import time
from collections.abc import Iterator

from . import trial

_TIMEOUT_SECONDS = 600
_claims: dict[str, int] = {}  # The descriptors stay open until the process exits.


def _lock_file(*key: str) -> str:
    trials = os.path.dirname(os.path.dirname(trial.DIRECTORY))
    if os.path.basename(trials) == "trials":
        directory = os.path.join(os.path.dirname(trials), ".locks")
    else:
        directory = os.path.join(tempfile.gettempdir(), f"troupe-locks-{os.getuid()}")
    os.makedirs(directory, exist_ok=True)
    return os.path.join(directory, hashlib.sha256(os.fsencode("\0".join(key))).hexdigest()[:32])


def record_writer(path: str) -> None:
    """Records that this trial was the last to save to the path. The caller must hold the path's lock."""
    with open(_lock_file("writer", path), "wb") as file:
        file.write(os.fsencode(trial.DIRECTORY))


def has_other_writer(path: str) -> bool:
    try:
        with open(_lock_file("writer", path), "rb") as file:
            return file.read() not in (b"", os.fsencode(trial.DIRECTORY))
    except FileNotFoundError:
        return False


def _try_lock(file: int) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _is_current(file: int, name: str) -> bool:
    """The previous holder removes the lock file, possibly after this process has opened it."""
    try:
        return os.path.samestat(os.fstat(file), os.stat(name))
    except FileNotFoundError:
        return False


@contextlib.contextmanager
def exclusive(path: str, purpose: str = "save") -> Iterator[None]:
    """Raises OSError if the lock is not available in time, or if the file system has no locks."""
    name = _lock_file(purpose, path)
    deadline = time.monotonic() + _TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        file = os.open(name, os.O_RDWR | os.O_CREAT, 0o666)
        try:
            if _try_lock(file) and _is_current(file, name):
                try:
                    yield
                finally:
                    with contextlib.suppress(OSError):
                        os.unlink(name)
                return
        finally:
            os.close(file)
        time.sleep(0.02)
    raise TimeoutError(f"another trial has held the lock for {_TIMEOUT_SECONDS} seconds")


def claim(path: str) -> bool:
    """Reserves a path for as long as this process runs. Returns False if another trial has reserved it.

    All processes of a trial get the same answer, even if the other trial finishes between their calls."""
    if path in _claims:
        return True
    refusal = _lock_file("refused", path, trial.DIRECTORY)
    with exclusive(path, "claim"):
        if os.path.exists(refusal):
            return False
        file = os.open(_lock_file("owner", path), os.O_RDWR | os.O_CREAT, 0o666)
        owner = os.fsencode(trial.DIRECTORY)
        if _try_lock(file):
            os.ftruncate(file, 0)
            os.write(file, owner)
            os.fsync(file)
        elif os.read(file, len(owner) + 1) != owner:
            os.close(file)
            os.close(os.open(refusal, os.O_WRONLY | os.O_CREAT, 0o666))
            return False
        fcntl.flock(file, fcntl.LOCK_SH)
        _claims[path] = file
        return True
