"""A cluster with a gateway, and the unmodified clients of Triton."""

import gc
import json
import os

import numpy as np
from tritonclient import grpc, http
from tritonclient.utils import InferenceServerException, np_to_triton_dtype

from support.ecosystem import TIMEOUT_SECONDS, EcosystemCase


def as_text(array):
    """The clients return BYTES as bytes from binary data, and as str from JSON."""
    texts = [item.decode() if isinstance(item, bytes) else str(item) for item in np.ravel(array)]
    return np.array(texts, object).reshape(np.shape(array))


class GatewayCase(EcosystemCase):
    def setUp(self):
        super().setUp()
        # The HTTP client must be destroyed on the thread that has created it.
        self.addCleanup(gc.collect)
        self.addCleanup(vars(self).pop, "http", None)
        # The libraries in this process must sum in the same order as the replicas.
        os.environ["OMP_NUM_THREADS"] = self.env["OMP_NUM_THREADS"]
        self.start_head("--port", "0", "--dashboard-port", "-1", "--heartbeat-timeout", "60s")
        self.start_node("--object-memory", "64MiB")

    def deploy(self, path, *settings, status=0):
        """Pushes the path as the model `m` and deploys it. Returns the output of both commands."""
        output = self.call("troupe", "model", "push", "m", path)
        (self.work / "m.yaml").write_text("\n".join(("model: m", *settings)))
        output += self.call(
            "troupe", "serve", "deploy", "m.yaml", "--port", "0", "--grpc-port", "0", status=status
        )
        if status == 0:
            served = json.loads(self.call("troupe", "serve", "status", "--json"))
            self.address = served["addresses"][0]
            self.http = http.InferenceServerClient(
                self.address.split("/")[2], network_timeout=TIMEOUT_SECONDS
            )
            self.grpc = grpc.InferenceServerClient(served["grpc_addresses"][0])
            self.addCleanup(self.http.close)
            self.addCleanup(self.grpc.close)
        return output

    def infer(self, protocol, inputs, **options):
        """Returns all outputs by name. The protocol is http, json or grpc."""
        module, tensors = grpc if protocol == "grpc" else http, []
        for name, array in inputs.items():
            tensors.append(module.InferInput(name, list(array.shape), np_to_triton_dtype(array.dtype)))
            tensors[-1].set_data_from_numpy(array, **({"binary_data": False} if protocol == "json" else {}))
        if protocol == "grpc":
            result = self.grpc.infer("m", tensors, **options)
            return {output.name: result.as_numpy(output.name) for output in result.get_response().outputs}
        result = self.http.infer("m", tensors, **options)
        return {
            output["name"]: result.as_numpy(output["name"]) for output in result.get_response()["outputs"]
        }

    def assert_serves(self, inputs, expected, *, tolerance=0, protocols=("http", "json", "grpc"), **options):
        """Compares the names, dtypes, shapes and values of all outputs."""
        for protocol in protocols:
            outputs = self.infer(protocol, inputs, **options)
            self.assertEqual(list(outputs), list(expected), protocol)
            for name, value in expected.items():
                wanted, message = np.asarray(value), f"{name} over {protocol}"
                self.assertEqual(outputs[name].shape, wanted.shape, message)
                if wanted.dtype.kind in "OSU":
                    np.testing.assert_array_equal(as_text(outputs[name]), as_text(wanted), message)
                else:
                    self.assertEqual(outputs[name].dtype, wanted.dtype, message)
                    np.testing.assert_allclose(outputs[name], wanted, rtol=0, atol=tolerance, err_msg=message)

    def assert_rejects(self, inputs, expected):
        for protocol, status in (("http", "400"), ("grpc", "StatusCode.INVALID_ARGUMENT")):
            with self.assertRaises(InferenceServerException) as caught:
                self.infer(protocol, inputs)
            self.assertEqual(caught.exception.status(), status, caught.exception.message())
            self.assertIn(expected, caught.exception.message())
