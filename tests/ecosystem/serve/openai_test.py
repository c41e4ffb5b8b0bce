"""The unmodified OpenAI client against real engines, compared with the same engines without the gateway."""

import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import signal
import threading
import unittest

import numpy as np
import openai

from support.ecosystem import TIMEOUT_SECONDS, needs_model
from support.ports import free_port
from support.waiting import wait_until

from . import gateway, gguf_files

SMOL = "HuggingFaceTB/SmolLM2-135M-Instruct"
MINILM = "sentence-transformers/all-MiniLM-L6-v2"
QUESTION = [
    {"role": "system", "content": "Answer briefly."},
    {"role": "user", "content": "What is the capital of France? Réponds 😀"},
]
GREEDY = {"temperature": 0, "max_tokens": 16}


def download(name):
    import huggingface_hub

    return pathlib.Path(
        huggingface_hub.snapshot_download(name, allow_patterns=["*.json", "*.txt", "model.safetensors"])
    )


def client_for(base_url):
    """Without retries, because they would hide failed requests."""
    return openai.OpenAI(base_url=base_url, api_key="unused", max_retries=0, timeout=TIMEOUT_SECONDS)


def streamed_text(stream):
    return "".join(chunk.choices[0].delta.content or "" for chunk in stream)


class OpenAiCase(gateway.GatewayCase):
    def serve(self, path, *settings):
        self.call("troupe", "model", "push", "chat", path)
        (self.work / "chat.yaml").write_text("\n".join(("model: chat", *settings)))
        self.call("troupe", "serve", "deploy", "chat.yaml" if settings else "chat", "--port", "0")
        address = json.loads(self.call("troupe", "serve", "status", "--json"))["addresses"][0]
        self.client = self.enterContext(client_for(address.replace("/v2/models/chat", "/v1")))

    def start_engine(self, *command):
        """Returns a client of an engine that Troupe has not started."""
        port = free_port()
        engine = self.start(*command, "--host", "127.0.0.1", "--port", port)
        wait_until(
            lambda: (
                engine.poll() is not None or re.search("server is listening|Uvicorn running", engine.output())
            ),
            "the engine",
            self.timeout,
        )
        self.assertIsNone(engine.poll(), engine.output())
        return self.enterContext(client_for(f"http://127.0.0.1:{port}/v1"))

    def assert_like_engine(self, engine, model):
        expected = engine.chat.completions.create(model=model, messages=QUESTION, **GREEDY)
        self.assertIn("Paris", expected.choices[0].message.content)
        answer = self.client.chat.completions.create(model="chat", messages=QUESTION, **GREEDY)
        self.assertEqual(
            (answer.model, answer.choices, answer.usage.total_tokens),
            ("chat", expected.choices, expected.usage.total_tokens),
        )
        with self.client.chat.completions.stream(
            model="chat", messages=QUESTION, stream_options={"include_usage": True}, **GREEDY
        ) as stream:
            chunks = [event.chunk for event in stream if event.type == "chunk"]
        self.assertEqual(
            (streamed_text(chunks[:-1]), chunks[-1].usage.total_tokens),
            (expected.choices[0].message.content, expected.usage.total_tokens),
        )
        self.assertEqual(
            streamed_text(
                self.client.chat.completions.create(model="chat", messages=QUESTION, stream=True, **GREEDY)
            ),
            streamed_text(chunks[:-1]),
        )
        stopped = engine.chat.completions.create(
            model=model, messages=QUESTION, stop=["of"], **GREEDY
        ).choices
        self.assertNotIn("Paris", stopped[0].message.content)
        self.assertEqual(
            self.client.chat.completions.create(
                model="chat", messages=QUESTION, stop=["of"], **GREEDY
            ).choices,
            stopped,
        )
        text = engine.completions.create(model=model, prompt="1, 2, 3,", **GREEDY).choices[0].text
        self.assertEqual(
            self.client.completions.create(model="chat", prompt="1, 2, 3,", **GREEDY).choices[0].text, text
        )
        self.assertEqual(
            "".join(
                chunk.choices[0].text
                for chunk in self.client.completions.create(
                    model="chat", prompt="1, 2, 3,", stream=True, **GREEDY
                )
            ),
            text,
        )
        asked = {"input": "What is the capital of France?", "temperature": 0, "max_output_tokens": 6}
        response, text = (
            self.client.responses.create(model="chat", **asked),
            engine.responses.create(model=model, **asked).output_text,
        )
        self.assertEqual((response.model, response.output_text), ("chat", text))
        events = list(self.client.responses.create(model="chat", stream=True, **asked))
        self.assertEqual(
            (
                events[-1].response.model,
                "".join(event.delta for event in events if event.type == "response.output_text.delta"),
            ),
            ("chat", text),
        )
        self.assertEqual([model.id for model in self.client.models.list()], ["chat"])
        with self.assertRaises(openai.NotFoundError) as caught:
            self.client.chat.completions.create(model="gpt-4", messages=QUESTION)
        self.assertEqual(caught.exception.code, "model_not_found")
        for is_stream in (False, True):
            with self.assertRaisesRegex(openai.BadRequestError, "8192"):
                self.client.chat.completions.create(
                    model="chat", messages=[{"role": "user", "content": "word " * 9000}], stream=is_stream
                )

    def engine_pids(self):
        """Returns the processes of this test's replicas, without their keepers."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                variables = (process / "environ").read_bytes()
                is_replica = bytes(self.directory) in variables and b"TROUPE_MODEL_FORMAT" in variables
                if is_replica and b"--keep-replica" not in (process / "cmdline").read_bytes():
                    found.append(int(process.name))
            except OSError:
                continue
        return found


class Transformers(OpenAiCase):
    @needs_model(SMOL)
    def test_text_equals_that_of_the_engine(self):
        directory = download(SMOL)
        self.serve(directory)
        self.assert_like_engine(self.start_engine("transformers", "serve", directory), str(directory))
        self.assertTrue(self.engine_pids())
        self.call("troupe", "serve", "delete", "chat")
        wait_until(lambda: not self.engine_pids(), "the end of the engine's processes", self.timeout)

    @needs_model(MINILM)
    def test_embeddings(self):
        import sentence_transformers

        directory, texts = download(MINILM), ["A wonderful film.", "Die Hälfte 😀"]
        library = sentence_transformers.SentenceTransformer(str(directory))
        (self.work / "sitecustomize.py").write_text("import sys\nsys.modules['sentence_transformers'] = None")
        for settings in ((), (f"env: {{PYTHONPATH: {self.work}}}",)):
            self.serve(directory, *settings)
            for options in ({}, {"encoding_format": "float"}):
                response = self.client.embeddings.create(model="chat", input=texts, **options)
                np.testing.assert_allclose(
                    [row.embedding for row in response.data], library.encode(texts), atol=1e-6
                )
                self.assertEqual(
                    response.usage.prompt_tokens, sum(len(library.tokenizer.encode(text)) for text in texts)
                )
            with self.assertRaisesRegex(openai.BadRequestError, "702 tokens"):
                self.client.embeddings.create(model="chat", input="word " * 700)
            truncated = self.client.embeddings.create(
                model="chat", input="word " * 700, extra_body={"truncation": True}
            )
            np.testing.assert_allclose(truncated.data[0].embedding, library.encode("word " * 700), atol=1e-6)


@unittest.skipUnless(shutil.which("llama-server"), "llama-server is not installed")
class LlamaServer(OpenAiCase):
    def convert(self):
        gguf_files.write_model(download(SMOL), self.work / "smol.gguf")
        return self.work / "smol.gguf"

    @needs_model(SMOL)
    def test_text_equals_that_of_the_engine(self):
        self.serve(self.convert())
        self.assert_like_engine(self.start_engine("llama-server", "-m", "smol.gguf", "-t", "1"), "any")
        schema = {
            "type": "object",
            "properties": {"city": {"enum": ["Paris", "Rome"]}},
            "required": ["city"],
            "additionalProperties": False,
        }
        response_format = {"type": "json_schema", "json_schema": {"name": "city", "schema": schema}}
        answer = self.client.chat.completions.create(
            model="chat", messages=QUESTION, response_format=response_format, logprobs=True, top_logprobs=2
        )
        self.assertIn(json.loads(answer.choices[0].message.content)["city"], ("Paris", "Rome"))
        self.assertEqual(len(answer.choices[0].logprobs.content[0].top_logprobs), 2)
        self.assertGreater(answer.usage.prompt_tokens_details.cached_tokens, 0)
        image = [
            {
                "role": "user",
                "content": [{"type": "image_url", "image_url": {"url": "data:image/png;base64,AAAA"}}],
            }
        ]
        for fields in ({"messages": image}, {"messages": QUESTION, "tools": [{"type": "function"}]}):
            with self.assertRaises(openai.BadRequestError):
                self.client.chat.completions.create(model="chat", **fields)

    @needs_model(SMOL)
    def test_each_request_has_the_whole_context(self):
        def ask(index):
            return self.client.completions.create(
                model="chat", prompt=f"{index}" + " word" * 200, max_tokens=8, extra_body={"ignore_eos": True}
            )

        self.serve(self.convert(), "engine: {context_length: 256}")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual([answer.usage.total_tokens for answer in pool.map(ask, range(4))], [209] * 4)

    @needs_model(SMOL)
    def test_adapters_equal_those_of_the_engine(self):
        model, texts = self.convert(), {}
        for seed, name in enumerate(("first", "second")):
            gguf_files.write_random_adapter(download(SMOL), self.work / f"{name}.gguf", seed)
            self.call("troupe", "model", "push", name, f"{name}.gguf")
        self.serve(model, "adapters: [first, second]")
        for name in ("first", "chat", "second"):
            engine = self.start_engine(
                "llama-server",
                "-m",
                model,
                "-t",
                "1",
                *(("--lora", f"{name}.gguf") if name != "chat" else ()),
            )
            texts[name] = (
                engine.chat.completions.create(model="any", messages=QUESTION, **GREEDY)
                .choices[0]
                .message.content
            )
            self.assertEqual(
                self.client.chat.completions.create(model=name, messages=QUESTION, **GREEDY)
                .choices[0]
                .message.content,
                texts[name],
            )
        self.assertEqual(len(set(texts.values())), 3)

    def long_stream(self, index, tokens):
        messages = [{"role": "user", "content": f"{index}. Tell a story."}]
        return self.client.chat.completions.create(
            model="chat", messages=messages, stream=True, max_tokens=tokens, extra_body={"ignore_eos": True}
        )

    @needs_model(SMOL)
    def test_rolling_update_fails_no_request(self):
        model, stop = self.convert(), threading.Event()

        def keep_asking(index):
            reasons = []
            while not stop.is_set():
                reasons.append(list(self.long_stream(index, 12))[-1].choices[0].finish_reason)
            return reasons

        # With `cpus: 1`, the two replicas fill the node, so the update must stop one of them first.
        for settings in (("replicas: 2",), ("replicas: 2", "cpus: 1")):
            self.serve(model, *settings)
            old = set(self.engine_pids())
            stop.clear()
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                clients = [pool.submit(keep_asking, index) for index in range(8)]
                try:
                    (self.work / "next.yaml").write_text(
                        "\n".join(("model: chat", "engine: {args: [--seed, 2]}", *settings))
                    )
                    self.call("troupe", "serve", "deploy", "next.yaml")
                    wait_until(
                        lambda old=old: not old & set(self.engine_pids()),
                        "the end of the old engines",
                        self.timeout,
                    )
                finally:
                    stop.set()
            self.assertEqual([set(client.result()) for client in clients], [{"length"}] * 8)

    @needs_model(SMOL)
    def test_killing_an_engine_fails_only_its_begun_streams(self):
        # Each engine works on two streams, and holds two more that it has not begun.
        self.serve(self.convert(), "replicas: 2", "engine: {args: [--parallel, 2]}")
        victim, begun = self.engine_pids()[0], []

        def read(index):
            stream = self.long_stream(index, 200)
            begun.append(index)
            try:
                return list(stream)[-1].choices[0].finish_reason
            except openai.APIError as error:
                return error.message

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            results = pool.map(read, range(8))
            wait_until(lambda: len(begun) >= 4, "four streams", self.timeout)
            os.kill(victim, signal.SIGKILL)
            first = begun[:4]
            failed = {index: result for index, result in enumerate(results) if result != "length"}
        self.assertEqual(list(failed.values()), ["the replica exited before its response was complete"] * 2)
        self.assertLessEqual(set(failed), set(first))
        wait_until(lambda: len(self.engine_pids()) == 2, "the restart", self.timeout)
