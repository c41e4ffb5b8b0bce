"""The OpenAI API in front of Python models."""

import base64
import json
import os
import signal
import struct
import unittest

from support.serving import fetch, push, python_config
from support.waiting import wait_until

from openai_case import ApiCase, Stream, process_exists, text_of

ECHO = """
import json, os
def generate(model, request):
    parameters = request["parameters"]
    if "crash_once" in parameters and not os.path.exists(parameters["crash_once"]):
        open(parameters["crash_once"], "w").close()
        os._exit(1)
    if parameters.get("temperature", 0) < 0:
        raise ValueError("temperature must be at least 0")
    yield from parameters.get("chunks", [json.dumps(request)])
"""

WAITING = """
import asyncio, os
async def load(directory):
    return asyncio.Event()
async def generate(model, request):
    parameters = request["parameters"]
    try:
        yield str(os.getpid())
        if parameters.get("release"):
            model.set()
        await model.wait()
        if parameters.get("fail"):
            raise KeyError("gone")
        yield " done"
    finally:
        if "marker" in parameters:
            open(parameters["marker"], "w").close()
async def handle(model, request):
    return "set" if model.is_set() else "clear"
"""

EVENTFUL = """
import asyncio, os
async def generate(model, request):
    parameters = request["parameters"]
    with open(parameters["log"], "a") as log:
        log.write("call\\n")
    await asyncio.sleep(parameters.get("work", 0))
    if parameters.get("fail"):
        raise KeyError("gone")
    yield str(os.getpid())
    while parameters.get("endless"):
        yield await asyncio.sleep(0.01, "more")
    if parameters.get("crash") and os.path.getsize(parameters["log"]) == 5:
        os._exit(1)
"""

EMBEDDING = """
import numpy
INPUTS = {"text": ("BYTES", [-1])}
OUTPUTS = {"embedding": ("FP32", [-1, 2]), "token_count": ("INT64", [-1])}
def predict(model, inputs):
    sizes = numpy.array([len(text) for text in inputs["text"]])
    return {"embedding": numpy.stack([sizes, sizes / 4], 1).astype("float32"), "token_count": sizes}
"""


