"""A cluster of real processes in a temporary directory, and the base classes of the tests that use one.

The `troupe` command is found through PATH."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

TIMEOUT_SECONDS = 60
FINAL_STATES = ("succeeded", "failed", "stopped")
# Fragments of shell scripts. A test ends UNTIL_GO by creating the file `go`.
UNTIL_GO = "until [ -e go ]; do sleep 0.05; done"
WRITE_PID = "echo $$ >> pids"


def wait_until(condition, describe):
    """Returns the first true value of `condition`. `describe` is a string, or a function that returns one."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {describe() if callable(describe) else describe}")
        time.sleep(0.05)  # Most conditions start a process.
    return value


def wait_for_polls(client):
    """Waits until a silent client has polled the head several times. It blocks a few times in each poll."""

    def times_blocked():
        status = Path(f"/proc/{client.pid}/status").read_text()
        return int(status.split("\nvoluntary_ctxt_switches:")[1].split()[0])

    def is_connected():
        with contextlib.suppress(OSError):
            return any(os.readlink(link).startswith("socket:") for link in Path(f"/proc/{client.pid}/fd").iterdir())

    wait_until(lambda: client.poll() is not None or is_connected(), "the client to connect")
    first = times_blocked()
    wait_until(lambda: client.poll() is not None or times_blocked() > first + 30, "the client to poll")


def read_process_file(pid, name):
    try:
        return Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


def is_running(pid):
    return read_process_file(pid, "stat").rpartition(b") ")[2][:1] not in (b"", b"Z", b"X")


def all_pids():
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


def processes_with(name, value):
    """Returns the processes that have this environment variable."""
    entry = f"{name}={value}".encode()
    return [pid for pid in all_pids() if entry in read_process_file(pid, "environ").split(b"\0")]


