"""Waiting for a condition."""

import os
import tempfile
import time
from pathlib import Path

from support.sanitizers import SLOWDOWN

TIMEOUT_SECONDS = 120 * SLOWDOWN
# A condition that takes longer than this starts a command or asks a server.
CHEAP_SECONDS = 0.001
SHORTEST_PAUSE_SECONDS = 0.01
LONGEST_CHEAP_PAUSE_SECONDS = 0.05
LONGEST_PAUSE_SECONDS = 0.5

# The TROUPE_HOME of each head that this process uses. It starts with that of `tests/run --cluster`, which is the parent.
head_homes = set(Path(tempfile.gettempdir()).glob(f"troupe-run-{os.getppid()}-*"))


def event_log_sizes():
    """Changes whenever a head records an event, such as the start or the end of a job, an actor or a node."""
    sizes = {}
    for home in list(head_homes):
        try:
            sizes[home] = os.stat(home / "head" / "events.jsonl").st_size
        except OSError:
            sizes[home] = None
    return sizes


def wait_for_event(sizes, seconds):
    """Returns when a head has recorded an event since `event_log_sizes` returned `sizes`, or after `seconds`."""
    deadline = time.monotonic() + seconds
    time.sleep(min(seconds, LONGEST_CHEAP_PAUSE_SECONDS))
    while time.monotonic() < deadline and event_log_sizes() == sizes:
        time.sleep(2 * SHORTEST_PAUSE_SECONDS)


def wait_until(condition, describe="", timeout=TIMEOUT_SECONDS):
    """Returns the first true value of `condition`, or fails the test after the timeout.

    An expensive condition is checked again when a head records an event. Not every change has an event, so it is also
    checked at intervals, which grow with the time since the last event.

    An OSError counts as false, because a file or a server may not exist yet. `describe` is the text for the failure message,
    or a function that returns it."""
    deadline = time.monotonic() + timeout
    sizes, last_event = None, 0
    while True:
        cause, started = None, time.monotonic()
        if sizes != (sizes := event_log_sizes()):
            last_event = started
        try:
            if value := condition():
                return value
        except OSError as error:
            cause = error
        now = time.monotonic()
        if now > deadline:
            raise AssertionError(
                f"timed out after {timeout} s: {describe() if callable(describe) else describe}"
            ) from cause
        longest = LONGEST_CHEAP_PAUSE_SECONDS if now - started < CHEAP_SECONDS else LONGEST_PAUSE_SECONDS
        wait_for_event(sizes, min(max((now - last_event) / 3, SHORTEST_PAUSE_SECONDS), longest))
