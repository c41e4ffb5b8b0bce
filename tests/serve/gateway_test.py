"""API keys, CORS, headers, health checks and metrics."""

import http.client
import json
import os
import signal
import unittest
from urllib.parse import urlsplit

from support import serving
from support.processes import troupe
from support.waiting import wait_until

MODEL = """
def predict(model, inputs):
    return inputs
def generate(model, request):
    yield "a"
def handle(model, request):
    return request["headers"], 201, eval(request["body"] or "{}")
"""
ORIGIN = "https://app.example.com"


class Gateway(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.keys = serving.temporary_directory() / "keys"
        cls.keys.write_text("# web\r\nmain\r\n\r\n  other \r\n", "utf-8-sig")
        serving.push("m", {"model.py": MODEL})
        cls.config = serving.python_config("m", "batching: {size: 4}")
        cls.address = serving.deploy(
            cls.config, "--port", "0", "--key-file", str(cls.keys), "--cors-origin", ORIGIN + "/"
        )

    def send(self, method, path, body=None, key="main", **headers):
        client = http.client.HTTPConnection(urlsplit(self.address).netloc, timeout=60)
        self.addCleanup(client.close)
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        client.request(method, path, body, fields | ({"Authorization": f"bearer {key}"} if key else {}))
        return client

    def fetch(self, *arguments, **options):
        return self.send(*arguments, **options).getresponse()

    def admitted(self):
        return [
            key
            for key in ("main", "other", "new", "# web")
            if self.fetch("GET", "/v2", key=key).status == 200
        ]

    def restart(self):
        gateway = serving.pid_of("::Gateway")
        os.kill(gateway, signal.SIGKILL)
        wait_until(
            lambda: (
                serving.pid_of("::Gateway") not in (0, gateway)
                and self.fetch("GET", "/v2/health/ready").status == 200
            )
        )

    def test_keys_change_without_a_restart(self):
        gateway = serving.pid_of("::Gateway")
        self.assertEqual(self.admitted(), ["main", "other"])
        self.keys.write_text("main\nnew\n")
        wait_until(lambda: self.admitted() == ["main", "new"])
        elsewhere = serving.temporary_directory() / "keys"
        elsewhere.write_text("main\rother")
        serving.deploy(self.config, "--key-file", str(elsewhere))
        self.assertEqual((self.admitted(), serving.pid_of("::Gateway")), (["main", "other"], gateway))
        elsewhere.write_text("main\nnew")
        self.restart()
        self.assertEqual(self.admitted(), ["main", "new"])
        elsewhere.unlink()
        self.restart()
        self.assertEqual(self.admitted(), ["main", "other"])

    def test_only_health_checks_need_no_key(self):
        checks = {
            "health/live": {"live": True},
            "health/ready": {"ready": True},
            "models/m/versions/1/ready": {"name": "m", "ready": True},
        }
        for path, body in checks.items():
            self.assertEqual(json.load(self.fetch("GET", "/v2/" + path, key=None)), body)
        for path in (
            "/v2/models/m",
            "/v2/models/ready",
            "/v2/models/m/versions/ready",
            "/m/ready",
            "/metrics",
        ):
            self.assertEqual(self.fetch("GET", path, key=None).status, 401, path)

    def test_a_model_without_replicas_is_not_ready_until_it_recovers(self):
        needed = serving.temporary_directory() / "library"
        needed.touch()
        serving.push(
            "fragile",
            {"model.py": f"import os\nopen('{needed}')\ndef handle(model, request): return os.getpid()"},
        )
        serving.deploy(serving.python_config("fragile"))
        pid = json.load(self.fetch("GET", "/fragile"))
        needed.unlink()
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: serving.status_of("fragile")["state"] == "unavailable")
        self.assertEqual(
            [self.fetch("GET", path).status for path in ("/v2/models/fragile/ready", "/v2/health/ready")],
            [400, 200],
        )
        self.assertRegex(
            troupe("serve", "status").stdout, "fragile +unavailable.*status 1: FileNotFoundError"
        )
        needed.touch()
        wait_until(lambda: self.fetch("GET", "/v2/models/fragile/ready").status == 200)

    def test_cors(self):
        preflight_headers = {
            "Access_Control_Request_Method": "POST",
            "Access_Control_Request_Headers": "authorization",
        }
        preflight = self.fetch("OPTIONS", "/v2/models/m/infer", key=None, Origin=ORIGIN, **preflight_headers)
        allowed = [
            preflight.getheader("Access-Control-Allow-" + name) for name in ("Origin", "Methods", "Headers")
        ]
        self.assertEqual((preflight.status, allowed), (204, [ORIGIN, "POST", "authorization"]))
        self.assertEqual(
            self.fetch("GET", "/v2", key="wrong", Origin=ORIGIN).getheader("Access-Control-Allow-Origin"),
            ORIGIN,
        )
        self.assertIsNone(
            self.fetch("OPTIONS", "/v2", Origin="https://example.org", **preflight_headers).getheader(
                "Access-Control-Allow-Origin"
            )
        )

    def test_handlers_read_and_write_headers(self):
        response = self.fetch(
            "POST",
            "/m",
            "[('Set-Cookie', 'a=1'), ('Set-Cookie', 'b=2'), ('content-type', 'text/x')]",
            X_Tenant="blue",
        )
        self.assertEqual((response.status, response.headers.get_all("Set-Cookie")), (201, ["a=1", "b=2"]))
        self.assertEqual(response.headers.get_all("Content-Type"), ["text/x"])
        received = json.load(response)
        self.assertEqual((received["x-tenant"], "authorization" in received), ("blue", False))
        for headers in ("{'A': 'b\\r\\nC: d'}", "{'A: b': 'c'}", "{'Content-Length': 1}"):
            self.assertEqual(self.fetch("POST", "/m", headers).status, 500, headers)

    def test_streams_are_not_buffered_and_methods_are_named(self):
        stream = self.fetch("POST", "/v2/models/m/generate_stream", '{"text_input": ""}')
        self.assertEqual(
            [stream.getheader(name) for name in ("X-Accel-Buffering", "Cache-Control")], ["no", "no-cache"]
        )
        self.assertEqual(self.fetch("GET", "/v2/models/m/infer").getheader("Allow"), "POST")

    def test_metrics_show_the_queue_and_the_batches(self):
        def metric(name):
            lines = self.fetch("GET", "/metrics").read().decode().splitlines()
            return float(
                next(
                    line for line in lines if line.startswith(f'troupe_request_{name}{{model="batched"')
                ).split()[-1]
            )

        serving.deploy(
            serving.python_config("m", "batching: {size: 3, delay: 5m}", "timeout: 10m"), "--name", "batched"
        )
        body = json.dumps({"inputs": [{"name": "x", "datatype": "FP32", "shape": [1, 1], "data": [1]}]})
        waiting = [self.send("POST", "/v2/models/batched/infer", body) for _ in range(2)]
        wait_until(lambda: metric("queue_length") == 2)
        waiting.append(self.send("POST", "/v2/models/batched/infer", body))
        self.assertEqual([client.getresponse().status for client in waiting], [200] * 3)
        self.assertEqual(
            [
                metric(name)
                for name in ("queue_length", "queue_seconds_count", "batch_size_count", "batch_size_sum")
            ],
            [0, 3, 1, 3],
        )


if __name__ == "__main__":
    unittest.main()
