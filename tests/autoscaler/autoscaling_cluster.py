"""A head of its own whose nodes come and go by themselves, for the tests here."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import Any

LIMIT = 120.0


def eventually(condition: Callable[[], bool], limit: float = LIMIT) -> bool:
    end = time.monotonic() + limit
    while time.monotonic() < end:
        if condition():
            return True
        time.sleep(0.1)
    return False


class Cluster:
    def __init__(self, fleet: str, environment: dict[str, str] | None = None, head: tuple[str, ...] = ("troupe", "head")) -> None:
        self.command = head
        self.folder = Path(tempfile.mkdtemp(prefix="troupe-fleet-"))
        self.file = self.folder / "fleet.yaml"
        self.file.write_text(fleet)
        own = {"TROUPE_HOME": str(self.folder / "home"), "TROUPE_BLOBS": str(self.folder / "blobs")}
        self.environment = {**os.environ, **(environment or {}), **own}
        for name in ("TROUPE_HEAD", "TROUPE_TOKEN"):
            self.environment.pop(name, None)
        self.head = self.start_head()

    def start_head(self) -> subprocess.Popen[str]:
        with (self.folder / "head.log").open("a") as log:
            head = subprocess.Popen([*self.command, "--autoscale", str(self.file)], env=self.environment, stdout=subprocess.PIPE, stderr=log, text=True)
        assert head.stdout is not None
        if "listening" not in head.stdout.readline():
            raise AssertionError((self.folder / "head.log").read_text())
        return head

    def kill_head(self) -> None:
        self.head.send_signal(signal.SIGKILL)
        self.head.communicate()

    def troupe(self, *words: str, status: int = 0) -> str:
        done = subprocess.run(["troupe", *words], env=self.environment, capture_output=True, text=True, check=False, timeout=LIMIT * 2)
        if done.returncode != status:
            raise AssertionError(f"troupe {' '.join(words)}: {done.returncode}: {done.stdout}{done.stderr}{self.words()}")
        return done.stdout + done.stderr

    def submit(self, *words: str) -> str:
        return str(json.loads(self.troupe("job", "submit", "--json", *words).splitlines()[0])["job"])

    def job(self, number: str) -> dict[str, Any]:
        jobs: list[dict[str, Any]] = [json.loads(line) for line in self.troupe("job", "list", "--json").splitlines()]
        return next(one for one in jobs if str(one["job"]) == number)

    def log(self, number: str) -> str:
        """Returns the job's output without the notes that `job logs` writes to standard error."""
        command = ["troupe", "job", "logs", number]
        return subprocess.run(command, env=self.environment, stdout=subprocess.PIPE, text=True, check=True, timeout=LIMIT).stdout

    def launched(self) -> list[str]:
        """Returns the names of all nodes that the autoscaler has requested, including those that are gone."""
        return [one["name"] for one in json.loads(self.troupe("status", "--json"))["autoscaler"]["instances"]]

    def nodes(self) -> int:
        return sum(node["alive"] for node in json.loads(self.troupe("list", "nodes", "--json")))

    def instances(self) -> list[dict[str, str]]:
        """Those that have not gone."""
        all_known: list[dict[str, str]] = json.loads(self.troupe("status", "--json"))["autoscaler"]["instances"]
        return [one for one in all_known if one["state"] != "gone"]

    def notes(self) -> str:
        return "\n".join(json.loads(self.troupe("status", "--json"))["autoscaler"]["waits"])

    def words(self) -> str:
        return "\nhead: " + (self.folder / "head.log").read_text()[-4000:]

    def processes(self) -> list[str]:
        """Command lines of all that lives with this cluster's home."""
        mark = f"TROUPE_HOME={self.folder}/home".encode()
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            try:
                if int(process.name) != os.getpid() and mark in (process / "environ").read_bytes().split(b"\0"):
                    found.append((process / "cmdline").read_bytes().replace(b"\0", b" ").decode())
            except OSError:
                continue
        return [line for line in found if line]

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        if self.head.poll() is None:
            self.head.send_signal(signal.SIGTERM)
            try:
                self.head.wait(60)
            except subprocess.TimeoutExpired:
                self.head.kill()
        self.head.communicate()
        shutil.rmtree(self.folder, ignore_errors=True)
