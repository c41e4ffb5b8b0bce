"""Plain HTTP handlers in C++ and Python, and the queued requests of a replaced version."""

import json
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor

from support import serving
from support.processes import troupe
from support.waiting import wait_until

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


class Handlers(unittest.TestCase):
    def test_a_program_serves_in_the_gateway_and_as_a_placed_replica(self) -> None:
        troupe("model", "push", "greet", shutil.which("snippet_handler"))
        for config in ("greet", serving.python_config("greet", "cpus: 1")):
            address = serving.handler_address(serving.deploy(config, "--port", "0"))
            self.assertEqual(serving.fetch(address, b"A\0da"), (200, "hello, A\0da\n"))
            self.assertEqual(serving.fetch(address + "/"), (400, "who are you?\n"))
        self.assertEqual(serving.fetch(address + "x")[0], 404)

    def test_python_gets_the_whole_request(self) -> None:
        serving.push("mirror", {"model.py": MIRROR})
        address = serving.handler_address(serving.deploy("mirror", "--port", "0"))
        status, text = serving.fetch(address + "/a%20b?c=%20", bytes(3_000_000))
        self.assertEqual(
            (status, json.loads(text)),
            (201, {"method": "POST", "path": "/a b", "query": "c=%20", "size": 3_000_000}),
        )
        self.assertEqual(
            [serving.fetch(address + path)[0] for path in ("/refuse", "/odd", "")], [400, 500, 201]
        )

    def test_other_models_have_no_handler(self) -> None:
        serving.push_digits(5)
        troupe("model", "push", "scale", shutil.which("snippet_model"))
        for name in ("digits", "scale"):
            self.assertEqual(
                serving.fetch(serving.handler_address(serving.deploy(name, "--port", "0")))[0], 404
            )

    def test_a_replaced_version_finishes_its_queue(self) -> None:
        request = {"text_input": "", "inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}]}
        for route in ("/infer", "/generate", ""):
            gate = serving.temporary_directory() / "open"
            name = "gated" + route[1:]
            serving.push(name, {"model.py": GATED.format(gate=str(gate))})
            address = serving.deploy(serving.python_config(name, "queue: 2", "timeout: 5m"), "--port", "0")
            gateway = serving.pid_of("::Gateway")
            with ThreadPoolExecutor(4) as pool:
                requests = [
                    pool.submit(
                        serving.fetch, address + route if route else serving.handler_address(address), request
                    )
                    for _ in range(4)
                ]
                wait_until(
                    lambda requests=requests: any(one.done() for one in requests)
                )  # The queue is full.
                for version in range(2):  # After the second update, the first routing table is unused.
                    serving.push(name, {"model.py": GATED.format(gate="/") + f"# {version}"})
                    serving.deploy(name)
                gate.touch()
                self.assertEqual({one.result()[0] for one in requests}, {200, 429})
            serving.deploy(name + "@1")
            self.assertEqual(serving.pid_of("::Gateway"), gateway)


if __name__ == "__main__":
    unittest.main()
