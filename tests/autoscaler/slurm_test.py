"""Autoscaling with nodes that are jobs of a real Slurm, which has three nodes with two CPUs each."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from support import skip_script
from support.ports import free_ports
from support.waiting import wait_until

from autoscaling_cluster import AutoscalingCluster

SLURM_SCRIPT = Path(__file__).with_name("slurm")
FLEET = """
idle_timeout: 2s
types:
  batch: {provider: slurm, partition: main, time: 30m, cpus: 2, max: 3, options: [--comment=test]}
"""
WAIT = ("sh", "-c", "until [ -e go ]; do sleep 0.1; done")


class Slurm(unittest.TestCase):
    directory: Path
    environment: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = Path(tempfile.mkdtemp(prefix="slurm-"))
        cls.directory.chmod(0o755)  # munged requires that all users can reach its socket.
        cls.addClassCleanup(cls.stop)  # This also cleans up after a failed start.
        subprocess.run([SLURM_SCRIPT, "start", cls.directory, str(free_ports(4)[0])], check=True)
        cls.environment = {"SLURM_CONF": str(cls.directory / "slurm.conf")}

    @classmethod
    def stop(cls) -> None:
        subprocess.run([SLURM_SCRIPT, "stop", cls.directory], check=False)
        shutil.rmtree(cls.directory, ignore_errors=True)

    def slurm(self, *command: str) -> str:
        return subprocess.run(
            command, env={**os.environ, **self.environment}, stdout=subprocess.PIPE, text=True, check=True
        ).stdout

    def queue(self, form: str = "%i") -> list[str]:
        return self.slurm("squeue", "-h", "-o", form).split()

    def test_scales_up_for_a_job_and_down_to_zero(self) -> None:
        with AutoscalingCluster(FLEET, **self.environment) as cluster:
            job = cluster.submit(
                "--workdir", str(cluster.directory), "--nodes", "3", "--cpus", "2", "--", *WAIT
            )
            wait_until(lambda: cluster.nodes() == 3, cluster.head_log)
            self.assertEqual(len(self.queue()), 3)
            token = (cluster.directory / "home" / "token").read_text().strip()
            for line in cluster.processes():
                self.assertNotIn(token, line)
            (cluster.directory / "go").touch()
            cluster.troupe("job", "wait", job)
            wait_until(lambda: not cluster.instances(), cluster.head_log)
            wait_until(lambda: not self.queue())

    def test_a_killed_head_adopts_its_slurm_jobs(self) -> None:
        with AutoscalingCluster(FLEET, **self.environment) as cluster:
            job = cluster.submit(
                "--workdir", str(cluster.directory), "--nodes", "3", "--cpus", "2", "--", *WAIT
            )
            wait_until(lambda: self.queue())
            cluster.kill_head()
            cluster.start_head()
            wait_until(lambda: cluster.nodes() == 3, cluster.head_log)
            self.assertEqual(len(self.queue()), 3)
            (cluster.directory / "go").touch()
            cluster.troupe("job", "wait", job)
            cluster.troupe("down")
            wait_until(lambda: not self.queue())

    def test_another_type_is_used_when_sbatch_fails(self) -> None:
        bad = "types:\n  wrong: {provider: slurm, partition: nowhere, cpus: 2, cost: 1, max: 3}"
        with AutoscalingCluster(FLEET.replace("types:", bad), **self.environment) as cluster:
            cluster.troupe("job", "submit", "--wait", "--cpus", "2", "--", "true")
            notes = cluster.notes()
            self.assertIn("cannot launch nodes of type wrong: sbatch exited with status 1", notes)
            self.assertIn("Invalid partition", notes)
            cluster.troupe("down")
        wait_until(lambda: not self.queue())

    def test_gpu_nodes_scale_up_from_zero(self) -> None:
        types = "types:\n  gpu: {provider: slurm, cpus: 1, gpus: 2, max: 1}"
        with AutoscalingCluster(FLEET.replace("types:", types), **self.environment) as cluster:
            output = cluster.troupe(
                "job", "submit", "--wait", "--gpus", "1", "--", "sh", "-c", "echo sees $CUDA_VISIBLE_DEVICES"
            )
            self.assertRegex(output, r"sees [01]\n")

    def test_a_node_that_slurm_cancels_is_replaced(self) -> None:
        # After SIGKILL, only the provider can tell the head that the job is gone before the node timeout has passed.
        for options in ((), ("--signal=KILL", "--full")):
            with (
                self.subTest(options=options),
                AutoscalingCluster(FLEET, "--job-node-timeout", "1h", **self.environment) as cluster,
            ):
                again = (
                    "sh",
                    "-c",
                    "echo x >> seen; [ $(wc -l < seen) = 2 ] || while [ -e seen ]; do sleep 0.1; done",
                )
                job = cluster.submit(
                    "--workdir", str(cluster.directory), "--retries", "1", "--cpus", "2", "--", *again
                )
                wait_until((cluster.directory / "seen").exists, cluster.head_log)
                self.slurm("scancel", *options, *self.queue())
                cluster.troupe("job", "wait", job)
                self.assertEqual((cluster.job(job)["restarts"], cluster.job(job)["node"]), (1, "batch-2"))
                cluster.troupe("down")
            wait_until(lambda: not self.queue())

    def test_a_job_longer_than_the_time_limit_is_reported_and_starts_no_node(self) -> None:
        for fleet in (
            FLEET,
            FLEET.replace("time: 30m", "time: 9h").replace("--comment=test", "-t, '0-0:30'"),
        ):
            with self.subTest(fleet=fleet), AutoscalingCluster(fleet, **self.environment) as cluster:
                jobs = [
                    cluster.submit(option, "5h", "--", "true") for option in ("--time-limit", "--estimate")
                ]
                for job in jobs:
                    wait_until(
                        lambda job=job: "time limit" in cluster.job(job)["note"],
                        lambda job=job: cluster.job(job),
                    )
                wait_until(lambda: "time limit" in cluster.notes(), cluster.notes)
                self.assertEqual(cluster.launched(), [])
                cluster.troupe("job", "submit", "--wait", "--time-limit", "5m", "--", "true")
                self.assertEqual([cluster.job(job)["attempts"] for job in jobs], [0, 0])
                self.assertEqual(cluster.launched(), ["batch-1"])
            wait_until(lambda: not self.queue())

    def test_a_node_knows_the_default_time_limit_of_its_partition(self) -> None:
        with AutoscalingCluster(FLEET.replace("time: 30m", "min: 1"), **self.environment) as cluster:
            wait_until(lambda: cluster.nodes() == 1, cluster.head_log)
            node = next(one for one in json.loads(cluster.troupe("list", "nodes", "--json")) if one["alive"])
            arguments = Path(f"/proc/{node['pid']}/cmdline").read_text().split("\0")
            self.assertIn(
                int(arguments[arguments.index("--lifetime") + 1].removesuffix("s")), range(2, 9 * 60 + 1)
            )
        wait_until(lambda: not self.queue())

    def test_a_pending_job_survives_an_outage_of_the_controller(self) -> None:
        other = self.slurm("sbatch", "--parsable", "--hold", "--job-name=a|b\nc", "--wrap=true").strip()
        self.addCleanup(self.slurm, "scancel", other)
        fleet = FLEET.replace("--comment=test", "--hold").replace("max: 3", "min: 1, max: 3")
        filters = {"SQUEUE_NAMES": "none", "SQUEUE_STATES": "RUNNING", "SCANCEL_STATE": "RUNNING"}
        with AutoscalingCluster(fleet, **self.environment | filters) as cluster:
            wait_until(lambda: "JobHeldUser" in cluster.troupe("status"), cluster.head_log)
            before = sorted(self.queue())
            os.kill(int((self.directory / "run" / "slurmctld.pid").read_text()), signal.SIGTERM)
            try:
                wait_until(lambda: "Unable to contact slurm controller" in cluster.notes(), cluster.head_log)
            finally:
                self.slurm("slurmctld")
            wait_until(lambda: not cluster.notes(), cluster.notes)
            self.assertEqual(sorted(self.queue()), before)
            self.assertEqual(cluster.launched(), ["batch-1"])
        wait_until(lambda: self.queue() == [other])

    def check_the_grace_period(self) -> None:
        """This test waits for a time limit of Slurm, so only `tools/test --slurm-notice` runs it."""
        with AutoscalingCluster(
            FLEET.replace("time: 30m", "time: 1m, grace_period: 20s"), **self.environment
        ) as cluster:
            script = "trap 'sleep 2; echo saved | tee state; exit 1' TERM; if [ -e state ]; then echo goes on; else sleep 1000 & wait; fi"
            job = cluster.submit("--workdir", str(cluster.directory), "--cpus", "2", "--", "sh", "-c", script)
            cluster.troupe("job", "wait", job)
            self.assertEqual(cluster.log(job), "saved\ngoes on\n")
            state = cluster.job(job)
            self.assertEqual((state["node"], state["attempts"]), ("batch-2", 1))
            wait_until(lambda: not self.queue())
            self.assertNotIn("Time limit exhausted", (self.directory / "log" / "slurmctld.log").read_text())


if __name__ == "__main__":
    if shutil.which("slurmctld") is None or os.geteuid() != 0:
        skip_script("Slurm is not installed (tools/test installs it), or the user is not root")
    unittest.main()
