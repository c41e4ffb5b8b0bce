"""What a first user tried, and expected otherwise."""

import json
import os
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

from support import serving
from support.processes import troupe
from support.waiting import wait_until

TALKER = """
import os, time
def predict(model, inputs):
    text = inputs["t"][0].decode()
    print("asked:", text, flush=True)
    if text == "crash": os._exit(1)
    return {"list": [b"PNG\\0\\0"], "text": inputs["t"]}
"""
PICKY = """
INPUTS = {"x": ("FP32", [1])}
OUTPUTS = {"y": ("FP32", [1])}
def predict(model, inputs):
    assert inputs["x"].sum() > 0, "empty picture"
    return {"y": [float(inputs["x"][0]) * 2]}
"""


def say(address: str, text: str) -> tuple[int, str]:
    return serving.fetch(address + "/infer", {"inputs": [{"name": "t", "datatype": "BYTES", "shape": [1], "data": [text]}]})


class Everyday(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push("talker", {"model.py": TALKER})
        cls.address = serving.deploy(serving.python_config("talker"), "--port", "0")

    def test_clients_do_not_read_what_others_have_sent(self) -> None:
        say(self.address, "my secret")
        status, answer = say(self.address, "crash")
        self.assertEqual(status, 500)
        self.assertNotIn("secret", answer)

    def test_bytes_in_a_list_keep_their_zeros(self) -> None:
        self.assertIn("PNG\\u0000\\u0000", say(self.address, "x")[1])

    def test_a_model_that_cannot_answer_takes_nobodys_place(self) -> None:
        serving.push("typo", {"model.py": "def predictt(model, inputs): return inputs"})
        failed = troupe("serve", "deploy", serving.python_config("typo"), "--name", "talker", status=None)
        self.assertIn("must define predict", failed.stderr)
        self.assertEqual(say(self.address, "x")[0], 200)

    def test_a_model_may_dislike_zeros(self) -> None:
        serving.push("picky", {"model.py": PICKY})
        address = serving.deploy(serving.python_config("picky"))
        one = {"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}
        self.assertIn('"datatype":"FP32","shape":[1],"data":[4]', serving.fetch(address + "/infer", {"inputs": [one]})[1])

    def test_a_gateway_that_is_opened_again_asks_for_its_new_key(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            key = Path(folder) / "key"
            key.write_text("secret\n")
            port = self.address.split(":")[2].split("/")[0]
            troupe("serve", "stop")
            address = serving.deploy(serving.python_config("talker"), "--port", port, "--key-file", str(key))
            self.assertEqual(address, self.address)
            self.assertEqual(serving.fetch(address)[0], 401)
            self.assertEqual(serving.fetch(address, Authorization="Bearer secret")[0], 200)
            troupe("serve", "stop")
        serving.deploy(serving.python_config("talker"), "--port", port)

    def test_names_are_known_while_their_model_is_loaded(self) -> None:
        serving.push("slow", {"model.py": "import time\ntime.sleep(3)\ndef predict(model, inputs): return inputs"})
        deploying = threading.Thread(target=serving.deploy, args=(serving.python_config("slow"),))
        deploying.start()
        place = self.address.rsplit("/", 1)[0]
        wait_until(lambda: serving.fetch(place + "/slow")[0] == 503)
        self.assertEqual(serving.fetch(place.replace("/models", "/health/ready")), (200, '{"ready":true}'))
        self.assertEqual(serving.fetch(place + "/slow/ready"), (503, '{"name":"slow","ready":false}'))
        deploying.join()
        self.assertEqual(serving.fetch(place + "/slow")[0], 200)


class Alone(unittest.TestCase):
    """Without a cluster, as on the first day."""

    def setUp(self) -> None:
        place = tempfile.TemporaryDirectory()
        self.addCleanup(place.cleanup)
        own = {name: value for name, value in os.environ.items() if name not in ("TROUPE_HEAD", "TROUPE_TOKEN")}
        self.before = os.environ.copy()
        os.environ.clear()
        os.environ.update(own, TROUPE_HOME=place.name)
        self.addCleanup(lambda: (os.environ.clear(), os.environ.update(self.before)))
        serving.push("talker", {"model.py": TALKER})

    def test_another_shell_goes_on_with_it(self) -> None:
        plan = serving.python_config("talker")
        first = subprocess.Popen(["troupe", "serve", "deploy", plan, "--port", "0"], stdout=subprocess.PIPE, text=True)
        address = first.stdout.readline().split()[-1]
        self.assertEqual(serving.fetch(address)[0], 200)
        self.assertIn("live", troupe("serve", "status").stdout)
        serving.deploy(plan, "--name", "second")
        self.assertEqual(serving.fetch(address.replace("talker", "second"))[0], 200)
        first.send_signal(signal.SIGINT)
        first.communicate(timeout=60)
        self.assertEqual(first.returncode, 0)

    def test_a_selected_port_is_below_those_that_the_kernel_assigns(self) -> None:
        command = ["troupe", "serve", "deploy", serving.python_config("talker"), "--port", "0", "--json"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as deploy:
            address = json.loads(deploy.stdout.readline())["address"]
            deploy.send_signal(signal.SIGINT)
        self.assertIn(urllib.parse.urlsplit(address).port, range(20_000, 29_000))

    def test_a_lost_address_is_an_error(self) -> None:
        command = ["troupe", "serve", "deploy", serving.python_config("talker"), "--port", "0", "--json"]
        with open("/dev/full", "w") as full:
            deploy = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, timeout=120, check=False)
        self.assertEqual(deploy.returncode, 1, deploy.stderr)
        self.assertIn("No space left", deploy.stderr)

    def test_a_taken_port_is_named(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = str(taken.getsockname()[1])
            begun = time.monotonic()
            failed = troupe("serve", "deploy", serving.python_config("talker"), "--port", port, status=None)
            self.assertIn(f"port {port} is already in use", failed.stderr)
            self.assertLess(time.monotonic() - begun, 60)


if __name__ == "__main__":
    unittest.main()
