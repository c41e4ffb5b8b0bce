"""Usage: python -m troupe.debugger SOCKET

Attaches the terminal to a worker that waits in breakpoint(). Run it on the worker's node, as the worker's user."""

from __future__ import annotations

import contextlib
import os
import pdb
import select
import socket
import sys
import tempfile
from types import FrameType
from typing import Any

from . import _native

__all__ = ["set_trace"]
_WAIT_SECONDS = 600


class _Debugger(pdb.Pdb):
    def __init__(self, connection: socket.socket) -> None:
        self.streams = connection.makefile("r", encoding="utf-8"), connection.makefile("w", encoding="utf-8")
        connection.close()  # The streams keep it open.
        super().__init__(stdin=self.streams[0], stdout=self.streams[1], nosigint=True)

    def detach(self, _: str) -> bool:
        self.clear_all_breaks()
        self.set_continue()
        for stream in self.streams:
            with contextlib.suppress(OSError):
                stream.close()
        return True

    def do_continue(self, arg: str) -> Any:
        return super().do_continue(arg) if self.breaks else self.detach(arg)

    do_c = do_cont = do_continue
    do_EOF = do_q = do_quit = do_exit = detach  # type: ignore[assignment]


def set_trace(*, header: str | None = None) -> None:
    """What breakpoint() calls in a worker. It waits ten minutes for a terminal, and then continues. In a driver, it starts pdb."""
    caller: FrameType = sys._getframe(1)
    if header:
        print(header)
    if not _native.is_worker():
        return pdb.Pdb().set_trace(caller)
    with tempfile.TemporaryDirectory(prefix="troupe-") as private, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path := os.path.join(private, "pdb"))
        listener.listen(1)
        listener.settimeout(_WAIT_SECONDS)
        print(
            f"troupe: breakpoint() at {caller.f_code.co_filename}:{caller.f_lineno} waits {_WAIT_SECONDS} s; on the node {_native.identity()['node']}, "
            f"run: {sys.executable} -m troupe.debugger {path}",
            file=sys.stderr,
            flush=True,
        )
        try:
            connection, _ = listener.accept()
        except TimeoutError:
            print("troupe: no debugger has attached, so the worker continues", file=sys.stderr, flush=True)
            return None
    return _Debugger(connection).set_trace(caller)


def _attach(path: str) -> None:
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            connection.connect(path)
        except OSError as error:
            sys.exit(f"troupe: no worker waits at {path} on this machine: {error.strerror}")
        sources = [connection.fileno(), sys.stdin.fileno()]
        while True:
            if connection.fileno() in select.select(sources, [], [])[0]:
                with contextlib.suppress(ConnectionResetError):
                    if output := connection.recv(1 << 16):
                        os.write(sys.stdout.fileno(), output)
                        continue
                return
            if typed := os.read(sources[1], 1 << 16):
                connection.sendall(typed)
            else:
                connection.shutdown(socket.SHUT_WR)
                sources.pop()


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    _attach(sys.argv[1])
