"""Checks that a model has loaded all of its weights, and no others."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

from ...environment import require
from ..library import is_ignored

# Heads that embedding models are often saved with. Only the encoder below them is loaded.
PRETRAINING_HEADS = ("ForMaskedLM", "ForPreTraining")
# Most classes do not use the pooler of their encoder, and older releases saved this constant.
OPTIONAL_WEIGHT = re.compile(r"(^|\.)(pooler\.|position_ids$)")


def read_json(file: pathlib.Path) -> Any:
    try:
        return json.loads(file.read_text(encoding="utf-8-sig")) if file.exists() else {}
    except ValueError as error:
        sys.exit(f"{file.name} is not valid JSON: {error}")


def deployment_settings() -> dict[str, Any]:
    """Returns the keys of the deployment file that apply to Hugging Face models."""
    return dict(json.loads(os.environ.get("TROUPE_MODEL_TEXT", "{}")))


def pretraining_modules(model: Any) -> set[str]:
    """Returns the names of the modules that the saved class has for predicting tokens, if only its encoder was loaded."""
    architecture = (getattr(model.config, "architectures", None) or [""])[0]
    saved_class = getattr(require("transformers"), architecture, None)
    predicts_tokens = architecture.endswith((*PRETRAINING_HEADS, "ForCausalLM", "LMHeadModel"))
    if saved_class is None or not predicts_tokens or model.base_model is not model:
        return set()
    with require("torch").device("meta"):
        return {name for name, _ in saved_class(model.config).named_children()} - {model.base_model_prefix}


def check_weights(model: Any, report: dict[str, Any]) -> None:
    """transformers fills missing weights with random numbers, and skips those that it does not know."""
    name = type(model).__name__
    is_encoder = model.base_model is model
    if missing := sorted(
        key for key in report["missing_keys"] if not (is_encoder and OPTIONAL_WEIGHT.search(key))
    ):
        sys.exit(f"the weights of {name} lack {len(missing)} tensors, such as {missing[0]}")
    unused = sorted(
        key for key in report["unexpected_keys"] if not OPTIONAL_WEIGHT.search(key) and not is_ignored(key)
    )
    heads = pretraining_modules(model) if unused else set()
    if name.endswith("ForMaskedLM"):  # BERT was also trained to predict the next sentence.
        unused = [key for key in unused if not key.startswith("cls.seq_relationship.")]
    if unused := [key for key in unused if key.partition(".")[0] not in heads]:
        sys.exit(
            f"{name} does not use the weights {', '.join(unused[:10])}; write a model.py that applies them, or list"
            " those that the model does not need under `ignore` in the deployment file"
        )


@contextlib.contextmanager
def checking_weights() -> Iterator[None]:
    """Checks each model that is loaded meanwhile, also inside sentence-transformers."""
    base = require("transformers").PreTrainedModel
    original = base.__dict__["from_pretrained"]

    def from_pretrained(cls: Any, *arguments: Any, **options: Any) -> Any:
        model, report = original.__func__(cls, *arguments, **{**options, "output_loading_info": True})
        check_weights(model, report)
        return (model, report) if options.get("output_loading_info") else model

    base.from_pretrained = classmethod(from_pretrained)
    try:
        yield
    finally:
        base.from_pretrained = original
