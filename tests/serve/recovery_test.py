"""Changes, failures and deaths while clients ask without a pause."""

import os
import signal
import tempfile
import unittest
from pathlib import Path

from support import serving
from support.processes import troupe
from support.serving import Load
from support.waiting import wait_until

SLEEPER = """
import os, time
INPUTS = {"do": ("BYTES", [1])}
def predict(model, inputs):
    what = inputs["do"][0].decode()
    if what == "die": os._exit(3)
    if what == "hang": time.sleep(1000)
    if what == "refuse": raise ValueError("not this")
    return {"done": inputs["do"]}
"""


class Life(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push_digits(25)
        serving.push_digits(50)
        serving.push("broken", {"model.py": "raise RuntimeError('it is broken')"})
        cls.address = serving.deploy("digits@1", "--port", "0")

    def test_no_request_fails_while_things_change(self) -> None:
        with tempfile.TemporaryDirectory() as folder, Load(self.address) as load:
            canary = Path(folder) / "canary.yaml"
            for change in range(20):
                troupe("serve", "deploy", f"digits@{1 + change % 2}")
                if change % 4 == 0:
                    self.assertIn("it is broken", troupe("serve", "deploy", "broken", "--name", "digits", status=None).stderr)
                    canary.write_text(f"model: digits\ntraffic: {{1: {100 - change}, 2: {change}}}\n")
                    troupe("serve", "deploy", str(canary))
                if change % 2 == 0:
                    troupe("serve", "scale", "digits", str(1 + change % 3))
        self.assertEqual(load.failures, [])
        self.assertGreater(min(load.seen["1"], load.seen["2"]), 0)

    def test_traffic_does_not_need_the_controller(self) -> None:
        with Load(self.address) as load:
            for _ in range(3):
                before = serving.pid_of("::Controller")
                os.kill(before, signal.SIGKILL)
                wait_until(lambda old=before: serving.pid_of("::Controller") not in (0, old))
            troupe("serve", "deploy", "digits@2")  # it knows what there was
        self.assertEqual(load.failures, [])

    def test_a_gateway_that_dies_comes_back_with_all_that_it_served(self) -> None:
        old = serving.pid_of("::Gateway")
        os.kill(old, signal.SIGKILL)
        wait_until(lambda: serving.pid_of("::Gateway") not in (0, old))
        wait_until(lambda: serving.fetch(self.address)[0] == 200)

        # The status can be live, then without an address, and then live again, so each check reads it only once.
        def is_reported():
            status = serving.status_of("digits")
            return status["live"] and status["addresses"] == [self.address]

        wait_until(is_reported)

    def test_a_version_that_fails_every_request_takes_nobodys_place(self) -> None:
        one = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}]}
        serving.push("echo", {"model.py": "def predict(model, inputs): return inputs"})
        address = serving.deploy(serving.python_config("echo"))
        self.assertEqual(serving.fetch(address + "/infer", one)[0], 200)
        for why in ("KeyError('weights')", "ValueError('weights')"):
            serving.push("echo", {"model.py": f"def predict(model, inputs): raise {why}"})
            failed = troupe("serve", "deploy", serving.python_config("echo"), status=None)
            self.assertIn("version", failed.stderr)
            self.assertIn("fails on all replayed recent requests", failed.stderr)
            self.assertEqual(serving.fetch(address + "/infer", one)[0], 200)
        # Others may try it, and see how it does.
        serving.deploy(serving.python_config("echo", "traffic: {1: 100}", "shadow: {2: 100}"))
        self.assertEqual(serving.fetch(address + "/infer", one)[0], 200)
        wait_until(lambda: "0, shadows 1" in troupe("serve", "status").stdout)
        failed = troupe("serve", "deploy", serving.python_config("echo@2"), status=None)
        self.assertIn("fails on all replayed recent requests", failed.stderr)

    def test_after_a_rollback_the_old_version_answers(self) -> None:
        for number in (1, 2):
            begin = "import time\ntime.sleep(2)\n" if number == 1 else ""
            serving.push("turns", {"model.py": f"{begin}def predict(model, inputs): return {{'y': [{number}]}}"})
            address = serving.deploy(serving.python_config("turns"))
        troupe("serve", "rollback", "turns")
        self.assertIn('"model_version":"1"', serving.fetch(address + "/infer", {"inputs": []})[1])

    def test_a_python_model_may_die_hang_and_refuse(self) -> None:
        serving.push("sleeper", {"model.py": SLEEPER})
        address = serving.deploy(serving.python_config("sleeper", "replicas: 2"))

        def say(what: str) -> int:
            one = {"name": "do", "datatype": "BYTES", "shape": [1], "data": [what]}
            return serving.fetch(address + "/infer", {"inputs": [one]})[0]

        self.assertEqual([say(what) for what in ("x", "die", "x", "refuse", "x")], [200, 500, 200, 400, 200])
        # On a busy machine, any request can exceed this timeout, also a replayed one. Only the request that hangs has a fixed result.
        serving.deploy(serving.python_config("sleeper", "timeout: 2s", "replicas: 2", "replay: none"))
        self.assertEqual(say("hang"), 504)
        wait_until(lambda: say("x") == 200)


if __name__ == "__main__":
    unittest.main()
