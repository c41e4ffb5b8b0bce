"""A private cluster of real processes, and the base classes of the tests that start processes."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import unittest
import unittest.mock
from pathlib import Path

from support.processes import as_arguments, subprocess_options, wait_for_exit, wait_for_output
from support.waiting import TIMEOUT_SECONDS, head_homes

EXIT_TIMEOUT_SECONDS = 60


def with_defaults(options, defaults):
    """Adds the default of each option that is not given."""
    return [
        *(argument for default in defaults.items() if default[0] not in options for argument in default),
        *options,
    ]


class Cluster:
    """A temporary `directory` and an environment `env`, in which `troupe` finds no other cluster.

    Commands run in the directory `work`. Their settings are options of `subprocess.Popen` or environment variables. At the
    end of a `with` block, the processes are stopped in reverse order and the directory is removed."""

    head_defaults = {"--heartbeat-timeout": "30000"}  # Releases before 0.3 accept only milliseconds.
    node_defaults = {"--cpus": "2", "--object-memory": "16MiB"}
    process_defaults = {"stdin": subprocess.PIPE}
    timeout = TIMEOUT_SECONDS

    def __init__(self):
        self.cleanups = contextlib.ExitStack()
        self.create_directory()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.cleanups.close()

    def addCleanup(self, function, *arguments, **options):
        """This has the name of the method of `unittest.TestCase`, which replaces it in a `ClusterCase`."""
        self.cleanups.callback(function, *arguments, **options)

    def create_directory(self):
        self.directory = self.work = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.env = {
            name: value for name, value in os.environ.items() if not name.startswith(("TROUPE_", "CUDA_"))
        }
        self.env["TROUPE_HOME"] = str(self.directory / "home")
        head_homes.add(self.directory / "home")
        self.addCleanup(head_homes.discard, self.directory / "home")

    def start(self, *command, **settings):
        """Starts a command in the background. The process's `output()` returns what it has written to both streams."""
        descriptor, log = tempfile.mkstemp(dir=self.directory)
        with open(descriptor, "wb") as output:
            defaults = {
                "stdout": output,
                "stderr": output,
                "cwd": self.work,
                "env": self.env,
                **self.process_defaults,
            }
            process = subprocess.Popen(as_arguments(command), **subprocess_options(defaults | settings))
        process.output = lambda: Path(log).read_text(errors="replace")
        self.addCleanup(self.stop_process, process)
        return process

    def stop_process(self, process):
        with process:
            process.terminate()
            if process.stdin:
                process.stdin.close()
            try:
                wait_for_exit(process, EXIT_TIMEOUT_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()
                raise

    def finish(self, process, status=0):
        """Waits for a process to exit, checks its status, and returns its output."""
        try:
            wait_for_exit(process, self.timeout)
        except subprocess.TimeoutExpired as timeout:
            raise AssertionError(f"{timeout}; its output is:\n{process.output()[-8000:]}") from None
        assert process.returncode == status, (
            f"{process.args} exited with {process.returncode}:\n{process.output()[-8000:]}"
        )
        return process.output()

    def call(self, *command, status=0, **settings):
        """Runs a command without input, checks its exit status, and returns its output."""
        process = self.start(*command, **settings)
        if process.stdin:
            process.stdin.close()
        return self.finish(process, status)

    def listed(self, kind):
        """Returns the records of `troupe list`."""
        return json.loads(self.call("troupe", "list", kind, "--json"))

    def start_head(self, *options, prefix=(), **settings):
        """Returns the process, which also becomes `head`, when it listens on its `address`. `prefix` precedes the command."""
        self.head = self.start(
            *prefix, "troupe", "head", *with_defaults(options, self.head_defaults), **settings
        )
        self.head.address = wait_for_output(self.head, r"head: listening on (\S+)\n", self.timeout)[1]
        return self.head

    def stop_head(self, head):
        """Shuts a head down, and leaves the nodes running."""
        self.call("troupe", "down", "--head-only", "--head", head.address)
        head.wait(EXIT_TIMEOUT_SECONDS)

    def kill_head(self):
        self.head.kill()
        self.head.wait(EXIT_TIMEOUT_SECONDS)

    def start_node(self, *options, prefix=(), **settings):
        """Returns the process of the node agent when it has joined."""
        node = self.start(*prefix, "troupe", "node", *with_defaults(options, self.node_defaults), **settings)
        wait_for_output(node, "node: joined", self.timeout)
        return node


class ClusterCase(unittest.TestCase, Cluster):
    """Each test is a `Cluster` of its own, in which nothing runs at first."""

    def setUp(self):
        self.create_directory()

    def export_environment(self):
        """Makes `env` the environment of this process until the test ends, so that `troupe()` reaches the cluster."""
        self.enterContext(unittest.mock.patch.dict(os.environ, self.env, clear=True))
        self.env = os.environ


class AttachedCase(ClusterCase):
    """The processes and nodes of these tests join the cluster of `tests/run --cluster`."""

    def setUp(self):
        super().setUp()
        self.env = os.environ
