"""Updates on a cluster without free CPUs, and drains. The cluster's first node has 4 CPUs."""

import collections
import contextlib
import json
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import support

ONE = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}]}
MODEL = """
import os, time
{on_load}
def predict(model, inputs):
    time.sleep(0.02)
    return {version}
"""


def push(name, version, on_load=""):
    support.push(name, {"model.py": MODEL.format(version=version, on_load=on_load)})


def plan(name, replicas, cpus, *settings):
    return support.python_plan(name, f"replicas: {replicas}", f"cpus: {cpus}", "timeout: 10m", *settings)


def replicas():
    actors = json.loads(support.run("list", "actors", "--json").stdout)
    return {(actor["node"], actor["pid"]) for actor in actors if actor["class"].endswith("::Replica") and actor["phase"] == "alive"}


def ask(address):
    """Returns the version that has answered, after checking that it is the one in the response."""
    status, text = support.ask(address + "/infer", ONE)
    answer = json.loads(text)
    return int(answer["model_version"]) if status == 200 and answer["outputs"][0]["data"] == [int(answer["model_version"])] else text


@contextlib.contextmanager
def clients(address):
    answers, done = collections.Counter(), threading.Event()

    def keep_asking():
        while not done.is_set():
            answers[ask(address)] += 1

    with ThreadPoolExecutor(4) as pool:
        running = [pool.submit(keep_asking) for _ in range(4)]
        try:
            assert support.eventually(lambda: bool(answers))
            yield answers
        finally:
            done.set()
    for client in running:
        client.result()


class Capacity(unittest.TestCase):
    def serve(self, name, count, cpus, *options):
        push(name, 1)
        others = replicas()
        self.addCleanup(lambda: self.assertTrue(support.eventually(lambda: replicas() <= others)))
        self.addCleanup(support.run, "serve", "delete", name)
        return support.deploy(plan(name, count, cpus), "--port", "0", *options)

    def add_node(self, name, cpus):
        node = subprocess.Popen(["troupe", "node", "--name", name, "--cpus", str(cpus), "--object-memory", "64M"], stdout=subprocess.DEVNULL)
        self.addCleanup(node.wait, 60)
        self.addCleanup(node.terminate)
        self.assertTrue(support.eventually(lambda: name in support.run("list", "nodes").stdout))

    def test_replicas_are_replaced_in_their_own_reservations(self):
        for count in (1, 4):
            address = self.serve(f"full{count}", count, 4 / count)
            before = replicas()
            with clients(address) as answers:
                push(f"full{count}", 2)
                support.deploy(plan(f"full{count}", count, 4 / count))
                self.assertEqual((ask(address), support.status_of(f"full{count}")["ready"], replicas()), (2, count, before))
                support.run("serve", "rollback", f"full{count}")
                self.assertEqual(ask(address), 1)
            self.assertLessEqual(set(answers), {1, 2})
            self.doCleanups()

    def test_the_size_of_the_replicas_can_change(self):
        address = self.serve("resized", 4, 1)
        with clients(address) as answers:
            for version, count in ((2, 1), (3, 2)):
                push("resized", version)
                support.deploy(plan("resized", count, 4 / count))
                self.assertEqual((ask(address), support.status_of("resized")["ready"]), (version, count))
        self.assertLessEqual(set(answers), {1, 2, 3})

    def test_a_failed_update_restores_the_replicas(self):
        once = support.scratch() / "once"
        for count, on_load in ((1, "raise RuntimeError('it is broken')"), (4, f"os.mkdir('{once}')")):
            name = f"restored{count}"
            address = self.serve(name, count, 4 / count)
            with clients(address) as answers:
                push(name, 2, on_load)
                self.assertRegex(support.refusal(plan(name, count, 4 / count)), "it is broken|further replica")
                self.assertTrue(support.eventually(lambda name=name, count=count: support.status_of(name)["ready"] == count))
                self.assertEqual(ask(address), 1)
            self.assertLessEqual(set(answers), {1, 2})
            self.doCleanups()

    def test_an_update_that_cannot_fit_stops_no_replica(self):
        address = self.serve("small", 1, 1)
        self.serve("neighbor", 1, 3)
        before = replicas()
        push("small", 2)
        self.assertIn("no node had free resources for a replica (cpus: 2)", support.refusal(plan("small", 1, 2, "load_timeout: 2s")))
        self.assertIn("gpu", support.refusal(plan("small", 1, 1, "gpus: 1")))
        self.assertEqual((ask(address), replicas()), (1, before))

    def test_a_drain_fails_no_request(self):
        self.serve("first", 1, 1)  # The gateway is on the first node.
        self.add_node("left", 10)
        push("moved", 1)
        address = support.deploy(plan("moved", 2, 5))
        self.add_node("right", 10)
        with clients(address) as answers:
            support.run("drain", "left", "--in", "10m")
            self.assertEqual([node for node, _ in replicas()].count("right"), 2)
            # The free CPUs of a drained node are no room for an update.
            push("moved", 2)
            support.deploy(plan("moved", 2, 5))
        self.assertLessEqual(set(answers), {1, 2})
        support.run("serve", "delete", "moved")

    def test_a_drained_gateway_fails_its_readiness_check_first(self):
        self.serve("usual", 1, 1)
        self.add_node("door", 0)
        support.deploy(plan("usual", 1, 1), "--node", "door", "--port", "0")
        self.addCleanup(support.run, "serve", "stop", "--node", "door")
        gateway = next(line for line in support.run("serve", "status").stdout.splitlines() if line.startswith("node door")).split()[-1]
        with subprocess.Popen(["troupe", "drain", "door", "--in", "60s"], stdout=subprocess.DEVNULL):
            self.assertTrue(support.eventually(lambda: support.ask(gateway + "/v2/health/ready") == (400, '{"ready":false}')))
            self.assertEqual(ask(gateway + "/v2/models/usual"), 1)
        self.assertTrue(support.eventually(lambda: len(support.status_of("usual")["addresses"]) == 1))


if __name__ == "__main__":
    unittest.main()
