"""A version is blamed only for its own errors, no deployment waits for another, and an update keeps its settings."""

import os
import signal
import socket
import sys
import unittest
import urllib.parse
from unittest import mock

from support import serving
from support.cluster import AttachedCase
from support.processes import troupe
from support.waiting import wait_until

from openai_case import FAKE_ENGINE, ApiCase
from python_versions import DECLARED, ONE, number, refuse, serve


class Faults(ApiCase, AttachedCase):
    node_defaults = {"--object-memory": "64M"}

    def setUp(self):
        ApiCase.setUp(self)
        directory = self.directory
        AttachedCase.setUp(self)
        self.log, self.gate = directory / "log", directory / "gate"

    def lose_streams(self, lose, *settings):
        """Cuts off 12 streams of version 2. Real errors then force a rollback, whose message has the number of errors."""
        for version in "12":
            self.deploy_engine(*settings, version=version)
        streams = [self.held(1, str(index)) for index in range(12)]
        lose({stream.next()["pid"] for stream in streams}.pop())
        for stream in streams:
            self.assertIn("error", stream.all()[-1])

    def errors_until_rollback(self):
        self.chat()
        sent = 0
        while "rolled back" not in (note := serving.status_of(self.name)["note"]):
            sent += self.post(self.body(fake={"status": 500, "body": {}}))[0] == 500
        return int(note.partition("failed ")[2].split()[0]), sent

    def test_the_exit_of_an_engine_is_one_error(self):
        self.lose_streams(lambda engine: os.kill(engine, signal.SIGKILL))
        counted, sent = self.errors_until_rollback()
        self.assertTrue(5 <= counted <= sent + 1, (counted, sent))

    def test_the_loss_of_a_node_is_no_error(self):
        serve("first", "def predict(model, inputs): return 1")  # The gateway is on the first node.
        node = self.start_node("--name", "spot", "--cpus", 20)

        def replace_node(_):
            self.start_node(
                "--name", "other", "--cpus", 20
            )  # Without a node that fits, requests are refused.
            node.kill()

        self.lose_streams(replace_node, "cpus: 10")
        counted, sent = self.errors_until_rollback()
        self.assertTrue(5 <= counted <= sent, (counted, sent))

    def install_sglang(self, before_start=":"):
        (self.directory / "sglang").write_text(
            f'#!/bin/sh\n{before_start}\nexec {sys.executable} {FAKE_ENGINE} "$@"\n'
        )
        (self.directory / "nvidia-smi").write_text("#!/bin/sh\necho 60000, 80000\n")
        for program in ("sglang", "nvidia-smi"):
            (self.directory / program).chmod(0o755)
        serving.push(
            self.name,
            {"config.json": '{"architectures": ["LlamaForCausalLM"]}', "model.safetensors": "weights"},
        )

    def test_a_replacement_whose_node_is_lost_while_it_loads_is_placed_again(self):
        serve("first", "def predict(model, inputs): return 1")  # The gateway is on the first node.
        self.install_sglang(f"echo start >>{self.log}; while [ -e {self.gate} ]; do /bin/sleep 0.1; done")
        first = self.start_node("--name", "first-spot", "--cpus", 20)
        self.deploy(
            serving.write_config(
                f"model: {self.name}", f"env: {{PATH: {self.directory}}}", "cpus: 10", "gpus: 0"
            )
        )
        self.gate.touch()
        second = self.start_node("--name", "second-spot", "--cpus", 20)
        first.kill()
        wait_until(lambda: self.log.read_text().count("start") == 2)
        self.start_node("--name", "third-spot", "--cpus", 20)
        second.kill()
        second.wait()
        self.gate.unlink()
        self.assertIn("--model-path", self.chat()["argv"])
        troupe("serve", "delete", self.name)

    def test_an_engine_that_prints_while_it_compiles_gets_more_time(self):
        self.install_sglang("for second in 1 2 3 4 5 6 7; do echo compiling; /bin/sleep 1; done; echo done")
        self.deploy(
            serving.write_config(
                f"model: {self.name}", f"env: {{PATH: {self.directory}}}", "load_timeout: 6s"
            )
        )
        self.assertIn("--model-path", self.chat()["argv"])
        troupe("serve", "delete", self.name)

    def test_an_engine_gets_a_gpu_if_the_cluster_has_one(self):
        self.deploy_engine()
        self.start_node("--name", "gpu", "--gpus", 2)
        self.deploy_engine(version="2")
        self.assertIn(self.chat()["gpus"], ("0", "1"))
        self.deploy_engine("gpus: 0", version="3")
        self.assertFalse(self.chat()["gpus"])

        self.install_sglang()
        starts = []
        for seed in "12":
            self.deploy(
                serving.write_config(
                    f"model: {self.name}",
                    f"env: {{PATH: {self.directory}}}",
                    "gpus: 0.5",
                    f"engine: {{args: [--seed, {seed}]}}",
                )
            )
            arguments = self.chat()["argv"]
            starts.append(
                [
                    arguments[arguments.index(option) + 1]
                    for option in ("--model-path", "--mem-fraction-static")
                ]
            )
        self.assertEqual(starts, [[starts[0][0], "0.6"]] * 2)
        self.assertTrue(os.path.exists(starts[0][0] + "/config.json"))
        troupe("serve", "delete", self.name)


