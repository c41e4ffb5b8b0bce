"""A deployment whose inputs and outputs another deployment judges."""

import json
import random
import unittest

from support.processes import troupe
from support.serving import deploy_error, fetch, pid_of, push, python_config
from support.waiting import wait_until

from openai_case import ApiCase, Stream, numbers, text_of

# It logs each call. While the file `hold` exists, it gives no verdict on an output.
JUDGE = """
import json, os, time
def predict(model, inputs, parameters):
    texts = [text.decode() for text in inputs["text"]]
    with open({calls!r}, "a") as file:
        print(json.dumps([parameters.get("part"), texts]), file=file)
    while parameters.get("part") == "output" and os.path.exists({hold!r}):
        time.sleep(0.01)
    if any("crash" in text for text in texts):
        raise RuntimeError(texts)
    return {{"flagged": ["forbidden" in text or "12 13" in text for text in texts]}}
"""
# Its chunks are those in the request, reversed so that the judge passes the input.
SPEAKER = """
def generate(model, request):
    yield from (chunk[::-1] for chunk in request["parameters"].get("chunks", ["iH"]))
def predict(model, inputs): return inputs
def handle(model, request): return "forbidden"
"""


class Filter(ApiCase):
    def setUp(self):
        super().setUp()
        self.judge, self.calls, self.hold = (
            self.name + "-judge",
            self.directory / "calls",
            self.directory / "hold",
        )
        self.calls.touch()
        self.addCleanup(troupe, "serve", "delete", self.judge, status=None)
        self.addCleanup(self.hold.unlink, missing_ok=True)
        self.deploy_judge(JUDGE.format(calls=str(self.calls), hold=str(self.hold)))

    def deploy_judge(self, code, *lines):
        push(self.judge, {"model.py": code})
        self.deploy(python_config(self.judge, "warmup: false", "replay: none", *lines))

    def section(self, **options):
        return "filter: " + json.dumps({"judge": self.judge, **options})

    def deploy_speaker(self, **options):
        push(self.name, {"model.py": SPEAKER})
        self.deploy(python_config(self.name, self.section(**options)))

    def judged(self, part):
        return [
            text
            for line in self.calls.read_text().split("\n")[:-1]
            for one, texts in [json.loads(line)]
            if one == part
            for text in texts
        ]

    def assert_blocked(self, result, part):
        self.assert_error(result, 400, f"the {part} was blocked")
        self.assertEqual(result[1]["error"]["code"], "content_filter")

    def test_a_flagged_input_does_not_reach_the_engine(self):
        self.deploy_engine(self.section())
        tool = {"type": "function", "function": {"name": "f", "description": "forbidden"}}
        for route, body in (
            ("chat/completions", self.body("a forbidden word", stream=True)),
            ("chat/completions", self.body([{"type": "text", "text": "forbidden"}])),
            ("chat/completions", self.body(tools=[tool])),
            ("completions", {"model": self.name, "prompt": ["fine", "forbidden"]}),
            ("responses", {"model": self.name, "input": "Hi", "instructions": "forbidden"}),
            ("messages", {**self.body(), "system": "forbidden"}),
        ):
            self.assert_blocked(self.post(body, route), "input")
        self.assert_error(
            self.post({"model": self.name, "prompt": [[1, 2]]}, "completions"), 400, "prompt must be text"
        )
        self.assertEqual(self.logged("started"), [])
        self.assertEqual(self.metric("troupe_llm_filtered_total"), 6)

    def test_constraints_reach_the_engine(self):
        schema = {
            "type": "object",
            "properties": {"b": {"type": "string"}, "a": {"enum": [1, 2.5, None]}},
            "required": ["b"],
        }
        fields = {
            "response_format": {"type": "json_schema", "json_schema": {"name": "answer", "strict": True, "schema": schema}},
            "tools": [{"type": "function", "function": {"name": "f", "parameters": schema}}], "tool_choice": "required",
            "structured_outputs": {"regex": "\\d+"}, "grammar": 'root ::= "ü"', "logit_bias": {"7": -100}, "stop": ["\n"],
        }  # fmt: skip
        for lines in ((), (self.section(),)):
            self.deploy_engine(*lines)
            received = self.chat(**fields)["request"]
            self.assertEqual(
                json.dumps({name: received[name] for name in fields}), json.dumps(fields)
            )  # The order of properties matters.

    def test_a_flagged_output_is_withheld_and_ends_the_generation(self):
        self.deploy_engine(self.section(interval=1))
        self.assert_complete(self.stream(max_tokens=12), 12)
        self.assert_blocked(self.post(self.body(max_tokens=20)), "output")
        stream = self.stream(max_tokens=20, fake={"gate": str(self.gate), "gate_at": 12, "delay": 0})
        wait_until(lambda: stream.next() and text_of(stream.events) == numbers(12))
        self.gate.touch()
        events = stream.all()
        self.assertIn(text_of(events), (numbers(12), numbers(13)))
        self.assertEqual(events[-1]["error"]["code"], "content_filter")
        endless = self.stream(max_tokens=10**9, fake={"delay": 0.001}, user="endless")
        endless.status()
        wait_until(lambda: any(entry["user"] == "endless" for entry in self.logged("canceled")))

    def test_named_events_and_tool_calls_are_judged(self):
        self.deploy_engine(self.section(check="output"))
        for route, events in (
            (
                "responses",
                [{"type": "response.output_text.delta", "delta": text} for text in ("forb", "idden")]
                + [{"type": "response.completed"}],
            ),
            (
                "messages",
                [
                    {"type": "content_block_delta", "index": 1, "delta": {"partial_json": text}}
                    for text in ("forb", "idden")
                ]
                + [{"type": "message_stop"}],
            ),
            (
                "chat/completions",
                [
                    {
                        "type": "",
                        "choices": [
                            {"index": i, "delta": {"tool_calls": [{"function": {"arguments": text}}]}}
                        ],
                    }
                    for i, text in ((0, "forb"), (1, "x"), (0, "idden"))
                ],
            ),
        ):
            text = fetch(f"{self.url}/{route}", self.body(stream=True, fake={"events": events}))[1]
            self.assertIn("content_filter", text)
            self.assertNotIn("forb", text)

    def test_no_text_leaves_before_its_verdict(self):
        self.deploy_engine(self.section(interval=1))
        self.hold.touch()
        stream = self.stream(max_tokens=5)
        self.wait_for("finished", 1)
        wait_until(lambda: self.judged("output"))
        stream.connection.sock.setblocking(False)
        self.assertRaises(BlockingIOError, stream.connection.sock.recv, 1)
        stream.connection.sock.settimeout(120)
        self.hold.unlink()
        self.assert_complete(stream, 5)

    def test_generated_streams(self):
        """However a text is cut into chunks and windows, the client gets all of it, or a part without the flagged word."""
        self.deploy_judge(
            JUDGE.format(calls=str(self.calls), hold=str(self.hold)), "batching: {size: 2, verify: false}"
        )
        for options in ({"interval": 1}, {"interval": 20, "window": 64}):
            self.deploy_speaker(**options)
            for seed in range(25):
                choices = random.Random(seed)
                words = choices.choices(
                    ["fine ", "größe ", "😀", "forbid ", "\n"], k=choices.randrange(1, 80)
                )
                words.insert(choices.randrange(len(words)), "forbidden" * (seed % 2))
                text = "".join(words)
                cuts = sorted(choices.choices(range(len(text)), k=choices.randrange(30)))
                chunks = [text[begin:end][::-1] for begin, end in zip([0, *cuts], [*cuts, len(text)])]
                body = self.body(stream=True, chunks=chunks)
                stream = Stream(self.url + "/chat/completions", body)
                events = stream.all() if stream.status() == 200 else [json.load(stream.response)]
                stream.close()
                with self.subTest(seed=seed, **options):
                    if seed % 2 == 0:
                        self.assertEqual((text_of(events), events[-1]), (text, "[DONE]"))
                    else:
                        self.assertTrue(text.startswith(text_of(events)))
                        self.assertNotIn("forbidden", text_of(events))
                        self.assertEqual(events[-1]["error"]["code"], "content_filter")
            self.assertLessEqual(
                max(len(text.encode()) for text in self.judged("output")), options.get("window", 1000)
            )
            self.calls.write_text("")

    def test_other_routes_do_not_bypass_it(self):
        self.deploy_speaker()
        base = self.url.removesuffix("/v1")
        for action in ("generate", "generate_stream"):
            address = f"{base}/v2/models/{self.name}/{action}"
            self.assertIn('"text_output":"Hi"', fetch(address, {"text_input": "Hello"})[1])
            self.assertEqual(fetch(address, {"text_input": "forbidden"})[0], 400)
            status, text = fetch(address, {"text_input": "Hello", "parameters": {"chunks": ["neddibrof"]}})
            self.assertEqual(
                (status, json.loads(text)["error"]),
                (400, f"the output was blocked by the filter of {self.name}"),
            )
        self.assertEqual(fetch(f"{base}/{self.name}")[0], 403)
        self.assertEqual(fetch(f"{base}/v2/models/{self.name}/infer", {"inputs": []})[0], 403)

    def test_recording(self):
        self.deploy_engine(self.section(action="record", interval=1))
        self.assert_complete(self.stream("forbidden fruit", max_tokens=30), 30)
        self.assertEqual(self.metric("troupe_llm_filtered_total"), 2)

        def records():
            gateway = next(
                one
                for one in json.loads(troupe("list", "actors", "--json").stdout)
                if one["pid"] == pid_of("Gateway")
            )
            lines = troupe("logs", str(gateway["actor"])).stdout.splitlines()
            return [
                json.loads(line[line.index('{"filter"') :])
                for line in lines
                if f'{{"filter":"recorded","model":"{self.name}"' in line
            ]

        wait_until(lambda: len(records()) == 2)
        self.assertEqual(
            [(one["part"], one["text"][:15]) for one in records()],
            [("input", "forbidden fruit"), ("output", numbers(30)[:15])],
        )

    def test_requests_fail_without_a_verdict(self):
        self.deploy_speaker(action="record")
        result = self.post(self.body(chunks=["hsarc terces"]))
        self.assert_error(result, 503, "the output was not judged")
        self.assertNotIn("secret", json.dumps(result))
        self.deploy_judge("def predict(model, inputs): return {'score': [0.0]}")
        self.assert_error(self.post(self.body()), 503, "the input was not judged")
        troupe("serve", "delete", self.judge)
        wait_until(lambda: fetch(self.url.replace("/v1", "/v2/models/") + self.judge)[0] == 404)
        self.assert_error(self.post(self.body(stream=True)), 503, self.judge)
        self.assertIn(
            "filter.judge must name a deployment", deploy_error(python_config(self.name, self.section()))
        )

    def test_a_language_model_as_the_judge(self):
        self.deploy_judge(
            "def generate(model, request): yield {'Hi': '\\nSafe.', 'a': 'safety first'}.get(request['text_input'], 'unsafe')"
        )
        self.deploy_speaker(allow=["safe"])
        self.assertEqual(self.chat()["choices"][0]["message"]["content"], "Hi")
        for text in ("a", "b"):
            self.assert_blocked(self.post(self.body(text)), "input")
        self.deploy(python_config(self.judge, f"filter: {{judge: {self.name}, allow: [safe]}}"))
        self.assert_error(self.post(self.body()), 503, "was not judged")

    def test_invalid_settings(self):
        push(self.name, {"model.py": SPEAKER})
        for options, message in (
            ({"judge": self.name}, "must name another deployment"),
            ({"action": "warn"}, "block"),
            ({"threshold": 0.5}, "threshold requires labels"),
            ({"labels": ["a"], "allow": ["b"]}, "exclude each other"),
        ):
            self.assertIn(message, deploy_error(python_config(self.name, self.section(**options))))


if __name__ == "__main__":
    unittest.main()
