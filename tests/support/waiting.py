"""Waiting for a condition."""

import time

from support.sanitizers import SLOWDOWN

TIMEOUT_SECONDS = 120 * SLOWDOWN


def wait_until(condition, describe="", timeout=TIMEOUT_SECONDS):
    """Returns the first true value of `condition`, or fails the test after the timeout.

    An OSError counts as false, because a file or a server may not exist yet. `describe` is the text for the failure message,
    or a function that returns it."""
    deadline, interval = time.monotonic() + timeout, 0.01
    while True:
        cause = None
        try:
            if value := condition():
                return value
        except OSError as error:
            cause = error
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {timeout} s: {describe() if callable(describe) else describe}") from cause
        time.sleep(interval)
        interval = min(1.5 * interval, 0.05)  # Most conditions start a process.
