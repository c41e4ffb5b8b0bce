"""Recovery from the death of the controller, of a gateway and of replicas."""

import os
import signal
import unittest

from support import serving
from support.processes import troupe
from support.serving import Load
from support.waiting import wait_until

from python_versions import serve_with_dependency, versions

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


class Recovery(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push_digits(25)
        serving.push_digits(50)
        cls.address = serving.deploy("digits@1", "--port", "0")

    def test_traffic_does_not_need_the_controller(self) -> None:
        with Load(self.address) as load:
            for _ in range(3):
                before = serving.pid_of("::Controller")
                os.kill(before, signal.SIGKILL)
                wait_until(lambda old=before: serving.pid_of("::Controller") not in (0, old))
            troupe("serve", "deploy", "digits@2")  # The restarted controller still knows the deployment.
        self.assertEqual(load.failures, [])

    def test_a_killed_gateway_restarts_with_its_deployments(self) -> None:
        old = serving.pid_of("::Gateway")
        os.kill(old, signal.SIGKILL)
        wait_until(lambda: serving.pid_of("::Gateway") not in (0, old))
        wait_until(lambda: serving.fetch(self.address)[0] == 200)

        # The status can be live, then without an address, and then live again, so each check reads it only once.
        def is_reported():
            status = serving.status_of("digits")
            return status["live"] and status["addresses"] == [self.address]

        wait_until(is_reported)

    def test_a_python_model_may_crash_hang_and_reject(self) -> None:
        serving.push("sleeper", {"model.py": SLEEPER})
        address = serving.deploy(serving.python_config("sleeper", "replicas: 2"))

        def send(what: str) -> int:
            one = {"name": "do", "datatype": "BYTES", "shape": [1], "data": [what]}
            return serving.fetch(address + "/infer", {"inputs": [one]})[0]

        self.assertEqual([send(what) for what in ("x", "die", "x", "refuse", "x")], [200, 500, 200, 400, 200])
        # On a busy machine, any request can exceed this timeout, also a replayed one. Only the request that hangs has a fixed result.
        serving.deploy(serving.python_config("sleeper", "timeout: 2s", "replicas: 2", "replay: none"))
        self.assertEqual(send("hang"), 504)
        wait_until(lambda: send("x") == 200)


class Reloading(unittest.TestCase):
    def test_a_gateway_retries_a_model_that_it_cannot_reload(self) -> None:
        serve_with_dependency("healthy")
        serve_with_dependency("needy")
        address, needed = serve_with_dependency("needy")
        needed.unlink()
        self.addCleanup(needed.touch)
        os.kill(serving.pid_of("::Gateway"), signal.SIGKILL)
        wait_until(lambda: "is retrying" in troupe("serve", "status").stdout)
        self.assertEqual(serving.fetch(address)[0], 503)
        index = address.split("/models/")[0] + "/repository/index"
        self.assertIn('"name":"needy","version":"","state":"UNAVAILABLE"', serving.fetch(index, b"")[1])
        wait_until(lambda: serving.fetch(address.split("/models/")[0] + "/health/ready")[0] == 200)
        self.assertNotIn("needy", serving.fetch(index, {"ready": True})[1])
        self.assertIn(
            "FileNotFoundError", troupe("serve", "deploy", serving.python_config("needy"), status=None).stderr
        )
        needed.touch()
        wait_until(lambda: versions(address) == ["2"])

    def test_a_replica_that_cannot_restart_shows_clients_no_code(self) -> None:
        once = serving.temporary_directory() / "once"
        serving.push(
            "once", {"model.py": f"import os\nos.mkdir('{once}')\ndef predict(model, inputs): os._exit(1)"}
        )
        address = serving.deploy(serving.python_config("once"), "--port", "0") + "/infer"
        self.addCleanup(troupe, "serve", "delete", "once")
        self.assertEqual(serving.fetch(address, {"inputs": []})[0], 500)
        self.assertEqual(
            serving.fetch(address, {"inputs": []}),
            (503, '{"error":"no replica could be loaded; see the server log"}'),
        )


if __name__ == "__main__":
    unittest.main()
