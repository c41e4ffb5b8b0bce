"""Model repositories with the layouts of Triton's tutorials, and the unmodified clients."""

import io
import json
import queue
import subprocess
import textwrap
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import onnx
from onnx import helper, numpy_helper
from tritonclient import grpc, http
from tritonclient.utils import InferenceServerException, np_to_triton_dtype

from support.ecosystem import TIMEOUT_SECONDS, slow

from . import gateway

HEADER = "import json\nimport numpy as np\nimport triton_python_backend_utils as pb_utils\n"


def port(kind, name, data_type, dims, more=""):
    return f'{kind} [\n  {{\n    name: "{name}"\n    data_type: TYPE_{data_type}\n    dims: {dims}\n    {more}\n  }}\n]\n'


def step(model, inputs, outputs):
    maps = [
        f'{kind}_map {{ key: "{key}" value: "{value}" }}'
        for kind, pairs in (("input", inputs), ("output", outputs))
        for key, value in pairs.items()
    ]
    return f'{{ model_name: "{model}" model_version: -1 {" ".join(maps)} }}'


class Repositories(gateway.GatewayCase):
    def write(self, path, text):
        file = self.work / "repository" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def write_python(self, path, body):
        self.write(
            path, HEADER + "class TritonPythonModel:\n" + textwrap.indent(textwrap.dedent(body), "    ")
        )

    def write_onnx(self, path, factor, shape):
        x, y = (
            [helper.make_tensor_value_info(name, onnx.TensorProto.FLOAT, shape)]
            for name in ("data_0", "fc6_1")
        )
        graph = helper.make_graph(
            [helper.make_node("Mul", ["data_0", "w"], ["fc6_1"])],
            "graph",
            x,
            y,
            [numpy_helper.from_array(np.float32(factor), "w")],
        )
        onnx.save(
            helper.make_model(graph, ir_version=8, opset_imports=[helper.make_opsetid("", 14)]),
            self.write(path, ""),
        )

    def ask(self, module, model, inputs, output, classes=0, **options):
        tensors = [
            module.InferInput(name, list(array.shape), np_to_triton_dtype(array.dtype)).set_data_from_numpy(
                array
            )
            for name, array in inputs.items()
        ]
        client = self.grpc if module is grpc else self.http
        return client.infer(
            model, tensors, outputs=[module.InferRequestedOutput(output, class_count=classes)], **options
        ).as_numpy(output)

    def assert_answers(self, model, inputs, output, expected, **options):
        for module in (http, grpc):
            np.testing.assert_equal(self.ask(module, model, inputs, output, **options).tolist(), expected)

    def test_onnx_with_versions_labels_and_reshape(self):
        ports = port("input", "data_0", "FP32", [3], "format: FORMAT_NCHW reshape { shape: [ 1, 3, 1 ] }")
        ports += port(
            "output", "fc6_1", "FP32", [3], 'reshape { shape: [ 1, 3, 1 ] } label_filename: "labels.txt"'
        )
        policy = "version_policy: { latest: { num_versions: 2 } }"
        self.write(
            "densenet/config.pbtxt",
            f'\ufeff# A comment\r\nname: "densenet"\r\nplatform: "onnxruntime_onnx"\nmax_batch_size : 0\n{ports}{policy}',
        )
        self.write("densenet/labels.txt", "cat\r\ndog\r\nfox\r\n")
        for version in (1, 2, 10):
            self.write_onnx(f"densenet/{version}/model.onnx", version, [1, 3, 1])
        self.write_onnx("completed/1/model.onnx", -1, ["batch", 3])
        self.assertIn(
            "answer under their own names: completed, densenet", self.deploy(self.work / "repository")
        )
        image = {"data_0": np.float32([1, 3, 2])}
        self.assert_answers("densenet", image, "fc6_1", [10, 30, 20])
        self.assert_answers("densenet", image, "fc6_1", [2, 6, 4], model_version="2")
        self.assert_answers("densenet", image, "fc6_1", [b"30.000000:1:dog", b"20.000000:2:fox"], classes=2)
        self.assert_answers("completed", {"data_0": np.ones((2, 3), "float32")}, "fc6_1", [[-1] * 3] * 2)
        for client, options in ((self.http, {}), (self.grpc, {"as_json": True})):
            self.assertEqual(client.get_model_metadata("densenet", **options)["versions"], ["2", "10"])
            self.assertEqual([client.is_model_ready("densenet", version) for version in "12"], [False, True])
            config = client.get_model_config("densenet", **options)
            self.assertEqual(config.get("config", config)["input"][0]["format"], "FORMAT_NCHW")
        self.assertEqual(
            [(one["name"], one["version"]) for one in self.http.get_model_repository_index()],
            [("completed", "1"), ("densenet", "2"), ("densenet", "10")],
        )
        with self.assertRaisesRegex(InferenceServerException, r"must have the shape \[3\], got \[2\]"):
            self.ask(http, "densenet", {"data_0": np.float32([1, 2])}, "fc6_1")

    @slow
    def test_torchscript_with_positional_names(self):
        """Debian's PyTorch can still write and read TorchScript."""
        ports = (
            port("input", "b__1", "FP32", [2])
            + port("input", "a__0", "FP32", [2])
            + port("output", "best__1", "INT64", [1], "reshape { shape: [ ] }")
        )
        self.write(
            "resnet/config.pbtxt",
            f'platform: "pytorch_libtorch"\nmax_batch_size: 4\n{ports}{port("output", "output__0", "FP32", [2])}',
        )
        script = "import sys, torch\nclass Net(torch.nn.Module):\n  def forward(self, x, y): return x - y, x.argmax(1)\n"
        script += "torch.jit.trace(Net(), (torch.ones(1, 2), torch.ones(1, 2))).save(sys.argv[1])"
        subprocess.run(["/usr/bin/python3", "-c", script, self.write("resnet/1/model.pt", "")], check=True)
        self.deploy(self.work / "repository" / "resnet", "python: /usr/bin/python3")
        inputs = {"a__0": np.float32([[1, 5], [7, 2]]), "b__1": np.ones((2, 2), "float32")}
        self.assert_answers("m", inputs, "output__0", [[0, 4], [6, 1]])
        self.assert_answers("m", inputs, "best__1", [[1], [0]])
        with self.assertRaisesRegex(InferenceServerException, "batch-size must be <= 4"):
            self.ask(grpc, "m", dict.fromkeys(inputs, np.ones((5, 2), "float32")), "output__0")

    def test_python_models_keep_their_own_variables_and_directory(self):
        for name in "ab":
            self.write(f"{name}/name.txt", name)
            ports = port("input", "x", "FP32", [1]) + port("output", "y", "STRING", [3])
            self.write(
                f"{name}/config.pbtxt",
                ports + f'parameters {{ key: "k" value {{ string_value: "{name}" }} }}',
            )
            self.write_python(
                f"{name}/1/model.py",
                """
                def initialize(self, args):
                    import os
                    os.environ.setdefault("NAME_OF_MODEL", args["model_name"])
                    os.chdir(args["model_repository"])
                    self.kind = json.loads(args["model_config"])["instance_group"][0]["kind"]

                def execute(self, requests):
                    import os
                    values = np.array([os.environ["NAME_OF_MODEL"], open("name.txt").read(), self.kind], object)
                    return [pb_utils.InferenceResponse([pb_utils.Tensor("y", values)]) for _ in requests]
                """,
            )
        self.deploy(self.work / "repository")
        for name in "aba":
            self.assert_answers(
                name, {"x": np.zeros(1, np.float32)}, "y", [name.encode(), name.encode(), b"KIND_CPU"]
            )
            self.assertEqual(self.grpc.get_model_config(name).config.parameters["k"].string_value, name)

    def test_python_backend_with_dynamic_batching(self):
        settings = 'parameters: { key: "suffix", value: {string_value: "!"} }\ninstance_group [{ count: 2, kind: KIND_CPU }]\n'
        batching = "dynamic_batching { preferred_batch_size: [ 4 ] max_queue_delay_microseconds: 100000 }"
        self.write("words/config.pbtxt", f'backend: "python"\nmax_batch_size: 8\n{settings}{batching}')
        self.write_python(
            "words/1/model.py",
            """
            @staticmethod
            def auto_complete_config(config):
                config.add_input({"name": "text_input", "data_type": "TYPE_STRING", "dims": [1]})
                config.add_output({"name": "text_output", "data_type": "TYPE_STRING", "dims": [-1]})
                return config

            def initialize(self, args):
                config = json.loads(args["model_config"])
                self.suffix = config["parameters"]["suffix"]["string_value"]
                self.dtype = pb_utils.triton_string_to_numpy(pb_utils.get_output_config_by_name(config, "text_output")["data_type"])

            def execute(self, requests):
                pb_utils.Logger.log_info(f"{len(requests)} requests")
                texts = [pb_utils.get_input_tensor_by_name(request, "text_input").as_numpy()[0][0].decode() for request in requests]
                return [
                    pb_utils.InferenceResponse([pb_utils.Tensor("text_output", np.array([(text + self.suffix).split()], self.dtype))])
                    if text else pb_utils.InferenceResponse(error=pb_utils.TritonError("it is empty", pb_utils.TritonError.INVALID_ARG))
                    for text in texts
                ]
            """,
        )
        self.assertIn(
            "not applied: dynamic_batching.preferred_batch_size", self.deploy(self.work / "repository")
        )
        self.assertEqual(json.loads(self.call("troupe", "serve", "status", "--json"))["replicas"], 2)
        self.assert_answers(
            "words", {"text_input": np.array([["a b"]], object)}, "text_output", [[b"a", b"b!"]]
        )

        with urllib.request.urlopen(self.address + "/generate", b'{"text_input": "a"}', 60) as response:
            self.assertEqual(json.load(response)["text_output"], "a!")

        def count_words(count):
            try:
                return (
                    self.ask(
                        grpc, "words", {"text_input": np.array([["w " * count]], object)}, "text_output"
                    ).shape[1]
                    - 1
                )
            except InferenceServerException as error:
                return error.message()

        with ThreadPoolExecutor(8) as clients:
            self.assertEqual(
                list(clients.map(count_words, range(24))), ["ValueError: it is empty", *range(1, 24)]
            )
        counts = self.http.get_inference_statistics("words")["model_stats"][0]
        self.assertTrue(any(batch["batch_size"] > 1 for batch in counts["batch_stats"]), counts)

    def write_ensemble(self, scale, factor):
        for name, size, body, source, result in (
            (
                "preprocessing",
                8,
                "np.float32([np.load(io.BytesIO(row.tobytes())) / utils.VALUE for row in x])",
                ("UINT8", [-1]),
                ("FP32", [3]),
            ),
            (
                "postprocessing",
                0,
                "np.array([f'{utils.VALUE}{x.sum():g}'], object)",
                ("FP32", [3]),
                ("STRING", [1]),
            ),
        ):
            self.write(
                f"{name}/config.pbtxt",
                f'backend: "python"\nmax_batch_size: {size}\n'
                + port("input", "in", *source)
                + port("output", "out", *result),
            )
            self.write(f"{name}/1/utils.py", f"VALUE = {scale if name == 'preprocessing' else 'sum '!r}")
            self.write_python(
                f"{name}/1/model.py",
                f"""
                def execute(self, requests):
                    import io, utils
                    inputs = [pb_utils.get_input_tensor_by_name(request, "in").as_numpy() for request in requests]
                    return [pb_utils.InferenceResponse([pb_utils.Tensor("out", (lambda x: {body})(x))]) for x in inputs]
                """,
            )
        ports = port("input", "data_0", "FP32", [3]) + port(
            "output", "fc6_1", "FP32", [3], 'label_filename: "labels.txt"'
        )
        self.write(
            "network/config.pbtxt",
            f'backend: "onnxruntime"\nmax_batch_size: 8\n{ports}dynamic_batching {{ }}',
        )
        self.write("network/labels.txt", "a\nb\nc")
        self.write_onnx("network/1/model.onnx", factor, ["batch", 3])
        steps = [
            step("postprocessing", {"in": "logits"}, {"out": "text"}),
            step("preprocessing", {"in": "image"}, {"out": "pixels"}),
        ]
        steps.append(step("network", {"data_0": "pixels"}, {"fc6_1": "logits"}))
        ports = (
            port("input", "image", "UINT8", [-1])
            + port("output", "text", "STRING", [1])
            + port("output", "logits", "FP32", [3])
        )
        self.write(
            "ensemble_model/config.pbtxt",
            f'platform: "ensemble"\nmax_batch_size: 8\n{ports}ensemble_scheduling {{ step [ {", ".join(steps)} ] }}',
        )
        (self.work / "repository" / "ensemble_model" / "1").mkdir(exist_ok=True)

    def test_an_ensemble_is_updated_and_rolled_back_as_one(self):
        file = io.BytesIO()
        np.save(file, [2, 8, 4])
        image = {"image": np.frombuffer(file.getvalue(), "uint8")[None]}
        self.write_ensemble(2, 3)
        self.deploy(self.work / "repository")
        for name in ("ensemble_model", "m", "m/ensemble_model"):
            self.assert_answers(name, image, "text", [[b"sum 21"]])
        self.assert_answers("ensemble_model", image, "logits", [[b"12.000000:1:b"]], classes=1)
        self.write_ensemble(1, 5)
        self.deploy(self.work / "repository")
        self.assert_answers("ensemble_model", image, "text", [[b"sum 70"]])
        self.write_ensemble("text", 7)
        self.assertIn("fails on a recent request", self.deploy(self.work / "repository", status=1))
        self.assert_answers("network", {"data_0": np.ones((1, 3), "float32")}, "fc6_1", [[5] * 3])
        self.call("troupe", "serve", "rollback", "m")
        self.assert_answers("ensemble_model", image, "text", [[b"sum 21"]])
        self.assertIn(
            "push the whole repository", self.deploy(self.work / "repository" / "ensemble_model", status=1)
        )

    def test_a_pipeline_that_calls_other_models(self):
        self.write_onnx("text_encoder/1/model.onnx", 2, ["batch", 3])
        ports = (
            port("input", "prompt", "FP32", [3])
            + port("input", "steps", "INT32", [1], "optional: true")
            + port("output", "image", "FP32", [3])
        )
        self.write("pipeline/config.pbtxt", f'backend: "python"\nmax_batch_size: 8\n{ports}')
        self.write_python(
            "pipeline/1/model.py",
            """
            async def execute(self, requests):
                return [await self.respond(request) for request in requests]

            async def respond(self, request):
                value, steps = (pb_utils.get_input_tensor_by_name(request, name) for name in ("prompt", "steps"))
                for _ in range(1 if steps is None else steps.as_numpy().item()):
                    inputs = [pb_utils.Tensor("data_0", value.as_numpy())]
                    response = await pb_utils.InferenceRequest(model_name="text_encoder", requested_output_names=["fc6_1"], inputs=inputs).async_exec()
                    if response.has_error():
                        raise pb_utils.TritonModelException(response.error().message())
                    value = pb_utils.get_output_tensor_by_name(response, "fc6_1")
                offset = json.loads(request.parameters()).get("offset", 0)
                return pb_utils.InferenceResponse(output_tensors=[pb_utils.Tensor("image", value.as_numpy() + offset)])
            """,
        )
        self.deploy(self.work / "repository")
        prompt = {"prompt": np.float32([[1, 2, 3]])}
        self.assert_answers("pipeline", prompt, "image", [[2, 4, 6]])
        self.assert_answers(
            "pipeline", {**prompt, "steps": np.int32([[3]])}, "image", [[9, 17, 25]], parameters={"offset": 1}
        )
        self.write("pipeline/config.pbtxt", f'backend: "python"\n{ports}sequence_batching {{ }}')
        self.assertIn(
            "sequence_batching is not supported, but the previous version serves it",
            self.deploy(self.work / "repository", status=1),
        )

    def test_an_unsupported_model_does_not_stop_the_others(self):
        self.write_onnx("network/1/model.onnx", 2, ["batch", 3])
        self.write("forest/config.pbtxt", 'backend: "fil"')
        self.write("forest/1/xgboost.json", "{}")
        self.write(
            "both/config.pbtxt",
            f'platform: "ensemble" ensemble_scheduling {{ step [ {step("forest", {}, {})} ] }}',
        )
        self.assertIn(
            "the model both is not served: its step forest is not served",
            self.deploy(self.work / "repository"),
        )
        self.assert_answers("network", {"data_0": np.ones((1, 3), "float32")}, "fc6_1", [[2] * 3])
        with self.assertRaisesRegex(InferenceServerException, 'the backend must be .* got "fil"'):
            self.ask(grpc, "forest", {"data_0": np.ones((1, 3), "float32")}, "fc6_1")
        self.assertEqual(
            {one["name"]: one["state"] for one in self.http.get_model_repository_index()},
            {"network": "READY", "forest": "UNAVAILABLE", "both": "UNAVAILABLE"},
        )

    def test_a_decoupled_model_streams_over_grpc_and_through_an_ensemble(self):
        """The first request ends only after the second one has begun, so the requests of one stream overlap."""
        ports = port("input", "in", "FP32", [1]) + port("output", "out", "FP32", [1, 3])
        self.write(
            "repeat/config.pbtxt", f'backend: "python"\n{ports}model_transaction_policy {{ decoupled: true }}'
        )
        self.write_python(
            "repeat/1/model.py",
            """
            def initialize(self, args):
                import threading
                self.both = threading.Barrier(2)

            def execute(self, requests):
                import threading
                for request in requests:
                    threading.Thread(target=self.respond, args=(request.get_response_sender(), request.inputs()[0].as_numpy().item())).start()

            def respond(self, sender, count):
                self.both.wait()
                for index in range(int(count)):
                    sender.send(pb_utils.InferenceResponse([pb_utils.Tensor("out", np.full((1, 3), index, "float32"))]))
                sender.send(flags=pb_utils.TRITONSERVER_RESPONSE_COMPLETE_FINAL)
            """,
        )
        self.write_onnx("network/1/model.onnx", 2, ["batch", 3])
        steps = (
            step("repeat", {"in": "in"}, {"out": "row"}),
            step("network", {"data_0": "row"}, {"fc6_1": "out"}),
        )
        self.write(
            "doubled/config.pbtxt",
            f'platform: "ensemble"\n{ports}ensemble_scheduling {{ step [ {", ".join(steps)} ] }}',
        )
        self.deploy(self.work / "repository")
        results, seen = queue.Queue(), {"repeat": [], "doubled": []}
        self.grpc.start_stream(lambda result, error: results.put(error or result))
        for model, count in (("repeat", 3000), ("doubled", 3)):
            self.grpc.async_stream_infer(
                model,
                [grpc.InferInput("in", [1], "FP32").set_data_from_numpy(np.float32([count]))],
                request_id=model,
                enable_empty_final_response=True,
            )
        while any(values[-1:] != ["end"] for values in seen.values()):
            response = (result := results.get(timeout=TIMEOUT_SECONDS)).get_response()
            seen[response.id].append(
                "end"
                if response.parameters["triton_final_response"].bool_param
                else result.as_numpy("out")[0, 0]
            )
        self.grpc.stop_stream()
        self.assertEqual(seen, {"repeat": [*range(3000), "end"], "doubled": [0, 2, 4, "end"]})
        with self.assertRaisesRegex(InferenceServerException, "this model is decoupled"):
            self.ask(http, "repeat", {"in": np.float32([1])}, "out")
