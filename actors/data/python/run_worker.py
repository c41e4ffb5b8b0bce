"""Serves the requests of a Troupe data pipeline. The protocol is described in actors/data/bridge/python_worker.h."""

import json
import os
import select
import socket
import sys
import threading

from _troupe_data.operations import answer


def exit_with_parent(connection: socket.socket) -> None:
    """Ends this process when the connection closes, even if a function is still running."""
    poller = select.poll()
    poller.register(connection, select.POLLRDHUP)
    poller.poll()
    os._exit(0)


def main() -> None:
    del sys.path[0]  # The directory is removed when the connection is established.
    if os.environ.get("TROUPE_DATA_WITHOUT_TORCH"):
        sys.modules["torch"] = None  # type: ignore[assignment]  # transformers would import it for a tokenizer.
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(sys.argv.pop() + "/socket")
    threading.Thread(target=exit_with_parent, args=(connection,), daemon=True).start()
    with connection.makefile("rb") as incoming:
        for line in incoming:
            request = json.loads(line)
            parts = map(incoming.read, request["sizes"])
            fields, buffers = answer(request, parts)
            for _ in parts:  # An operation that has failed has not read all of them.
                pass
            encoded = json.dumps(fields).encode()
            connection.sendall(json.dumps([len(encoded), *map(len, buffers)]).encode() + b"\n" + encoded)
            for buffer in buffers:
                connection.sendall(buffer)


if __name__ == "__main__":
    main()
