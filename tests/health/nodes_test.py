"""Faults take GPUs and nodes out of service, and their work moves away."""

import json
import os
import subprocess
import unittest

from support.processes import wait_for_output
from support.waiting import wait_until

from health_case import ECC_ERROR, LOST_GPU, HealthCase


class Nodes(HealthCase):
    def node_of_job(self):
        job = json.loads(self.call("troupe", "job", "list", "--json"))
        return job["nodes"][0] if job["state"] == "running" else None

    def test_an_xid_error_moves_a_training_to_a_healthy_node(self):
        self.start_head()
        self.add_node("a", cpus=2, gpus=2)
        expected = self.probe("train", "gpus=1")["weight"]
        training = self.start("health_probe", "train", "gpus=1 hold=12 dir=run every=5")
        self.assertEqual([node for node, _ in self.held(2)], ["a", "a"])
        self.add_node("b", cpus=2, gpus=2)
        self.inject("a", 1, 79)
        self.assertEqual([node for node, _ in self.held(4)], ["a", "a", "b", "b"])
        self.touch("release")
        self.assertEqual(self.result(training), {"weight": expected, "nodes": "bb"})
        self.assertRegex(self.call("troupe", "events"), r"(?s)GPU 1 of node a is out of service.*Xid 79")
        self.status_shows("`troupe drain a --undo` returns it")
        self.call("troupe", "drain", "a", "--undo")
        self.assertEqual(set(self.probe("train", "gpus=1 ranks=4")["nodes"]), {"a", "b"})

    def test_each_gpu_fault_has_its_cause_and_a_program_error_is_not_a_fault(self):
        self.start_head()
        self.add_node("a", gpus=4)
        self.probe("gang", "size=1 gpus=4")
        for gpu, xid in enumerate((13, 48, ECC_ERROR, LOST_GPU)):
            self.inject("a", gpu, xid)
        expected = {(1, "xid"), (2, "ecc"), (3, "xid"), (3, "missing_gpu")}
        wait_until(lambda: self.faults("a") == expected, lambda: str(self.faults("a")))
        self.assertEqual(self.probe("gang", "size=1 gpus=1")["first"]["gpus"], "0")
        self.call("troupe", "drain", "a", "--undo")
        wait_until(lambda: self.faults("a") == {(3, "missing_gpu")})

    def test_only_xid_errors_that_need_a_reset_take_a_gpu_out_of_service(self):
        self.start_head()
        self.add_node("a", gpus=6)
        self.add_node("b", "--fault-xids", "63, 94", gpus=2, TROUPE_EMULATOR_DRIVER="12040")
        for gpu, xid in enumerate((63, 94, 137, 8, 109, 154)):
            self.inject("a", gpu, xid)
        for gpu, xid in enumerate((63, 48)):
            self.inject("b", gpu, xid)
        wait_until(
            lambda: self.call("troupe", "events").count("stays in service") == 5,
            lambda: self.call("troupe", "events"),
        )
        wait_until(lambda: (self.faults("a"), self.faults("b")) == ({(4, "xid"), (5, "xid")}, {(0, "xid")}))
        self.assertRegex(
            self.call("troupe", "events"), r"GPU 2 of node a had an error, and stays in service\W+Xid 137"
        )
        self.assertIn('got "all"', self.call("troupe", "node", "--fault-xids", "all", status=2))

    def test_a_rank_whose_cuda_context_has_failed_is_restarted(self):
        self.start_head()
        self.add_node("a", cpus=2, gpus=2)
        expected = self.probe("train", "gpus=1")["weight"]
        training = self.start("health_probe", "train", "gpus=1 uses_gpu hold=12 dir=run every=5")
        self.held(2)
        self.inject("a", 1, 94)
        self.touch("release")
        self.assertEqual(self.result(training)["weight"], expected)
        self.assertIn("the rank exits, because its GPU has failed", training.output())
        self.assertEqual(self.faults("a"), set())

    def test_cuda_numbers_the_gpus_as_the_node_does(self):
        self.start_head()
        self.add_node("a", gpus=2, TROUPE_EMULATOR_FASTEST_LAST="1")
        machine = self.emulated("a", 2) | {"TROUPE_EMULATOR_FASTEST_LAST": "1"}
        self.call(
            "troupe",
            "job",
            "submit",
            "--gpus",
            "1",
            "--",
            "sh",
            "-c",
            "mkdir once && gpu_fault 0 48",
            **machine,
        )
        self.assertEqual(wait_until(lambda: self.faults("a")), {(0, "xid")})

    def test_actors_do_not_inherit_the_slurm_allocation_of_their_node(self):
        self.start_head()
        self.add_node("a", SLURM_NTASKS="1", SITE="lab")
        self.assertIn(
            "is lab unset", self.call("security_probe", "shell", "echo is $SITE ${SLURM_NTASKS-unset}")
        )

    def test_a_node_joins_only_when_it_monitors_xid_errors(self):
        self.start_head()
        self.add_node("a", gpus=1, TROUPE_EMULATOR_SUBSCRIBE_MS="2000")
        self.inject("a", 0, 48)
        wait_until(lambda: self.faults("a") == {(0, "xid")})

    def test_a_node_reports_that_it_cannot_monitor_xid_errors(self):
        self.start_head()
        node = self.add_node("a", gpus=2, TROUPE_EMULATOR_XID_EVENTS="0")
        wait_for_output(node, "Xid errors of GPU 1 are not monitored")
        self.inject("a", 1, ECC_ERROR)
        wait_until(lambda: self.faults("a") == {(1, "ecc")})

    def test_a_failing_health_check_moves_a_job(self):
        self.start_head()
        self.add_node(
            "a",
            "--health-check",
            "if [ -e sick ]; then echo ib0 is down; exit 3; fi",
            "--health-check-interval",
            "100ms",
        )
        self.call("troupe", "job", "submit", "--", "sleep", "1000")
        wait_until(self.node_of_job)
        self.add_node("b")
        self.touch("sick")
        wait_until(lambda: self.node_of_job() == "b")
        self.assertIn("status 3: ib0 is down", self.named("a")["reason"])
        self.assertFalse(self.named("a")["schedulable"])

    @unittest.skipUnless(os.geteuid() == 0, "mounting requires root")
    def test_a_node_is_out_of_service_while_its_disk_is_full(self):
        disk = self.directory / "disk"
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)
        self.start_head()
        self.add_node("a", "--state", disk / "state", "--health-check", "true")
        (disk / "filler").write_bytes(bytes(3500 << 10))
        wait_until(lambda: self.faults("a") == {(None, "disk")})
        (disk / "filler").unlink()
        wait_until(lambda: self.named("a")["schedulable"])

    def test_the_autoscaler_replaces_a_node_with_a_bad_gpu(self):
        (self.directory / "fleet.yaml").write_text("types: {small: {cpus: 1, gpus: 1, max: 2}}")
        self.start_head("--autoscale", "fleet.yaml", **self.emulated("shared", 1))
        self.call("troupe", "job", "submit", "--gpus", "1", "--", "sleep", "1000")
        first = wait_until(self.node_of_job)
        self.inject("shared", 0, 48)
        wait_until(lambda: self.node_of_job() not in (None, first), lambda: self.call("troupe", "status"))
        wait_until(
            lambda: first not in [node["name"] for node in self.listed("nodes") if node["alive"]],
            lambda: self.call("troupe", "status"),
        )


if __name__ == "__main__":
    unittest.main()
