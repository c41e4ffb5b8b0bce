"""The plain route of programs and of Python, and what waits in a queue while its version is replaced."""

import json
import os
import shutil
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import support
from support import plain

MIRROR = """
def handle(model, request):
    if request["path"] == "/refuse": raise ValueError("not this")
    if request["path"] == "/odd": return "", 42
    return {"method": request["method"], "path": request["path"], "query": request["query"], "size": len(request["body"])}, 201
"""
GATED = """
import os, time
def wait():
    while not os.path.exists({gate!r}): time.sleep(0.01)
def predict(model, inputs): wait(); return inputs
def generate(model, request): wait(); yield "old"
def handle(model, request): wait(); return "old"
"""


class Plain(unittest.TestCase):
    def test_a_program_answers_beside_the_gateway_and_where_it_is_placed(self) -> None:
        support.run("model", "push", "greet", shutil.which("snippet_handler"))
        for plan in ("greet", support.python_plan("greet", "cpus: 1")):
            address = plain(support.deploy(plan, "--port", "0"))
            self.assertEqual(support.ask(address, b"A\0da"), (200, "hello, A\0da\n"))
            self.assertEqual(support.ask(address + "/"), (400, "who are you?\n"))
        self.assertEqual(support.ask(address + "x")[0], 404)

    def test_python_gets_the_whole_request(self) -> None:
        support.push("mirror", {"model.py": MIRROR})
        address = plain(support.deploy("mirror", "--port", "0"))
        status, text = support.ask(address + "/a%20b?c=%20", bytes(3_000_000))
        self.assertEqual((status, json.loads(text)), (201, {"method": "POST", "path": "/a b", "query": "c=%20", "size": 3_000_000}))
        self.assertEqual([support.ask(address + path)[0] for path in ("/refuse", "/odd", "")], [400, 500, 201])

    def test_other_models_have_none(self) -> None:
        support.push_digits(5)
        support.run("model", "push", "scale", shutil.which("snippet_model"))
        for name in ("digits", "scale"):
            self.assertEqual(support.ask(plain(support.deploy(name, "--port", "0")))[0], 404)

    def test_the_old_version_works_off_its_queue(self) -> None:
        question = {"text_input": "", "inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}]}
        for route in ("/infer", "/generate", ""):
            gate = Path(tempfile.mkdtemp(dir=os.environ["TROUPE_BLOBS"])) / "open"
            name = "gated" + route[1:]
            support.push(name, {"model.py": GATED.format(gate=str(gate))})
            address = support.deploy(support.python_plan(name, "queue: 2", "timeout: 5m"), "--port", "0")
            gateway = support.pid_of("::Gateway")
            with ThreadPoolExecutor(4) as pool:
                asked = [pool.submit(support.ask, address + route if route else plain(address), question) for _ in range(4)]
                self.assertTrue(support.eventually(lambda asked=asked: any(one.done() for one in asked)))  # the queue is full
                for version in range(2):  # by the second one the first table is out of use
                    support.push(name, {"model.py": GATED.format(gate="/") + f"# {version}"})
                    support.deploy(name)
                gate.touch()
                self.assertEqual({one.result()[0] for one in asked}, {200, 429})
            support.deploy(name + "@1")
            self.assertEqual(support.pid_of("::Gateway"), gateway)


if __name__ == "__main__":
    unittest.main()
