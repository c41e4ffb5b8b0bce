"""Runs a `troupe` command apart from every cluster and file of the user."""

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

# No option, key or route has this name. A probe that contains it is refused, so the command has no effect.
UNKNOWN = "zzzzzz"
TIMEOUT = 60


class Command:
    def __init__(self, program: Path, directory: Path) -> None:
        self.program = program
        self.directory = directory
        self.environment = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.environment |= {"PATH": "/usr/bin:/bin", "HOME": str(directory), "TROUPE_HOME": f"{directory}/home"}

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Standard error is part of the result's stdout."""
        return subprocess.run(
            [self.program, *words],
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )

    def output(self, *words: str) -> str:
        done = self.run(*words)
        if done.returncode != 0:
            raise RuntimeError(f"troupe {' '.join(words)} failed: {done.stdout}")
        return done.stdout

    @contextmanager
    def service(self, *words: str, is_ready: tuple[str, ...]) -> Iterator[None]:
        """Runs a head or a node, and waits until the command `is_ready` succeeds."""
        log = self.directory / f"{words[0]}.log"
        with log.open("w") as file:
            process = subprocess.Popen([self.program, *words], cwd=self.directory, env=self.environment, stdout=file, stderr=file)
        try:
            end = time.monotonic() + TIMEOUT
            while self.run(*is_ready).returncode != 0:
                if process.poll() is not None or time.monotonic() > end:
                    raise RuntimeError(f"troupe {words[0]} did not start: {log.read_text()}")
                time.sleep(0.05)
            yield
        finally:
            process.terminate()
            process.wait(TIMEOUT)


@contextmanager
def isolated(program: Path) -> Iterator[Command]:
    with tempfile.TemporaryDirectory() as directory:
        yield Command(program, Path(directory))
