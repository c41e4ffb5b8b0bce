"""Records the files and directories that the user's functions read, so that the cache notices when they change."""

import contextlib
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .fingerprint import is_installed

MAX_FILES = 1000
EVENTS = {"open", "os.listdir", "os.scandir", "sqlite3.connect"}
SYSTEM_DIRECTORIES = ("/proc/", "/sys/", "/dev/", "/run/")

State = tuple[int, int]  # The size and the inode's change time, or zeros for a missing file.


def state_of(path: str) -> State:
    try:
        status = os.stat(path)
    except (OSError, ValueError):
        return 0, 0
    return status.st_size, status.st_ctime_ns


class OpenedFiles:
    """The files of one project. They stay on record, because a function can keep what it has read."""

    _watching: "OpenedFiles | None" = None
    _has_hook = False

    def __init__(self) -> None:
        self.states: dict[str, State] = {}
        self.untracked = ""  # The first file beyond the limit.
        self._written: set[str] = set()

    @staticmethod
    def _on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in EVENTS or OpenedFiles._watching is None or isinstance(arguments[0], int):
            return
        if event == "os.listdir" and sys._getframe(1).f_code.co_filename.startswith("<frozen importlib"):
            return
        path = os.path.abspath(os.fsdecode(arguments[0] or "."))
        if event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR):
            OpenedFiles._watching._forget(
                path, os.path.dirname(path)
            )  # What the function writes is not an input.
        else:
            OpenedFiles._watching._add(path)

    def _forget(self, *paths: str) -> None:
        self._written.update(paths)
        for path in paths:
            self.states.pop(path, None)

    def _add(self, path: str) -> None:
        if (
            path in self.states
            or path in self._written
            or path.startswith(SYSTEM_DIRECTORIES)
            or path.endswith((".py", ".pyc"))
            or is_installed(Path(path))
        ):
            return
        if len(self.states) < MAX_FILES:
            self.states[path] = state_of(path)
        else:
            self.untracked = self.untracked or path

    @contextlib.contextmanager
    def watch(self) -> Iterator[None]:
        if not OpenedFiles._has_hook:
            sys.addaudithook(OpenedFiles._on_event)
            OpenedFiles._has_hook = True
        known = set(self.states)
        OpenedFiles._watching = self
        try:
            yield
        finally:
            OpenedFiles._watching = None
            # The function itself has changed or removed these, as it does with the output of a subprocess.
            self._forget(
                *(
                    path
                    for path, state in self.states.items()
                    if path not in known and state_of(path) != state
                )
            )

    def changed_file(self) -> str | None:
        return next((path for path, state in self.states.items() if state_of(path) != state), None)
