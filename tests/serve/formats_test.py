"""Models as other programs save them."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import support

place = support.need("onnx", "onnxruntime")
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
    """A Python that has those packages too."""
    file = Path(tempfile.mkdtemp(dir=os.environ["TROUPE_BLOBS"])) / "python"
    file.write_text(f'#!/bin/sh\nPYTHONPATH={place} exec {sys.executable} "$@"\n')
    file.chmod(0o755)
    return str(file)


class Formats(unittest.TestCase):
    def test_onnx(self) -> None:
        x = helper.make_tensor_value_info("x", TensorProto.FLOAT, ["rows", 2])
        y = helper.make_tensor_value_info("y", TensorProto.FLOAT, ["rows", 1])
        weights = helper.make_tensor("w", TensorProto.FLOAT, [2, 1], [1.0, 10.0])
        graph = helper.make_graph([helper.make_node("MatMul", ["x", "w"], ["y"])], "sum", [x], [y], [weights])
        model = helper.make_model(graph, opset_imports=[helper.make_opsetid("", 13)], ir_version=8)
        file = Path(tempfile.mkdtemp(dir=os.environ["TROUPE_BLOBS"])) / "sum.onnx"
        onnx.save(model, str(file))
        file.with_name("train.py").write_text("raise SystemExit('this is not the model')")
        support.run("model", "push", "sum", str(file.parent))
        plan = file.with_name("plan.yaml")
        for backend in [f"python: {interpreter()}"] + ["backend: onnx"] * bool(shutil.which("troupe-onnx")):
            plan.write_text(f"model: sum\n{backend}\nbatching: {{size: 8, delay: 1ms}}\n")
            address = support.deploy(str(plan), "--port", "0")
            self.assertIn('"inputs":[{"name":"x","datatype":"FP32","shape":[-1,2]}]', support.ask(address)[1])
            self.assertIn('"name":"y","datatype":"FP32","shape":[2,1],"data":[21,43]', support.ask(address + "/infer", {"inputs": [X]})[1])

    def test_torchscript_by_libtorch_and_by_python(self) -> None:
        file = Path(tempfile.mkdtemp(dir=os.environ["TROUPE_BLOBS"])) / "twice.pth"
        file.with_name("save.py").write_text(SAVES_TWICE)
        subprocess.run([sys.executable, file.with_name("save.py"), file], check=True)
        support.run("model", "push", "twice", str(file))
        for plan, refusal in (("twice", "do not match forward"), (support.python_plan("twice", "backend: python"), "takes the inputs x, got z")):
            address = support.deploy(plan, "--port", "0") + "/infer"
            answer = support.ask(address, {"inputs": [X]})[1]
            self.assertIn('"name":"output","datatype":"FP32","shape":[2,2],"data":[2,4,6,8]', answer)
            self.assertIn('"name":"output_1","datatype":"INT64","shape":[2],"data":[1,1]', answer)
            status, why = support.ask(address, {"inputs": [X | {"name": "z"}]})
            self.assertEqual(status, 400)
            self.assertIn(refusal, why)
            self.assertEqual(support.ask(address, {"inputs": [X | {"shape": [4]}]})[0], 400)

    def test_floats_are_taken_for_doubles(self) -> None:
        support.push("wide", {"model.py": 'INPUTS = {"x": ("FP64", [-1, 2])}\ndef predict(model, inputs): return inputs'})
        answer = support.ask(support.deploy("wide", "--port", "0") + "/infer", {"inputs": [X]})[1]
        self.assertIn('"datatype":"FP64","shape":[2,2],"data":[1,2,3,4]', answer)

    def test_code_goes_before_the_weights_beside_it(self) -> None:
        support.push("own", {"best.pt": "weights", "model.py": "def predict(model, inputs): return inputs"})
        self.assertEqual(support.ask(support.deploy("own", "--port", "0") + "/infer", {"inputs": [X]})[0], 200)

    def test_what_is_missing_is_said(self) -> None:
        def refusal(plan: str) -> str:
            return support.run("serve", "deploy", plan, "--port", "0", check=False).stderr

        support.push("net", {"net.onnx": "?"})
        self.assertIn("needs onnxruntime", refusal(support.python_plan("net")))
        self.assertIn("has the format onnx", refusal(support.python_plan("net", "backend: dense")))
        support.push("net", {"net.pt": "PK"})
        self.assertIn("set a Python interpreter", refusal("net"))


if __name__ == "__main__":
    unittest.main()