class PythonModels(ApiCase):
    def deploy_code(self, code, *lines):
        push(self.name, {"model.py": code})
        self.deploy(python_config(self.name, *lines))

    def test_request_is_translated(self):
        self.deploy_code(ECHO)
        response = self.chat("Hi there", temperature=0.5, max_completion_tokens=9)
        expected = {"temperature": 0.5, "max_tokens": 9, "max_completion_tokens": 9}
        request = json.loads(response["choices"][0]["message"]["content"])
        self.assertEqual(
            request,
            {"text_input": "Hi there", "messages": self.body("Hi there")["messages"], "parameters": expected},
        )
        self.assertEqual(
            response["usage"],
            {"prompt_tokens": 2, "completion_tokens": 1, "total_tokens": 3, "estimated": True},
        )
        completion = self.post({"model": self.name, "prompt": "Once"}, "completions")[1]
        self.assertEqual(json.loads(completion["choices"][0]["text"])["text_input"], "Once")
        self.assertEqual([model["id"] for model in self.post(None, "models")[1]["data"]], [self.name])
        self.assert_error(self.post(self.body(temperature=-1, stream=True)), 400, "temperature must be")
        self.assert_error(self.post(self.body(n=2)), 400, "n must be 1")
        self.assert_error(
            self.post({"model": self.name, "input": "a"}, "embeddings"), 400, "does not support"
        )
        self.assertEqual(
            self.chat(chunks=["ok"], crash_once=str(self.gate))["choices"][0]["message"]["content"], "ok"
        )

    def test_limits_apply_to_streams_and_responses(self):
        self.deploy_code(ECHO)
        for fields, text, reason in (
            ({}, "one <e two <end> three", "stop"),
            ({"max_tokens": 2}, "one <e two <e", "length"),
            ({"stop": "<end>"}, "one <e two ", "stop"),
            ({"stop": ["three!", ""]}, "one <e two <end> three", "stop"),
        ):
            chunks = ["one <e", " two <e", "nd> three"]
            choice = self.chat(chunks=chunks, **fields)["choices"][0]
            self.assertEqual((choice["message"]["content"], choice["finish_reason"]), (text, reason))
            events = self.stream(chunks=chunks, **fields).all()
            self.assertEqual(
                (text_of(events), events[-2]["choices"][0]["finish_reason"], events[-1]),
                (text, reason, "[DONE]"),
            )
        reported = ["a", {"usage": {"prompt_tokens": 7, "completion_tokens": 1}}]
        events = self.stream(chunks=reported, max_tokens=1, stream_options={"include_usage": True}).all()
        self.assertEqual(events[-2]["usage"], {"prompt_tokens": 7, "completion_tokens": 1, "total_tokens": 8})

    def test_chunks_keep_their_fields(self):
        self.deploy_code(ECHO)
        first = {
            "index": 0,
            "id": "c",
            "type": "function",
            "function": {"name": "weather", "arguments": '{"ci'},
        }
        chunks = [
            {"tool_calls": [first]},
            {"tool_calls": [{"index": 0, "function": {"arguments": 'ty": 1}'}}]},
            {"score": 2},
        ]
        response = self.chat(chunks=chunks)
        call = {"id": "c", "type": "function", "function": {"name": "weather", "arguments": '{"city": 1}'}}
        self.assertEqual(
            (response["choices"][0]["message"]["tool_calls"], response["model_outputs"]),
            ([call], [{"score": 2}]),
        )
        stream = self.stream(chunks=chunks)
        self.assertEqual(
            [event["choices"][0]["delta"]["tool_calls"] for event in stream.all()[:2]],
            [chunk["tool_calls"] for chunk in chunks[:2]],
        )
        self.assertEqual(stream.response.headers["X-Model-Version"], "1")

    def test_async_generations_overlap(self):
        for lines in ((), ("cpus: 0.5",)):
            self.deploy_code(WAITING, "replay: none", *lines)
            root = self.url.removesuffix("/v1")
            streams = [self.stream() for _ in range(8)]
            pid = {text_of([stream.next()]) for stream in streams}.pop()
            failing, left = self.stream(fail=True), self.stream(marker=str(self.gate))
            other = Stream(
                f"{root}/v2/models/{self.name}/generate_stream", {"text_input": "", "parameters": {}}
            )
            for stream in (failing, left, other):
                stream.next()
            left.reset()
            wait_until(self.gate.exists)
            self.gate.unlink()
            self.assertEqual(fetch(f"{root}/{self.name}"), (200, "clear"))
            self.chat(release=True)
            self.assertEqual({text_of(stream.all()) for stream in streams}, {pid + " done"})
            self.assertIn("KeyError", failing.all()[-1]["error"]["message"])
            self.assertEqual(other.all()[-1]["text_output"], " done")
            os.kill(int(pid), signal.SIGKILL)
            self.assertNotIn(pid, self.chat(release=True)["choices"][0]["message"]["content"].split())

    def test_async_retries_and_timeouts(self):
        self.deploy_code(EVENTFUL, "replicas: 2", "retries: 1", "timeout: 5s", "hang_timeout: 10m")
        self.assertTrue(
            process_exists(self.chat(log=str(self.log), crash=True)["choices"][0]["message"]["content"])
        )
        self.assert_error(self.post(self.body(log=str(self.log), fail=True)), 500, "KeyError")
        self.assertEqual(self.log.read_text().split(), ["call"] * 3)
        self.assert_error(self.post(self.body(log=str(self.log), endless=True)), 504, "timed out")

    def test_short_async_answers_count_as_progress(self):
        self.deploy_code(EVENTFUL, "timeout: 5s", "hang_timeout: 5s")
        self.assertEqual(
            len(
                {
                    self.chat(log=str(self.log), work=0.7)["choices"][0]["message"]["content"]
                    for _ in range(10)
                }
            ),
            1,
        )

    def test_embeddings(self):
        self.deploy_code(EMBEDDING)
        response = self.post({"model": self.name, "input": ["a", "bcd"]}, "embeddings")[1]
        self.assertEqual(
            [(row["index"], row["embedding"]) for row in response["data"]], [(0, [1, 0.25]), (1, [3, 0.75])]
        )
        self.assertEqual(response["usage"], {"prompt_tokens": 4, "total_tokens": 4})
        packed = self.post({"model": self.name, "input": "ab", "encoding_format": "base64"}, "embeddings")[1][
            "data"
        ][0]["embedding"]
        self.assertEqual(struct.unpack("<2f", base64.b64decode(packed)), (2, 0.5))
        for fields, expected in (
            ({"input": []}, "1 to 2048"),
            ({"input": [[1, 2]]}, "token ids"),
            ({"input": "a", "dimensions": 3}, "must be at most 2"),
        ):
            self.assert_error(self.post({"model": self.name, **fields}, "embeddings"), 400, expected)
        self.assert_error(self.post(self.body()), 400, "does not support")


if __name__ == "__main__":
    unittest.main()
