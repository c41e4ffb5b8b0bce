"""The further routes of engines, and the names of models."""

import json
import unittest

from support.processes import troupe
from support.serving import fetch, push, python_config, status_of

from openai_case import ApiCase, Stream

CREATED = {"type": "response.created", "response": {"model": "internal"}}
DELTA = {"type": "response.output_text.delta", "delta": "a"}
COMPLETED = {
    "type": "response.completed",
    "response": {"model": "internal", "usage": {"input_tokens": 7, "output_tokens": 1}},
}


class Routes(ApiCase):
    def test_a_response_streams_until_its_last_event(self):
        self.deploy_engine()

        def events(*sent):
            return Stream(
                self.url + "/responses",
                {"model": self.name, "input": "Hi", "stream": True, "fake": {"events": sent}},
            ).all()

        whole = events(CREATED, DELTA, COMPLETED)
        self.assertEqual(
            [event["type"] for event in whole], [CREATED["type"], DELTA["type"], COMPLETED["type"]]
        )
        self.assertEqual((whole[0]["response"]["model"], whole[1]), (self.name, DELTA))
        self.assertEqual(events(CREATED, DELTA)[-1]["type"], "error")

    def test_only_the_routes_for_clients_pass(self):
        config = self.engine_config()
        self.deploy(config)
        root = self.url.removesuffix("/v1")
        for path in (
            "/v1/responses",
            "/v1/messages",
            "/v1/anything/else",
            "/tokenize",
            "/v2/rerank",
            f"/{self.name}/tokenize",
        ):
            status, text = fetch(root + path, {"model": self.name, "input": "Hi"})
            self.assertEqual((status, json.loads(text)["model"]), (200, self.name), path)
        self.assertEqual(fetch(root + "/tokenize", {"content": "Hi"})[0], 200)
        for path in (
            "/v1/load_lora_adapter",
            "/v1/%6coad_%6cora_adapter",
            "/v1/../slots",
            "/props",
            f"/{self.name}/props",
        ):
            self.assertEqual(fetch(root + path, {"model": self.name})[0], 404, path)
        form = f'--b\r\nContent-Disposition: form-data; name="model"\r\n\r\n{self.name}\r\n--b--\r\n'
        response = fetch(
            self.url + "/audio/transcriptions",
            form.encode(),
            **{"Content-Type": "multipart/form-data; boundary=b"},
        )
        self.assertEqual(json.loads(response[1])["request"], {"form": form})
        with open(config) as file:
            self.deploy(
                python_config(
                    self.name, file.read().splitlines()[2].replace("{command", "{routes: [/props], command")
                )
            )
        self.assertEqual(fetch(root + "/props", {"model": self.name})[0], 200)

    def test_names_with_slashes_and_colons(self):
        for name in ("HuggingFaceTB/SmolLM2-135M-Instruct", "smollm2:135m"):
            push(
                name,
                {
                    "model.py": "def generate(model, request): yield 'hi'\ndef handle(model, request): return request['path']"
                },
            )
            self.assertIn(name, troupe("model", "list").stdout)
            self.deploy(python_config(name))
            root = self.url.removesuffix("/v1")
            self.assertEqual(self.chat(model=name)["model"], name)
            self.assertEqual(self.post(None, f"models/{name}")[1]["id"], name)
            for address in (
                status_of(name)["addresses"][0],
                f"{root}/v2/models/{name}",
                f"{root}/v2/models/{name}/versions/1",
            ):
                self.assertEqual(
                    json.loads(fetch(address + "/generate", {"text_input": ""})[1])["model_name"], name
                )
            self.assertEqual(fetch(f"{root}/{name}/a/b"), (200, "/a/b"))
            troupe("serve", "delete", name)
        self.assertIn(
            "must not have the part", troupe("serve", "deploy", name, "--name", "a/ready", status=1).stderr
        )


if __name__ == "__main__":
    unittest.main()
