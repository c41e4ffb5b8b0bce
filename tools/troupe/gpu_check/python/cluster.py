"""The private cluster of `troupe gpu-check`."""

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

TIMEOUT_SECONDS = 600
KEPT_VARIABLES = ("TROUPE_EMULATOR_", "TROUPE_REDIS_SERVER")


class CheckError(Exception):
    """A check has failed."""


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise CheckError(f"timed out after {TIMEOUT_SECONDS}s waiting for {what}")
        time.sleep(0.02)


class Cluster:
    """A context manager. At its end, it stops its processes in reverse order, and deletes its directory."""

    def __init__(self, troupe: str) -> None:
        self.troupe = troupe
        self._directory = tempfile.TemporaryDirectory()
        self._processes: list[subprocess.Popen[bytes]] = []
        self.home = Path(self._directory.name)
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if name.startswith(KEPT_VARIABLES) or not name.startswith("TROUPE_")
        }
        # The engine is a program of this interpreter's environment, which need not be activated.
        path = os.pathsep.join(
            [str(Path(troupe).parent), str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)]
        )
        self.environment |= {"TROUPE_HOME": str(self.home), "TROUPE_PYTHON": sys.executable, "PATH": path}

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        for process in reversed(self._processes):
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(25)
            process.kill()
        self._directory.cleanup()

    def start(self, ready: str, *arguments: str) -> "subprocess.Popen[bytes]":
        """Starts a troupe command, and waits until it has printed `ready`."""
        log = self.home / f"{len(self._processes)}.log"
        with log.open("w") as output:
            process = subprocess.Popen(
                [self.troupe, *arguments], env=self.environment, cwd=self.home, stdout=output, stderr=output
            )
        self._processes.append(process)
        wait_until(
            lambda: process.poll() is not None or ready in log.read_text(), f"troupe {arguments[0]} to start"
        )
        if ready not in log.read_text():
            raise CheckError(f"troupe {arguments[0]} did not start: {log.read_text()}")
        return process

    def output_of(self, *command: str) -> str:
        done = subprocess.run(
            command,
            env=self.environment,
            cwd=self.home,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        if done.returncode != 0:
            raise CheckError(
                f"{' '.join(command[:3])} exited with status {done.returncode}: {done.stdout[-4000:]}{done.stderr[-4000:]}"
            )
        return done.stdout

    def run(self, *arguments: str) -> str:
        """Runs a troupe command, and returns its output."""
        return self.output_of(self.troupe, *arguments)

    def logs(self) -> str:
        return "".join(log.read_text() for log in sorted(self.home.glob("*.log")))
