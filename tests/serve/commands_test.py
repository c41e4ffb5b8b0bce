"""The commands `troupe serve deploy` and `troupe model push`: their options, their errors, and their use without a cluster."""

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
from unittest import mock

from support import serving
from support.cluster import ClusterCase
from support.processes import troupe
from support.waiting import TIMEOUT_SECONDS, wait_until

from python_versions import TALKER, send_text, serve_with_dependency


class Deploy(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push("talker", {"model.py": TALKER})
        cls.address = serving.deploy(serving.python_config("talker"), "--port", "0")

    def test_a_restarted_gateway_requires_its_new_key(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            key = Path(directory) / "key"
            key.write_text("secret\n")
            port = self.address.split(":")[2].split("/")[0]
            troupe("serve", "stop")
            address = serving.deploy(serving.python_config("talker"), "--port", port, "--key-file", str(key))
            self.assertEqual(address, self.address)
            self.assertEqual(serving.fetch(address)[0], 401)
            self.assertEqual(serving.fetch(address, Authorization="Bearer secret")[0], 200)
            troupe("serve", "stop")
        serving.deploy(serving.python_config("talker"), "--port", port)

    def test_a_loading_model_is_unavailable_and_not_unknown(self) -> None:
        serving.push(
            "slow", {"model.py": "import time\ntime.sleep(3)\ndef predict(model, inputs): return inputs"}
        )
        deploying = threading.Thread(target=serving.deploy, args=(serving.python_config("slow"),))
        deploying.start()
        models = self.address.rsplit("/", 1)[0]
        wait_until(lambda: serving.fetch(models + "/slow")[0] == 503)
        self.assertEqual(serving.fetch(models.replace("/models", "/health/ready")), (200, '{"ready":true}'))
        self.assertEqual(serving.fetch(models + "/slow/ready"), (503, '{"name":"slow","ready":false}'))
        deploying.join()
        self.assertEqual(serving.fetch(models + "/slow")[0], 200)

    def test_a_model_without_predict_replaces_no_deployment(self) -> None:
        serving.push("typo", {"model.py": "def predictt(model, inputs): return inputs"})
        failed = troupe("serve", "deploy", serving.python_config("typo"), "--name", "talker", status=None)
        self.assertIn("must define predict", failed.stderr)
        self.assertEqual(send_text(self.address, "x")[0], 200)

    def test_only_the_addresses_that_the_model_may_have_are_printed(self) -> None:
        serving.push(
            "addresses", {"model.py": "def predict(model, inputs): return inputs  # It generates nothing."}
        )
        output = troupe("serve", "deploy", serving.python_config("addresses")).stdout
        self.addCleanup(troupe, "serve", "delete", "addresses")
        self.assertNotRegex(output, "OpenAI|plain HTTP")
        serving.push(
            "addresses",
            {
                "model.py": "def predict(model, inputs): return inputs\ndef generate(model, request): yield str(request['parameters'])"
            },
        )
        output = troupe("serve", "deploy", "addresses").stdout
        self.assertEqual(("OpenAI" in output, "plain HTTP" in output), (True, False))
        self.assertIn(
            '"text_output":"{}"',
            serving.fetch(serving.address_of("addresses") + "/generate", {"text_input": "Hi"})[1],
        )

    def test_a_missing_space_in_a_traffic_share_is_reported(self) -> None:
        message = troupe(
            "serve", "deploy", serving.python_config("talker", "shadow: {stable:100}"), status=None
        ).stderr
        self.assertIn("space", message)

    def test_a_batching_delay_beyond_the_timeout_is_refused(self) -> None:
        config = serving.python_config("any", "batching: {delay: 50}")
        self.assertIn("shorter than timeout", troupe("serve", "deploy", config, status=None).stderr)

    def test_a_key_file_is_never_ignored(self) -> None:
        address = serve_with_dependency("secret")[0]
        key = serving.temporary_directory() / "key"
        key.write_text("word")
        again = (serving.python_config("secret"), "--port", "0")
        self.assertIn(
            "with different options",
            troupe("serve", "deploy", *again, "--key-file", str(key), status=None).stderr,
        )
        self.assertIn(
            "--key-file with an API key is required",
            troupe("serve", "deploy", "secret", "--host", "0.0.0.0", status=None).stderr,
        )
        self.assertEqual(serving.deploy(*again, "--host", "127.0.0.1"), address)


class Push(unittest.TestCase):
    def test_links_are_stored_as_files_and_the_job_is_recorded(self) -> None:
        directory = serving.temporary_directory()
        (directory / "model").mkdir()
        (directory / "stored").write_text("old")
        (directory / "model/weights").symlink_to("../stored")
        for job, end in (("7", ""), ("8", "/")):
            with mock.patch.dict(os.environ, TROUPE_JOB=job):
                troupe("model", "push", "linked", str(directory / "model") + end, "--metadata", "data=digits")
        (directory / "stored").write_text("new")
        troupe("model", "pull", "linked", str(directory / "out"))
        self.assertEqual(
            [(directory / name).read_text() for name in ("stored", "out/weights")], ["new", "old"]
        )
        shown = json.loads(troupe("model", "show", "linked", "--json").stdout)
        self.assertEqual((shown["version"], shown["facts"]), (1, {"data": "digits", "job": "7"}))


class WithoutCluster(ClusterCase):
    def setUp(self) -> None:
        super().setUp()
        self.export_environment()
        serving.push("talker", {"model.py": TALKER})

    def test_another_shell_can_use_the_temporary_cluster(self) -> None:
        config = serving.python_config("talker")
        first = subprocess.Popen(
            ["troupe", "serve", "deploy", config, "--port", "0"], stdout=subprocess.PIPE, text=True
        )
        address = first.stdout.readline().split()[-1]
        self.assertEqual(serving.fetch(address)[0], 200)
        self.assertIn("live", troupe("serve", "status").stdout)
        serving.deploy(config, "--name", "second")
        self.assertEqual(serving.fetch(address.replace("talker", "second"))[0], 200)
        first.send_signal(signal.SIGINT)
        first.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual(first.returncode, 0)

    def test_a_selected_port_is_below_those_that_the_kernel_assigns(self) -> None:
        command = ["troupe", "serve", "deploy", serving.python_config("talker"), "--port", "0", "--json"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as deploy:
            address = json.loads(deploy.stdout.readline())["address"]
            deploy.send_signal(signal.SIGINT)
        self.assertIn(urllib.parse.urlsplit(address).port, range(20_000, 29_000))

    def test_failing_to_print_the_address_is_an_error(self) -> None:
        command = ["troupe", "serve", "deploy", serving.python_config("talker"), "--port", "0", "--json"]
        with open("/dev/full", "w") as full:
            deploy = subprocess.run(
                command, stdout=full, stderr=subprocess.PIPE, text=True, timeout=120, check=False
            )
        self.assertEqual(deploy.returncode, 1, deploy.stderr)
        self.assertIn("No space left", deploy.stderr)

    def test_a_port_in_use_is_reported(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = str(taken.getsockname()[1])
            begun = time.monotonic()
            failed = troupe("serve", "deploy", serving.python_config("talker"), "--port", port, status=None)
            self.assertIn(f"port {port} is already in use", failed.stderr)
            self.assertLess(time.monotonic() - begun, 60)


if __name__ == "__main__":
    unittest.main()
