"""A private cluster for the tests of batch jobs, and the base classes of the tests that use one."""

import contextlib
import json
import os
import signal
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

from support.cluster import Cluster
from support.processes import prints, processes_with, send, troupe, with_descendants
from support.sanitizers import SANITIZER_VARIABLES, SLOWDOWN
from support.waiting import wait_until

TIMEOUT_SECONDS = 60 * SLOWDOWN
FINAL_STATES = ("succeeded", "failed", "stopped")
# Fragments of shell scripts. A test ends UNTIL_GO by creating the file `go`.
UNTIL_GO = "until [ -e go ]; do sleep 0.05; done"
WRITE_PID = "echo $$ >> pids"


def wait_for_polls(client):
    """Waits until a silent client has polled the head several times. It blocks a few times in each poll."""

    def times_blocked():
        status = Path(f"/proc/{client.pid}/status").read_text()
        return int(status.split("\nvoluntary_ctxt_switches:")[1].split()[0])

    def is_connected():
        with contextlib.suppress(OSError):
            return any(
                os.readlink(link).startswith("socket:") for link in Path(f"/proc/{client.pid}/fd").iterdir()
            )

    wait_until(lambda: client.poll() is not None or is_connected(), "the client to connect")
    first = times_blocked()
    wait_until(lambda: client.poll() is not None or times_blocked() > first + 30, "the client to poll")


