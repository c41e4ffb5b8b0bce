"""What is served stays what was asked for: after bad moments, changes of scale, and with links among its files."""

import json
import os
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from support import serving
from support.processes import troupe
from support.waiting import wait_until


def serve(name: str) -> tuple[str, Path]:
    """Its next version: the address, and a file without which it cannot be loaded."""
    needed = serving.temporary_directory() / "library"
    needed.touch()
    serving.push(name, {"model.py": f"open({str(needed)!r})\ndef predict(model, inputs): return inputs"})
    return serving.deploy(serving.python_config(name), "--port", "0"), needed


def versions(address: str) -> list[str] | None:
    return json.loads(serving.fetch(address)[1]).get("versions")


class Setbacks(unittest.TestCase):
    def test_a_gateway_that_cannot_load_what_it_served_keeps_trying(self) -> None:
        serve("healthy")
        serve("needy")
        address, needed = serve("needy")
        needed.unlink()
        self.addCleanup(needed.touch)
        os.kill(serving.pid_of("::Gateway"), signal.SIGKILL)
        wait_until(lambda: "is retrying" in troupe("serve", "status").stdout)
        self.assertEqual(serving.fetch(address)[0], 503)
        index = address.split("/models/")[0] + "/repository/index"
        self.assertIn('"name":"needy","version":"","state":"UNAVAILABLE"', serving.fetch(index, b"")[1])
        wait_until(lambda: serving.fetch(address.split("/models/")[0] + "/health/ready")[0] == 200)
        self.assertNotIn("needy", serving.fetch(index, {"ready": True})[1])
        self.assertIn("FileNotFoundError", troupe("serve", "deploy", serving.python_config("needy"), status=None).stderr)
        needed.touch()
        wait_until(lambda: versions(address) == ["2"])

    def test_a_rollback_that_fails_leaves_what_answers(self) -> None:
        needed = serve("back")[1]
        address = serve("back")[0]
        needed.unlink()
        self.assertIn("FileNotFoundError", troupe("serve", "rollback", "back", status=None).stderr)
        self.assertEqual(serving.address_of("back"), address)
        self.assertEqual(versions(address), ["2"])

    def test_a_rollback_after_scaling_goes_to_the_earlier_version(self) -> None:
        serve("scaled")
        address = serve("scaled")[0]
        troupe("serve", "scale", "scaled", "2")
        troupe("serve", "rollback", "scaled")
        self.assertEqual(versions(address), ["1"])

    def test_an_update_that_fails_ends_no_replica(self) -> None:
        loads = serving.temporary_directory()
        serving.push("kept", {"model.py": f"import os\nos.mkdir('{loads}/%d' % os.getpid())\ndef predict(model, inputs): return inputs"})
        serving.deploy(serving.python_config("kept", "replicas: 2"), "--port", "0")
        serving.push("kept", {"model.py": "raise RuntimeError('it is broken')"})
        failed = troupe("serve", "deploy", serving.python_config("kept", "traffic: {1: 50, 2: 50}"), status=None)
        self.assertIn("it is broken", failed.stderr)
        self.assertEqual([Path("/proc", pid.name).exists() for pid in loads.iterdir()], [True, True])

    def test_two_labels_of_one_version_share_its_replicas(self) -> None:
        serve("twice")
        troupe("model", "promote", "twice", "stable")
        self.assertEqual(versions(serving.deploy(serving.python_config("twice", "traffic: {1: 10, stable: 90}"))), ["1"])

    def test_a_delay_that_no_request_would_outlive_is_refused(self) -> None:
        plan = serving.python_config("any", "batching: {delay: 50}")
        self.assertIn("shorter than timeout", troupe("serve", "deploy", plan, status=None).stderr)

    def test_a_replica_that_cannot_be_made_again_shows_clients_no_code(self) -> None:
        once = serving.temporary_directory() / "once"
        serving.push("once", {"model.py": f"import os\nos.mkdir('{once}')\ndef predict(model, inputs): os._exit(1)"})
        address = serving.deploy(serving.python_config("once"), "--port", "0") + "/infer"
        self.addCleanup(troupe, "serve", "delete", "once")
        self.assertEqual(serving.fetch(address, {"inputs": []})[0], 500)
        self.assertEqual(serving.fetch(address, {"inputs": []}), (503, '{"error":"no replica could be loaded; see the server log"}'))

    def test_a_deploy_that_is_overtaken_says_so(self) -> None:
        begun = serving.temporary_directory() / "begun"
        serving.push("slow", {"model.py": f"import os, time\nos.mkdir('{begun}')\ntime.sleep(1000)"})
        with ThreadPoolExecutor() as shell:
            first = shell.submit(troupe, "serve", "deploy", serving.python_config("slow"), "--port", "0", status=None)
            wait_until(begun.exists)
            serve("slow")
        self.assertIn("updated by another command", first.result().stderr)

    def test_a_key_is_not_passed_over(self) -> None:
        address = serve("secret")[0]
        key = serving.temporary_directory() / "key"
        key.write_text("word")
        again = (serving.python_config("secret"), "--port", "0")
        self.assertIn("with different options", troupe("serve", "deploy", *again, "--key-file", str(key), status=None).stderr)
        self.assertIn("--key-file with an API key is required", troupe("serve", "deploy", "secret", "--host", "0.0.0.0", status=None).stderr)
        self.assertEqual(serving.deploy(*again, "--host", "127.0.0.1"), address)

    def test_links_are_kept_as_files_and_the_job_is_named(self) -> None:
        folder = serving.temporary_directory()
        (folder / "model").mkdir()
        (folder / "stored").write_text("old")
        (folder / "model/weights").symlink_to("../stored")
        for job, end in (("7", ""), ("8", "/")):
            with mock.patch.dict(os.environ, TROUPE_JOB=job):
                troupe("model", "push", "linked", str(folder / "model") + end, "--fact", "data=digits")
        (folder / "stored").write_text("new")
        troupe("model", "pull", "linked", str(folder / "out"))
        self.assertEqual([(folder / name).read_text() for name in ("stored", "out/weights")], ["new", "old"])
        shown = json.loads(troupe("model", "show", "linked", "--json").stdout)
        self.assertEqual((shown["version"], shown["facts"]), (1, {"data": "digits", "job": "7"}))


if __name__ == "__main__":
    unittest.main()
