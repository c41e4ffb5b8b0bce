"""Placement by topology on a real cluster, the simulator's comparison, and the network check."""

import json
import os
import random
import subprocess
import unittest

from chaos.network import Namespaces

from health_case import HealthCase


def write_mixed_trace(path, seed):
    """Jobs of 1 to 64 GPUs that arrive at about 80% of the capacity of 128 nodes."""
    draw, now, lines = random.Random(seed), 0.0, ["job_id,num_gpu,submit_time,duration"]
    for job in range(3000):
        now += draw.expovariate(1 / 38)
        gpus = draw.choices((1, 2, 4, 8, 16, 32, 64), (30, 15, 15, 15, 11, 8, 6))[0]
        lines.append(f"{job},{gpus},{now:.0f},{60 + draw.expovariate(1 / 3600):.0f}")
    path.write_text("\n".join(lines))


class Topology(HealthCase):
    def test_gangs_jobs_and_trainers_get_one_rack(self):
        self.start_head()
        for name, rack in (("a", "1"), ("b", "2"), ("c", "3")):
            self.add_node(name, "--label", f"rack={rack}")
        self.add_node("d", SLURM_TOPOLOGY_ADDR="2.d", SLURM_TOPOLOGY_ADDR_PATTERN="switch.node")
        self.assertEqual(set(self.probe("gang", "require=rack")["nodes"]), {"b", "d"})
        self.assertEqual(set(self.probe("train", "require=rack")["nodes"]), {"b", "d"})
        self.assertEqual(set(self.probe("gang", "size=3 exclude=b")["nodes"]), {"a", "c", "d"})
        submit = ("troupe", "job", "submit", "--nodes", "2", "--require-topology")
        job = str(
            self.result(self.start(*submit, "rack", "--json", "--", "health_probe", "train", "require=rack"))[
                "job"
            ]
        )
        self.call("troupe", "job", "wait", job)
        self.assertRegex(self.call("troupe", "job", "logs", job), '"nodes": "(bd|db)"')
        self.assertIn("within one rack", self.call("troupe", "job", "status", job))
        self.assertIn("zone, block, rack", self.call(*submit, "row", "--", "true", status=1))
        self.assertIn("empty value", self.call(*submit, "", "--", "true", status=2))
        self.assertIn("within one rack", self.call("health_probe", "gang", "size=3 require=rack", status=1))
        self.assertIn("can never fit", self.call("health_probe", "gang", "size=4 exclude=a", status=1))
        self.assertIn(
            "--require-topology rack",
            self.call(
                "troupe",
                "job",
                "submit",
                "--nodes",
                "2",
                "--wait",
                "--",
                "health_probe",
                "train",
                "require=rack",
                status=1,
            ),
        )

    def test_the_ranks_of_a_rack_are_adjacent(self):
        self.start_head()
        for name, rack in zip("abcd", "1212"):
            self.add_node(name, "--label", f"rack={rack}")
        self.assertRegex(self.probe("gang", "size=4")["nodes"], "[ac]{2}[bd]{2}|[bd]{2}[ac]{2}")

    def test_an_actor_gets_linked_gpus_and_the_cpus_near_them(self):
        self.start_head()
        self.add_node("a", gpus=4, TROUPE_EMULATOR_NVLINK_STRIDE="2", TROUPE_EMULATOR_NUMA_NODES="2")
        self.assertIn("gpu_model=Emulated-GPU", self.named("a")["total"])
        near = [cpu for cpu in os.sched_getaffinity(0) if cpu % 2 == 0] or os.sched_getaffinity(0)
        self.assertEqual(self.probe("gang", "size=1 gpus=2")["first"], {"gpus": "0,2", "cpus": len(near)})

    def test_few_gangs_span_more_racks_than_they_need(self):
        (self.directory / "cluster.yaml").write_text("nodes: [{count: 128, gpus: 8, rack_size: 8}]")
        write_mixed_trace(self.directory / "trace.csv", 1)
        command = ("troupe", "simulate", "--cluster", "cluster.yaml", "--trace", "trace.csv", "--json")
        blind, aware, waiting = (
            json.loads(self.call(*command, *arguments))
            for arguments in (["--ignore-topology"], [], ["--topology-wait", "30min"])
        )
        for result in (blind, aware, waiting):
            print(
                {
                    key: result[key]
                    for key in ("split_starts", "multi_node_starts", "utilisation", "average_completion_s")
                }
            )
        self.assertLess(aware["split_starts"], blind["split_starts"])
        self.assertLessEqual(waiting["split_starts"], 0.2 * blind["split_starts"])
        self.assertAlmostEqual(waiting["utilisation"], blind["utilisation"], delta=0.02)

    @unittest.skipUnless(os.geteuid() == 0, "network namespaces require root")
    def test_doctor_finds_a_slow_node(self):
        network = Namespaces(4, f"troupe-doctor-{os.getpid()}")
        self.addCleanup(network.remove)
        self.env |= {"TROUPE_TOKEN": "5a" * 32, "TROUPE_HEAD": f"{network.address(0)}:7000"}
        self.start_head("--host", network.address(0), "--port", "7000", prefix=network.command(0, []))
        for host, name in enumerate("abcd"):
            self.start_node(
                "--name",
                name,
                "--host",
                network.address(host),
                "--object-memory",
                "16MiB",
                prefix=network.command(host, []),
            )
        for host, rate in enumerate(("200mbit", "200mbit", "5mbit", "200mbit")):
            subprocess.run(
                network.command(
                    host,
                    [
                        "tc",
                        "qdisc",
                        "replace",
                        "dev",
                        "eth",
                        "root",
                        "tbf",
                        "rate",
                        rate,
                        "burst",
                        "64kb",
                        "latency",
                        "20ms",
                    ],
                ),
                check=True,
            )
        rows = json.loads(self.call(*network.command(0, ["troupe", "doctor", "--network", "--json"])))
        self.assertRegex(
            [row["detail"] for row in rows if row["check"] == "bandwidth"][0],
            r"^every link from node c is slow: 0\.00",
        )


if __name__ == "__main__":
    unittest.main()