def with_descendants(pid):
    children = {}
    for other in all_pids():
        if fields := read_process_file(other, "stat").rpartition(b") ")[2].split():
            children.setdefault(int(fields[1]), []).append(other)
    family = [pid]
    for member in family:
        family += children.get(member, [])
    return family


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Cluster:
    """Commands run in `work`, and jobs therefore do too. `close` kills every process that the cluster has started."""

    def __init__(self, *head_options, heartbeat_timeout="30s"):
        self.root = Path(tempfile.mkdtemp(prefix="troupe-jobs-")).resolve()
        self.head_options = ("--heartbeat-timeout", heartbeat_timeout, *head_options)
        self.env = {name: value for name, value in os.environ.items() if name.endswith(("SAN_OPTIONS", "PATH", "TMPDIR"))}
        self.env |= {"HOME": str(self.root), "TROUPE_HOME": str(self.root / "home"), "TEST_CLUSTER": str(self.root)}
        self.head = None
        self.nodes = {}
        self.processes = []
        self.use_new_workdir()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        def kill_remaining():
            remaining = processes_with("TEST_CLUSTER", self.root)
            send(remaining, signal.SIGKILL)
            return not remaining

        for process in self.processes:
            if process.poll() is None:
                send(with_descendants(process.pid), signal.SIGKILL)
                process.wait(TIMEOUT_SECONDS)
        wait_until(kill_remaining, "the cluster's processes to exit")
        shutil.rmtree(self.root, ignore_errors=True)

    def use_new_workdir(self):
        self.work = Path(tempfile.mkdtemp(prefix="work-", dir=self.root))

    def start(self, *words, variables=None, **options):
        """Starts `troupe` in the background. The process's `output()` returns both of its streams."""
        descriptor, log = tempfile.mkstemp(prefix=f"{words[0]}-", suffix=".log", dir=self.root)
        with open(descriptor, "wb") as output:
            options = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output, "cwd": self.work, **options}
            process = subprocess.Popen(["troupe", *map(str, words)], env=self.env | (variables or {}), **options)
        process.output = lambda: Path(log).read_text(errors="replace")
        self.processes.append(process)
        return process

    @staticmethod
    def prints(process, text):
        """Returns false if the process exits without printing the text."""
        wait_until(lambda: process.poll() is not None or text in process.output(), lambda: f'"{text}" in:\n{process.output()}')
        return text in process.output()

    def start_head(self, **options):
        self.head = self.start("head", *self.head_options, **{"cwd": self.root, **options})
        assert self.prints(self.head, "head: listening on"), self.head.output()

    def kill_head(self):
        self.head.kill()
        self.head.wait(TIMEOUT_SECONDS)

    def start_node(self, name, *words, **options):
        """Retries, because the head may be down or may not yet have noticed the exit of the previous node of that name."""

        def joins():
            arguments = ("node", "--name", name, "--object-memory", "16MiB", *words)
            self.nodes[name] = self.start(*arguments, variables={"TEST_NODE": str(self.root / name)}, **{"cwd": self.root, **options})
            if self.prints(self.nodes[name], "node: joined"):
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
        return sorted({*with_descendants(self.nodes[name].pid), *processes_with("TEST_NODE", self.root / name)})

    def crash_node(self, name):
        """All processes are stopped first, so that none can report the death of another."""
        send(self.processes_of(name), signal.SIGSTOP)
        send(self.processes_of(name), signal.SIGKILL)
        self.nodes[name].wait(TIMEOUT_SECONDS)

    def run(self, *words, status=0, stdin=b"", **variables):
        """Runs `troupe` and returns its result with bytes. With `status=None`, any exit status is accepted."""
        command = ["troupe", *(word if isinstance(word, bytes) else str(word) for word in words)]
        done = subprocess.run(command, input=stdin, capture_output=True, env=self.env | variables, cwd=self.work, timeout=TIMEOUT_SECONDS)
        assert status in (None, done.returncode), f"{command} exited with {done.returncode}: {done.stdout[-2000:]} {done.stderr[-2000:]}"
        return done

    def text(self, *words, **options):
        done = self.run(*words, **options)
        return (done.stdout + done.stderr).decode(errors="replace")

    def records(self, *words):
        return [json.loads(line) for line in self.run(*words, "--json").stdout.splitlines()]

    def listed(self, kind):
        return json.loads(self.run("list", kind, "--json").stdout)

    def submit(self, *words, **variables):
        return json.loads(self.run("job", "submit", "--json", *words, **variables).stdout)["job"]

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
        return wait_until(lambda: condition(job := self.job(number)) and job, lambda: f"a change of {self.job(number)}")

    def wait_for_state(self, number, state):
        job = self.wait_for_job(number, lambda job: job["state"] in (state, *FINAL_STATES))
        assert job["state"] == state, f"expected the state {state}, got {job}"
        return job

    def lines(self, name):
        """Returns the complete lines of a file in `work`, which may be missing."""
        path = self.work / name
        return path.read_text().split("\n")[:-1] if path.exists() else []

    def wait_for_lines(self, name, count=1):
        wait_until(lambda: len(self.lines(name)) >= count, lambda: f"{count} lines in {name}; the jobs are {self.jobs()}")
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
        token = (self.root / "home" / "token").read_text().strip()
        headers = {"Authorization": f"Bearer {token}"} if path == "/metrics" else {"Cookie": cookie}
        with direct.open(urllib.request.Request(link.split("/open")[0] + path, headers=headers), timeout=TIMEOUT_SECONDS) as response:
            return response.read().decode()


class JobsCase(unittest.TestCase):
    maxDiff = None

    def new_cluster(self, *head_options, **options):
        """Returns a cluster without nodes that lasts for this test."""
        cluster = self.enterContext(Cluster(*head_options, **options))
        cluster.start_head()
        return cluster

    def assert_fields(self, record, **expected):
        self.assertEqual({name: record[name] for name in expected}, expected, record)


class SharedClusterCase(JobsCase):
    """The tests of a class share a cluster. Each starts with an empty working directory and no unfinished jobs."""

    nodes = {"a": ("--cpus", "4", "--gpus", "2")}

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.cluster.start_head()
        for name, options in cls.nodes.items():
            cls.cluster.start_node(name, *options)

    def setUp(self):
        self.cluster.use_new_workdir()
        self.addCleanup(self.cluster.run, "job", "stop", "--all", status=None)
