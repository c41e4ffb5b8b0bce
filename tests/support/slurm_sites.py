"""Two sites with the nodes n1, n2 and g1 and the partition `main`, on whose login host Slurm's commands work: one runs Slurm,
and the other Troupe. Job IDs have four digits on both, so that their output can be compared column by column."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from support import TOP
from support.job_cluster import TIMEOUT_SECONDS, JobCluster
from support.ports import free_ports
from support.waiting import wait_until

SLURM_SCRIPT = TOP / "tests" / "autoscaler" / "slurm"


def has_real_slurm():
    return os.geteuid() == 0 and all(map(shutil.which, ("slurmctld", "slurmdbd", "mariadbd")))


class Site:
    def __init__(self, directory, env):
        self.directory, self.env = directory, env
        self.use_new_workdir()

    def use_new_workdir(self):
        self.work = Path(tempfile.mkdtemp(prefix="work-", dir=self.directory))

    def shell(self, command, status=0, timeout=TIMEOUT_SECONDS):
        """With `status=None`, any exit status is accepted."""
        done = subprocess.run(
            ["bash", "-c", command],
            cwd=self.work,
            env=self.env,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
        )
        assert status in (None, done.returncode), (
            f"`{command}` exited with status {done.returncode}:\n{done.stdout}{done.stderr}"
        )
        return done

    def submit(self, arguments):
        return self.shell(f"sbatch --parsable {arguments}").stdout.strip()

    def wait_for_state(self, job, state, timeout=TIMEOUT_SECONDS):
        def states():
            return {
                line.split()[0] for line in self.shell(f"sacct -nXP -o state -j {job}").stdout.splitlines()
            }

        wait_until(
            lambda: states() == {state},
            lambda: f"job {job} to be {state} instead of {states()}",
            timeout=timeout,
        )


@contextlib.contextmanager
def real_slurm():
    with tempfile.TemporaryDirectory(prefix="slurm-") as name:
        directory = Path(name).resolve()
        directory.chmod(0o755)  # munged requires that all users can reach its socket.
        try:
            subprocess.run(
                [SLURM_SCRIPT, "start", directory, str(free_ports(6)[0]), "accounting"], check=True
            )
            # Snakemake removes SLURM_CONF, without which srun would search the network for a controller.
            (directory / "bin").mkdir()
            (directory / "bin" / "srun").write_text(
                f'#!/bin/sh\nSLURM_CONF={directory}/slurm.conf exec {shutil.which("srun")} "$@"\n'
            )
            (directory / "bin" / "srun").chmod(0o755)
            yield Site(
                directory,
                {
                    "PATH": f"{directory}/bin:{os.environ['PATH']}",
                    "HOME": str(directory),
                    "SLURM_CONF": str(directory / "slurm.conf"),
                },
            )
        finally:
            subprocess.run([SLURM_SCRIPT, "stop", directory], check=False)


@contextlib.contextmanager
def troupe_as_slurm():
    with JobCluster() as cluster:
        cluster.start_head()
        for name, gpus in (("n1", 0), ("n2", 0), ("g1", 2)):
            cluster.start_node(name, "--cpus", "2", "--gpus", str(gpus), "--memory", "2000MiB")
        cluster.set_queues("{main: {max_time_limit: 1h, default_time_limit: 10min}}")
        cluster.run("job", "stop", cluster.submit("--hold", "--array", "1-1100", "--name", "earlier", "true"))
        links = cluster.directory / "bin"
        cluster.run("slurm", "install", links)
        site = Site(
            cluster.directory,
            cluster.env
            | {"PATH": f"{links}:{cluster.env['PATH']}", "TROUPE_SLURM": "1", "TROUPE_QUEUE": "main"},
        )
        site.cluster = cluster
        yield site
