"""Ports for servers that cannot select their own."""

import contextlib
import random
import socket


def free_ports(count):
    """Returns consecutive free ports. The kernel and Troupe assign only higher ports, so neither takes them meanwhile."""
    for first in random.sample(range(10_000, 20_000 - count), 100):
        ports = range(first, first + count)
        with contextlib.suppress(OSError):
            for port in ports:
                socket.create_server(("127.0.0.1", port)).close()
            return ports
    raise OSError(f"no {count} consecutive ports are free")


def free_port():
    return free_ports(1)[0]
