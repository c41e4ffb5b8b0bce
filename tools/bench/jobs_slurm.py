"""A private Slurm with one node, as the floor of the benchmarks of batch jobs. Its scheduler has the default settings."""

import contextlib
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

TIMEOUT_SECONDS = 300
PROGRAMS = ("munged", "slurmctld", "slurmd", "sbatch", "squeue", "scancel", "sinfo")
CONFIGURATION = """\
ClusterName=bench
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={controller_port}
SlurmUser=root
MailProg=/bin/true
MpiDefault=none
AuthType=auth/munge
AuthInfo=socket={root}/munge.sock
CommunicationParameters=NoInAddrAny,NoCtldInAddrAny
StateSaveLocation={root}/state
SlurmdSpoolDir={root}/spool
SlurmctldPidFile={root}/slurmctld.pid
SlurmdPidFile={root}/slurmd.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
JobAcctGatherType=jobacct_gather/none
SlurmdParameters=config_overrides
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
MaxArraySize=50001
MaxJobCount=100000
NodeName=n1 NodeHostname={host} NodeAddr=127.0.0.1 Port={node_port} CPUs={cpus}
PartitionName=main Nodes=n1 Default=YES State=UP
"""


class BenchmarkError(Exception):
    """A benchmark has no valid result."""


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise BenchmarkError(f"timed out after {TIMEOUT_SECONDS}s waiting for {what}")
        time.sleep(0.05)


@contextlib.contextmanager
def daemon(
    command: list[str], environment: dict[str, str], log: Path, is_ready: Callable[[], bool]
) -> Iterator[None]:
    """Runs a process from the time it is ready until the end of the context."""
    with log.open("wb") as output:
        process = subprocess.Popen(
            command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        wait_until(lambda: process.poll() is not None or is_ready(), f"{command[0]} to start")
        if process.poll() is not None:
            raise BenchmarkError(
                f"{' '.join(command)} exited with status {process.returncode}:\n{log.read_text()[-2000:]}"
            )
        yield
    finally:
        process.terminate()
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def output_of(command: list[str], environment: dict[str, str], directory: Path) -> str:
    done = subprocess.run(
        command,
        env=environment,
        cwd=directory,
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )
    if done.returncode != 0:
        raise BenchmarkError(
            f"{' '.join(command[:8])} exited with status {done.returncode}: {done.stderr[-2000:]}"
        )
    return done.stdout


def why_unavailable() -> str | None:
    if missing := [program for program in PROGRAMS if shutil.which(program) is None]:
        return f"Slurm is not installed ({missing[0]} is not in PATH)"
    return None if os.geteuid() == 0 else "starting Slurm requires root"


def two_free_ports() -> tuple[int, int]:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        return first.getsockname()[1], second.getsockname()[1]


class Slurm:
    """The daemons run until `stack` is closed. All users must be able to enter the parents of `root`, as munged demands."""

    def __init__(self, stack: contextlib.ExitStack, root: Path, cpus: int) -> None:
        self.root = root
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("SLURM_", "SBATCH_", "SQUEUE_", "SCANCEL_"))
        }
        self.environment = inherited | {"SLURM_CONF": str(root / "slurm.conf")}
        for directory in (root, root / "state", root / "spool"):
            directory.mkdir(mode=0o755)
        controller_port, node_port = two_free_ports()
        host = socket.gethostname().split(".")[0]
        (root / "slurm.conf").write_text(
            CONFIGURATION.format(
                root=root, host=host, controller_port=controller_port, node_port=node_port, cpus=cpus
            )
        )
        (root / "munge.key").touch(mode=0o600)
        (root / "munge.key").write_bytes(os.urandom(1024))

        def start(command: list[str], is_ready: Callable[[], bool]) -> None:
            stack.enter_context(daemon(command, self.environment, root / f"{command[0]}.log", is_ready))

        files = [f"--{kind}-file={root}/munge.{kind}" for kind in ("key", "pid", "seed")]
        start(["munged", "--foreground", f"--socket={root}/munge.sock", *files], (root / "munge.sock").exists)
        start(["slurmctld", "-D"], (root / "slurmctld.pid").exists)
        start(
            ["slurmd", "-D", "-N", "n1"],
            lambda: self.run("sinfo", "--noheader", "--format=%t").strip() == "idle",
        )
        stack.callback(self.clear)

    def run(self, *command: str) -> str:
        return output_of(list(command), self.environment, self.root)

    def submit(self, *options: str, script: str) -> None:
        self.run("sbatch", "--output=/dev/null", *options, f"--wrap={script}")

    def count(self, states: str = "PENDING,CONFIGURING,RUNNING,COMPLETING") -> int:
        return len(
            self.run("squeue", "--noheader", "--array", "--format=%i", f"--states={states}").splitlines()
        )

    def wait_until_idle(self) -> None:
        wait_until(lambda: self.count() == 0, "Slurm's jobs to end")

    def clear(self) -> None:
        self.run("scancel", "--partition=main")
        self.wait_until_idle()
