"""Requests to the OpenAI API, and deployments of the fake engine."""

import http.client
import json
import os
import socket
import struct
import sys
import unittest
import urllib.parse

from support import TOP
from support.processes import troupe
from support.serving import fetch, push, python_config, temporary_directory
from support.waiting import wait_until

FAKE_ENGINE = TOP / "tools" / "bench" / "fake_engine.py"


def process_exists(pid):
    return os.path.exists(f"/proc/{pid}")


def text_of(events):
    return "".join(
        choice["delta"].get("content", "")
        for event in events
        if isinstance(event, dict)
        for choice in event.get("choices", [])
    )


def numbers(count):
    """The text of the fake engine."""
    return "".join(f"{index} " for index in range(count))


class Stream:
    """Sends the request at once, and reads the response on demand."""

    def __init__(self, url, body):
        parts = urllib.parse.urlsplit(url)
        self.connection = http.client.HTTPConnection(parts.netloc, timeout=120)
        self.connection.request("POST", parts.path, json.dumps(body))
        self.response, self.events = None, []

    def status(self):
        self.response = self.response or self.connection.getresponse()
        return self.response.status

    def next(self):
        """Returns the next event, or None at the end."""
        assert self.status() == 200, self.response.read()
        while line := self.response.readline():
            if line.startswith(b"data: "):
                self.events.append("[DONE]" if line == b"data: [DONE]\n" else json.loads(line[6:]))
                return self.events[-1]
        return None

    def all(self):
        while self.next():
            pass
        self.close()
        return self.events

    def reset(self):
        """Disconnects. A plain close just after the request could mean that the client has only finished sending."""
        self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def close(self):
        if self.response:
            self.response.close()
        self.connection.close()


class ApiCase(unittest.TestCase):
    """Each test has a deployment with its own name."""

    def setUp(self):
        self.name, self.directory = self.id().rpartition(".test_")[2][:40], temporary_directory()
        self.log, self.gate = self.directory / "log", self.directory / "gate"
        self.log.touch()
        self.addCleanup(troupe, "serve", "delete", self.name, status=None)
        self.addCleanup(self.gate.touch)

    def engine_config(self, *lines, args=(), version="1"):
        push(self.name, {"weights": version})
        command = [
            sys.executable,
            str(FAKE_ENGINE),
            "--port",
            "${port}",
            "--log",
            str(self.log),
            *map(str, args),
        ]
        return python_config(self.name, f"engine: {{command: {json.dumps(command)}}}", *lines)

    def deploy(self, config, *options):
        self.url = json.loads(troupe("serve", "deploy", config, "--port", "0", "--json", *options).stdout)[
            "base_url"
        ]

    def deploy_engine(self, *lines, **options):
        self.deploy(self.engine_config(*lines, **options))

    def body(self, content="Hi", **fields):
        return {"model": self.name, "messages": [{"role": "user", "content": content}], **fields}

    def post(self, body, route="chat/completions", **headers):
        status, text = fetch(f"{self.url}/{route}", body, **headers)
        return status, json.loads(text)

    def chat(self, content="Hi", **fields):
        status, response = self.post(self.body(content, **fields))
        self.assertEqual(status, 200, response)
        return response

    def stream(self, content="Hi", **fields):
        stream = Stream(self.url + "/chat/completions", self.body(content, **{"stream": True, **fields}))
        self.addCleanup(stream.close)
        return stream

    def held(self, at, content="Hi", **fields):
        """Returns a request that waits for the gate before token `at`."""
        return self.stream(content, fake={"gate": str(self.gate), "gate_at": at}, **fields)

    def logged(self, event):
        return [
            entry
            for entry in map(json.loads, self.log.read_text().split("\n")[:-1])
            if entry["event"] == event
        ]

    def wait_for(self, event, count):
        wait_until(lambda: len(self.logged(event)) >= count, lambda: (event, self.log.read_text()))
        return self.logged(event)

    def metric(self, name):
        """Returns the sum of the series of this deployment."""
        lines = fetch(
            self.url.removesuffix("/v1") + "/metrics", Authorization="Bearer " + os.environ["TROUPE_TOKEN"]
        )[1].splitlines()
        return sum(
            float(line.split()[-1])
            for line in lines
            if line.startswith(name + "{") and f'model="{self.name}"' in line
        )

    def assert_complete(self, stream, count=3):
        events = stream.all()
        self.assertEqual((text_of(events), events[-1]), (numbers(count), "[DONE]"), events)

    def assert_error(self, result, status, expected):
        self.assertEqual(result[0], status, result)
        self.assertEqual(set(result[1]["error"]), {"message", "type", "param", "code"})
        self.assertIn(expected, result[1]["error"]["message"])
