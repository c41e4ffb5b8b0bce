"""Dynamic batching: requests are computed together, and each gets its own response."""

import json
import struct
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support import TOP, serving
from support.processes import troupe
from support.waiting import wait_until

DECLARED = 'INPUTS, OUTPUTS = {"x": ("FP32", [-1, 1])}, {"y": ("FP32", [-1, 2])}'
TIMES = """
import os
def predict(model, inputs, parameters):
    rows = inputs["x"][:, 0].tolist()
    if -1 in rows: raise ValueError("not this")
    if -2 in rows: return {"y": rows}
    if -3 in rows: os._exit(3)
    return {"y": [[x * parameters.get("times", 1), len(rows)] for x in rows]}
"""
# With this delay, only full batches run. The model shows their size, which would not pass the verification.
FULL = "batching: {size: 4, delay: 20s, verify: false}"


def serve(name: str, *lines: str, declared: str = DECLARED) -> str:
    serving.push(name, {"model.py": declared + TIMES})
    return serving.deploy(serving.python_config(name, *lines), "--port", "0")


def rows(*numbers: int, datatype: str = "FP32", **parameters: int) -> dict[str, Any]:
    return {
        "inputs": [{"name": "x", "datatype": datatype, "shape": [len(numbers), 1], "data": numbers}],
        "parameters": parameters,
    }


def together(address: str, *requests: dict[str, Any]) -> list[Any]:
    """Sends the requests concurrently. Returns the output data of each, or its status if it has failed."""
    with ThreadPoolExecutor(len(requests)) as clients:
        responses = clients.map(lambda one: serving.fetch(address + "/infer", one), requests)
        return [
            json.loads(text)["outputs"][0]["data"] if status == 200 else status for status, text in responses
        ]


class Batching(unittest.TestCase):
    def test_each_request_gets_its_own_rows_and_is_counted(self) -> None:
        address = serve("own", FULL) + "/versions/1"
        self.assertEqual(together(address, rows(1), rows(2, 3), rows(5)), [[1, 4], [2, 4, 3, 4], [5, 4]])
        counts = json.loads(serving.fetch(address + "/stats")[1])["model_stats"][0]
        self.assertEqual(
            (
                counts["inference_count"],
                counts["execution_count"],
                counts["inference_stats"]["success"]["count"],
            ),
            (4, 1, 3),
        )
        self.assertEqual(
            [(one["batch_size"], one["compute_infer"]["count"]) for one in counts["batch_stats"]], [(4, 1)]
        )

    def test_parameters_reach_the_model_and_are_not_mixed(self) -> None:
        for placement in ("", "cpus: 1"):
            found = together(
                serve("times", FULL, placement),
                rows(1, times=10),
                rows(2),
                rows(3, times=10),
                rows(4, priority=1),
            )
            self.assertEqual(found, [[10, 2], [2, 2], [30, 2], [4, 2]])

    def test_a_model_that_declares_nothing_gets_batches_of_one_type(self) -> None:
        found = together(
            serve("silent", FULL, declared=""), rows(1), rows(2), rows(3, datatype="INT64"), rows(4)
        )
        self.assertEqual(found, [[1, 3], [2, 3], [3, 1], [4, 3]])

    def test_a_rejected_request_and_a_wrong_shape_do_not_affect_the_others(self) -> None:
        self.assertEqual(
            together(serve("picky", FULL), rows(1), rows(-1), rows(-2), rows(4)), [[1, 1], 400, 500, [4, 1]]
        )

    def test_a_batch_that_crashed_its_replica_is_not_retried(self) -> None:
        for placement in ("", "cpus: 1"):
            address = serve("mortal", FULL, placement)
            self.assertEqual(together(address, rows(1, 2, 3), rows(-3)), [500, 500])
            self.assertEqual(together(address, rows(1, 1, 1, 1)), [[1, 4] * 4])

    def test_a_model_whose_rows_depend_on_each_other_is_not_batched(self) -> None:
        for name, declared in (("tested", DECLARED), ("observed", "")):
            address = serve(name, "batching: {size: 4, delay: 500ms}", declared=declared)
            self.assertEqual("batching is turned off" in serving.status_of(name)["note"], bool(declared))
            wait_until(
                lambda name=name, address=address: (
                    self.assertEqual(together(address, *map(rows, range(4))), [[x, 1] for x in range(4)])
                    or serving.status_of(name)["note"]
                )
            )
            self.assertIn("'y' has other values in a batch than alone", serving.status_of(name)["note"])

    def test_an_embedding_request_may_exceed_a_batch(self) -> None:
        code = 'INPUTS, OUTPUTS = {"text": ("BYTES", [-1])}, {"embedding": ("FP32", [-1, 1])}\n'
        serving.push(
            "lengths",
            {
                "model.py": code
                + 'def predict(model, inputs): return [[len(text)] for text in inputs["text"][:4]]'
            },
        )
        address = serving.deploy(serving.python_config("lengths", "batching: {size: 4}"), "--port", "0")
        response = serving.fetch(
            address.replace("/v2/models/lengths", "/v1/embeddings"),
            {"model": "lengths", "input": ["x" * size for size in range(10)]},
        )
        self.assertEqual(
            [one["embedding"] for one in json.loads(response[1])["data"]], [[size] for size in range(10)]
        )

    def test_a_raw_request(self) -> None:
        response = serving.fetch(
            serve("raw") + "/infer", struct.pack("<2f", 2, 8), **{"Inference-Header-Content-Length": "0"}
        )[1]
        self.assertEqual(response.encode()[-16:], struct.pack("<4f", 2, 2, 8, 2))

    def test_outputs_of_scikit_learn_are_selected_by_name(self) -> None:
        file = serving.temporary_directory() / "digits.joblib"
        subprocess.run([sys.executable, TOP / "examples/serve_python/train.py", file], check=True)
        troupe("model", "push", "estimator", str(file))
        address = serving.deploy(serving.python_config("estimator"), "--port", "0")
        picture = {"inputs": [{"name": "input", "datatype": "FP32", "shape": [1, 64], "data": [0.5] * 64}]}
        known, unknown = together(
            address, *(picture | {"outputs": [{"name": name}]} for name in ("probabilities", "other"))
        )
        self.assertAlmostEqual(sum(known), 1)
        self.assertEqual(unknown, 400)


if __name__ == "__main__":
    unittest.main()
