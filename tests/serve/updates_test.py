"""What is served stays what was asked for: after bad moments, changes of scale, and with links among its files."""

import json
import os
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import support


def serve(name: str) -> tuple[str, Path]:
    """Its next version: the address, and a file without which it cannot be loaded."""
    needed = support.scratch() / "library"
    needed.touch()
    support.push(name, {"model.py": f"open({str(needed)!r})\ndef predict(model, inputs): return inputs"})
    return support.deploy(support.python_plan(name), "--port", "0"), needed


def versions(address: str) -> list[str] | None:
    return json.loads(support.ask(address)[1]).get("versions")


class Setbacks(unittest.TestCase):
    def test_a_gateway_that_cannot_load_what_it_served_keeps_trying(self) -> None:
        serve("healthy")
        serve("needy")
        address, needed = serve("needy")
        needed.unlink()
        self.addCleanup(needed.touch)
        os.kill(support.pid_of("::Gateway"), signal.SIGKILL)
        self.assertTrue(support.eventually(lambda: "is retrying" in support.run("serve", "status").stdout))
        self.assertEqual(support.ask(address)[0], 503)
        index = address.split("/models/")[0] + "/repository/index"
        self.assertIn('"name":"needy","version":"","state":"UNAVAILABLE"', support.ask(index, b"")[1])
        self.assertTrue(support.eventually(lambda: support.ask(address.split("/models/")[0] + "/health/ready")[0] == 200))
        self.assertNotIn("needy", support.ask(index, {"ready": True})[1])
        self.assertIn("FileNotFoundError", support.run("serve", "deploy", support.python_plan("needy"), check=False).stderr)
        needed.touch()
        self.assertTrue(support.eventually(lambda: versions(address) == ["2"]))

    def test_a_rollback_that_fails_leaves_what_answers(self) -> None:
        needed = serve("back")[1]
        address = serve("back")[0]
        needed.unlink()
        self.assertIn("FileNotFoundError", support.run("serve", "rollback", "back", check=False).stderr)
        self.assertEqual(support.address_of("back"), address)
        self.assertEqual(versions(address), ["2"])

    def test_a_rollback_after_scaling_goes_to_the_earlier_version(self) -> None:
        serve("scaled")
        address = serve("scaled")[0]
        support.run("serve", "scale", "scaled", "2")
        support.run("serve", "rollback", "scaled")
        self.assertEqual(versions(address), ["1"])

    def test_an_update_that_fails_ends_no_replica(self) -> None:
        loads = support.scratch()
        support.push("kept", {"model.py": f"import os\nos.mkdir('{loads}/%d' % os.getpid())\ndef predict(model, inputs): return inputs"})
        support.deploy(support.python_plan("kept", "replicas: 2"), "--port", "0")
        support.push("kept", {"model.py": "raise RuntimeError('it is broken')"})
        failed = support.run("serve", "deploy", support.python_plan("kept", "traffic: {1: 50, 2: 50}"), check=False)
        self.assertIn("it is broken", failed.stderr)
        self.assertEqual([Path("/proc", pid.name).exists() for pid in loads.iterdir()], [True, True])

    def test_two_labels_of_one_version_share_its_replicas(self) -> None:
        serve("twice")
        support.run("model", "promote", "twice", "stable")
        self.assertEqual(versions(support.deploy(support.python_plan("twice", "traffic: {1: 10, stable: 90}"))), ["1"])

    def test_a_delay_that_no_request_would_outlive_is_refused(self) -> None:
        plan = support.python_plan("any", "batching: {delay: 50}")
        self.assertIn("shorter than timeout", support.run("serve", "deploy", plan, check=False).stderr)

    def test_a_replica_that_cannot_be_made_again_shows_clients_no_code(self) -> None:
        once = support.scratch() / "once"
        support.push("once", {"model.py": f"import os\nos.mkdir('{once}')\ndef predict(model, inputs): os._exit(1)"})
        address = support.deploy(support.python_plan("once"), "--port", "0") + "/infer"
        self.addCleanup(support.run, "serve", "delete", "once")
        self.assertEqual(support.ask(address, {"inputs": []})[0], 500)
        self.assertEqual(support.ask(address, {"inputs": []}), (503, '{"error":"no replica could be loaded; see the server log"}'))

    def test_a_deploy_that_is_overtaken_says_so(self) -> None:
        begun = support.scratch() / "begun"
        support.push("slow", {"model.py": f"import os, time\nos.mkdir('{begun}')\ntime.sleep(1000)"})
        with ThreadPoolExecutor() as shell:
            first = shell.submit(support.run, "serve", "deploy", support.python_plan("slow"), "--port", "0", check=False)
            self.assertTrue(support.eventually(begun.exists))
            serve("slow")
        self.assertIn("updated by another command", first.result().stderr)

    def test_a_key_is_not_passed_over(self) -> None:
        address = serve("secret")[0]
        key = support.scratch() / "key"
        key.write_text("word")
        again = (support.python_plan("secret"), "--port", "0")
        self.assertIn("with different options", support.run("serve", "deploy", *again, "--key-file", str(key), check=False).stderr)
        self.assertIn("--key-file with an API key is required", support.run("serve", "deploy", "secret", "--host", "0.0.0.0", check=False).stderr)
        self.assertEqual(support.deploy(*again, "--host", "127.0.0.1"), address)

    def test_links_are_kept_as_files_and_the_job_is_named(self) -> None:
        folder = support.scratch()
        (folder / "model").mkdir()
        (folder / "stored").write_text("old")
        (folder / "model/weights").symlink_to("../stored")
        for job, end in (("7", ""), ("8", "/")):
            with mock.patch.dict(os.environ, TROUPE_JOB=job):
                support.run("model", "push", "linked", str(folder / "model") + end, "--fact", "data=digits")
        (folder / "stored").write_text("new")
        support.run("model", "pull", "linked", str(folder / "out"))
        self.assertEqual([(folder / name).read_text() for name in ("stored", "out/weights")], ["new", "old"])
        shown = json.loads(support.run("model", "show", "linked", "--json").stdout)
        self.assertEqual((shown["version"], shown["facts"]), (1, {"data": "digits", "job": "7"}))


if __name__ == "__main__":
    unittest.main()
