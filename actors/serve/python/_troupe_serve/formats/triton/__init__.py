"""One version of one model of a Triton repository. The gateway has read the config.pbtxt files (registry/triton.h)."""

from __future__ import annotations

import json
import os
import pathlib
import sys
from typing import Any

from ...errors import Refusal
from ..library import BatchModel, Request, succeeded
from .backends import Onnx, TorchScript
from .models import Call, Model, Response

__all__ = ["TensorMember", "member_plan"]


def member_plan() -> tuple[dict[str, Any], pathlib.Path, int, str]:
    """Returns the configuration, the directory and the version of this process's model, and the repository's warning."""
    top = pathlib.Path.cwd()
    plan = json.loads((top / ".troupe" / "triton.json").read_text(encoding="utf-8"))
    entry = next(
        entry for entry in plan["models"] if entry["config"]["name"] == os.environ["TROUPE_MODEL_MEMBER"]
    )
    skipped = ", ".join(plan["skipped"])
    warning = (
        f"these fields of config.pbtxt do not change results and are not applied: {skipped}"
        if skipped
        else ""
    )
    return entry["config"], top / entry["directory"], int(os.environ["TROUPE_MODEL_VERSION"]), warning


class TensorMember(BatchModel):
    """An ONNX or TorchScript model. The gateway forms and verifies its batches."""

    def __init__(self, _: pathlib.Path) -> None:
        config, directory, version, self.warning = member_plan()
        self.model: Model = (Onnx if config["backend"] == "onnxruntime" else TorchScript)(
            config, directory, version
        )
        if self.model.is_decoupled():
            sys.exit(
                f"the Triton model {self.model.name} cannot be served: only a Python model can be decoupled"
            )
        try:
            self.model.load()
        except Refusal as refusal:
            sys.exit(str(refusal))

    def describe(self) -> dict[str, Any]:
        return {"model": self.model.describe(), "warning": self.warning}

    def generate(self, _: Any, request: dict[str, Any]) -> dict[str, Any]:
        return self.model.to_chunk(succeeded(self.model.infer([self.model.call_of_generation(request)])[0]))

    def predict_batch(self, requests: list[Request]) -> list[Response]:
        return self.model.infer([Call.of(*request) for request in requests])