class JobCluster(Cluster):
    """Commands run in `work`, and jobs therefore do too. At the end, every process that the cluster has started is killed."""

    process_defaults = {"stdin": subprocess.DEVNULL}

    def __init__(self, *head_options):
        super().__init__()
        self.head_options = head_options
        self.env = {
            name: value
            for name, value in os.environ.items()
            if name.endswith(("PATH", "TMPDIR", *SANITIZER_VARIABLES))
        }
        self.env |= {
            "HOME": str(self.directory),
            "TROUPE_HOME": str(self.directory / "home"),
            "TEST_CLUSTER": str(self.directory),
        }
        self.head = None
        self.nodes = {}
        self.processes = []
        self.use_new_workdir()
        self.addCleanup(wait_until, self.kill_remaining, "the cluster's processes to exit")

    def kill_remaining(self):
        """Returns true if no process remains."""
        remaining = processes_with("TEST_CLUSTER", self.directory)
        send(remaining, signal.SIGKILL)
        return not remaining

    def stop_process(self, process):
        if process.poll() is None:
            send(with_descendants(process.pid), signal.SIGKILL)
            process.wait(TIMEOUT_SECONDS)

    def use_new_workdir(self):
        self.work = Path(tempfile.mkdtemp(prefix="work-", dir=self.directory))

    def start(self, *command, **settings):
        self.processes.append(super().start(*command, **settings))
        return self.processes[-1]

    def start_head(self, **settings):
        return super().start_head(*self.head_options, **{"cwd": self.directory, **settings})

    def start_node(self, name, *arguments, **options):
        """Retries, because the head may be down or may not yet have noticed the exit of the previous node of that name."""

        def joins():
            command = ("troupe", "node", "--name", name, "--object-memory", "16MiB", *arguments)
            self.nodes[name] = self.start(
                *command, TEST_NODE=str(self.directory / name), **{"cwd": self.directory, **options}
            )
            if prints(self.nodes[name], "node: joined"):
                return True
            assert self.nodes[name].returncode != 2, self.nodes[name].output()
            return False

        wait_until(joins, lambda: f"node {name} to join:\n{self.nodes[name].output()}")
        return self.nodes[name]

    def signal_agent(self, name, number):
        """Signals only the node agent, and waits for its exit."""
        self.nodes[name].send_signal(number)
        self.nodes[name].wait(TIMEOUT_SECONDS)

    def processes_of(self, name):
        """Returns the node agent, its supervisors and their commands."""
        return sorted(
            {*with_descendants(self.nodes[name].pid), *processes_with("TEST_NODE", self.directory / name)}
        )

    def crash_node(self, name):
        """All processes are stopped first, so that none can report the death of another."""
        send(self.processes_of(name), signal.SIGSTOP)
        send(self.processes_of(name), signal.SIGKILL)
        self.nodes[name].wait(TIMEOUT_SECONDS)

    def run(self, *arguments, status=0, stdin=b"", **variables):
        """Runs `troupe` and returns its result with bytes. With `status=None`, any exit status is accepted."""
        return troupe(
            *arguments,
            status=status,
            input=stdin,
            text=False,
            env=self.env | variables,
            cwd=self.work,
            timeout=TIMEOUT_SECONDS,
        )

    def text(self, *arguments, **options):
        return self.run(*arguments, **options).output.decode(errors="replace")

    def records(self, *arguments):
        return [json.loads(line) for line in self.run(*arguments, "--json").stdout.splitlines()]

    def submit(self, *arguments, **variables):
        return json.loads(self.run("job", "submit", "--json", *arguments, **variables).stdout)["job"]

    def submit_script(self, script, *options, **variables):
        return self.submit(*options, "--", "sh", "-c", script, **variables)

    def jobs(self, *filters):
        return self.records("job", "list", *filters)

    def job(self, number):
        return json.loads(self.run("job", "status", number, "--json").stdout)

    def causes(self, number):
        return [attempt["cause"] for attempt in self.job(number)["history"]]

    def logs(self, number, *options):
        return self.run("job", "logs", number, *options).stdout

    def wait_for_job(self, number, condition):
        return wait_until(
            lambda: condition(job := self.job(number)) and job, lambda: f"a change of {self.job(number)}"
        )

    def wait_for_state(self, number, state):
        job = self.wait_for_job(number, lambda job: job["state"] in (state, *FINAL_STATES))
        assert job["state"] == state, f"expected the state {state}, got {job}"
        return job

    def lines(self, name):
        """Returns the complete lines of a file in `work`, which may be missing."""
        path = self.work / name
        return path.read_text().split("\n")[:-1] if path.exists() else []

    def wait_for_lines(self, name, count=1):
        wait_until(
            lambda: len(self.lines(name)) >= count,
            lambda: f"{count} lines in {name}; the jobs are {self.jobs()}",
        )
        return self.lines(name)

    def wait_for_pid(self):
        """Returns the process that has run WRITE_PID."""
        return int(self.wait_for_lines("pids")[0])

    def go(self):
        (self.work / "go").touch()

    def set_queues(self, queues):
        (self.work / "queues.yaml").write_text(f"queues: {queues}\n")
        self.run("queue", "set", "queues.yaml")

    def fetch(self, path):
        """Returns a page of the dashboard."""
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        link = self.run("dashboard").stdout.decode().strip()
        with direct.open(link, timeout=TIMEOUT_SECONDS) as response:
            cookie = response.headers["Set-Cookie"].split(";")[0]
        token = (self.directory / "home" / "token").read_text().strip()
        headers = {"Authorization": f"Bearer {token}"} if path == "/metrics" else {"Cookie": cookie}
        with direct.open(
            urllib.request.Request(link.split("/open")[0] + path, headers=headers), timeout=TIMEOUT_SECONDS
        ) as response:
            return response.read().decode()


class JobsCase(unittest.TestCase):
    maxDiff = None

    def new_cluster(self, *head_options):
        """Returns a cluster without nodes that lasts for this test."""
        cluster = self.enterContext(JobCluster(*head_options))
        cluster.start_head()
        return cluster

    def assert_fields(self, record, **expected):
        self.assertEqual({name: record[name] for name in expected}, expected, record)


class SharedClusterCase(JobsCase):
    """The tests of a class share a cluster. Each starts with an empty working directory and no unfinished jobs."""

    nodes = {"a": ("--cpus", "4", "--gpus", "2")}

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(JobCluster())
        cls.cluster.start_head()
        for name, options in cls.nodes.items():
            cls.cluster.start_node(name, *options)

    def setUp(self):
        self.cluster.use_new_workdir()
        self.addCleanup(self.cluster.run, "job", "stop", "--all", status=None)
