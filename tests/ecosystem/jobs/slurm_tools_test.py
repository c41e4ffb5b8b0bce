"""Tools that drive Slurm run unchanged on a login host of Troupe and of a real Slurm, and must give the same results."""

import contextlib
import json
import shutil
import unittest
from pathlib import Path

from support.ecosystem import TIMEOUT_SECONDS, slow
from support.packages import install_requirements
from support.slurm_sites import has_real_slurm, real_slurm, troupe_as_slurm

HERE = Path(__file__).parent


@slow
class SlurmTools(unittest.TestCase):
    maxDiff = None

    def compare(self, use):
        """Returns what `use(site)` returns on Troupe."""
        packages = install_requirements(HERE / "requirements.txt")
        results = []
        for start in (troupe_as_slurm, real_slurm):
            if start is real_slurm and not has_real_slurm():
                self.skipTest("the comparison needs root, Slurm and MariaDB")
            with start() as site:
                site.env |= {
                    "PYTHONPATH": packages,
                    "OMP_NUM_THREADS": "1",
                    "GLOO_SOCKET_IFNAME": "lo",
                    "MASTER_ADDR": "127.0.0.1",
                }
                site.env["PYTHONPATH"] += f":{site.work}"
                shutil.copytree(HERE / "slurm_tools", site.work, dirs_exist_ok=True)
                with self.showing_logs(site):
                    results.append(use(site))
        self.assertEqual(*results)
        return results[0]

    @contextlib.contextmanager
    def showing_logs(self, site):
        try:
            yield
        except Exception as error:
            for path in site.work.rglob("*"):
                if path.suffix in (".out", ".err", ".log"):
                    error.add_note(f"{path}:\n{path.read_text()[-2000:]}")
            raise

    def test_submitit(self):
        result = self.compare(
            lambda site: json.loads(site.shell("python with_submitit.py", timeout=TIMEOUT_SECONDS).stdout)
        )
        self.assertEqual((result["cluster"], result["resumed"]), ("slurm", [0, 0, 1, 1]))
        self.assertEqual(result["states"], ["COMPLETED", "COMPLETED", "FAILED", "CANCELLED"])

    def test_the_submitit_launcher_of_hydra(self):
        def sweep(site):
            launcher = "hydra/launcher=submitit_slurm hydra.launcher.timeout_min=30 hydra.launcher.cpus_per_task=2 hydra.launcher.mem_gb=1"
            return site.shell(
                f"python with_hydra.py --multirun +rate=1,2,3 {launcher} >&2 && cat result-*",
                timeout=TIMEOUT_SECONDS,
            ).stdout

        self.assertEqual(
            self.compare(sweep).splitlines(),
            [f"{2 * index + 2} in task {index} with 2 CPUs" for index in range(3)],
        )

    def test_the_automatic_requeue_of_lightning(self):
        def train(site):
            job = site.submit(
                "--nodes=2 --ntasks-per-node=1 --mem=1500 --time=10 --signal=SIGUSR1@300 --open-mode=append --wrap 'srun python with_lightning.py'"
            )
            site.wait_for_state(job, "COMPLETED", timeout=TIMEOUT_SECONDS)
            return json.loads((site.work / "result.json").read_text())

        result = self.compare(train)
        self.assertEqual((result["restarts"], result["ranks"], result["steps"][0]), (1, 2, 6))

    def test_dask_jobqueue(self):
        def compute(site):
            result = json.loads(site.shell("python with_dask.py", timeout=TIMEOUT_SECONDS).stdout)
            site.shell(f"while squeue -h -j {','.join(result['jobs'])} | grep -q .; do sleep 0.2; done")
            return result["sum"], len(set(result["jobs"]))

        self.assertEqual(self.compare(compute), (2500, 2))

    def test_the_slurm_executor_of_snakemake(self):
        def make(site):
            options = "--executor slurm --jobs 3 --keep-going --default-resources mem_mb=900 runtime=10 --slurm-init-seconds-before-status-checks 2"
            done = site.shell(f"python -m snakemake {options}", status=1, timeout=TIMEOUT_SECONDS)
            states = site.shell(
                "sacct -nXP -o comment,state -S now-1hour | grep rule_ | sort"
            ).stdout.splitlines()
            return (site.work / "total.txt").read_text(), states, "SLURM status is: 'FAILED'" in done.stderr

        total, states, names_failure = self.compare(make)
        self.assertEqual((total, len(states), names_failure), ("4 2\n9 2\nGPU 0\n", 4, True))
