"""Nodes that come and go by themselves as jobs of a real Slurm, which has three nodes of two CPUs."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, eventually

sys.path.append(str(Path(__file__).resolve().parents[1]))
from ports import free_ports  # noqa: E402

ENGINE = Path(__file__).with_name("slurm")
FLEET = """
idle_timeout: 2s
types:
  batch: {provider: slurm, partition: main, time: 30m, cpus: 2, max: 3, options: [--comment=test]}
"""
WAIT = ("sh", "-c", "until [ -e go ]; do sleep 0.1; done")


class Slurm(unittest.TestCase):
    folder: Path
    environment: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(tempfile.mkdtemp(prefix="slurm-"))
        cls.folder.chmod(0o755)  # munged wants to be reached by all
        cls.addClassCleanup(cls.stop)  # also what a start that fails has left
        subprocess.run([ENGINE, "start", cls.folder, str(free_ports(4)[0])], check=True)
        cls.environment = {"SLURM_CONF": str(cls.folder / "slurm.conf")}

    @classmethod
    def stop(cls) -> None:
        subprocess.run([ENGINE, "stop", cls.folder], check=False)
        shutil.rmtree(cls.folder, ignore_errors=True)

    def slurm(self, *command: str) -> str:
        return subprocess.run(command, env={**os.environ, **self.environment}, stdout=subprocess.PIPE, text=True, check=True).stdout

    def queue(self, form: str = "%i") -> list[str]:
        return self.slurm("squeue", "-h", "-o", form).split()

    def test_grows_for_a_job_and_shrinks_to_nothing(self) -> None:
        with Cluster(FLEET, self.environment) as cluster:
            job = cluster.submit("--workdir", str(cluster.folder), "--nodes", "3", "--cpus", "2", "--", *WAIT)
            self.assertTrue(eventually(lambda: cluster.nodes() == 3), cluster.words())
            self.assertEqual(len(self.queue()), 3)
            token = (cluster.folder / "home" / "token").read_text().strip()
            for line in cluster.processes():
                self.assertNotIn(token, line)
            (cluster.folder / "go").touch()
            cluster.troupe("job", "wait", job)
            self.assertTrue(eventually(lambda: not cluster.instances()), cluster.words())
            self.assertTrue(eventually(lambda: not self.queue()))

    def test_a_head_that_was_killed_goes_on_with_its_jobs(self) -> None:
        with Cluster(FLEET, self.environment) as cluster:
            job = cluster.submit("--workdir", str(cluster.folder), "--nodes", "3", "--cpus", "2", "--", *WAIT)
            self.assertTrue(eventually(lambda: bool(self.queue())))
            cluster.kill_head()
            cluster.head = cluster.start_head()
            self.assertTrue(eventually(lambda: cluster.nodes() == 3), cluster.words())
            self.assertEqual(len(self.queue()), 3)
            (cluster.folder / "go").touch()
            cluster.troupe("job", "wait", job)
            cluster.troupe("down")
            self.assertTrue(eventually(lambda: not self.queue()))

    def test_where_sbatch_fails_another_type_does(self) -> None:
        bad = "types:\n  wrong: {provider: slurm, partition: nowhere, cpus: 2, cost: 1, max: 3}"
        with Cluster(FLEET.replace("types:", bad), self.environment) as cluster:
            cluster.troupe("job", "submit", "--wait", "--cpus", "2", "--", "true")
            notes = cluster.notes()
            self.assertIn("cannot launch nodes of type wrong: sbatch exited with status 1", notes)
            self.assertIn("Invalid partition", notes)
            cluster.troupe("down")
        self.assertTrue(eventually(lambda: not self.queue()))

    def test_gpus_come_from_nothing(self) -> None:
        types = "types:\n  gpu: {provider: slurm, cpus: 1, gpus: 2, max: 1}"
        with Cluster(FLEET.replace("types:", types), self.environment) as cluster:
            words = cluster.troupe("job", "submit", "--wait", "--gpus", "1", "--", "sh", "-c", "echo sees $CUDA_VISIBLE_DEVICES")
            self.assertRegex(words, r"sees [01]\n")

    def test_one_that_slurm_ends_is_replaced(self) -> None:
        # After SIGKILL, only the provider can tell the head that the job is gone before the node timeout has passed.
        for options in ((), ("--signal=KILL", "--full")):
            with self.subTest(options=options), Cluster(FLEET, self.environment, ("troupe", "head", "--job-node-timeout", "1h")) as cluster:
                again = ("sh", "-c", "echo x >> seen; [ $(wc -l < seen) = 2 ] || while [ -e seen ]; do sleep 0.1; done")
                job = cluster.submit("--workdir", str(cluster.folder), "--retries", "1", "--cpus", "2", "--", *again)
                self.assertTrue(eventually((cluster.folder / "seen").exists), cluster.words())
                self.slurm("scancel", *options, *self.queue())
                cluster.troupe("job", "wait", job)
                self.assertEqual((cluster.job(job)["restarts"], cluster.job(job)["node"]), (1, "batch-2"))
                cluster.troupe("down")
            self.assertTrue(eventually(lambda: not self.queue()))

    def test_a_job_longer_than_the_time_limit_starts_no_node_and_says_why(self) -> None:
        for fleet in (FLEET, FLEET.replace("time: 30m", "time: 9h").replace("--comment=test", "-t, '0-0:30'")):
            with self.subTest(fleet=fleet), Cluster(fleet, self.environment) as cluster:
                jobs = [cluster.submit(option, "5h", "--", "true") for option in ("--time-limit", "--estimate")]
                for job in jobs:
                    self.assertTrue(eventually(lambda job=job: "time limit" in cluster.job(job)["note"]), cluster.job(job))
                self.assertTrue(eventually(lambda: "time limit" in cluster.notes()), cluster.notes())
                self.assertEqual(cluster.launched(), [])
                cluster.troupe("job", "submit", "--wait", "--time-limit", "5m", "--", "true")
                self.assertEqual([cluster.job(job)["attempts"] for job in jobs], [0, 0])
                self.assertEqual(cluster.launched(), ["batch-1"])
            self.assertTrue(eventually(lambda: not self.queue()))

    def test_a_node_knows_the_default_time_limit_of_its_partition(self) -> None:
        with Cluster(FLEET.replace("time: 30m", "min: 1"), self.environment) as cluster:
            self.assertTrue(eventually(lambda: cluster.nodes() == 1), cluster.words())
            node = next(one for one in json.loads(cluster.troupe("list", "nodes", "--json")) if one["alive"])
            words = Path(f"/proc/{node['pid']}/cmdline").read_text().split("\0")
            self.assertIn(int(words[words.index("--lifetime") + 1].removesuffix("s")), range(2, 9 * 60 + 1))
        self.assertTrue(eventually(lambda: not self.queue()))

    def test_a_pending_job_survives_an_outage_of_the_controller(self) -> None:
        other = self.slurm("sbatch", "--parsable", "--hold", "--job-name=a|b\nc", "--wrap=true").strip()
        self.addCleanup(self.slurm, "scancel", other)
        fleet = FLEET.replace("--comment=test", "--hold").replace("max: 3", "min: 1, max: 3")
        filters = {"SQUEUE_NAMES": "none", "SQUEUE_STATES": "RUNNING", "SCANCEL_STATE": "RUNNING"}
        with Cluster(fleet, self.environment | filters) as cluster:
            self.assertTrue(eventually(lambda: "JobHeldUser" in cluster.troupe("status")), cluster.words())
            before = sorted(self.queue())
            os.kill(int((self.folder / "run" / "slurmctld.pid").read_text()), signal.SIGTERM)
            try:
                self.assertTrue(eventually(lambda: "Unable to contact slurm controller" in cluster.notes()), cluster.words())
            finally:
                self.slurm("slurmctld")
            self.assertTrue(eventually(lambda: not cluster.notes()), cluster.notes())
            self.assertEqual(sorted(self.queue()), before)
            self.assertEqual(cluster.launched(), ["batch-1"])
        self.assertTrue(eventually(lambda: self.queue() == [other]))

    def proof_of_the_notice(self) -> None:
        """It waits for a time limit: `tools/test --slurm-notice`."""
        with Cluster(FLEET.replace("time: 30m", "time: 1m, grace_period: 20s"), self.environment) as cluster:
            script = "trap 'sleep 2; echo saved | tee state; exit 1' TERM; if [ -e state ]; then echo goes on; else sleep 1000 & wait; fi"
            job = cluster.submit("--workdir", str(cluster.folder), "--cpus", "2", "--", "sh", "-c", script)
            cluster.troupe("job", "wait", job)
            self.assertEqual(cluster.log(job), "saved\ngoes on\n")
            state = cluster.job(job)
            self.assertEqual((state["node"], state["attempts"]), ("batch-2", 1))
            self.assertTrue(eventually(lambda: not self.queue()))
            self.assertNotIn("Time limit exhausted", (self.folder / "log" / "slurmctld.log").read_text())


if __name__ == "__main__":
    if shutil.which("slurmctld") is None or os.geteuid() != 0:
        print("Slurm is not installed (tools/test installs it), or this is not root")
        sys.exit(77)
    unittest.main()
