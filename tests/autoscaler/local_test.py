"""Autoscaling with nodes that are processes on this machine."""

import contextlib
import json
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from support.processes import troupe
from support.waiting import TIMEOUT_SECONDS, wait_until

from autoscaling_cluster import AutoscalingCluster

FLEET = """
idle_timeout: 2s
types:
  small: {cpus: 2, memory: 1GB, max: 3, options: [--object-memory, 64MiB]}
"""
# Runs until there is a file "go".
WAIT = ("sh", "-c", "until [ -e go ]; do sleep 0.1; done")


class Local(unittest.TestCase):
    def test_scales_up_for_a_job_and_down_to_zero(self) -> None:
        with AutoscalingCluster(FLEET) as cluster:
            self.assertEqual(cluster.nodes(), 0)
            job = cluster.submit(
                "--workdir", str(cluster.directory), "--nodes", "3", "--cpus", "2", "--", *WAIT
            )
            wait_until(lambda: cluster.nodes() == 3, cluster.head_log)
            self.assertIn("small-1", cluster.troupe("status"))
            (cluster.directory / "go").touch()
            cluster.troupe("job", "wait", job)
            wait_until(lambda: not cluster.instances(), cluster.head_log)
            self.assertEqual(cluster.nodes(), 0)
            self.assertFalse([line for line in cluster.processes() if " node " in line])
            self.assertEqual(cluster.job(job)["state"], "succeeded")
            cluster.troupe("down")
            wait_until(lambda: not cluster.processes(), lambda: str(cluster.processes()))

    def test_job_commands_on_a_cluster_scaled_to_zero_start_no_node(self) -> None:
        with AutoscalingCluster(FLEET) as cluster:
            self.assertEqual(cluster.troupe("job", "list", "--json"), "")
            job = cluster.submit("--", "echo", "hello")
            cluster.troupe("job", "wait", job)
            wait_until(lambda: not cluster.instances(), cluster.head_log)
            for restarts_head in (False, True):
                if restarts_head:
                    cluster.kill_head()
                    cluster.start_head()
                self.assertIn("succeeded", cluster.troupe("job", "list"))
                self.assertIn("succeeded", cluster.troupe("job", "status", job))
                self.assertEqual(cluster.log(job), "hello\n")
                # The note about this job shows that the autoscaler has made a decision since those commands.
                too_large = cluster.submit("--cpus", "64", "--", "true")
                wait_until(lambda: "no node type can fit cpu 64" in cluster.notes(), cluster.head_log)
                cluster.troupe("job", "stop", too_large)
                self.assertEqual(cluster.launched(), ["small-1"])

    def test_slurm_scripts_start_the_nodes_of_their_partition(self) -> None:
        types = "  gpu: {cpus: 4, gpus: 1, cost: 1, max: 2, labels: {gpu_model: A100}, options: [--object-memory, 64MiB]}\n"
        with AutoscalingCluster(FLEET.replace("max: 3", "max: 3, labels: {pool: cpu}") + types) as cluster:
            queues, script = cluster.directory / "queues.yaml", cluster.directory / "job.sh"
            queues.write_text("queues: {cpu: {labels: {pool: cpu}}}")
            cluster.troupe("queue", "set", str(queues))
            for directives, expected in (
                ("--gres=gpu:a100:1", ["gpu"]),
                ("-p cpu --exclusive", ["small"]),
                ("-p cpu -n 4", ["small"] * 2),
            ):
                script.write_text(f"#!/bin/sh\n#SBATCH {directives} --output=/dev/null\ntrue\n")
                job = cluster.submit(str(script))
                cluster.troupe("job", "wait", job)
                self.assertEqual(
                    [name.split("-")[0] for name in cluster.job(job)["nodes"]], expected, directives
                )

    def test_a_killed_head_adopts_its_nodes(self) -> None:
        with AutoscalingCluster(FLEET) as cluster:
            job = cluster.submit(
                "--workdir", str(cluster.directory), "--nodes", "3", "--cpus", "2", "--", *WAIT
            )
            wait_until(lambda: cluster.instances())
            cluster.kill_head()  # The nodes are still starting.
            cluster.start_head()
            wait_until(lambda: cluster.nodes() == 3, cluster.head_log)
            before = {one["name"] for one in cluster.instances()}
            cluster.kill_head()
            cluster.start_head()
            wait_until(lambda: cluster.nodes() == 3, cluster.head_log)
            (cluster.directory / "go").touch()
            cluster.troupe("job", "wait", job)
            self.assertEqual({one["name"] for one in cluster.instances()} - before, set())
            wait_until(lambda: not cluster.instances(), cluster.head_log)

    def test_a_killed_node_is_replaced_also_with_a_relative_state_directory(self) -> None:
        options = ("--state", "state", "--job-node-timeout", "3s")
        with (
            tempfile.TemporaryDirectory() as here,
            contextlib.chdir(here),
            AutoscalingCluster(FLEET, *options) as cluster,
        ):
            os.chdir(cluster.directory)
            script = "[ -e runs ] || { touch runs; while [ -e runs ]; do sleep 0.1; done; }"
            job = cluster.submit("--retries", "1", "--grace-period", "1s", "--", "sh", "-c", script)
            wait_until(Path("runs").exists, cluster.head_log)
            os.kill(json.loads(cluster.troupe("list", "nodes", "--json"))[0]["pid"], signal.SIGKILL)
            cluster.troupe("job", "wait", job)
            wait_until(lambda: not cluster.instances(), cluster.head_log)

    def test_a_node_stays_while_it_stores_a_referenced_object(self) -> None:
        with AutoscalingCluster(FLEET) as cluster:
            holder = subprocess.Popen(["probe", "objects_wait"], env=cluster.env, cwd=cluster.directory)
            self.addCleanup(holder.kill)
            wait_until(
                lambda: "stores 1 objects that are still referenced" in cluster.troupe("status"),
                cluster.head_log,
            )
            (cluster.directory / "go").touch()
            self.assertEqual(holder.wait(TIMEOUT_SECONDS), 0)
            wait_until(lambda: not cluster.instances(), cluster.head_log)

    def test_objects_move_before_scale_down_and_labels_select_types(self) -> None:
        types = "".join(
            f"  {zone}: {{cpus: 1, max: 1, labels: {{zone: {zone}}}, options: [--object-memory, 64MiB]}}\n"
            for zone in "ab"
        )
        with AutoscalingCluster("idle_timeout: 1s\ntypes:\n" + types) as cluster:
            done = subprocess.run(["probe", "objects_move"], env=cluster.env, check=False, timeout=200)
            self.assertEqual(done.returncode, 0, cluster.head_log())
            self.assertIn("cpu 1, zone=b", cluster.troupe("status"))

    def test_no_process_remains_after_a_shutdown(self) -> None:
        with AutoscalingCluster(FLEET) as cluster:
            cluster.submit("--nodes", "3", "--cpus", "2", "--", "sleep", "1000")
            cluster.troupe("down")
            wait_until(lambda: not cluster.processes(), lambda: str(cluster.processes()))

    def test_a_failed_launch_is_reported_with_its_cause(self) -> None:
        with AutoscalingCluster(
            FLEET.replace("max: 3", "max: 3, startup_timeout: 5s").replace("64MiB", "much")
        ) as cluster:
            job = cluster.submit("--", "true")
            wait_until(lambda: "cannot launch nodes of type small" in cluster.notes(), cluster.head_log)
            self.assertIn("--object-memory", cluster.notes())
            self.assertEqual(cluster.job(job)["state"], "waiting")

    def test_a_job_that_fits_no_node_type_is_reported(self) -> None:
        with AutoscalingCluster(FLEET) as cluster:
            job = cluster.submit("--cpus", "64", "--", "true")
            wait_until(lambda: "no node type can fit cpu 64" in cluster.notes(), cluster.head_log)
            self.assertIn("no node type can fit cpu 64", cluster.troupe("status"))
            cluster.troupe("job", "stop", job)
            wait_until(lambda: not cluster.notes(), cluster.notes)

    def test_a_job_that_needs_too_many_nodes_is_reported_and_starts_none(self) -> None:
        with AutoscalingCluster(
            FLEET
            + "  clock: {cpus: 1, max: 1, cost: 9, labels: {is: clock}, options: [--object-memory, 0]}\n"
        ) as cluster:
            self.assertIn(
                "can never fit 4",
                cluster.troupe("job", "submit", "--nodes", "4", "--cpus", "2", "--", "true"),
            )
            wait_until(lambda: "more nodes than the maximum allows" in cluster.notes(), cluster.notes)
            with subprocess.Popen(["troupe", "job", "wait", "1"], env=cluster.env) as waiting:
                try:
                    # Another node starts, becomes idle and shuts down in the meantime.
                    cluster.troupe("job", "submit", "--wait", "--label", "is=clock", "--", "true")
                    wait_until(lambda: not cluster.instances(), cluster.head_log)
                    self.assertEqual(cluster.launched(), ["clock-1"])
                finally:
                    waiting.kill()

    def test_jobs_resume_when_the_cluster_restarts(self) -> None:
        with AutoscalingCluster(FLEET.replace("2s", "1m")) as cluster:
            runs = cluster.directory / "runs"
            cluster.submit("--retries", "1", "--", "sh", "-c", f"touch {runs}; exec sleep 1000")
            wait_until(runs.exists)
            cluster.troupe("down")
            cluster.head.communicate()
            runs.unlink()
            cluster.start_head()
            wait_until(runs.exists, cluster.head_log)

    def test_an_invalid_fleet_file_is_refused_with_its_line(self) -> None:
        for text, expected in {
            "types:\n  small: {cpus: 2}\n": "fleet.yaml:2: ",
            "types:\n  small:\n    cpus: 2\n    mxa: 3\n": "fleet.yaml:4: unknown key mxa in type small; did you mean max?",
            "types:\n  Big Ones: {cpus: 2, max: 1}\n": 'lowercase letters, digits and dashes, and not start with a dash, got "Big Ones"',
            "types:\n  a: {cpus: 2, max: 1, gpus: 0.5}\n": 'gpus must be an integer, got "0.5"',
            "types:\n  a: {cpus: 2, max: 1, memory: 8}\n": "memory must be at least 1MiB, with a unit",
            "types:\n  a: {cpus: 2, max: 1, options: --x}\n": "options must be a list of arguments",
            "types:\n  a: {cpus: 2, max: 1, startup_timeout: 0}\n": "startup_timeout must be a duration > 0",
            "types:\n  a: {cpus: 2, max: 1, resources: {a b: 1}}\n": "a custom resource name must consist of",
            "types:\n  a: {cpus: 2, max: 1, labels: {a: }}\n": "is not a valid label",
            "types:\n  a: {cpus: 2, max: 1, provider: slurm, time: 30}\n": "longer than the grace period of 60s",
            "types:\n  a: {cpus: 2, max: 1, provider: slurm, time: 1h, options: [-t1]}\n": "longer than the grace period of 60s",
            "types:\n  a: {cpus: 2, max: 1, provider: slurm, options: [--time=5m]}\n": 'D-HH:MM:SS or UNLIMITED, got "5m"',
            "types:\n  a: {cpus: 2, max: 1, provider: slurm, options: [-M, all]}\n": "must list the clusters by name",
            "types:\n  a: {cpus: 2, max: 1, provider: kubernetes}\n": "image is required",
            "types:\n  a: {}\n  a: {}\n": "has the key a twice",
            "idle_timeout: 1m\n": "types must define at least one node type",
            "types:\n  a: {cpus: 2, max: 1, provider: slrum}\n": "provider must be one of",
        }.items():
            file = Path(self.id() + ".fleet.yaml").absolute()
            file.write_text(text)
            done = troupe("head", "--autoscale", file, status=None, timeout=60)
            file.unlink()
            self.assertEqual(done.returncode, 1, done.stdout)
            self.assertIn(expected, done.stderr)


if __name__ == "__main__":
    unittest.main()
