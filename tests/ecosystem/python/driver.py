"""Starts a cluster, and runs each behavior that a line of standard input names. It writes the outcomes to files."""

import ctypes
import faulthandler
import signal
import sys
import tempfile
import unittest
from pathlib import Path

from .behaviors import TOPICS
from .framework import CLUSTER, ON_RAY, api

PR_SET_PDEATHSIG = 1


def main():
    ctypes.CDLL(None).prctl(
        PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL)
    )  # Both clusters end with their driver.
    faulthandler.register(signal.SIGUSR1)
    signal.signal(
        signal.SIGINT, signal.default_int_handler
    )  # Ray cannot cancel in workers that inherit an ignored SIGINT.
    options = (
        {"include_dashboard": False, "_node_ip_address": "127.0.0.1", "_temp_dir": tempfile.gettempdir()}
        if ON_RAY
        else {}
    )
    api.init("local", **CLUSTER, **options)
    for line in sys.stdin:
        topic, name = line.split()
        result = unittest.TestResult()
        TOPICS[topic](name).run(result)
        Path("outcome").write_text("\n".join(text for _, text in result.errors + result.failures))
        Path("outcome").rename(f"{topic}.{name}")
    api.shutdown()


if __name__ == "__main__":
    main()
