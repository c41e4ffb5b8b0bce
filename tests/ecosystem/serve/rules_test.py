"""Generated requests and model directories, for each format and task.

A response equals that of the library, alone and in any batch. Weights that the loader does not use stop the deployment.
TROUPE_SEEDS sets the number of batches for each kind of model."""

import json
import os
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor

import numpy as np

from support.ecosystem import needs_model, slow
from support.waiting import wait_until

from . import gateway, gguf_files, model_kinds, openai_test

SEEDS = int(os.environ.get("TROUPE_SEEDS", "25"))
UNKNOWN_WEIGHTS = [
    "head.safetensors",
    "adapter/adapter_model.bin",
    "calibration.npz",
    "head.pt",
    "steps/scaler.pkl.gz",
]


def check_unknown_files(case, directory, random):
    import torch

    for name in random.choice(UNKNOWN_WEIGHTS, 2, replace=False):
        changed = shutil.copytree(directory, case.work / "changed")
        (changed / name).parent.mkdir(exist_ok=True)
        torch.save({"weight": torch.ones(2)}, changed / name)
        case.assertRegex(case.deploy(changed, status=1), f"cannot be served: .*{name}")
        shutil.rmtree(changed)


@slow
class Rules(gateway.GatewayCase):
    def assert_equal_outputs(self, outputs, expected, message):
        for name, value in expected.items():
            wanted = np.asarray(value)
            self.assertEqual(outputs[name].shape, wanted.shape, f"{name} {message}")
            if wanted.dtype.kind in "OSU":
                np.testing.assert_array_equal(
                    gateway.as_text(outputs[name]), gateway.as_text(wanted), f"{name} {message}"
                )
            else:
                self.assertEqual(outputs[name].dtype, wanted.dtype, f"{name} {message}")
                np.testing.assert_allclose(
                    outputs[name], wanted, rtol=1e-4, atol=1e-4, err_msg=f"{name} {message}"
                )

    def check_responses(self, directory, kind):
        self.deploy(directory, "batching: {size: 16, delay: 30ms}")
        for seed in range(SEEDS):
            random = np.random.default_rng(seed)
            requests = [kind.request(random) for _ in range(random.integers(2, 5))]
            with ThreadPoolExecutor(len(requests)) as clients:
                together = list(clients.map(lambda inputs: self.infer("grpc", inputs), requests))
            for inputs, outputs in zip(requests, together):
                alone = self.infer("grpc", inputs)
                self.assert_equal_outputs(alone, kind.library(inputs), f"alone, seed {seed}")
                self.assertEqual(list(outputs), list(alone))
                self.assert_equal_outputs(outputs, alone, f"in a batch, seed {seed}")

        def note():
            return json.loads(self.call("troupe", "serve", "status", "--json"))["note"]

        counts = self.http.get_inference_statistics("m")["model_stats"][0]
        if kind.refusal:
            wait_until(note, "the refusal, which the controller learns at its next poll", self.timeout)
            self.assertRegex(note(), f"batching is turned off.*{kind.refusal}")
        else:
            self.assertEqual(note(), "")
            self.assertLess(counts["execution_count"], counts["inference_stats"]["success"]["count"])

    def check_unknown_files(self, directory, kind, random):
        check_unknown_files(self, directory, random)
        if kind.file:
            from safetensors.numpy import load_file, save_file

            save_file(
                {**load_file(directory / kind.file), "reward.weight": np.ones(2, "float32")},
                directory / kind.file,
                {"format": "pt"},
            )
            self.assertIn("does not use the weights reward.weight", self.deploy(directory, status=1))

    def create(self, name):
        (self.work / name).mkdir()
        return self.work / name, model_kinds.KINDS[name](self.work / name)

    def test_an_ignored_file_or_weight_stops_nothing(self):
        directory, kind = self.create("text_classifier")
        self.check_unknown_files(directory, kind, np.random.default_rng(SEEDS))
        (directory / "handler.py").touch()
        self.deploy(directory, "ignore: [reward.*, '*.py']")
        inputs = kind.request(np.random.default_rng(0))
        self.assert_equal_outputs(self.infer("http", inputs), kind.library(inputs), "")


@slow
class Generation(openai_test.OpenAiCase):
    def check(self, directory, engine, model):
        """Each prompt counts up from a number of its own, so its continuation is too certain for rounding to change it."""

        def complete(client, prompt, model="chat"):
            answer = client.completions.create(model=model, prompt=prompt, temperature=0, max_tokens=4)
            return answer.choices[0].text, answer.usage.prompt_tokens, answer.usage.completion_tokens

        check_unknown_files(self, directory, np.random.default_rng(SEEDS))
        self.serve(directory)
        for seed in range(max(SEEDS // 5, 1)):
            random = np.random.default_rng(seed)
            starts = random.choice(range(10, 90, 10), random.integers(2, 5), replace=False)
            prompts = [
                ",".join(f" {start + step}" for step in range(random.integers(4, 9))) + ","
                for start in starts
            ]
            with ThreadPoolExecutor(len(prompts)) as clients:
                together = list(clients.map(lambda prompt: complete(self.client, prompt), prompts))
            expected = [complete(engine, prompt, model) for prompt in prompts]
            self.assertEqual(len(set(expected)), len(prompts))
            self.assertEqual(
                [complete(self.client, prompt) for prompt in prompts], expected, f"alone, seed {seed}"
            )
            self.assertEqual(together, expected, f"together, seed {seed}")

    @needs_model(openai_test.SMOL)
    def test_hugging_face(self):
        directory = openai_test.download(openai_test.SMOL)
        self.check(directory, self.start_engine("transformers", "serve", directory), str(directory))

    @unittest.skipUnless(shutil.which("llama-server"), "llama-server is not installed")
    @needs_model(openai_test.SMOL)
    def test_gguf(self):
        file = self.work / "model" / "smol.gguf"
        file.parent.mkdir()
        gguf_files.write_model(openai_test.download(openai_test.SMOL), file)
        self.check(file.parent, self.start_engine("llama-server", "-m", file, "-t", "1"), "any")


def add_tests(index, name):
    def test_responses(self):
        self.check_responses(*self.create(name))

    def test_unknown_files(self):
        self.check_unknown_files(*self.create(name), np.random.default_rng([SEEDS, index]))

    setattr(Rules, f"test_responses_of_{name}", test_responses)
    if not name.startswith(
        ("own_code", "classifier_", "decoder_", "text_classifier")
    ):  # Own code reads what it likes, and the rest are alike.
        setattr(Rules, f"test_unknown_files_of_{name}", test_unknown_files)


for numbered in enumerate(model_kinds.KINDS):
    add_tests(*numbered)
