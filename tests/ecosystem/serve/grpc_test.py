"""The gRPC server, with the client of Triton."""

import concurrent.futures
import json
import queue

import grpc as grpcio
import numpy as np
from tritonclient import grpc
from tritonclient.grpc import service_pb2, service_pb2_grpc
from tritonclient.utils import InferenceServerException

from . import gateway

MODEL = """
import os, time
INPUTS, OUTPUTS = {"x": ("INT16", [-1, 2])}, {"y": ("FP32", [-1, 2]), "rows": ("INT64", [-1])}
def predict(model, inputs, parameters):
    while "gate" in parameters and not os.path.exists(parameters["gate"]): time.sleep(0.01)
    if inputs["x"].min() < 0: raise RuntimeError("negative")
    return inputs["x"] * FACTOR, [len(inputs["x"])] * len(inputs["x"])
"""
ROW = {"x": np.int16([[1, 3]])}


def tensors(array):
    return [grpc.InferInput("x", list(array.shape), "INT16").set_data_from_numpy(array)]


class Grpc(gateway.GatewayCase):
    def serve(self, factor, *settings):
        (self.work / "m.py").write_text(MODEL.replace("FACTOR", str(factor)))
        self.deploy(self.work / "m.py", *settings)

    def status_of(self, call):
        with self.assertRaises(InferenceServerException) as caught:
            call()
        return caught.exception.status()

    def test_descriptions_equal_those_over_http(self):
        self.serve(2.0, "batching: {size: 4}")
        self.infer("grpc", ROW)
        self.assertEqual(
            (self.grpc.is_server_live(), self.grpc.is_server_ready(), self.grpc.is_model_ready("m", "1")),
            (True,) * 3,
        )
        self.assertEqual(
            (self.grpc.is_model_ready("m", "2"), self.grpc.is_model_ready("a/b")), (False, False)
        )
        self.assertEqual(self.grpc.get_server_metadata(as_json=True), self.http.get_server_metadata())
        for side in ("inputs", "outputs"):
            ports = [
                {"name": one.name, "datatype": one.datatype, "shape": one.shape}
                for one in getattr(self.grpc.get_model_metadata("m"), side)
            ]
            self.assertEqual(ports, self.http.get_model_metadata("m")[side])
        config = self.grpc.get_model_config("m", as_json=True)["config"]
        self.assertEqual(
            (config["max_batch_size"], config["input"]),
            (4, [{"name": "x", "data_type": "TYPE_INT16", "dims": ["2"]}]),
        )
        self.assertEqual(config["output"][0], {"name": "y", "data_type": "TYPE_FP32", "dims": ["2"]})
        self.assertEqual(self.grpc.get_inference_statistics().model_stats[0].inference_stats.success.count, 1)
        self.assertEqual(
            [(one.name, one.state) for one in self.grpc.get_model_repository_index().models], [("m", "READY")]
        )

    def test_versions_errors_and_requested_outputs(self):
        self.serve(2.0)
        self.serve(3.0, "traffic: {1: 0, 2: 100}")
        self.assertEqual(
            [self.infer("grpc", ROW, model_version=number)["y"].tolist() for number in ("1", "")],
            [[[2, 6]], [[3, 9]]],
        )
        result = self.grpc.infer(
            "m", tensors(ROW["x"]), outputs=[grpc.InferRequestedOutput("y", class_count=1)], request_id="mine"
        )
        self.assertEqual(
            (result.as_numpy("y").tolist(), result.as_numpy("rows"), result.get_response().id),
            ([[b"9.000000:1"]], None, "mine"),
        )
        self.assertEqual(
            self.status_of(lambda: self.infer("grpc", ROW, model_version="7")), "StatusCode.NOT_FOUND"
        )
        self.assertEqual(self.status_of(lambda: self.infer("grpc", {"x": -ROW["x"]})), "StatusCode.INTERNAL")
        self.assert_rejects({"x": np.int16([1])}, "Expected [-1,2], got [1]")
        gate = self.work / "gate"
        self.addCleanup(gate.touch)
        for limit in ({"timeout": 50_000}, {"client_timeout": 0.05}):
            late = self.status_of(
                lambda limit=limit: self.infer("grpc", ROW, parameters={"gate": str(gate)}, **limit)
            )
            self.assertEqual(late, "StatusCode.DEADLINE_EXCEEDED")

    def test_both_protocols_share_a_batch(self):
        self.serve(1.0, "batching: {size: 2, delay: 5m, verify: false}", "timeout: 10m")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            other = pool.submit(self.infer, "grpc", ROW)
            self.assertEqual(
                [self.infer("http", ROW)["rows"].tolist(), other.result()["rows"].tolist()], [[2], [2]]
            )

    def test_streams_and_typed_contents(self):
        self.serve(2.0)
        results = queue.Queue()
        self.grpc.start_stream(
            lambda result, error: results.put(error.message() if error else result.as_numpy("y").tolist())
        )
        for sign in (1, -1, 2):
            self.grpc.async_stream_infer("m", tensors(sign * ROW["x"]))
        self.grpc.stop_stream()
        self.assertEqual(
            list(results.queue), [[[2, 6]], "the model failed: RuntimeError: negative", [[4, 12]]]
        )

        address = json.loads(self.call("troupe", "serve", "status", "--json"))["grpc_addresses"][0]
        stub = service_pb2_grpc.GRPCInferenceServiceStub(self.enterContext(grpcio.insecure_channel(address)))
        request = service_pb2.ModelInferRequest(model_name="m")
        request.inputs.add(name="x", datatype="INT16", shape=[1, 2]).contents.int_contents.extend([5, 7])
        self.assertEqual(
            np.frombuffer(stub.ModelInfer(request).raw_output_contents[0], np.float32).tolist(), [10, 14]
        )
        request.inputs[0].contents.int_contents[0] = 70_000
        with self.assertRaisesRegex(grpcio.RpcError, "does not match its datatype"):
            stub.ModelInfer(request)

    def test_keys_and_tls(self):
        (self.work / "m.py").write_text(MODEL.replace("FACTOR", "2.0"))
        (self.work / "keys").write_text("first\nsecond\n")
        certify = "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 -keyout key -out cert"
        self.call("openssl", *certify.split())
        self.call("troupe", "model", "push", "m", "m.py")
        options = "--port 0 --grpc-port 0 --key-file keys --certificate cert --certificate-key key --json"
        address = json.loads(self.call("troupe", "serve", "deploy", "m", *options.split()).splitlines()[-1])[
            "grpc_address"
        ]
        self.grpc = self.enterContext(
            grpc.InferenceServerClient(address, ssl=True, root_certificates=str(self.work / "cert"))
        )
        self.assertTrue(self.grpc.is_server_ready())
        self.assertEqual(
            self.infer("grpc", ROW, headers={"authorization": "Bearer second"})["y"].tolist(), [[2, 6]]
        )
        for call in (
            lambda: self.infer("grpc", ROW, headers={"authorization": "Bearer third"}),
            lambda: self.grpc.get_model_metadata("m"),
        ):
            self.assertEqual(self.status_of(call), "StatusCode.UNAUTHENTICATED")
