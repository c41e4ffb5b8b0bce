"""Engines as replicas: their start, failures, updates and scaling."""

import json
import os
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from support.processes import troupe
from support.serving import deploy_error, pid_of, push, python_config, status_of
from support.waiting import wait_until

from openai_case import FAKE_ENGINE, ApiCase, process_exists

LLAMA = {"config.json": '{"architectures": ["LlamaForCausalLM"]}', "model.safetensors": "weights"}


class Replicas(ApiCase):
    placement = ()

    def deploy_engine(self, *lines, **options):
        super().deploy_engine(*self.placement, *lines, **options)

    def test_death_fails_only_begun_streams(self):
        self.deploy_engine("replicas: 2")
        begun = [self.held(1, f"begun {index}") for index in range(4)]
        pids = [stream.next()["pid"] for stream in begun]
        waiting = [self.held(0, f"waiting {index}") for index in range(4)]
        self.assertIn(pids[0], [entry["pid"] for entry in self.wait_for("started", 8)[4:]])
        os.kill(pids[0], signal.SIGKILL)
        self.gate.touch()
        for stream, pid in zip(begun, pids):
            self.assertEqual("error" in stream.all()[-1], pid == pids[0])
        for stream in waiting:
            self.assert_complete(stream)
        replacement = self.wait_for("listening", 3)[-1]["pid"]
        prompts = map(str, range(100_000))
        wait_until(lambda: self.chat(next(prompts))["pid"] == replacement)

    def test_request_waits_for_the_only_replica(self):
        self.deploy_engine()
        waiting = self.held(0)
        os.kill(self.wait_for("started", 1)[0]["pid"], signal.SIGKILL)
        self.gate.touch()
        self.assert_complete(waiting)
        self.assert_error(self.post(self.body(fake={"end": "exit"})), 502, "exited")
        self.assertEqual(len(self.logged("started")), 4)

    def test_restarting_engine_is_not_ready(self):
        self.gate.touch()
        self.deploy_engine(args=("--healthy-if", self.gate))
        self.gate.unlink()
        os.kill(self.wait_for("listening", 1)[0]["pid"], signal.SIGKILL)
        self.wait_for("listening", 2)
        wait_until(lambda: status_of(self.name)["ready"] == 0)
        self.gate.touch()
        wait_until(lambda: status_of(self.name)["ready"] == 1)

    def test_update_keeps_streams(self):
        self.deploy_engine("replicas: 2")
        streams = [self.held(1, str(index)) for index in range(8)]
        old = {stream.next()["pid"] for stream in streams}
        self.deploy_engine("replicas: 2", version="2")
        self.assertNotIn(self.chat()["pid"], old)
        self.gate.touch()
        for stream in streams:
            self.assert_complete(stream)
        wait_until(lambda: not any(map(process_exists, old)))


class PlacedReplicas(Replicas):
    placement = ("cpus: 0.5",)

    def test_update_on_a_full_cluster(self):
        super(Replicas, self).deploy_engine("cpus: 4")
        begun = self.held(1)
        old = begun.next()["pid"]
        with subprocess.Popen(
            ["troupe", "serve", "deploy", self.engine_config("cpus: 4", version="2")],
            stdout=subprocess.DEVNULL,
        ) as update:
            wait_until(lambda: "stopping a replica" in status_of(self.name)["note"])
            queued = self.stream()
            wait_until(lambda: self.metric("troupe_request_queue_length") == 1)
            self.gate.touch()
        self.assertEqual(update.returncode, 0)
        self.assert_complete(begun)
        self.assert_complete(queued)
        self.assertNotEqual(queued.events[0]["pid"], old)

    def test_death_of_the_actor(self):
        self.deploy_engine()
        begun, waiting = self.held(1), self.held(0)
        engine = begun.next()["pid"]
        self.wait_for("started", 2)
        with open(f"/proc/{engine}/stat") as stat, open(f"/proc/{stat.read().split()[3]}/stat") as keeper:
            os.kill(int(keeper.read().split()[3]), signal.SIGKILL)
        self.assertIn("error", begun.all()[-1])
        self.gate.touch()
        self.assert_complete(waiting)
        wait_until(lambda: not process_exists(engine))


