"""Placed replicas, their restart under load, autoscaling, and shadow traffic."""

import json
import os
import signal
import threading
import unittest

from support import serving
from support.processes import troupe
from support.serving import Load
from support.waiting import wait_until

SLOW = """
import time
INPUTS = OUTPUTS = {"x": ("FP32", [-1])}
def predict(model, inputs):
    time.sleep(0.3)
    return inputs["x"]
"""
WRITER = """
def generate(model, request):
    yield from request["text_input"].split()
"""


def replicas() -> list[int]:
    """Returns the processes of the placed replicas."""
    actors = json.loads(troupe("list", "actors", "--json").stdout)
    return [
        actor["pid"] for actor in actors if actor["class"].endswith("::Replica") and actor["phase"] == "alive"
    ]


class Replicas(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push_digits(25)
        serving.push_digits(50)
        serving.push("slow", {"model.py": SLOW})
        serving.push("writer", {"model.py": WRITER})
        cls.digits = serving.deploy("digits", "--port", "0")

    def test_killed_placed_replicas_are_restarted(self) -> None:
        address = serving.deploy(
            serving.write_config("model: digits", "name: placed", "cpus: 0.5", "replicas: 2")
        )
        before = replicas()
        self.assertEqual(len(before), 2)
        with Load(address) as load:
            for _ in range(6):
                now = replicas()
                os.kill(now[0], signal.SIGKILL)
                wait_until(lambda old=now[0]: old not in replicas() and len(replicas()) == 2)
        self.assertTrue(all("500" in failure for failure in load.failures), load.failures)
        self.assertLessEqual(len(load.failures), 6)  # Each kill fails at most the request in progress.
        self.assertGreater(sum(load.seen.values()), 0)
        troupe("serve", "delete", "placed")
        wait_until(lambda: replicas() == [])

    def test_placed_replicas_generate_text_and_exit_with_the_gateway(self) -> None:
        address = serving.deploy(serving.python_config("writer", "cpus: 0.5"))
        self.assertIn("onetwo", serving.fetch(address + "/generate", {"text_input": "one two"})[1])
        os.kill(serving.pid_of("::Gateway"), signal.SIGKILL)
        wait_until(lambda: serving.fetch(address + "/generate", {"text_input": "a b"})[0] == 200)
        self.assertEqual(len(replicas()), 1)
        troupe("serve", "delete", "writer")

    def test_unavailable_resources_are_reported(self) -> None:
        failed = troupe(
            "serve", "deploy", serving.write_config("model: digits", "name: huge", "gpus: 3"), status=None
        )
        self.assertIn("gpu", failed.stderr)

    def test_a_deployment_that_waits_for_resources_can_be_deleted(self) -> None:
        serving.deploy(serving.write_config("model: digits", "name: first", "cpus: 3"))
        second = threading.Thread(
            target=troupe,
            args=("serve", "deploy", serving.write_config("model: digits", "name: second", "cpus: 3")),
            kwargs={"status": None},
        )
        second.start()
        wait_until(lambda: "second" in troupe("serve", "status").stdout)
        troupe("serve", "delete", "second")
        troupe("serve", "delete", "first")
        wait_until(lambda: replicas() == [])
        second.join(60)
        self.assertFalse(second.is_alive())

    def test_autoscaling_follows_the_load_down_to_zero(self) -> None:
        scaling = "autoscaling: {min: 0, max: 3, target: 1, window: 300ms, up: 200ms, down: 1s}"
        address = serving.deploy(serving.python_config("slow", scaling))

        def send_requests() -> None:
            one = {"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}
            while not stopping.is_set():
                statuses.add(serving.fetch(address + "/infer", {"inputs": [one]})[0])

        stopping, statuses = threading.Event(), set()
        clients = [threading.Thread(target=send_requests) for _ in range(6)]
        for client in clients:
            client.start()
        wait_until(lambda: serving.status_of("slow")["ready"] == 3)
        stopping.set()
        for client in clients:
            client.join()
        wait_until(lambda: serving.status_of("slow")["ready"] == 0)
        one = {"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}
        statuses.add(serving.fetch(address + "/infer", {"inputs": [one]})[0])
        self.assertEqual(statuses, {200})
        troupe("serve", "delete", "slow")

    def test_shadows_get_copies_and_clients_never_see_their_responses(self) -> None:
        address = serving.deploy(serving.write_config("model: digits@1", "name: tried", "shadow: {2: 100}"))
        with Load(address) as load:
            wait_until(lambda: serving.status_of("tried")["shadows"][0]["answered"] > 100)
        self.assertEqual(set(load.seen), {"1"})
        self.assertEqual(load.failures, [])
        self.assertEqual(serving.status_of("tried")["failed"], 0)


if __name__ == "__main__":
    unittest.main()
