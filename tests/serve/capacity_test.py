"""Updates on a cluster without free CPUs, and drains. The cluster's first node has 4 CPUs."""

import collections
import contextlib
import json
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from support import serving
from support.cluster import AttachedCase
from support.processes import troupe
from support.waiting import wait_until

ONE = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}]}
MODEL = """
import os, time
{on_load}
def predict(model, inputs):
    time.sleep(0.02)
    return {version}
"""


def push(name, version, on_load=""):
    serving.push(name, {"model.py": MODEL.format(version=version, on_load=on_load)})


def config(name, replicas, cpus, *settings):
    return serving.python_config(name, f"replicas: {replicas}", f"cpus: {cpus}", "timeout: 10m", *settings)


def replicas():
    actors = json.loads(troupe("list", "actors", "--json").stdout)
    return {
        (actor["node"], actor["pid"])
        for actor in actors
        if actor["class"].endswith("::Replica") and actor["phase"] == "alive"
    }


def responding_version(address):
    """Returns the version that has responded, after checking that it is the one in the response."""
    status, text = serving.fetch(address + "/infer", ONE)
    response = json.loads(text)
    return (
        int(response["model_version"])
        if status == 200 and response["outputs"][0]["data"] == [int(response["model_version"])]
        else text
    )


@contextlib.contextmanager
def clients(address):
    responses, done = collections.Counter(), threading.Event()

    def send_requests():
        while not done.is_set():
            responses[responding_version(address)] += 1

    with ThreadPoolExecutor(4) as pool:
        running = [pool.submit(send_requests) for _ in range(4)]
        try:
            wait_until(lambda: responses)
            yield responses
        finally:
            done.set()
    for client in running:
        client.result()


class Capacity(AttachedCase):
    node_defaults = {"--object-memory": "64M"}

    def serve(self, name, count, cpus, *options):
        push(name, 1)
        others = replicas()
        self.addCleanup(lambda: wait_until(lambda: replicas() <= others))
        self.addCleanup(troupe, "serve", "delete", name)
        return serving.deploy(config(name, count, cpus), "--port", "0", *options)

    def test_replicas_are_replaced_in_their_own_reservations(self):
        for count in (1, 4):
            address = self.serve(f"full{count}", count, 4 / count)
            before = replicas()
            with clients(address) as responses:
                push(f"full{count}", 2)
                serving.deploy(config(f"full{count}", count, 4 / count))
                self.assertEqual(
                    (responding_version(address), serving.status_of(f"full{count}")["ready"], replicas()),
                    (2, count, before),
                )
                troupe("serve", "rollback", f"full{count}")
                self.assertEqual(responding_version(address), 1)
            self.assertLessEqual(set(responses), {1, 2})
            self.doCleanups()

    def test_the_size_of_the_replicas_can_change(self):
        address = self.serve("resized", 4, 1)
        with clients(address) as responses:
            for version, count in ((2, 1), (3, 2)):
                push("resized", version)
                serving.deploy(config("resized", count, 4 / count))
                self.assertEqual(
                    (responding_version(address), serving.status_of("resized")["ready"]), (version, count)
                )
        self.assertLessEqual(set(responses), {1, 2, 3})

    def test_a_failed_update_restores_the_replicas(self):
        once = serving.temporary_directory() / "once"
        for count, on_load in ((1, "raise RuntimeError('it is broken')"), (4, f"os.mkdir('{once}')")):
            name = f"restored{count}"
            address = self.serve(name, count, 4 / count)
            with clients(address) as responses:
                push(name, 2, on_load)
                self.assertRegex(
                    serving.deploy_error(config(name, count, 4 / count)), "it is broken|further replica"
                )
                wait_until(lambda name=name, count=count: serving.status_of(name)["ready"] == count)
                self.assertEqual(responding_version(address), 1)
            self.assertLessEqual(set(responses), {1, 2})
            self.doCleanups()

    def test_an_update_that_cannot_fit_stops_no_replica(self):
        address = self.serve("small", 1, 1)
        self.serve("neighbor", 1, 3)
        before = replicas()
        push("small", 2)
        self.assertIn(
            "no node had free resources for a replica (cpus: 2)",
            serving.deploy_error(config("small", 1, 2, "load_timeout: 2s")),
        )
        self.assertIn("gpu", serving.deploy_error(config("small", 1, 1, "gpus: 1")))
        self.assertEqual((responding_version(address), replicas()), (1, before))

    def test_a_drain_fails_no_request(self):
        self.serve("first", 1, 1)  # The gateway is on the first node.
        self.start_node("--name", "left", "--cpus", 10)
        push("moved", 1)
        address = serving.deploy(config("moved", 2, 5))
        self.start_node("--name", "right", "--cpus", 10)
        with clients(address) as responses:
            troupe("drain", "left", "--in", "10m")
            self.assertEqual([node for node, _ in replicas()].count("right"), 2)
            # The free CPUs of a drained node are not available for an update.
            push("moved", 2)
            serving.deploy(config("moved", 2, 5))
        self.assertLessEqual(set(responses), {1, 2})
        troupe("serve", "delete", "moved")

    def test_a_drained_gateway_fails_its_readiness_check_first(self):
        self.serve("usual", 1, 1)
        self.start_node("--name", "door", "--cpus", 0)
        serving.deploy(config("usual", 1, 1), "--node", "door", "--port", "0")
        self.addCleanup(troupe, "serve", "stop", "--node", "door")
        gateway = next(
            line for line in troupe("serve", "status").stdout.splitlines() if line.startswith("node door")
        ).split()[-1]
        with subprocess.Popen(["troupe", "drain", "door", "--in", "60s"], stdout=subprocess.DEVNULL):
            wait_until(lambda: serving.fetch(gateway + "/v2/health/ready") == (400, '{"ready":false}'))
            self.assertEqual(responding_version(gateway + "/v2/models/usual"), 1)
        wait_until(lambda: len(serving.status_of("usual")["addresses"]) == 1)


if __name__ == "__main__":
    unittest.main()
