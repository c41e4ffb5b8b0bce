"""Requests that wait while the model is busy, and streams that end early."""

import http.client
import json
import socket
import struct
import unittest
from urllib.parse import urlsplit

from support import serving
from support.processes import troupe
from support.waiting import wait_until

# This model logs each request, and then blocks until the file `gate` exists.
GATED = """
import os, time
def note(word):
    with open(DIRECTORY + "/requests", "a") as file: print(word, file=file)
    while not os.path.exists(DIRECTORY + "/gate"): time.sleep(0.01)
def predict(model, inputs):
    note(inputs["word"][0].decode())
    return inputs
def generate(model, request):
    note(request["text_input"])
    for word in request["text_input"].split(): yield 1 / int(word)
"""


class Queue(unittest.TestCase):
    def setUp(self) -> None:
        directory = serving.temporary_directory()
        self.gate, self.request_log = directory / "gate", directory / "requests"
        self.addCleanup(self.gate.touch)
        serving.push(directory.name, {"model.py": f"DIRECTORY = {str(directory)!r}{GATED}"})
        self.address = serving.deploy(serving.python_config(directory.name, "queue: 2"), "--port", "0")
        self.first = self.send("first")
        wait_until(self.request_log.exists)

    def send(self, word: str, action: str = "infer", **parameters: int) -> http.client.HTTPConnection:
        url = urlsplit(self.address)
        client = http.client.HTTPConnection(url.netloc, timeout=60)
        self.addCleanup(client.close)
        inputs = [{"name": "word", "datatype": "BYTES", "shape": [1], "data": [word]}]
        client.request(
            "POST",
            f"{url.path}/{action}",
            json.dumps({"inputs": inputs, "text_input": word, "parameters": parameters}),
        )
        return client

    def wait_until_full(self) -> None:
        wait_until(lambda: serving.fetch(self.address + "/infer", b"{")[0] == 429)

    def test_urgent_requests_go_first_and_excess_requests_get_retry_after(self) -> None:
        waiting = [self.send("usual"), self.send("urgent", priority=1)]
        self.wait_until_full()
        refused = self.send("more").getresponse()
        self.assertEqual((refused.status, refused.getheader("Retry-After")), (429, "1"))
        self.gate.touch()
        self.assertEqual([one.getresponse().status for one in waiting], [200, 200])
        self.assertEqual(self.request_log.read_text().split(), ["first", "urgent", "usual"])

    def test_a_deadline_fires_while_the_model_is_busy(self) -> None:
        self.assertEqual(self.send("late", timeout=1000).getresponse().status, 504)

    def test_nothing_is_computed_for_disconnected_clients(self) -> None:
        waiting = [self.send("gone"), self.send("1", "generate")]
        self.wait_until_full()
        for client in waiting:
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()
        for _ in range(8):  # Afterward, each thread of the gateway has polled its sockets.
            serving.fetch(self.address)
        self.gate.touch()
        wait_until(lambda: self.send("last").getresponse().status == 200)
        self.assertEqual(self.request_log.read_text().split(), ["first", "last"])

    def test_a_stopped_gateway_finishes_its_accepted_requests(self) -> None:
        def is_closed() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", urlsplit(self.address).port)) != 0

        troupe("serve", "stop")
        wait_until(is_closed)
        self.gate.touch()
        self.assertEqual(self.first.getresponse().status, 200)

    def test_a_stream_may_be_empty_or_end_in_an_error(self) -> None:
        self.gate.touch()
        empty = self.send("", "generate_stream").getresponse()
        self.assertEqual((empty.getheader("Content-Type"), empty.read()), ("text/event-stream", b""))
        self.assertRegex(
            self.send("2 0", "generate_stream").getresponse().read(),
            b'"0.5"}\n\ndata: {"error":.*ZeroDivision',
        )

    def test_deeply_nested_json_is_refused(self) -> None:
        body = b'{"text_input": "1", "parameters": ' + b"[" * 500_000 + b"]" * 500_000 + b"}"
        for action in ("/generate", "/infer"):
            self.assertEqual(serving.fetch(self.address + action, body)[0], 400)


if __name__ == "__main__":
    unittest.main()
