"""Warm-up, the replay of recent requests, and the automatic rollback after errors."""

import json
import unittest

from support import serving
from support.processes import troupe
from support.waiting import wait_until

from python_versions import DECLARED, ONE, logging_model, number, refuse, serve


class Warmup(unittest.TestCase):
    def test_a_broken_version_replaces_no_working_one_on_any_route(self):
        routes = {
            "text": (
                "def generate(model, request):\n    yield 'a'\n    yield RESULT",
                lambda at: serving.fetch(at + "/generate", {"text_input": "a"}),
            ),
            "get": (
                "def handle(model, request): return RESULT",
                lambda at: serving.fetch(serving.handler_address(at)),
            ),
            "post": (
                "def handle(model, request): return RESULT",
                lambda at: serving.fetch(serving.handler_address(at), b"body"),
            ),
        }
        for name, (code, send) in routes.items():
            address = serve(name, code.replace("RESULT", "'fine'"))
            self.assertEqual(send(address)[0], 200)
            serve(name, code.replace("RESULT", "'good'"))  # It inherits the samples.
            self.assertIn("ZeroDivisionError", refuse(name, code.replace("RESULT", "1 / 0")), name)
            self.assertIn("good", send(address)[1])
        serving.deploy(serving.python_config("post", "replay: none"))

    def test_requests_with_side_effects_are_replayed_only_on_request(self):
        log, code = logging_model()
        serving.fetch(serving.handler_address(serve("orders", code)), b"-order")
        serve("orders", code + "# 2")
        self.assertEqual(log.read_text().split(), ["POST-order", "GET", "Hello"])
        serve("orders", code + "# 3", "replay: all")
        self.assertEqual(log.read_text().split(), ["POST-order", "GET", "Hello", "POST-order", "Hello"])

    def test_a_text_model_without_traffic_is_tested_too(self):
        serve("quiet", "def generate(model, request): yield 'a'")
        self.assertIn("NameError", refuse("quiet", "def generate(model, request): yield tokenizr"))

    def test_a_rollback_is_not_refused_for_a_route_that_the_newer_version_added(self):
        serve("grown", "def predict(model, inputs): return 1")
        address = serve(
            "grown", "def predict(model, inputs): return 2\ndef generate(model, request): yield 'a'"
        )
        self.assertEqual(serving.fetch(address + "/generate", {"text_input": ""})[0], 200)
        troupe("serve", "rollback", "grown")
        self.assertIn('"data":[1]', serving.fetch(address + "/infer", ONE)[1])

    def test_the_deadlines_of_clients_cause_no_rollback(self):
        code = "import time\ndef predict(model, inputs): return time.sleep(0.05) or 1 / float(inputs['x'][0])"
        for version in (1, 2):
            address = serve("hasty", f"{code}  # {version}", "timeout: 1h") + "/infer"
        statuses = [serving.fetch(address, ONE | {"parameters": {"timeout": 1}})[0] for _ in range(20)]
        self.assertEqual(set(statuses) - {200, 429}, {504})
        # Real errors then force a rollback, whose message shows how many errors were counted.
        self.assertEqual(
            [serving.fetch(address, number(value))[0] for value in (1, 0, 0, 0, 0, 0)], [200] + [500] * 5
        )
        wait_until(lambda: "rolled back" in serving.status_of("hasty")["note"])
        self.assertIn(f"failed 5 of {6 + statuses.count(200)} requests", serving.status_of("hasty")["note"])

    def test_a_first_deployment_reports_its_warmup_errors(self):
        self.assertIn(
            "NameError", refuse("typo", DECLARED + "def predict(model, inputs): return np.exp(inputs['x'])")
        )
        self.assertIn(
            "must be named `parameters`", refuse("third", "def predict(model, inputs, options): return 1")
        )
        serving.push(
            "zero", {"model.py": DECLARED + "def predict(model, inputs): return 1 / float(inputs['x'][0])"}
        )
        self.assertIn(
            "ZeroDivisionError",
            troupe("serve", "deploy", serving.python_config("zero"), "--port", "0").stderr,
        )
        self.assertIn("ZeroDivisionError", serving.status_of("zero")["note"])

    def test_a_programming_error_is_recognized_by_its_type(self):
        for index, placement in enumerate(("", "cpus: 0.5")):
            name = f"typed{index}"
            self.assertIn(
                "NameError", refuse(name, DECLARED + "def predict(model, inputs): return missing", placement)
            )
            serve(
                name,
                DECLARED + "def predict(model, inputs): raise KeyError('NameError: only a text')",
                placement,
            )
            self.assertIn("is untested", serving.status_of(name)["note"])
            troupe("serve", "delete", name)

    def test_each_replica_gets_the_warmup_requests(self):
        file = serving.temporary_directory() / "request.json"
        file.write_text(json.dumps(number(7)), "utf-8-sig")
        for placement in ("", "cpus: 0.5"):
            log, code = logging_model()
            serve(
                "warm",
                DECLARED + code,
                f"warmup: [{file}, {{text_input: hello}}, {{body: '-x'}}]",
                "replicas: 2",
                placement,
            )
            self.assertEqual(log.read_text().split(), ["7.0", "hello", "POST-x"] * 2)
        self.assertIn(
            "failed warmup request 2",
            refuse("warm", "def predict(model, inputs): return 1", f"warmup: [{file}, {{text_input: a}}]"),
        )

    def test_a_version_whose_errors_jump_is_rolled_back_once(self):
        code = "def predict(model, inputs): return 1 / float(inputs['x'][0] - {})"
        for bad in (2, 3, 3.0):
            address = serve("flaky", code.format(bad)) + "/infer"
            self.assertEqual(serving.fetch(address, ONE)[0], 200)
        wait_until(
            lambda: serving.fetch(address, number(3)) and "rolled back" in serving.status_of("flaky")["note"]
        )
        wait_until(lambda: '"model_version":"2"' in serving.fetch(address, ONE)[1])
        self.assertEqual({serving.fetch(address, number(3))[0] for _ in range(200)}, {500})
        troupe("serve", "scale", "flaky", "2")
        wait_until(lambda: serving.status_of("flaky")["ready"] == 2)
        self.assertEqual([one["version"] for one in serving.status_of("flaky")["versions"]], [2])


if __name__ == "__main__":
    unittest.main()
