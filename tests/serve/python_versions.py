"""Small Python models, and their deployment as the next version of a name."""

import json
from pathlib import Path

from support import serving

ONE = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [1]}]}
DECLARED = 'INPUTS = {"x": ("FP32", [-1])}\n'
LOGS = """
import time
def note(word):
    with open(LOG, "a") as file: print(word, file=file)
def predict(model, inputs):
    note(inputs["x"][0])
    time.sleep(float(inputs["x"][0] // 10))
    return inputs
def generate(model, request):
    note(request["text_input"])
    while request["text_input"] == "forever":
        yield "a"
        time.sleep(0.01)
    yield "done"
def handle(model, request):
    note(request["method"] + request["body"].decode())
    return "fine"
"""
TALKER = """
import os, time
def predict(model, inputs):
    text = inputs["t"][0].decode()
    print("asked:", text, flush=True)
    if text == "crash": os._exit(1)
    return {"list": [b"PNG\\0\\0"], "text": inputs["t"]}
"""


def serve(name, code, *settings):
    serving.push(name, {"model.py": code})
    return serving.deploy(serving.python_config(name, *settings), "--port", "0")


def refuse(name, code, *settings):
    serving.push(name, {"model.py": code})
    return serving.deploy_error(serving.python_config(name, *settings))


def logging_model():
    log = serving.temporary_directory() / "log"
    return log, f"LOG = {str(log)!r}{LOGS}"


def number(value):
    return {"inputs": [ONE["inputs"][0] | {"data": [value]}]}


def serve_with_dependency(name: str) -> tuple[str, Path]:
    """Deploys the next version. Returns its address, and a file without which it cannot be loaded."""
    needed = serving.temporary_directory() / "library"
    needed.touch()
    serving.push(name, {"model.py": f"open({str(needed)!r})\ndef predict(model, inputs): return inputs"})
    return serving.deploy(serving.python_config(name), "--port", "0"), needed


def versions(address: str) -> list[str] | None:
    return json.loads(serving.fetch(address)[1]).get("versions")


def send_text(address: str, text: str) -> tuple[int, str]:
    return serving.fetch(
        address + "/infer", {"inputs": [{"name": "t", "datatype": "BYTES", "shape": [1], "data": [text]}]}
    )
