"""The OpenAI API in front of an engine: requests, responses, errors, routing and metrics."""

import hashlib
import json
import socket
import unittest
import urllib.parse

from support.processes import troupe
from support.serving import fetch, push, python_config, status_of
from support.waiting import wait_until

from openai_case import ApiCase, numbers


class Requests(ApiCase):
    def test_unknown_fields_pass_through(self):
        self.deploy_engine()
        fields = {
            "tools": [{"type": "function", "function": {"name": 'a"}\\'}}],
            "seed": 2**63,
            "logprobs": True,
            "top_p": 0.1,
        }
        response = self.chat("é\n", **fields)
        self.assertEqual(response["request"], self.body("é\n", **fields))
        self.assertEqual(
            (response["model"], response["choices"][0]["message"]["content"]), (self.name, numbers(3))
        )
        self.assertEqual([model["id"] for model in self.post(None, "models")[1]["data"]], [self.name])
        self.assertEqual(self.post(None, f"models/{self.name}")[1]["object"], "model")

    def test_usage_is_streamed_only_on_request(self):
        self.deploy_engine()
        events = self.stream().all()
        self.assertTrue(all(event["choices"] and event["model"] == self.name for event in events[:-1]))
        self.assertEqual(
            self.stream(stream_options={"include_usage": True}).all()[-2]["usage"]["total_tokens"], 13
        )
        self.chat()
        counts = [
            self.metric(f"troupe_llm_{name}_tokens_total") for name in ("prompt", "cached", "completion")
        ]
        self.assertEqual(counts, [30, 12, 9])
        self.assertEqual(self.metric("troupe_llm_time_to_first_token_seconds_count"), 2)
        self.assertEqual(self.metric("troupe_llm_inter_token_latency_seconds_count"), 4)

    def test_bad_input_harms_no_stream(self):
        self.deploy_engine()
        running = self.held(1)
        running.next()
        for body, status, expected in (
            (b"{", 400, "not valid JSON"),
            (b"[]", 400, "must be a JSON object"),
            (b'{"a":' + b"[" * 100_000 + b"]" * 100_000 + b"}", 400, "not valid JSON"),
            ({"messages": []}, 400, "model is missing"),
            (self.body(model="other"), 404, f"this server has {self.name}"),
            (self.body(messages=[]), 400, "messages must be an array"),
            (self.body(5), 400, "messages[0].content must be"),
            (b'{"model": "a", "stream": false, "stream": true}', 400, "stream occurs twice"),
            (self.body(stream="yes"), 400, "stream must be true or false"),
            (self.body("x" * (65 << 20)), 413, "at most 64MiB"),
            (self.body(fake={"status": 400, "body": {"detail": "too long"}}, stream=True), 400, "too long"),
            (
                self.body(fake={"status": 501, "body": {"error": {"message": "no embeddings"}}}),
                400,
                "no embeddings",
            ),
            (None, 405, "must be POST"),
        ):
            self.assert_error(self.post(body), status, expected)
        self.assert_error(self.post({}, "load_lora_adapter"), 404, "no such route")
        self.assertEqual(fetch(self.url.removesuffix("v1") + f"{self.name}/health")[0], 404)
        address = urllib.parse.urlsplit(self.url)
        with socket.create_connection((address.hostname, address.port), timeout=60) as raw:
            raw.sendall(b"POST /v1/completions HTTP/1.1\r\nContent-Length: 999999999\r\n\r\n")
            head, body = raw.makefile("rb").read().split(b"\r\n\r\n")
        self.assert_error((int(head.split()[1]), json.loads(body)), 413, "the body is longer")
        self.gate.touch()
        self.assert_complete(running)

    def test_incomplete_streams_end_with_an_error(self):
        self.deploy_engine()
        for end, expected in (("cut", "before its response was complete"), ("error", "out of memory")):
            self.assertIn(expected, self.stream(fake={"end": end}).all()[-1]["error"]["message"])
        self.assert_error(
            self.post(self.body(stream=True, max_tokens=0, fake={"end": "error"})), 500, "out of memory"
        )

    def test_disconnect_cancels(self):
        for lines in ((), ("cpus: 0.5",)):
            self.log.write_text("")
            self.deploy_engine(*lines)
            begun, waiting = self.held(1), self.held(0, stream=False)
            begun.next()
            self.wait_for("started", 2)
            begun.reset()
            waiting.reset()
            self.wait_for("canceled", 2)

    def test_slow_client_holds_back_only_its_stream(self):
        self.deploy_engine()
        slow = self.stream(max_tokens=600, fake={"padding": 100_000})
        slow.next()
        self.assert_complete(self.stream(max_tokens=2000), 2000)
        self.assertEqual(len(self.wait_for("finished", 1)), 1)
        slow.close()
        self.wait_for("canceled", 1)

    def test_queue_is_bounded(self):
        self.deploy_engine("max_concurrency: 2", "queue: 1")
        accepted = [self.held(0) for _ in range(3)]
        wait_until(lambda: self.metric("troupe_request_queue_length") == 1)
        self.assert_error(self.post(self.body()), 429, "queue")
        self.assertEqual(len(self.wait_for("started", 2)), 2)
        self.gate.touch()
        for stream in accepted:
            self.assert_complete(stream)

    def test_timeout_cancels(self):
        self.deploy_engine("timeout: 8s", "hang_timeout: 10m")
        begun, waiting = self.held(1), self.held(0)
        self.assertEqual(waiting.status(), 504)
        self.assertIn("timed out", begun.all()[-1]["error"]["message"])
        self.wait_for("canceled", 2)

    def test_conversations_return_to_their_replicas(self):
        self.deploy_engine("replicas: 3")
        openings = [f"conversation {index} " * 20 for index in range(6)]
        first = [self.chat(opening)["pid"] for opening in openings]
        self.assertEqual(sorted(map(first.count, set(first))), [2, 2, 2])
        for opening, pid in reversed(list(zip(openings, first))):
            messages = [
                {"role": role, "content": text}
                for role, text in (("user", opening), ("assistant", "Yes"), ("user", "Why?"))
            ]
            self.assertEqual(self.chat(messages=messages)["pid"], pid)
        popular = [self.held(1, openings[0]) for _ in range(12)]
        self.assertGreater(len({stream.next()["pid"] for stream in popular}), 1)

    def test_handler_named_v1_keeps_its_routes(self):
        self.deploy_engine()
        push("v1", {"model.py": "def handle(model, request):\n    return {'path': request['path']}"})
        troupe("serve", "deploy", python_config("v1"))
        self.addCleanup(troupe, "serve", "delete", "v1")
        for body, route in (
            (None, "models"),
            (None, "hello"),
            ({"model": "mine"}, "chat/completions"),
            (b"{", "completions"),
        ):
            self.assertEqual(self.post(body, route), (200, {"path": "/" + route}))
        self.assertEqual(self.chat()["model"], self.name)

    def test_tokens_are_counted_by_key(self):
        (self.directory / "keys").write_text("first\nsecond\n")
        troupe("serve", "stop", status=None)
        self.addCleanup(troupe, "serve", "stop")
        self.deploy(self.engine_config(), "--key-file", str(self.directory / "keys"))
        self.assert_error(self.post(self.body(), Authorization="Bearer third"), 401, "API key")
        for key, count in (("first", 5), ("second", 7), ("first", 1)):
            self.assertEqual(self.post(self.body(max_tokens=count), Authorization=f"Bearer {key}")[0], 200)
        metrics = fetch(self.url.removesuffix("/v1") + "/metrics", Authorization="Bearer first")[1]
        for key, count in (("first", 6), ("second", 7)):
            fingerprint = hashlib.sha256(key.encode()).hexdigest()[:8]
            self.assertRegex(
                metrics,
                rf'troupe_llm_key_completion_tokens_total{{[^}}]*key="{fingerprint}"[^}}]*}} {count}\n',
            )
        wait_until(lambda: status_of(self.name)["answered"] == 3)


if __name__ == "__main__":
    unittest.main()
