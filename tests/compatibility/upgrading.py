"""The base class of the writer and the tests of samples: a cluster in the fixed directory of the samples."""

import contextlib
import fcntl
import importlib.util
import json
import os
import re
import shutil
import signal
import socket
import sys
from collections.abc import Sequence
from pathlib import Path

from support.cluster import ClusterCase
from support.waiting import wait_until

HERE = Path(__file__).resolve().parent
# `training` needs libtorch.
USER_PROGRAMS = ("accounts", "artifacts", "training")
# Stored state contains absolute paths, such as those of executables, so it must be opened where it was written.
# A lock makes concurrent runs take turns.
ROOT = Path("/tmp/troupe-sample")
# The deployment stores its port, so it is fixed. It is below the range from which the kernel assigns ports.
GATEWAY_PORT = "28471"
# The durable actors that the sample of every release has.
DETACHED_ACTORS = {"account", "in_store", "with_state", "without_state"}
# The cluster with users and TLS. The users' tokens and the certificate authority derive from its token, so that is fixed.
SHARED_CLUSTER = {"TROUPE_HOME": f"{ROOT}/shared", "TROUPE_TOKEN": "0123456789abcdef" * 4}
SHARED_NODE = ("--name", "n3", "--state", ROOT / "shared" / "n3", "--users-dir", ROOT / "users")
# These have an absent field, and both integers and other numbers in one field. Parquet can express neither.
SPARSE_RECORDS = [{"number": 1, "word": "one"}, {"number": 2.5}]


def built_programs() -> Path:
    return Path(shutil.which("troupe")).parent


def built_package() -> Path:
    return built_programs().parent / "python"


def bundled_server() -> Path | None:
    """The Valkey server of a portable build, or the one that TROUPE_TEST_VALKEY names."""
    server = Path(os.environ.get("TROUPE_TEST_VALKEY", built_programs().parent / "lib/troupe/valkey-server"))
    return server if server.exists() else None


def try_bind(unbound: socket.socket, address: str) -> bool:
    try:
        unbound.bind(address)
    except OSError:
        return False
    return True


