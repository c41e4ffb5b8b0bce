"""Model formats: ONNX, TorchScript and Python code."""

import shutil
import subprocess
import sys
import unittest

from support import serving
from support.packages import require_packages
from support.processes import troupe

PACKAGES = require_packages("onnx", "onnxruntime")
import onnx  # noqa: E402
from onnx import TensorProto, helper  # noqa: E402

X = {"name": "x", "datatype": "FP32", "shape": [2, 2], "data": [1, 2, 3, 4]}
SAVES_TWICE = """
import sys, torch
class Twice(torch.nn.Module):
    def forward(self, x):
        return 2 * x, x.argmax(1)
torch.jit.script(Twice()).save(sys.argv[1])
"""


def interpreter() -> str:
    """Returns a Python interpreter that finds the ONNX packages."""
    file = serving.temporary_directory() / "python"
    file.write_text(f'#!/bin/sh\nPYTHONPATH={PACKAGES} exec {sys.executable} "$@"\n')
    file.chmod(0o755)
    return str(file)


class Formats(unittest.TestCase):
    def test_onnx(self) -> None:
        x = helper.make_tensor_value_info("x", TensorProto.FLOAT, ["rows", 2])
        y = helper.make_tensor_value_info("y", TensorProto.FLOAT, ["rows", 1])
        weights = helper.make_tensor("w", TensorProto.FLOAT, [2, 1], [1.0, 10.0])
        graph = helper.make_graph([helper.make_node("MatMul", ["x", "w"], ["y"])], "sum", [x], [y], [weights])
        model = helper.make_model(graph, opset_imports=[helper.make_opsetid("", 13)], ir_version=8)
        file = serving.temporary_directory() / "sum.onnx"
        onnx.save(model, str(file))
        file.with_name("train.py").write_text("raise SystemExit('this is not the model')")
        troupe("model", "push", "sum", str(file.parent))
        config = file.with_name("plan.yaml")
        for backend in [f"python: {interpreter()}"] + ["backend: onnx"] * bool(shutil.which("troupe-onnx")):
            config.write_text(f"model: sum\n{backend}\nbatching: {{size: 8, delay: 1ms}}\n")
            address = serving.deploy(str(config), "--port", "0")
            self.assertIn(
                '"inputs":[{"name":"x","datatype":"FP32","shape":[-1,2]}]', serving.fetch(address)[1]
            )
            self.assertIn(
                '"name":"y","datatype":"FP32","shape":[2,1],"data":[21,43]',
                serving.fetch(address + "/infer", {"inputs": [X]})[1],
            )

    def test_torchscript_by_libtorch_and_by_python(self) -> None:
        file = serving.temporary_directory() / "twice.pth"
        file.with_name("save.py").write_text(SAVES_TWICE)
        subprocess.run([sys.executable, file.with_name("save.py"), file], check=True)
        troupe("model", "push", "twice", str(file))
        for config, refusal in (
            ("twice", "do not match forward"),
            (serving.python_config("twice", "backend: python"), "takes the inputs x, got z"),
        ):
            address = serving.deploy(config, "--port", "0") + "/infer"
            response = serving.fetch(address, {"inputs": [X]})[1]
            self.assertIn('"name":"output","datatype":"FP32","shape":[2,2],"data":[2,4,6,8]', response)
            self.assertIn('"name":"output_1","datatype":"INT64","shape":[2],"data":[1,1]', response)
            status, why = serving.fetch(address, {"inputs": [X | {"name": "z"}]})
            self.assertEqual(status, 400)
            self.assertIn(refusal, why)
            self.assertEqual(serving.fetch(address, {"inputs": [X | {"shape": [4]}]})[0], 400)

    def test_fp32_inputs_are_converted_to_fp64(self) -> None:
        serving.push(
            "wide",
            {"model.py": 'INPUTS = {"x": ("FP64", [-1, 2])}\ndef predict(model, inputs): return inputs'},
        )
        response = serving.fetch(serving.deploy("wide", "--port", "0") + "/infer", {"inputs": [X]})[1]
        self.assertIn('"datatype":"FP64","shape":[2,2],"data":[1,2,3,4]', response)

    def test_model_py_takes_precedence_over_weight_files(self) -> None:
        serving.push("own", {"best.pt": "weights", "model.py": "def predict(model, inputs): return inputs"})
        self.assertEqual(
            serving.fetch(serving.deploy("own", "--port", "0") + "/infer", {"inputs": [X]})[0], 200
        )

    def test_a_missing_backend_is_reported(self) -> None:
        def refusal(config: str) -> str:
            return troupe("serve", "deploy", config, "--port", "0", status=None).stderr

        serving.push("net", {"net.onnx": "?"})
        self.assertIn("needs onnxruntime", refusal(serving.python_config("net")))
        self.assertIn("has the format onnx", refusal(serving.python_config("net", "backend: dense")))
        serving.push("net", {"net.pt": "PK"})
        self.assertIn("set a Python interpreter", refusal("net"))


if __name__ == "__main__":
    unittest.main()
