"""The base class of the compatibility tests: a cluster whose programs can be replaced with those of another release."""

import fcntl
import json
import os
import re
import shutil
import socket
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "operations"))
from operating import Operating  # noqa: E402

CURRENT = "current"
PROGRAMS = {"troupe": "troupe", "accounts": "compatibility_accounts", "artifacts": "compatibility_artifacts"}
# Stored state contains absolute paths, such as those of executables, so it must be opened where it was written.
# A lock makes concurrent runs take turns.
ROOT = Path("/tmp/troupe-sample")
# The deployment stores its port, so it is fixed. It is below the range from which the kernel assigns ports.
GATEWAY_PORT = "28471"


def programs_of(release: str) -> Path:
    """The current build is found through PATH, and the releases where old_builds.py has built them."""
    current = Path(shutil.which("troupe")).parent
    if release == CURRENT:
        return current
    return current.parent / "compatibility" / f"{release}-source" / "build" / "release" / "bin"


def try_bind(unbound: socket.socket, address: str) -> bool:
    try:
        unbound.bind(address)
    except OSError:
        return False
    return True


class Upgrading(Operating):
    def setUp(self) -> None:
        lock = os.open(ROOT.with_suffix(".lock"), os.O_RDONLY | os.O_CREAT, 0o644)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        # This is the lock of core/os/port.h, which keeps the clusters of other tests from selecting the port.
        claim = self.enterContext(socket.socket(socket.AF_UNIX))
        self.soon(lambda: try_bind(claim, f"\0troupe-port-{GATEWAY_PORT}"))
        shutil.rmtree(ROOT, ignore_errors=True)
        ROOT.mkdir(mode=0o700)
        self.addCleanup(shutil.rmtree, ROOT)
        self.folder = ROOT
        # Jobs store their environment, so nothing but the sanitizers' options is inherited.
        self.env = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.env |= {"PATH": f"{ROOT}/bin:/usr/bin:/bin", "HOME": str(ROOT), "TROUPE_HOME": f"{ROOT}/home"}

    def install(self, release: str) -> None:
        """Replaces the installed programs, as a package upgrade would."""
        (ROOT / "bin").mkdir(exist_ok=True)
        for name, built in PROGRAMS.items():
            if (release, name) != ("f7f83ad", "artifacts"):
                shutil.copy(programs_of(release) / built, ROOT / "partial")
                (ROOT / "partial").replace(ROOT / "bin" / name)

    def result(self, *words: object, **variables: str) -> str:
        said = self.done(*words, **variables)
        self.assertRegex(said, r"(?m)^result: ")
        return re.search(r"(?m)^result: (.*)$", said)[1]

    def records(self, *words: object) -> list[dict]:
        """Runs a command that prints one line of JSON for each record."""
        return [json.loads(line) for line in self.done("troupe", *words, "--json").splitlines()]

    def actor(self, name: str) -> dict:
        return next(actor for actor in self.listed("actors") if actor["name"] == name)

    def reason_for_waiting(self, name: str, pattern: str) -> str:
        """Waits for a reason that matches. An actor that cannot start has no reason during each new attempt."""
        return self.soon(lambda: re.search(pattern, self.actor(name)["waiting"]), lambda: str(self.actor(name))).string

    def crash(self, *processes: object) -> None:
        """Stops processes without a shutdown, in which f7f83ad would delete its durable actors. Waits for their children."""
        family = [process.pid for process in processes]
        for pid in family:
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                family += map(int, children.read_text().split())
        for process in processes:
            process.kill()
            process.wait()
        self.soon(lambda: not any(map(is_running, family)), lambda: f"still running: {list(filter(is_running, family))}")


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False