class Upgrading(ClusterCase):
    def setUp(self) -> None:
        lock = os.open(ROOT.with_suffix(".lock"), os.O_RDONLY | os.O_CREAT, 0o644)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        # This is the lock of core/os/port.h, which keeps the clusters of other tests from selecting the port.
        claim = self.enterContext(socket.socket(socket.AF_UNIX))
        wait_until(lambda: try_bind(claim, f"\0troupe-port-{GATEWAY_PORT}"))
        shutil.rmtree(ROOT, ignore_errors=True)
        ROOT.mkdir(mode=0o700)
        self.addCleanup(shutil.rmtree, ROOT)
        self.directory = self.work = ROOT
        # Jobs store their environment, so nothing but the sanitizers' options is inherited.
        self.env = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.env |= {"PATH": f"{ROOT}/bin:/usr/bin:/bin", "HOME": str(ROOT), "TROUPE_HOME": f"{ROOT}/home"}
        self.env |= {"PYTHONPATH": f"{ROOT}/python_modules", "PYTHONDONTWRITEBYTECODE": "1"}
        shutil.copytree(HERE / "python_modules", ROOT / "python_modules")

    def install(self, prefix: Path = ROOT) -> None:
        """Installs the build in PATH. Only `troupe` follows the prefix, and the user's programs are always in ROOT/bin."""
        for directory in (ROOT / "bin", prefix / "bin"):
            directory.mkdir(parents=True, exist_ok=True)
        shutil.copy(built_programs() / "troupe", prefix / "bin")
        for name in USER_PROGRAMS:
            if (built := built_programs() / f"compatibility_{name}").exists():
                shutil.copy(built, ROOT / "bin" / name)
        if prefix != ROOT:
            self.env["PATH"] = f"{prefix}/bin:{self.env['PATH']}"
        if valkey := bundled_server():
            (prefix / "lib/troupe").mkdir(parents=True)
            (prefix / "lib/troupe/valkey-server").symlink_to(valkey)

    def install_python_package(self, prefix: Path = ROOT) -> None:
        """Installs the Python package of the build in PATH, and this interpreter's pyarrow if it has one."""
        modules = ROOT / "python_modules"
        ignored = shutil.ignore_patterns("bin", "__pycache__")
        shutil.copytree(built_package(), modules, ignore=ignored, dirs_exist_ok=True)
        (modules / "troupe" / "bin").symlink_to(prefix / "bin")
        (ROOT / "bin" / "python3").symlink_to(sys.executable)
        shutil.copy(HERE / "libraries.py", ROOT)
        if pyarrow := importlib.util.find_spec("pyarrow"):
            (modules / "pyarrow").symlink_to(Path(pyarrow.origin).parent)

    def library_result(self, *words: object, **variables: str) -> object:
        """Returns the result of a function of libraries.py."""
        return json.loads(self.result("python3", "libraries.py", *words, **variables))

    def prepare(self, pipeline: str, **variables: str) -> str:
        """Runs a pipeline file with this text, and returns the output."""
        (ROOT / "pipeline.yaml").write_text(pipeline)
        return self.call("troupe", "data", "prepare", "pipeline.yaml", **variables)

    def result(self, *words: object, **variables: str) -> str:
        said = self.call(*words, **variables)
        self.assertRegex(said, r"(?m)^result: ")
        return re.search(r"(?m)^result: (.*)$", said)[1]

    def records(self, *words: object) -> list[dict]:
        """Runs a command that prints one line of JSON for each record."""
        return [json.loads(line) for line in self.call("troupe", *words, "--json").splitlines()]

    def exported_tensors(self, checkpoints: str) -> dict[str, str]:
        """Returns the bytes of each tensor of the latest checkpoint, in hexadecimal."""
        self.call("troupe", "checkpoint", "export", checkpoints, "exported.safetensors")
        file = (ROOT / "exported.safetensors").read_bytes()
        (ROOT / "exported.safetensors").unlink()
        start = 8 + int.from_bytes(file[:8], "little")
        tensors = {
            name: tensor for name, tensor in json.loads(file[8:start]).items() if name != "__metadata__"
        }
        return {name: file[start:][slice(*tensor["data_offsets"])].hex() for name, tensor in tensors.items()}

    def actor(self, name: str) -> dict:
        return next(actor for actor in self.listed("actors") if actor["name"] == name)

    def kept_messages(self, name: str) -> tuple[int, str | None]:
        """Returns the number of messages that a durable actor cannot deliver, and the cause."""
        actors = json.loads(self.call("troupe", "durable", "list", "--json"))
        actor = next(actor for actor in actors if actor["name"] == name)
        return actor["kept_messages"], actor.get("why_kept")

    def reason_for_waiting(self, name: str, pattern: str) -> str:
        """Waits for a reason that matches. An actor that cannot start has no reason during each new attempt."""
        return wait_until(
            lambda: re.search(pattern, self.actor(name)["waiting"]), lambda: str(self.actor(name))
        ).string

    def crash(self, *processes: object, survivors: Sequence[int] = ()) -> None:
        """Kills processes, so that no shutdown tidies their state. Waits for their children.

        The survivors are children that would outlive them, and are killed last."""
        family = with_descendants([process.pid for process in processes])
        for process in processes:
            process.kill()
            process.wait()
        for pid in survivors:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        wait_until(
            lambda: not any(map(is_running, family)),
            lambda: f"still running: {list(filter(is_running, family))}",
        )


def with_descendants(pids: Sequence[int]) -> list[int]:
    """Each process precedes its children."""
    family = list(pids)
    for pid in family:
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            family += map(int, children.read_text().split())
    return family


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False