class Lifecycle(ApiCase):
    def test_hung_engines_are_restarted(self):
        self.deploy_engine("timeout: 3s", "hang_timeout: 3s")
        stopped = self.wait_for("listening", 1)[0]["pid"]
        os.kill(stopped, signal.SIGSTOP)
        deadlocked = self.wait_for("listening", 2)[-1]["pid"]
        self.assertFalse(process_exists(stopped))
        wait_until(lambda: self.held(0).status() != 200 and not process_exists(deadlocked))
        wait_until(lambda: "hang_timeout" in troupe("events").stdout)

    def test_traffic_starts_when_healthy(self):
        config = Path(self.engine_config("load_timeout: 2s", args=("--healthy-if", self.gate)))
        # The timeout would also apply to the inspection of an interpreter.
        config.write_text(config.read_text().replace(f"python: {sys.executable}\n", ""))
        self.assertIn("was not healthy", deploy_error(str(config)))
        self.assertFalse(any(process_exists(entry["pid"]) for entry in self.logged("listening")[:1]))

    def test_broken_version_is_not_deployed(self):
        self.deploy_engine()
        old = self.chat()["pid"]
        self.assertIn(
            "this version is broken", deploy_error(self.engine_config(args=("--broken",), version="2"))
        )
        self.assertEqual(self.chat()["pid"], old)

    def test_scale_to_zero_and_down(self):
        self.deploy_engine("autoscaling: {min: 0, max: 2, target: 1, window: 200ms, up: 100ms, down: 500ms}")
        first = self.wait_for("listening", 1)[0]["pid"]
        wait_until(lambda: not process_exists(first))
        streams = [self.held(1, str(index)) for index in range(3)]
        wait_until(lambda: status_of(self.name)["ready"] == 2)
        self.gate.touch()
        for stream in streams:
            self.assert_complete(stream)

    def test_engine_ends_with_its_gateway(self):
        self.deploy_engine()
        engine = self.chat()["pid"]
        os.kill(pid_of("Gateway"), signal.SIGKILL)
        wait_until(lambda: not process_exists(engine))
        wait_until(lambda: self.post(self.body())[0] == 200)

    def test_stop_ends_streams_with_an_error(self):
        self.deploy_engine()
        begun = self.held(1)
        engine = begun.next()["pid"]
        troupe("serve", "stop")
        self.assertIn("shutting down", begun.all()[-1]["error"]["message"])
        wait_until(lambda: not process_exists(engine))


class Presets(ApiCase):
    def config(self, *lines):
        """The replicas see only the programs in the test's directory."""
        file = self.directory / "plan.yaml"
        file.write_text("\n".join((f"model: {self.name}", f"env: {{PATH: {self.directory}}}", *lines)))
        return str(file)

    def install(self, name):
        (self.directory / name).write_text(f'#!/bin/sh\nexec {sys.executable} {FAKE_ENGINE} "$@"\n')
        (self.directory / name).chmod(0o755)

    def test_missing_engine_is_named(self):
        push(self.name, LLAMA)
        self.assertIn("pip install vllm", deploy_error(self.config()))
        self.assertIn("needs a .gguf file", deploy_error(self.config("engine: llama-server")))
        push(self.name, {"model.gguf": "GGUF"})
        self.assertIn("llama.cpp", deploy_error(self.config()))
        for files, expected in (
            ({"a.gguf": "<html>"}, "is not a GGUF file"),
            ({"a-00001-of-00002.gguf": "GGUF"}, "a-00002-of-00002.gguf"),
        ):
            push(self.name, files)
            self.assertIn(expected, deploy_error(self.config()))

    def test_output_of_a_failed_start_is_shown(self):
        push(self.name, {"weights": ""})
        message = deploy_error(
            python_config(self.name, 'engine: {command: [sh, -c, "echo no kernel for ${port}; exit 3"]}')
        )
        self.assertIn("exited with status 3", message)
        self.assertIn("no kernel for 2", message)
        self.assertIn(
            "did you mean model",
            deploy_error(python_config(self.name, 'engine: {command: [server, "${modle}", "${port}"]}')),
        )

    def test_adapters_of_the_installed_engine(self):
        self.install("vllm")
        push(self.name, LLAMA)
        push("sql", {"adapter_config.json": '{"r": 24}', "adapter_model.safetensors": "weights"})
        self.assertIn("list it under `adapters`", deploy_error(python_config("sql")))
        self.deploy(self.config("adapters: [sql]", "engine: {args: [--seed, 7]}"))
        response = self.chat(model="sql")
        self.assertEqual((response["model"], response["request"]["model"]), ("sql", "sql"))
        arguments = response["argv"]
        self.assertEqual((arguments[0], arguments[-2:]), ("serve", ["--seed", "7"]))
        self.assertEqual(arguments[arguments.index("--max-lora-rank") + 1], "32")
        with open(
            arguments[arguments.index("--lora-modules") + 1].removeprefix("sql=") + "/adapter_config.json"
        ) as config:
            self.assertEqual(json.load(config), {"r": 24})
        self.assertEqual(
            {model["id"]: model["parent"] for model in self.post(None, "models")[1]["data"]},
            {self.name: None, "sql": self.name},
        )
        self.assertIn("is used by an adapter", deploy_error(self.config("name: sql")))


if __name__ == "__main__":
    unittest.main()
