"""The models of `serve_onnx` and `serve_image`. Each command prints its result as JSON.

`prepare` downloads or exports the model once, writes a request for wrk, and finds the best batch size. `loop` runs the
model in a bare loop. Requires onnxruntime and huggingface_hub, and for ResNet-50 also transformers, torch and onnxscript.
"""

import argparse
import base64
import importlib
import json
import os
import shutil
import time
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "troupe" / "bench_models"
BATCH_SIZES = {"minilm": (4, 8, 16, 32), "resnet": (1, 2, 4, 8)}
TOKENS = 32
WRK_SCRIPT = """
local file = io.open([[{body}]], "rb")
wrk.method, wrk.body = "POST", file:read("*a")
wrk.headers["Content-Type"] = "{content_type}"
"""


def example(model: str, rows: int) -> dict[str, Any]:
    random = np.random.default_rng(1)
    if model == "resnet":
        return {"pixel_values": random.standard_normal((rows, 3, 224, 224), np.float32)}
    ids = random.integers(1000, 30000, (rows, TOKENS))
    return {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}


def model_file(model: str) -> Path:
    file = CACHE / model / "model.onnx"
    complete = file.with_name("complete")
    if complete.exists():
        return file
    file.parent.mkdir(parents=True, exist_ok=True)
    if model == "minilm":
        hub = importlib.import_module("huggingface_hub")
        shutil.copyfile(hub.hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model.onnx"), file)
    else:
        torch, transformers = importlib.import_module("torch"), importlib.import_module("transformers")
        network = transformers.AutoModelForImageClassification.from_pretrained("microsoft/resnet-50").eval()
        inputs = {name: torch.from_numpy(array) for name, array in example(model, 2).items()}
        torch.onnx.export(
            network,
            (),
            file,
            kwargs=inputs,
            dynamic_shapes={"pixel_values": {0: "batch"}},
            output_names=["logits"],
        )
    complete.touch()
    return file


def write_request(model: str) -> dict[str, Any]:
    """Writes a request with one row of binary tensors, a script for wrk that sends it, and the same row in base64."""
    arrays = example(model, 1)
    inputs = [
        {
            "name": name,
            "datatype": "FP32" if array.dtype == np.float32 else "INT64",
            "shape": array.shape,
            "parameters": {"binary_data_size": array.nbytes},
        }
        for name, array in arrays.items()
    ]
    header = json.dumps({"inputs": inputs, "parameters": {"binary_data_output": True}}).encode()
    body, script = CACHE / model / "request", CACHE / model / "request.lua"
    body.write_bytes(header + b"".join(array.tobytes() for array in arrays.values()))
    text = WRK_SCRIPT.format(body=body, content_type="application/octet-stream")
    script.write_text(f'{text}wrk.headers["Inference-Header-Content-Length"] = "{len(header)}"\n')
    texts = {name: base64.b64encode(array.tobytes()).decode() for name, array in arrays.items()}
    encoded = body.with_suffix(".base64")
    encoded.write_text(
        json.dumps(
            {
                "inputs": [
                    {"name": name, "datatype": "BYTES", "shape": [1], "data": [text]}
                    for name, text in texts.items()
                ]
            }
        )
    )
    return {
        "script": str(script),
        "body": str(body),
        "header_length": len(header),
        "base64_body": str(encoded),
    }


def rows_per_second(session: Any, model: str, batch: int, seconds: float) -> float:
    inputs = example(model, batch)
    session.run(None, inputs)
    calls, start = 0, time.perf_counter()
    while time.perf_counter() - start < seconds:
        session.run(None, inputs)
        calls += 1
    return calls * batch / (time.perf_counter() - start)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("command", choices=("prepare", "loop"))
    parser.add_argument("model", choices=BATCH_SIZES)
    parser.add_argument("--batch", type=int, default=1, help="rows per call of `loop` (default: 1)")
    parser.add_argument("--seconds", type=float, default=2, help="duration of each loop (default: 2)")
    options = parser.parse_args()
    file = model_file(options.model)
    session = onnxruntime.InferenceSession(file)
    if options.command == "loop":
        print(json.dumps({"rate": rows_per_second(session, options.model, options.batch, options.seconds)}))
        return
    best = max(
        BATCH_SIZES[options.model],
        key=lambda batch: rows_per_second(session, options.model, batch, options.seconds),
    )
    print(json.dumps({"model": str(file), "batch": best, **write_request(options.model)}))


if __name__ == "__main__":
    main()
