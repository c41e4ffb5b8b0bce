"""Replicas: placed by the cluster, killed while clients ask, as many as there is to do, and those that are only tried."""

import json
import os
import signal
import tempfile
import threading
import unittest
from pathlib import Path

import support
from load import Load
from support import status_of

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
    """The processes of those that the cluster has placed."""
    actors = json.loads(support.run("list", "actors", "--json").stdout)
    return [actor["pid"] for actor in actors if actor["class"].endswith("::Replica") and actor["phase"] == "alive"]


def plan(*lines: str) -> str:
    file = Path(tempfile.mkdtemp(dir=os.environ["TROUPE_BLOBS"])) / "plan.yaml"
    file.write_text("\n".join(lines))
    return str(file)


class Replicas(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        support.push_digits(25)
        support.push_digits(50)
        support.push("slow", {"model.py": SLOW})
        support.push("writer", {"model.py": WRITER})
        cls.digits = support.deploy("digits", "--port", "0")

    def test_placed_replicas_live_on_and_are_made_again(self) -> None:
        address = support.deploy(plan("model: digits", "name: placed", "cpus: 0.5", "replicas: 2"))
        before = replicas()
        self.assertEqual(len(before), 2)
        with Load(address) as load:
            for _ in range(6):
                now = replicas()
                os.kill(now[0], signal.SIGKILL)
                self.assertTrue(support.eventually(lambda old=now[0]: old not in replicas() and len(replicas()) == 2))
        self.assertTrue(all("500" in failure for failure in load.failures), load.failures)
        self.assertLessEqual(len(load.failures), 6)  # each took what it was computing
        self.assertGreater(sum(load.seen.values()), 0)
        support.run("serve", "delete", "placed")
        self.assertTrue(support.eventually(lambda: replicas() == []))

    def test_placed_replicas_write_text_and_end_with_the_gateway(self) -> None:
        address = support.deploy(support.python_plan("writer", "cpus: 0.5"))
        self.assertIn("onetwo", support.ask(address + "/generate", {"text_input": "one two"})[1])
        os.kill(support.pid_of("::Gateway"), signal.SIGKILL)
        self.assertTrue(support.eventually(lambda: support.ask(address + "/generate", {"text_input": "a b"})[0] == 200))
        self.assertEqual(len(replicas()), 1)
        support.run("serve", "delete", "writer")

    def test_a_place_that_there_is_not_is_said(self) -> None:
        failed = support.run("serve", "deploy", plan("model: digits", "name: huge", "gpus: 3"), check=False)
        self.assertIn("gpu", failed.stderr)

    def test_a_deployment_that_waits_for_room_can_be_taken_back(self) -> None:
        support.deploy(plan("model: digits", "name: first", "cpus: 3"))
        second = threading.Thread(
            target=support.run, args=("serve", "deploy", plan("model: digits", "name: second", "cpus: 3")), kwargs={"check": False}
        )
        second.start()
        self.assertTrue(support.eventually(lambda: "second" in support.run("serve", "status").stdout))
        support.run("serve", "delete", "second")
        support.run("serve", "delete", "first")
        self.assertTrue(support.eventually(lambda: replicas() == []))
        second.join(60)
        self.assertFalse(second.is_alive())

    def test_their_number_follows_the_load_down_to_none(self) -> None:
        scaling = "autoscaling: {min: 0, max: 3, target: 1, window: 300ms, up: 200ms, down: 1s}"
        address = support.deploy(support.python_plan("slow", scaling))

        def ask() -> None:
            one = {"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}
            while not ends.is_set():
                answers.add(support.ask(address + "/infer", {"inputs": [one]})[0])

        ends, answers = threading.Event(), set()
        clients = [threading.Thread(target=ask) for _ in range(6)]
        for client in clients:
            client.start()
        self.assertTrue(support.eventually(lambda: status_of("slow")["ready"] == 3))
        ends.set()
        for client in clients:
            client.join()
        self.assertTrue(support.eventually(lambda: status_of("slow")["ready"] == 0))
        one = {"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}
        answers.add(support.ask(address + "/infer", {"inputs": [one]})[0])
        self.assertEqual(answers, {200})
        support.run("serve", "delete", "slow")

    def test_shadows_get_copies_and_answer_nobody(self) -> None:
        address = support.deploy(plan("model: digits@1", "name: tried", "shadow: {2: 100}"))
        with Load(address) as load:
            self.assertTrue(support.eventually(lambda: status_of("tried")["shadows"][0]["answered"] > 100))
        self.assertEqual(set(load.seen), {"1"})
        self.assertEqual(load.failures, [])
        self.assertEqual(status_of("tried")["failed"], 0)


if __name__ == "__main__":
    unittest.main()
