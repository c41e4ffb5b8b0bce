"""ONNX files, compared with ONNX Runtime."""

import json

import numpy as np
import onnx
import onnxruntime
from onnx import TensorProto, helper

from support.ecosystem import needs_model, slow

from . import gateway


def run_library(file, inputs):
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession(file, options)
    return dict(zip([output.name for output in session.get_outputs()], session.run(None, inputs)))


class Onnx(gateway.GatewayCase):
    def save(self, nodes, inputs, outputs):
        graph = helper.make_graph(nodes, "graph", inputs, outputs)
        onnx.save(
            helper.make_model(graph, ir_version=9, opset_imports=[helper.make_opsetid("", 18)]),
            self.work / "m.onnx",
        )
        return self.work / "m.onnx"

    @needs_model("microsoft/resnet-50")
    def test_resnet_with_external_data(self):
        import torch
        import transformers

        network = transformers.AutoModelForImageClassification.from_pretrained("microsoft/resnet-50").eval()
        file = self.work / "resnet.onnx"
        torch.onnx.export(network, (torch.zeros(2, 3, 224, 224),), file, dynamic_shapes=({0: "batch"},))
        self.assertIn("external data in resnet.onnx.data", self.deploy(file, "batching: {size: 4}"))
        images = {"pixel_values": np.random.default_rng(0).standard_normal((3, 3, 224, 224), np.float32)}
        self.assert_serves(images, run_library(file, images))
        self.assert_rejects({"pixel_values": images["pixel_values"][:, :1]}, "dimensions")
        (self.work / "resnet.onnx.data").unlink()
        self.assertIn("resnet.onnx needs resnet.onnx.data, which is missing", self.deploy(file, status=1))

    @needs_model("Xenova/all-MiniLM-L6-v2")
    def test_minilm_in_a_repository_with_several_files(self):
        import huggingface_hub

        files = ["config.json", "onnx/model.onnx", "onnx/model_quantized.onnx"]
        directory = huggingface_hub.snapshot_download(
            "Xenova/all-MiniLM-L6-v2", allow_patterns=files, local_dir=self.work / "hub"
        )
        self.assertIn(
            "several files could be the model (onnx/model.onnx, onnx/model_quantized.onnx)",
            self.deploy(directory, status=1),
        )
        ids = np.arange(1000, 1014).reshape(2, 7)
        tokens = {"token_type_ids": np.zeros_like(ids), "input_ids": ids, "attention_mask": np.ones_like(ids)}
        for file in files[1:]:
            self.deploy(directory, f"file: {file}")
            self.assert_serves(tokens, run_library(f"{directory}/{file}", tokens))
        self.assert_rejects({name: np.ones((1, 600), np.int64) for name in tokens}, "")
        self.assert_rejects({**tokens, "input_ids": ids * 100}, "out of data bounds")

    @slow
    def test_a_pipeline_with_text_columns_and_a_zipmap(self):
        import pandas
        import skl2onnx
        from sklearn import compose, linear_model, pipeline, preprocessing

        table = pandas.DataFrame(
            {"color": np.array(["red", "grün"] * 5, object), "size": np.arange(10, dtype=np.float32)}
        )
        encoder = compose.make_column_transformer(
            (preprocessing.OneHotEncoder(), ["color"]), remainder="passthrough"
        )
        model = pipeline.make_pipeline(encoder, linear_model.LogisticRegression()).fit(
            table, ["stop", "go"] * 5
        )
        types = skl2onnx.common.data_types
        declared = [("color", types.StringTensorType([None, 1])), ("size", types.FloatTensorType([None, 1]))]
        onnx.save(skl2onnx.convert_sklearn(model, initial_types=declared), self.work / "m.onnx")
        self.deploy(self.work / "m.onnx")
        inputs = {"color": np.array([["red"], ["grün"]], object), "size": np.float32([[1], [2]])}
        expected = run_library(self.work / "m.onnx", inputs)
        self.assertEqual(list(expected["output_label"]), ["stop", "go"])
        self.assert_serves(
            inputs,
            {**expected, "output_probability": [json.dumps(row) for row in expected["output_probability"]]},
        )

    def test_unknown_ranks_and_inputs_of_different_lengths(self):
        tensor = helper.make_tensor_value_info
        nodes = [
            helper.make_node("Reshape", ["x", "shape"], ["y"]),
            helper.make_node("IsNaN", ["y"], ["missing"]),
            helper.make_node("Size", ["x"], ["size"]),
        ]
        outputs = [
            tensor("y", TensorProto.FLOAT, None),
            tensor("missing", TensorProto.BOOL, None),
            tensor("size", TensorProto.INT64, []),
        ]
        file = self.save(
            nodes,
            [tensor("x", TensorProto.FLOAT, None), tensor("shape", TensorProto.INT64, ["rank"])],
            outputs,
        )
        self.deploy(file, "batching: {size: 8}")
        for shape in ([6], [3, 1, 2]):
            inputs = {"x": np.float32([[1, np.nan, 3], [np.inf, 5, -np.inf]]), "shape": np.array(shape)}
            self.assert_serves(inputs, run_library(file, inputs))
        self.assert_rejects({"x": np.float32([1, 2]), "shape": np.array([3])}, "shape")
        self.assert_rejects({"x": np.float32([1, 2])}, "shape")

    def test_bf16(self):
        tensor = helper.make_tensor_value_info
        nodes = [
            helper.make_node("Cast", ["x"], ["wide"], to=TensorProto.FLOAT),
            helper.make_node("Identity", ["x"], ["same"]),
        ]
        outputs = [tensor("wide", TensorProto.FLOAT, ["n"]), tensor("same", TensorProto.BFLOAT16, ["n"])]
        self.deploy(self.save(nodes, [tensor("x", TensorProto.BFLOAT16, ["n"])], outputs), "backend: python")
        for protocol in ("http", "grpc"):
            served = self.infer(protocol, {"x": np.float32([1.5, -2])})
            self.assertEqual(
                {name: array.tolist() for name, array in served.items()},
                {"wide": [1.5, -2], "same": [1.5, -2]},
            )

    def test_every_datatype_and_an_empty_tensor(self):
        dtypes = [
            "bool",
            "float16",
            "float32",
            "float64",
            "object",
            *(f"{sign}int{bits}" for sign in ("", "u") for bits in (8, 16, 32, 64)),
        ]
        kinds = {name: helper.np_dtype_to_tensor_dtype(np.dtype(name)) for name in dtypes}
        file = self.save(
            [helper.make_node("Identity", [name], [f"same_{name}"]) for name in dtypes],
            [helper.make_tensor_value_info(name, kinds[name], ["n"]) for name in dtypes],
            [helper.make_tensor_value_info(f"same_{name}", kinds[name], ["n"]) for name in dtypes],
        )
        self.deploy(file)
        inputs = {
            name: np.array([np.iinfo(name).min, np.iinfo(name).max] if "int" in name else [0, 0.1], name)
            for name in dtypes
        }
        inputs["object"] = np.array(["", "müde 😀"], object)
        self.assert_serves(inputs, run_library(file, inputs), protocols=("http", "grpc"))
        empty = {name: array[:0] for name, array in inputs.items()}
        self.assertEqual({array.shape for array in self.infer("grpc", empty).values()}, {(0,)})
