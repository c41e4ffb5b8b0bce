"""Running commands, and inspecting and signaling processes."""

import contextlib
import inspect
import os
import re
import select
import subprocess
from pathlib import Path

from support.sanitizers import SLOWDOWN
from support.waiting import TIMEOUT_SECONDS, wait_until

COMMAND_TIMEOUT_SECONDS = 300 * SLOWDOWN
SUBPROCESS_OPTIONS = {*inspect.signature(subprocess.Popen).parameters, "input", "timeout"}


def subprocess_options(settings):
    """Keeps the settings that `subprocess` knows, and adds the others to the environment as variables."""
    options = {name: value for name, value in settings.items() if name in SUBPROCESS_OPTIONS}
    variables = {name: value for name, value in settings.items() if name not in SUBPROCESS_OPTIONS}
    return options | {"env": {**options.get("env", os.environ), **variables}}


def as_arguments(command):
    return [argument if isinstance(argument, bytes) else str(argument) for argument in command]


def run(*command, status=0, **settings):
    """Runs a command and checks its exit status. With `status=None`, any status is accepted.

    The settings are options of `subprocess.run` or environment variables. The result also has `output`, which is standard
    output followed by standard error."""
    options = subprocess_options({"text": True, "timeout": COMMAND_TIMEOUT_SECONDS, **settings})
    result = subprocess.run(as_arguments(command), capture_output=True, check=False, **options)
    result.output = result.stdout + result.stderr
    assert status in (None, result.returncode), (
        f"{result.args} exited with {result.returncode}:\n{result.stdout[-4000:]}\n{result.stderr[-4000:]}"
    )
    return result


def troupe(*arguments, **settings):
    """Runs the `troupe` command that is in the PATH, like `run`."""
    return run("troupe", *arguments, **settings)


def wait_for_exit(process, timeout):
    """Like `process.wait(timeout)`, which polls and so notices an exit up to 50 ms late."""
    if process.poll() is None:  # A Python that was built for an old glibc lacks pidfd_open.
        with (
            contextlib.suppress(OSError, AttributeError),
            open(os.pidfd_open(process.pid), "rb", buffering=0) as handle,
        ):
            exits = select.poll()
            exits.register(handle, select.POLLIN)
            if not exits.poll(1000 * timeout):
                raise subprocess.TimeoutExpired(process.args, timeout)
    return process.wait(timeout)


def prints(process, pattern, timeout=TIMEOUT_SECONDS):
    """Waits until the output of a process from `Cluster.start` matches. Returns None if the process exits without a match."""
    wait_until(
        lambda: process.poll() is not None or re.search(pattern, process.output()),
        lambda: f'"{pattern}" in:\n{process.output()}',
        timeout,
    )
    return re.search(pattern, process.output())


def wait_for_output(process, pattern, timeout=TIMEOUT_SECONDS):
    """Like `prints`, but fails the test if the process exits without a match."""
    match = prints(process, pattern, timeout)
    assert match, (
        f'{process.args} exited with {process.returncode} without printing "{pattern}":\n{process.output()}'
    )
    return match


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
