"""Loads the file of a model. The result has the attributes of a model.py: INPUTS, OUTPUTS, predict and so on."""

from __future__ import annotations

import importlib.util
import pathlib
import sys
from typing import Any

from . import hugging_face, mlflow, onnx, pytorch, tabular, triton
from .library import LibraryModel, Request

__all__ = ["LibraryModel", "Request", "load"]


def load_module(file: pathlib.Path) -> Any:
    sys.path[:0] = dict.fromkeys([str(file.parent), str(pathlib.Path.cwd())])
    name = (
        file.stem if file.with_name("model.py").exists() else "model"
    )  # Another script may import model.py.
    spec = importlib.util.spec_from_file_location(name, file)
    assert spec is not None and spec.loader is not None
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def load(model_format: str, file: pathlib.Path) -> Any:
    if model_format == "python":
        return load_module(file) if file.suffix == ".py" else tabular.load_pickle(file)
    loaders = {
        "huggingface": hugging_face.load,
        "mlflow": mlflow.MlflowModel,
        "onnx": onnx.OnnxModel,
        "pt2": pytorch.ExportedModel,
        "torchscript": pytorch.ScriptedModel,
        "triton": triton.TensorMember,
        "xgboost": tabular.load_xgboost,
    }
    return loaders[model_format](file)
