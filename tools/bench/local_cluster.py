"""A private cluster on this machine, for the benchmarks that are scripts."""

import contextlib
import os
import site
import subprocess
import tempfile
import time
from pathlib import Path

from jobs_slurm import BenchmarkError

Process = subprocess.Popen[str]


def ray_environment(directory: str | Path) -> dict[str, str]:
    """Returns an environment in which Ray keeps its files in the directory, and stays on this machine."""
    # Without this file in its home, Ray queries the metadata addresses of cloud providers.
    Path(directory, "ray_bootstrap_config.yaml").write_text("{}\n")
    quiet = {
        "RAY_AUTH_MODE": "disabled",
        "RAY_USAGE_STATS_ENABLED": "0",
        "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",
    }
    return (
        os.environ
        | quiet
        | {"HOME": str(directory), "RAY_TMPDIR": str(directory), "PYTHONUSERBASE": site.getuserbase()}
    )


def python_path(troupe: str) -> str:
    """Returns a PYTHONPATH with the Python package of the build that has the troupe command."""
    packages = Path(troupe).parents[1] / "python"
    if not any(packages.glob("troupe/_native*.so")):
        raise BenchmarkError(
            f"this case needs the Python package: cmake --build {packages.parent} --target troupe_python"
        )
    return os.pathsep.join(filter(None, (str(packages), os.environ.get("PYTHONPATH"))))


class LocalCluster:
    """A context manager. At its end, it terminates its processes, the head last, and deletes its directory."""

    def __init__(self, troupe: str) -> None:
        self._troupe = troupe
        self._directory = tempfile.TemporaryDirectory()
        self._processes: list[Process] = []
        self.home = Path(self._directory.name)
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")
        }
        self.environment["TROUPE_HOME"] = str(self.home)

    def __enter__(self) -> "LocalCluster":
        return self

    def __exit__(self, *_: object) -> None:
        heads = [
            process
            for process in self._processes
            if isinstance(process.args, list) and "head" in process.args
        ]
        for group in ([process for process in self._processes if process not in heads], heads):
            for process in group:
                process.terminate()
            for process in group:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(120)
                process.kill()
        self._directory.cleanup()

    def start(self, ready: str, *arguments: str) -> Process:
        """Starts a troupe command, and waits until it has printed `ready`."""
        log = self.home / f"{len(self._processes)}.log"
        with log.open("w") as output:
            process = subprocess.Popen(
                [self._troupe, *arguments],
                env=self.environment,
                cwd=self.home,
                stdout=output,
                stderr=output,
                text=True,
            )
        self._processes.append(process)
        deadline = time.monotonic() + 300
        while ready not in log.read_text():
            if process.poll() is not None or time.monotonic() > deadline:
                raise BenchmarkError(f"troupe {arguments[0]} did not start: {log.read_text()}")
            time.sleep(0.01)
        return process

    def start_with_pipes(self, program: str, *arguments: str) -> Process:
        """Starts a program from the directory of the troupe command."""
        command = [str(Path(self._troupe).with_name(program)), *arguments]
        self._processes.append(
            subprocess.Popen(
                command, env=self.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
            )
        )
        return self._processes[-1]

    def run(self, *arguments: str) -> str:
        """Runs a troupe command, and returns its output."""
        result = subprocess.run(
            [self._troupe, *arguments],
            env=self.environment,
            cwd=self.home,
            capture_output=True,
            text=True,
            timeout=900,
            check=False,
        )
        if result.returncode != 0:
            raise BenchmarkError(f"troupe {arguments[0]} failed: {result.stdout}{result.stderr}")
        return result.stdout

    def logs(self) -> str:
        return "".join(log.read_text() for log in self.home.glob("*.log"))
