"""The framework under test as `api`, the names that differ between Ray and Troupe, and the helpers of the behaviors.

The driver and its workers read the framework's name from the environment. Elsewhere, `api` is None."""

import asyncio
import gc
import importlib
import os
import tempfile
import unittest
from pathlib import Path

from support import waiting

NAME = os.environ.get("BEHAVIORS_FRAMEWORK")
ON_RAY = NAME == "ray"
HAS_RAY_NAMES = NAME in ("ray", "troupe.ray")
TIMEOUT_SECONDS = 45
BRIEFLY = 0.5  # The timeout of a wait that is expected to expire.
CLUSTER = {"num_cpus": 4, "num_gpus": 2, "resources": {"licenses": 2}, "object_store_memory": 256 << 20}

api = importlib.import_module(NAME) if NAME else None
util = strategies = exit_actor = TaskError = ActorError = None
if HAS_RAY_NAMES:
    util, strategies, exit_actor = (
        api.util,
        importlib.import_module(f"{NAME}.util.scheduling_strategies"),
        api.actor.exit_actor,
    )
    TaskError, ActorError = api.exceptions.RayTaskError, api.exceptions.RayActorError
elif api:
    util, strategies, exit_actor = api, api, api.exit_actor
    TaskError, ActorError = api.exceptions.TaskError, api.exceptions.ActorDiedError


def get(refs):
    return api.get(refs, timeout=TIMEOUT_SECONDS)


def wait_until(condition, describe):
    return waiting.wait_until(condition, describe, TIMEOUT_SECONDS)


def is_pending(ref):
    return not api.wait([ref], timeout=BRIEFLY)[0]


def free(resource):
    return api.available_resources().get(resource, 0)


def identity(value):
    return value


class Events:
    """Counts events across processes in a file."""

    def __init__(self, path):
        self.path = path

    def add(self):
        """Returns the number of events, including this one."""
        with self.path.open("ab", buffering=0) as file:
            file.write(b".")
            return file.tell()

    def count(self):
        return self.path.stat().st_size if self.path.exists() else 0

    def wait(self, count=1):
        wait_until(lambda: self.count() >= count, lambda: f"{count} events, got {self.count()}")


class Gate:
    """Holds calls in other processes until the test opens it."""

    def __init__(self, arrivals, openings):
        self.arrivals = arrivals
        self.openings = openings

    def open(self):
        self.openings.add()

    def hold(self, result=None):
        self.arrivals.add()
        waiting.wait_until(self.openings.count, "the gate to open")
        return result

    async def hold_async(self, result=None):
        self.arrivals.add()
        while not self.openings.count():
            await asyncio.sleep(0.01)
        return result


class Counter:
    def __init__(self, value=0):
        self.value = value

    def add(self, amount=1):
        self.value += amount
        return self.value

    def run(self, function, *arguments):
        return function(*arguments)


class AsyncRunner:
    async def run(self, function, *arguments):
        return await function(*arguments)


class Behaviors(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(gc.collect)

    def events(self):
        return Events(Path(tempfile.mkdtemp(dir=self.directory), "events"))

    def gate(self):
        gate = Gate(self.events(), self.events())
        self.addCleanup(gate.open)
        return gate

    def task(self, function, *arguments, **options):
        """Submits one call of a plain function."""
        return api.remote(lambda *values: function(*values)).options(**options).remote(*arguments)

    def actor(self, cls=Counter, *arguments, **options):
        """Starts an actor that is killed after the test."""
        handle = api.remote(cls).options(**options).remote(*arguments)
        self.addCleanup(api.kill, handle)
        return handle

    def assert_fails(self, ref, error_class):
        """Returns the exception that get() raises."""
        with self.assertRaises(error_class) as caught:
            get(ref)
        return caught.exception
