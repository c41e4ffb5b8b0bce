"""Updates, rollbacks and scaling, also under load and when they fail."""

import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support import serving
from support.processes import troupe
from support.serving import Load
from support.waiting import wait_until

from python_versions import serve_with_dependency, versions


class Updates(unittest.TestCase):
    def test_a_failed_rollback_keeps_the_current_version(self) -> None:
        needed = serve_with_dependency("back")[1]
        address = serve_with_dependency("back")[0]
        needed.unlink()
        self.assertIn("FileNotFoundError", troupe("serve", "rollback", "back", status=None).stderr)
        self.assertEqual(serving.address_of("back"), address)
        self.assertEqual(versions(address), ["2"])

    def test_a_rollback_after_scaling_goes_to_the_earlier_version(self) -> None:
        serve_with_dependency("scaled")
        address = serve_with_dependency("scaled")[0]
        troupe("serve", "scale", "scaled", "2")
        troupe("serve", "rollback", "scaled")
        self.assertEqual(versions(address), ["1"])

    def test_a_failed_update_stops_no_replica(self) -> None:
        loads = serving.temporary_directory()
        serving.push(
            "kept",
            {
                "model.py": f"import os\nos.mkdir('{loads}/%d' % os.getpid())\ndef predict(model, inputs): return inputs"
            },
        )
        serving.deploy(serving.python_config("kept", "replicas: 2"), "--port", "0")
        serving.push("kept", {"model.py": "raise RuntimeError('it is broken')"})
        failed = troupe(
            "serve", "deploy", serving.python_config("kept", "traffic: {1: 50, 2: 50}"), status=None
        )
        self.assertIn("it is broken", failed.stderr)
        self.assertEqual([Path("/proc", pid.name).exists() for pid in loads.iterdir()], [True, True])

    def test_two_labels_of_one_version_share_its_replicas(self) -> None:
        serve_with_dependency("twice")
        troupe("model", "promote", "twice", "stable")
        self.assertEqual(
            versions(serving.deploy(serving.python_config("twice", "traffic: {1: 10, stable: 90}"))), ["1"]
        )

    def test_a_deploy_that_is_overtaken_reports_it(self) -> None:
        begun = serving.temporary_directory() / "begun"
        serving.push("slow", {"model.py": f"import os, time\nos.mkdir('{begun}')\ntime.sleep(1000)"})
        with ThreadPoolExecutor() as shell:
            first = shell.submit(
                troupe, "serve", "deploy", serving.python_config("slow"), "--port", "0", status=None
            )
            wait_until(begun.exists)
            serve_with_dependency("slow")
        self.assertIn("updated by another command", first.result().stderr)


class LiveTraffic(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push_digits(25)
        serving.push_digits(50)
        serving.push("broken", {"model.py": "raise RuntimeError('it is broken')"})
        cls.address = serving.deploy("digits@1", "--port", "0")

    def test_no_request_fails_during_updates_and_scaling(self) -> None:
        with tempfile.TemporaryDirectory() as directory, Load(self.address) as load:
            canary = Path(directory) / "canary.yaml"
            for change in range(20):
                troupe("serve", "deploy", f"digits@{1 + change % 2}")
                if change % 4 == 0:
                    self.assertIn(
                        "it is broken",
                        troupe("serve", "deploy", "broken", "--name", "digits", status=None).stderr,
                    )
                    canary.write_text(f"model: digits\ntraffic: {{1: {100 - change}, 2: {change}}}\n")
                    troupe("serve", "deploy", str(canary))
                if change % 2 == 0:
                    troupe("serve", "scale", "digits", str(1 + change % 3))
        self.assertEqual(load.failures, [])
        self.assertGreater(min(load.seen["1"], load.seen["2"]), 0)

    def test_a_version_that_fails_every_request_replaces_no_other(self) -> None:
        one = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}]}
        serving.push("echo", {"model.py": "def predict(model, inputs): return inputs"})
        address = serving.deploy(serving.python_config("echo"))
        self.assertEqual(serving.fetch(address + "/infer", one)[0], 200)
        for why in ("KeyError('weights')", "ValueError('weights')"):
            serving.push("echo", {"model.py": f"def predict(model, inputs): raise {why}"})
            failed = troupe("serve", "deploy", serving.python_config("echo"), status=None)
            self.assertIn("version", failed.stderr)
            self.assertIn("fails on a recent request that the previous version has answered", failed.stderr)
            self.assertEqual(serving.fetch(address + "/infer", one)[0], 200)
        # The version can still be deployed as a shadow.
        serving.deploy(serving.python_config("echo", "traffic: {1: 100}", "shadow: {2: 100}"))
        self.assertEqual(serving.fetch(address + "/infer", one)[0], 200)
        wait_until(lambda: "0, shadows 1" in troupe("serve", "status").stdout)
        failed = troupe("serve", "deploy", serving.python_config("echo@2"), status=None)
        self.assertIn("fails on a recent request that the previous version has answered", failed.stderr)

    def test_after_a_rollback_the_old_version_responds(self) -> None:
        for number in (1, 2):
            begin = "import time\ntime.sleep(2)\n" if number == 1 else ""
            serving.push(
                "turns", {"model.py": f"{begin}def predict(model, inputs): return {{'y': [{number}]}}"}
            )
            address = serving.deploy(serving.python_config("turns"))
        troupe("serve", "rollback", "turns")
        self.assertIn('"model_version":"1"', serving.fetch(address + "/infer", {"inputs": []})[1])


if __name__ == "__main__":
    unittest.main()
