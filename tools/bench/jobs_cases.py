"""The benchmarks of batch jobs, for Troupe and for Slurm. The script `jobs` runs them."""

import contextlib
import dataclasses
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from jobs_slurm import TIMEOUT_SECONDS, BenchmarkError, Slurm, daemon, output_of, wait_until, why_unavailable

SLOTS = 8
THROUGHPUT_JOBS = 2_000
SLURM_THROUGHPUT_SECONDS = 60
START_SAMPLES = 9
MANY_JOBS = 20_000

# Returns the value of one run.
Measurement = Callable[[], float]


class Troupe:
    """The head and the node run until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, root: Path, program: str) -> None:
        self.root = root
        self.program = program
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")}
        self.environment = inherited | {"TROUPE_HOME": str(root / "home")}
        root.mkdir()

        def start(words: list[str], ready_text: str) -> None:
            log = root / f"{words[0]}.log"
            stack.enter_context(
                daemon([program, *words], self.environment, log, lambda: ready_text in log.read_text())
            )

        start(["head"], "head: listening on")
        start(["node", "--cpus", str(SLOTS), "--object-memory", "16MiB"], "node: joined")

    def job(self, *words: str) -> str:
        return output_of([self.program, "job", *words], self.environment, self.root)

    def submit(self, *words: str) -> str:
        return str(json.loads(self.job("submit", "--json", *words))["job"])

    def ids(self, *filters: str) -> list[str]:
        return [str(json.loads(line)["job"]) for line in self.job("list", "--json", *filters).splitlines()]


def expect_count(what: str, actual: int, expected: int) -> None:
    if actual != expected:
        raise BenchmarkError(f"expected {expected} {what}, got {actual}")


def troupe_throughput(troupe: Troupe) -> Measurement:
    def measure() -> float:
        begin = time.monotonic()
        array = troupe.submit("--array", f"1-{THROUGHPUT_JOBS}", "--", "/bin/true")
        troupe.job("wait", array)
        seconds = time.monotonic() - begin
        expect_count("successful jobs", len(troupe.ids("--state", "succeeded", array)), THROUGHPUT_JOBS)
        return THROUGHPUT_JOBS / seconds

    return measure


def slurm_throughput(slurm: Slurm) -> Measurement:
    def measure() -> float:
        begin = time.monotonic()
        slurm.submit(f"--array=1-{THROUGHPUT_JOBS}", script="/bin/true")
        while (remaining := slurm.count()) > 0 and time.monotonic() - begin < SLURM_THROUGHPUT_SECONDS:
            time.sleep(0.5)
        seconds = time.monotonic() - begin
        expect_count("failed Slurm jobs", slurm.count("FAILED,NODE_FAIL"), 0)
        if remaining == THROUGHPUT_JOBS:
            raise BenchmarkError(f"Slurm finished no job in {SLURM_THROUGHPUT_SECONDS}s")
        slurm.clear()
        return (THROUGHPUT_JOBS - remaining) / seconds

    return measure


def start_milliseconds(directory: Path, run_script: Callable[[str], object]) -> float:
    """`run_script` submits a shell script that runs in `directory`, and returns when it has finished."""
    samples = []
    for _ in range(START_SAMPLES):
        begin = time.time_ns()
        run_script("date +%s%N > started")
        samples.append((int((directory / "started").read_text()) - begin) / 1e6)
        (directory / "started").unlink()
    return statistics.median(samples)


def troupe_start(troupe: Troupe) -> Measurement:
    return lambda: start_milliseconds(
        troupe.root, lambda script: troupe.job("wait", troupe.submit("--", "sh", "-c", script))
    )


def slurm_start(slurm: Slurm) -> Measurement:
    def run_script(script: str) -> None:
        slurm.submit(script=script)
        slurm.wait_until_idle()

    return lambda: start_milliseconds(slurm.root, run_script)


def listing_seconds(list_jobs: Callable[[], str]) -> float:
    begin = time.monotonic()
    table = list_jobs()
    seconds = time.monotonic() - begin
    expect_count(
        "rows", table.count("\n"), MANY_JOBS + 2
    )  # The others are the header and the job that fills the node.
    return seconds


def troupe_list(troupe: Troupe) -> Measurement:
    troupe.submit("--cpus", str(SLOTS), "--", "sleep", "3600")
    wait_until(lambda: bool(troupe.ids("--state", "running")), "a job to fill the node")
    troupe.submit("--array", f"1-{MANY_JOBS}", "--", "/bin/true")
    return lambda: listing_seconds(lambda: troupe.job("list", "--array"))


def slurm_list(slurm: Slurm) -> Measurement:
    slurm.submit(f"--cpus-per-task={SLOTS}", script="exec sleep 3600")
    wait_until(lambda: slurm.count("RUNNING") == 1, "a job to fill Slurm's node")
    slurm.submit(f"--array=1-{MANY_JOBS}", script="/bin/true")
    return lambda: listing_seconds(lambda: slurm.run("squeue", "--array"))


def troupe_wait(troupe: Troupe) -> Measurement:
    array = troupe.submit("--hold", "--array", f"1-{MANY_JOBS}", "--", "/bin/true")
    troupe.job("stop", array)
    ids = troupe.ids("--state", "stopped")
    expect_count("stopped jobs", len(ids), MANY_JOBS)

    def measure() -> float:
        begin = time.monotonic()
        command = [troupe.program, "job", "wait", *ids]
        done = subprocess.run(
            command,
            env=troupe.environment,
            capture_output=True,
            text=True,
            check=False,
            timeout=TIMEOUT_SECONDS,
        )
        seconds = time.monotonic() - begin
        # The exit status is nonzero for stopped jobs, so only the report tells a result from an error.
        if "stopped" not in done.stdout + done.stderr:
            raise BenchmarkError(f"`troupe job wait` did not report stopped jobs: {done.stderr[-2000:]}")
        return seconds

    return measure


@dataclasses.dataclass(frozen=True)
class Case:
    unit: str
    description: str
    value: Callable[[Troupe], Measurement]
    floor: Callable[[Slurm], Measurement] | None
    runs: int = 5


CASES = {
    "job_throughput": Case(
        "1/s",
        "2,000 jobs of /bin/true as one array; floor: Slurm, for at most 60s",
        troupe_throughput,
        slurm_throughput,
        3,
    ),
    "job_start": Case(
        "ms",
        "from `job submit` to the start of the command on an idle node; floor: sbatch",
        troupe_start,
        slurm_start,
    ),
    "job_list": Case(
        "s", "`job list --array` with 20,000 waiting jobs; floor: squeue --array", troupe_list, slurm_list
    ),
    "job_wait": Case(
        "s", "`job wait` with the IDs of 20,000 finished jobs; Slurm has no such command", troupe_wait, None
    ),
}


def run_case(name: str, runs: int, program: str) -> tuple[list[float], list[float]]:
    """Returns the values and the floors. The two systems alternate."""
    case = CASES[name]
    values: list[float] = []
    floors: list[float] = []
    with contextlib.ExitStack() as stack:
        root = Path(
            stack.enter_context(
                tempfile.TemporaryDirectory(prefix="troupe-bench-", ignore_cleanup_errors=True)
            )
        )
        root.chmod(0o755)
        floor = None
        if case.floor and (reason := why_unavailable()):
            print(f"troupe bench: {name} has no floor, because {reason}", file=sys.stderr)
        elif case.floor:
            floor = case.floor(Slurm(stack, root / "slurm", SLOTS))
        value = case.value(Troupe(stack, root / "troupe", program))
        for _ in range(runs):
            if floor:
                floors.append(floor())
            values.append(value())
    return values, floors