class Beginning(AttachedCase):
    """It runs first, so its deployment starts the controller."""

    def test_a_replica_has_the_environment_of_its_node_and_not_of_the_first_shell(self):
        code = "import os\ndef predict(model, inputs): return os.environ.get('SECRET', 'none') + str('/of/the/shell' in os.environ['PATH'])"
        with mock.patch.dict(os.environ, SECRET="leaked", PATH=os.environ["PATH"] + ":/of/the/shell"):
            address = serve("first", code)
        self.assertIn('"data":["noneFalse"]', serving.fetch(address + "/infer", ONE)[1])


class Changes(AttachedCase):
    def test_deployments_that_wait_for_resources_delay_no_other(self):
        serve("whole", "def predict(model, inputs): return 1", "cpus: 4")
        names = [f"waits{index}" for index in range(6)]
        for name in names:
            self.start(
                "troupe", "serve", "deploy", serving.python_config("whole", f"name: {name}", "cpus: 4")
            )
        wait_until(lambda: troupe("serve", "status").stdout.count("waiting for free resources") == len(names))
        self.assertEqual(
            serving.fetch(serve("small", "def predict(model, inputs): return 1") + "/infer", ONE)[0], 200
        )
        for name in (*names, "whole"):
            troupe("serve", "delete", name)

    def test_a_client_that_does_not_read_holds_its_replica_only_until_the_limit(self):
        code = "def generate(model, request):\n    while request['text_input'] == 'endless': yield 'x' * 100_000\n    yield 'done'"
        address = serve("endless", code, "timeout: 1m", "stream_timeout: 1s")
        url, body = urllib.parse.urlsplit(address), '{"text_input": "endless"}'
        with socket.create_connection((url.hostname, url.port)) as idle:
            idle.sendall(
                f"POST {url.path}/generate_stream HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
            )
            self.assertIn(b"200", idle.recv(20))
            self.assertEqual(serving.fetch(address + "/generate", {"text_input": ""})[0], 200)

    def test_a_new_version_must_answer_each_recent_request(self):
        code = DECLARED + "def predict(model, inputs): return [list(range({}))[int(inputs['x'][0])]]"
        address = serve("lookup", code.replace("{}", "100"))
        self.assertEqual(
            [serving.fetch(address + "/infer", number(value))[0] for value in (1, 42, 2)], [200] * 3
        )
        self.assertIn("IndexError", refuse("lookup", code.replace("{}", "10")))

    def test_a_model_keeps_the_settings_and_a_file_lists_those_that_it_drops(self):
        code = "import os\ndef predict(model, inputs): return os.environ.get('LEVEL', 'none')"
        address = serve("kept", code, "replicas: 2", "env: {LEVEL: secret}") + "/infer"
        serving.push("kept", {"model.py": code + "  # 2"})
        self.assertNotIn("drops", troupe("serve", "deploy", "kept").stderr)
        self.assertIn('"data":["secret"]', serving.fetch(address, ONE)[1])
        self.assertEqual(
            (serving.status_of("kept")["ready"], serving.status_of("kept")["versions"][0]["version"]), (2, 2)
        )
        self.assertIn(
            "drops the previous settings replicas, env.LEVEL\n",
            troupe("serve", "deploy", serving.python_config("kept")).stderr,
        )

    def test_a_file_lists_the_keys_that_it_drops_from_a_section(self):
        settings = (
            "autoscaling: {max: 2, target: 5}",
            "batching: {size: 4, delay: 1ms}",
            "rollback: {min_errors: 9}",
        )
        serve("sections", "def predict(model, inputs): return inputs", *settings)
        config = serving.python_config("sections", "autoscaling: {max: 2}", "batching: {delay: 1ms}")
        self.assertIn(
            "drops the previous settings autoscaling.target, batching.size, rollback\n",
            troupe("serve", "deploy", config).stderr,
        )

    def test_a_stopped_gateway_stays_stopped_when_its_controller_dies(self):
        serve("stopped", "def predict(model, inputs): return 1")
        controller = serving.pid_of("Controller")
        troupe("serve", "stop")
        os.kill(controller, signal.SIGKILL)
        wait_until(lambda: not serving.pid_of("Gateway"))
        done = troupe("serve", "deploy", "stopped", "--port", "0")
        self.assertRegex(done.stderr, "serves the earlier deployments .*stopped.* without an API key")
        self.assertEqual(serving.fetch(serving.address_of("stopped") + "/infer", ONE)[0], 200)


if __name__ == "__main__":
    unittest.main()
