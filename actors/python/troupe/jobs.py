"""Submits, watches and stops batch jobs, as `troupe job` does. The jobs outlive the program.

client = troupe.jobs.Client()
job = client.submit(["python3", "train.py"], gpus=1, time_limit=7200)
print(client.watch(job).exit_status)
"""

from __future__ import annotations

import builtins
import codecs
import datetime
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from . import _native
from ._native import JobStatus
from ._runtime import receive

__all__ = ["Client", "JobStatus"]
_DURATIONS = {"estimate", "time_limit", "grace_period"}


def _seconds(timeout: float | None) -> float | None:
    return None if timeout is None else float(timeout)


def _print(text: str, is_error: bool) -> None:
    print(text, end="", file=sys.stderr if is_error else sys.stdout, flush=True)


class Client:
    """Manages the batch jobs of a cluster. `head` is HOST:PORT. The default is the cluster that troupe.init() would use, or has started."""

    def __init__(self, head: str = "") -> None:
        self._client = _native.JobClient(head)

    def submit(self, command: Sequence[str | os.PathLike[str]], **settings: Any) -> int:
        """Submits a command as a batch job.

        Returns the ID of the job or array. The settings are the options of `troupe job submit`.

        Durations are seconds or timedeltas, and `memory` is bytes. `env`, `labels` and `resources` are dicts, and `after`,
        `after_any` and `after_failure` may be lists."""
        if isinstance(command, str):
            raise TypeError(f"command must be a list of words, such as {command.split()!r}, got a string")
        job = _native.Job([os.fspath(word) for word in command])
        known = [name for name in dir(job) if not name.startswith("_")]
        for name, value in settings.items():
            if name not in known:
                raise ValueError(f"{name} is not a setting of a job; the settings are {', '.join(known)}")
            if name in _DURATIONS and isinstance(value, int | float):
                value = datetime.timedelta(seconds=value)
            calls = (
                value.items()
                if isinstance(value, Mapping)
                else [
                    (one,)
                    for one in (
                        value if isinstance(value, builtins.list) and name.startswith("after") else [value]
                    )
                ]
            )
            for arguments in calls if value is not None else ():
                getattr(job, name)(
                    *(os.fspath(one) if isinstance(one, os.PathLike) else one for one in arguments)
                )
        job_id: int = receive(self._client.submit(job))
        return job_id

    def status(self, job: int) -> JobStatus:
        """Returns the current status of a job."""
        status: JobStatus = receive(self._client.status(job))
        return status

    def list(self) -> builtins.list[JobStatus]:
        """Returns the status of each job, in the order of their IDs."""
        return builtins.list(receive(self._client.list()))

    def wait(self, job: int, timeout: float | None = None) -> JobStatus:
        """Returns when the job has finished in any way. Raises DeadlineExceededError after the timeout."""
        status: JobStatus = receive(self._client.wait(job, _seconds(timeout)))
        return status

    def wait_all(self, jobs: Sequence[int], timeout: float | None = None) -> builtins.list[JobStatus]:
        """Like wait(), but it also takes arrays."""
        return builtins.list(receive(self._client.wait_all(builtins.list(jobs), _seconds(timeout))))

    def watch(self, job: int, on_output: Callable[[str, bool], object] = _print) -> JobStatus:
        """Like wait(), but prints all of the job's output, or passes it to `on_output(text, is_error)`."""
        mailbox = self._client.watch(job)
        decoders = [codecs.getincrementaldecoder("utf-8")("backslashreplace") for _ in range(2)]
        while not isinstance(letter := receive(mailbox), JobStatus):
            is_error, data = letter
            on_output(decoders[is_error].decode(data), is_error)
        return letter

    def release(self, job: int) -> bool:
        """Lets a job start that was submitted with hold=True. Returns whether it was held."""
        return bool(receive(self._client.release(job)))

    def stop(self, job: int) -> None:
        """Returns when the processes of the job or array have exited."""
        receive(self._client.stop(job))
