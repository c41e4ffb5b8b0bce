"""The unmodified client of Triton, and the responses to invalid requests."""

import socket
import unittest

from support import serving
from support.packages import require_packages

require_packages("tritonclient[http]")
import numpy as np  # noqa: E402
from tritonclient import http  # noqa: E402
from tritonclient.utils import InferenceServerException  # noqa: E402

MODEL = """
INPUTS = {"INPUT0": ("INT32", [-1, 16]), "INPUT1": ("INT32", [-1, 16])}
OUTPUTS = {"OUTPUT0": ("INT32", [-1, 16]), "OUTPUT1": ("INT32", [-1, 16])}
def predict(model, inputs):
    return inputs["INPUT0"] + inputs["INPUT1"], inputs["INPUT0"] - inputs["INPUT1"]
"""
ECHO = "def predict(model, inputs): return inputs"
A, B = np.arange(16, dtype=np.int32).reshape(1, 16), np.ones((1, 16), np.int32)


def inputs(*, binary: bool = True) -> list[http.InferInput]:
    out = []
    for name, array in (("INPUT0", A), ("INPUT1", B)):
        out.append(http.InferInput(name, list(array.shape), "INT32"))
        out[-1].set_data_from_numpy(array, binary_data=binary)
    return out


class Clients(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        for name, text in (("simple", MODEL), ("écho", ECHO)):
            serving.push(name, {"model.py": text})
            cls.address = serving.deploy(serving.python_config(name), "--port", "0")
        cls.host = cls.address.split("/")[2]
        cls.client = http.InferenceServerClient(cls.host, concurrency=4)

    def test_health_and_metadata(self) -> None:
        client = self.client
        self.assertTrue(
            client.is_server_live() and client.is_server_ready() and client.is_model_ready("simple")
        )
        self.assertFalse(client.is_model_ready("other"))
        self.assertIn("binary_tensor_data", client.get_server_metadata()["extensions"])
        self.assertEqual(client.get_model_metadata("simple")["inputs"][0]["shape"], [-1, 16])
        self.assertEqual(client.get_model_config("simple")["input"][0]["data_type"], "TYPE_INT32")
        self.assertIn("simple", [model["name"] for model in client.get_model_repository_index()])

    def test_inference_with_each_encoding_and_compression(self) -> None:
        for binary in (True, False):
            for compression in (None, "gzip", "deflate"):
                wanted = [
                    http.InferRequestedOutput("OUTPUT0", binary_data=binary),
                    http.InferRequestedOutput("OUTPUT1"),
                ]
                result = self.client.infer(
                    "simple",
                    inputs(binary=binary),
                    outputs=wanted,
                    request_id="7",
                    request_compression_algorithm=compression,
                    response_compression_algorithm=compression,
                )
                np.testing.assert_array_equal(result.as_numpy("OUTPUT0"), A + B)
                np.testing.assert_array_equal(result.as_numpy("OUTPUT1"), A - B)
                self.assertEqual(result.get_response()["id"], "7")
        for call in [self.client.async_infer("simple", inputs()) for _ in range(16)]:
            np.testing.assert_array_equal(call.get_result().as_numpy("OUTPUT0"), A + B)
        highest = self.client.infer(
            "simple", inputs(), outputs=[http.InferRequestedOutput("OUTPUT0", class_count=2)]
        )
        self.assertEqual(highest.as_numpy("OUTPUT0").tolist(), [[b"16.000000:15", b"15.000000:14"]])

    def test_every_datatype_makes_a_round_trip(self) -> None:
        for array in (
            np.array(["ü", "", "a\0b"], object),
            np.array([[1.5, np.inf]], np.float64),
            np.zeros((0, 3), np.uint8),
            np.array([True, False]),
            np.array([2**63], np.uint64),
            np.array([0.1], np.float16),
        ):
            given = http.InferInput(
                "x",
                list(array.shape),
                "BYTES"
                if array.dtype == object
                else {
                    "float64": "FP64",
                    "uint8": "UINT8",
                    "bool": "BOOL",
                    "uint64": "UINT64",
                    "float16": "FP16",
                }[array.dtype.name],
            )
            given.set_data_from_numpy(array)
            back = self.client.infer("écho", [given]).as_numpy("x")
            expected = [one.encode() for one in array] if array.dtype == object else array
            self.assertEqual(np.asarray(back).tolist(), np.asarray(expected).tolist())

    def test_errors_become_exceptions_of_the_client(self) -> None:
        with self.assertRaisesRegex(InferenceServerException, "Request for unknown model"):
            self.client.infer("other", inputs())
        with self.assertRaisesRegex(InferenceServerException, "expected 2 inputs but got 1"):
            self.client.infer("simple", inputs()[:1])

    def test_invalid_requests_get_the_right_status(self) -> None:
        root = f"http://{self.host}"
        for path, body, status in (
            ("/", None, 404),
            ("/v2/models/simple/infer", None, 405),
            ("/v2/models/a%2Fb", None, 404),
            ("/v2/models/simple/versions/9", None, 404),
            ("/v2/models/simple/infer", b"{", 400),
            ("/v2/models/simple/infer", b"\xff" * 100, 400),
            ("/v2/models/../..", None, 404),
            ("/v2/repository/models/simple/unload", b"", 400),
        ):
            self.assertEqual(serving.fetch(root + path, body)[0], status, path)
        with socket.create_connection(
            tuple(self.host.split(":"))
        ) as half:  # This client closes its sending side before it reads.
            half.sendall(b"GET /v2 HTTP/1.1\r\n\r\n")
            half.shutdown(socket.SHUT_WR)
            self.assertIn(b"200 OK", half.makefile("rb").read())


if __name__ == "__main__":
    unittest.main()
