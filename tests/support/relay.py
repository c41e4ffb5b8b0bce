"""A TCP relay on the loopback interface, through which a test interrupts the connections of a client."""

import contextlib
import socket
import threading


class Relay:
    """Relays `address` to the port of `target`. While `is_silent` is set, it discards all data."""

    def __init__(self, target):
        self.target = ("127.0.0.1", int(target.rsplit(":", 1)[1]))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.sockets, self.is_silent, self.relayed = [], False, 0
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                if self.is_silent:
                    client.close()
                    continue
                server = socket.create_connection(self.target)
                self.sockets += [client, server]
                for ends in ((client, server), (server, client)):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, destination):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if not self.is_silent:
                    destination.sendall(data)
                    self.relayed += len(data)
            destination.shutdown(socket.SHUT_WR)

    def cut(self):
        """Closes the open connections, and loses what is on its way."""
        sockets, self.sockets = self.sockets, []
        for one in sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()
