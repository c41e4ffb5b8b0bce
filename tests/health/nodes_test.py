"""Faults take GPUs and nodes out of service, and their work moves away."""

import json
import os
import subprocess
import unittest

from clinic import ECC_ERROR, LOST_GPU, Clinic


class Nodes(Clinic):
    def node_of_job(self):
        job = json.loads(self.done("troupe", "job", "list", "--json"))
        return job["nodes"][0] if job["state"] == "running" else None

    def test_an_xid_error_moves_a_training_to_a_healthy_node(self):
        self.head()
        self.add("a", cpus=2, gpus=2)
        expected = self.probe("train", "gpus=1")["weight"]
        training = self.start("health_probe", "train", "gpus=1 hold=12 dir=run every=5")
        self.assertEqual([node for node, _ in self.held(2)], ["a", "a"])
        self.add("b", cpus=2, gpus=2)
        self.inject("a", 1, 79)
        self.assertEqual([node for node, _ in self.held(4)], ["a", "a", "b", "b"])
        self.touch("release")
        self.assertEqual(self.result(training), {"weight": expected, "nodes": "bb"})
        self.assertRegex(self.done("troupe", "events"), r"(?s)GPU 1 of node a is out of service.*Xid 79")
        self.status_shows("`troupe drain a --undo` returns it")
        self.done("troupe", "drain", "a", "--undo")
        self.assertEqual(set(self.probe("train", "gpus=1 ranks=4")["nodes"]), {"a", "b"})

    def test_each_gpu_fault_has_its_cause_and_a_program_error_is_none(self):
        self.head()
        self.add("a", gpus=4)
        self.probe("gang", "size=1 gpus=4")
        for gpu, xid in enumerate((13, 48, ECC_ERROR, LOST_GPU)):
            self.inject("a", gpu, xid)
        expected = {(1, "xid"), (2, "ecc"), (3, "xid"), (3, "missing_gpu")}
        self.soon(lambda: self.faults("a") == expected, lambda: str(self.faults("a")))
        self.assertEqual(self.probe("gang", "size=1 gpus=1")["first"]["gpus"], "0")
        self.done("troupe", "drain", "a", "--undo")
        self.soon(lambda: self.faults("a") == {(3, "missing_gpu")})

    def test_a_node_joins_only_when_it_monitors_xid_errors(self):
        self.head()
        self.add("a", gpus=1, TROUPE_EMULATOR_SUBSCRIBE_MS="2000")
        self.inject("a", 0, 48)
        self.soon(lambda: self.faults("a") == {(0, "xid")})

    def test_a_node_says_when_it_cannot_monitor_xid_errors(self):
        self.head()
        node = self.add("a", gpus=2, TROUPE_EMULATOR_XID_EVENTS="0")
        self.says(node, "Xid errors of GPU 1 are not monitored")
        self.inject("a", 1, ECC_ERROR)
        self.soon(lambda: self.faults("a") == {(1, "ecc")})

    def test_a_failing_health_check_moves_a_job(self):
        self.head()
        self.add("a", "--health-check", "if [ -e sick ]; then echo ib0 is down; exit 3; fi", "--health-check-interval", "100ms")
        self.done("troupe", "job", "submit", "--", "sleep", "1000")
        self.soon(self.node_of_job)
        self.add("b")
        self.touch("sick")
        self.soon(lambda: self.node_of_job() == "b")
        self.assertIn("status 3: ib0 is down", self.named("a")["reason"])
        self.assertFalse(self.named("a")["schedulable"])

    @unittest.skipUnless(os.geteuid() == 0, "mounting requires root")
    def test_a_node_is_out_of_service_while_its_disk_is_full(self):
        disk = self.folder / "disk"
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)
        self.head()
        self.add("a", "--state", disk / "state", "--health-check", "true")
        (disk / "filler").write_bytes(bytes(3500 << 10))
        self.soon(lambda: self.faults("a") == {(None, "disk")})
        (disk / "filler").unlink()
        self.soon(lambda: self.named("a")["schedulable"])

    def test_the_autoscaler_replaces_a_node_with_a_bad_gpu(self):
        (self.folder / "fleet.yaml").write_text("types: {small: {cpus: 1, gpus: 1, max: 2}}")
        self.head("--autoscale", "fleet.yaml", **self.emulated("shared", 1))
        self.done("troupe", "job", "submit", "--gpus", "1", "--", "sleep", "1000")
        first = self.soon(self.node_of_job)
        self.inject("shared", 0, 48)
        self.soon(lambda: self.node_of_job() not in (None, first), lambda: self.done("troupe", "status"))
        self.soon(lambda: first not in [node["name"] for node in self.listed("nodes") if node["alive"]], lambda: self.done("troupe", "status"))


if __name__ == "__main__":
    unittest.main()
