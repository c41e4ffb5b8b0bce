"""The styles in which users write Python models, and the requests that client libraries send to them."""

import importlib.util
import json
import socket
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from support import serving
from support.processes import troupe

from python_versions import TALKER, send_text

MODEL = """
from __future__ import annotations
import dataclasses, pathlib
@dataclasses.dataclass
class Settings:
    size: int = 1
notes = pathlib.Path(__file__).resolve().parent / "notes"
notes.write_text(notes.read_text() + ", and changed")
INPUTS, OUTPUTS = {"text": ("BYTES", [1])}, {"length": ("UINT8", [1]), "scores": ("FP32", [2])}
def predict(model, inputs):
    return {"length": [len(inputs["text"][0])], "scores": [-2.0**127, 1], "picture": [bytes([255])]}
def generate(model, request):
    yield {"text_output": chr(0xd800), "logprob": float("-inf")}
"""
ASYNC = """
import argparse, asyncio
argparse.ArgumentParser().parse_args()
async def load(directory):
    return await asyncio.sleep(0, 3)
async def predict(model, inputs):
    return inputs["x"] * model
async def generate(model, request):
    task = asyncio.current_task()
    for letter in request["text_input"]:
        yield await asyncio.sleep(0, letter if task is asyncio.current_task() else "in another task")
async def handle(model, request):
    return model
"""
TEXTS = """
import joblib, sys
from sklearn import feature_extraction, naive_bayes, pipeline
model = pipeline.make_pipeline(feature_extraction.text.CountVectorizer(), naive_bayes.MultinomialNB())
joblib.dump(model.fit(["good", "müde"], ["yes", "no"]), sys.argv[1])
"""
ONE = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}]}
PICKY = """
INPUTS = {"x": ("FP32", [1])}
OUTPUTS = {"y": ("FP32", [1])}
def predict(model, inputs):
    assert inputs["x"].sum() > 0, "empty picture"
    return {"y": [float(inputs["x"][0]) * 2]}
"""


class PythonModels(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push("usual", {"model.py": MODEL, "notes": "pushed"})
        cls.address = serving.deploy(serving.python_config("usual"), "--port", "0")

    def output(self, name: str, text: str = "", **parameters: int) -> Any:
        """Returns the data of the output, or the error."""
        inputs = [{"name": "text", "datatype": "BYTES", "shape": [1], "data": [text]}]
        request = {
            "id": None,
            "parameters": None,
            "inputs": inputs,
            "outputs": [{"name": name, "parameters": parameters}] if name else None,
        }
        response = json.loads(serving.fetch(self.address + "/infer", request)[1])
        return response.get("error") or response["outputs"][0]["data"]

    def test_a_model_changes_only_its_own_copy(self) -> None:
        directory = serving.temporary_directory()
        troupe("model", "pull", "usual", str(directory))
        self.assertEqual((directory / "notes").read_text(), "pushed")

    def test_integers_do_not_wrap(self) -> None:
        self.assertEqual(self.output("length", "x" * 255), [255])
        self.assertIn("out of range for UINT8", self.output("length", "x" * 256))

    def test_a_masked_score_is_classified(self) -> None:
        self.assertEqual(self.output("scores", classification=2), ["1.000000:1", f"{-(2.0**127):f}:0"])

    def test_responses_are_valid_json_for_any_content(self) -> None:
        self.assertIn("binary_data_output", self.output(""))
        self.assertIn("'usual\ufffd'", serving.fetch(self.address + "%FF")[1])
        self.assertIn(
            '"text_output":"?","logprob":"-Infinity"',
            serving.fetch(self.address + "/generate_stream", {"text_input": ""})[1],
        )

    def test_a_file_can_be_the_raw_body(self) -> None:
        serving.push(
            "echo",
            {"model.py": 'INPUTS = {"file": ("BYTES", [1])}\ndef predict(model, inputs): return inputs'},
        )
        response = serving.fetch(
            serving.deploy(serving.python_config("echo")) + "/infer",
            b"GIF89a",
            **{"Inference-Header-Content-Length": "0"},
        )[1]
        self.assertEqual(response[-10:], "\6\0\0\0GIF89a")

    def test_functions_may_be_async_and_read_their_command_line(self) -> None:
        serving.push("async", {"model.py": ASYNC})
        address = serving.deploy(serving.python_config("async"))
        self.assertEqual(json.loads(serving.fetch(address + "/infer", ONE)[1])["outputs"][0]["data"], [3])
        self.assertIn('"text_output":"ab"', serving.fetch(address + "/generate", {"text_input": "ab"})[1])
        self.assertEqual(serving.fetch(f"http://{urlsplit(address).netloc}/async"), (200, "3"))

    def test_a_missing_return_value_is_an_error(self) -> None:
        serving.push("silent", {"model.py": "def predict(model, inputs): pass"})
        status, response = serving.fetch(serving.deploy(serving.python_config("silent")) + "/infer", ONE)
        self.assertEqual((status, "None" in response), (500, True))

    @unittest.skipUnless(importlib.util.find_spec("sklearn"), "it needs scikit-learn")
    def test_a_pipeline_of_scikit_learn_reads_text(self) -> None:
        file = serving.temporary_directory() / "texts.joblib"
        subprocess.run([sys.executable, "-c", TEXTS, file], check=True)
        troupe("model", "push", "texts", str(file))
        request = {
            "inputs": [{"name": "input", "datatype": "BYTES", "shape": [2], "data": ["so müde", "so good"]}]
        }
        response = serving.fetch(serving.deploy(serving.python_config("texts")) + "/infer", request)[1]
        self.assertEqual(json.loads(response)["outputs"][0]["data"], ["no", "yes"])

    def test_a_replica_has_no_socket_but_its_own(self) -> None:
        serving.push("pid", {"model.py": "import os\ndef generate(model, request): return str(os.getpid())"})
        url = urlsplit(self.address)
        with socket.create_connection((url.hostname, url.port)):
            serving.deploy(serving.python_config("pid"))
        pid = json.loads(serving.fetch(f"http://{url.netloc}/v2/models/pid/generate", {"text_input": ""})[1])[
            "text_output"
        ]
        self.assertEqual(sum(one.is_socket() for one in Path("/proc", pid, "fd").iterdir()), 1)


class Responses(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        serving.push("talker", {"model.py": TALKER})
        cls.address = serving.deploy(serving.python_config("talker"), "--port", "0")

    def test_clients_do_not_read_what_others_have_sent(self) -> None:
        send_text(self.address, "my secret")
        status, response = send_text(self.address, "crash")
        self.assertEqual(status, 500)
        self.assertNotIn("secret", response)

    def test_bytes_in_a_list_keep_their_zeros(self) -> None:
        self.assertIn("PNG\\u0000\\u0000", send_text(self.address, "x")[1])

    def test_a_model_may_reject_an_input_of_zeros(self) -> None:
        serving.push("picky", {"model.py": PICKY})
        address = serving.deploy(serving.python_config("picky"))
        one = {"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}
        self.assertIn(
            '"datatype":"FP32","shape":[1],"data":[4]',
            serving.fetch(address + "/infer", {"inputs": [one]})[1],
        )


if __name__ == "__main__":
    unittest.main()
