"""Directories of transformers and sentence-transformers."""

from __future__ import annotations

import importlib.util
import pathlib
import sys

from ...environment import require
from ..library import LibraryModel, is_ignored
from .loading import PRETRAINING_HEADS, checking_weights, deployment_settings, read_json
from .pipelines import Pipeline, find_task, kind_of, tasks_of
from .sentence_models import PairScorer, SentenceEncoder
from .tasks import Classifier, Encoder, TokenClassifier, is_plain_transformer

__all__ = ["load"]


def check_own_code(directory: pathlib.Path) -> None:
    """Without its code, transformers would run another class, if it knows one for the model's type."""
    for name in ("config.json", "tokenizer_config.json", "preprocessor_config.json"):
        if (classes := read_json(directory / name).get("auto_map")) and not is_ignored("auto_map"):
            sys.exit(f"{name} names the model's own code under auto_map ({classes}), which needs a model.py")


def load_modules(directory: pathlib.Path) -> LibraryModel:
    for module in (modules := read_json(directory / "modules.json")):
        check_own_code(directory / module["path"])
    shared, has_library = (
        read_json(directory / "config_sentence_transformers.json"),
        importlib.util.find_spec("sentence_transformers"),
    )
    kind = shared.get("model_type", "SentenceTransformer")
    if kind == "CrossEncoder":
        is_plain = [module["path"] for module in modules] == [""] and is_plain_transformer(
            read_json(directory / "sentence_bert_config.json")
        )
        return (
            PairScorer(directory)
            if has_library or not is_plain or shared.get("default_prompt_name")
            else load_architecture(directory)
        )
    if kind not in ("SentenceTransformer", "SparseEncoder"):
        sys.exit(f"config_sentence_transformers.json has the model_type {kind}, which needs a model.py")
    return SentenceEncoder(directory, kind) if has_library or kind == "SparseEncoder" else Encoder(directory)


def load_pipeline(directory: pathlib.Path, task: str) -> LibraryModel:
    if others := sorted(set(deployment_settings()) - {"task"}):
        sys.exit(
            f"{', '.join(others)} in the deployment file does not apply to the task {task}; pass parameters in each request"
        )
    return Pipeline(directory, task)


def load_architecture(directory: pathlib.Path) -> LibraryModel:
    check_own_code(directory)
    config = read_json(directory / "config.json")
    architecture = (config.get("architectures") or [""])[0]
    task = deployment_settings().get("task")
    if "pretrained_cfg" in config:  # timm has saved it, and transformers has a class for all of its models.
        require("timm")
        architecture = architecture or "TimmWrapperForImageClassification"
        task = task or (None if config.get("num_classes", 1) else "image-feature-extraction")
    if task and kind_of(task) not in tasks_of(architecture)[:1]:
        return load_pipeline(directory, task)
    if not architecture and "vocab_size" in config and "model_type" in config:
        return Encoder(directory)  # Its weights show whether it has a head.
    if hasattr(require("transformers"), architecture):
        for head in ("ForSequenceClassification", "ForImageClassification"):
            if architecture.endswith(head) and "audio-classification" not in tasks_of(architecture):
                return Classifier(directory, "AutoModel" + head)
        if architecture.endswith("ForTokenClassification"):
            return TokenClassifier(directory)
        # A model that predicts masked tokens gives embeddings, unless the deployment names its task.
        if (found := find_task(directory, architecture)) and (task or found != "fill-mask"):
            return load_pipeline(directory, task or found)
        is_encoder = architecture.endswith(("Model", *PRETRAINING_HEADS)) and not architecture.endswith(
            "LMHeadModel"
        )
        if is_encoder and not config.get("is_encoder_decoder"):
            return Encoder(directory)
    sys.exit(
        f"the architecture {architecture or config.get('architecture', 'of config.json')} needs a model.py, because"
        " transformers has no pipeline for it that can be served"
    )


def load(directory: pathlib.Path) -> LibraryModel:
    with checking_weights():
        has_modules = (directory / "modules.json").exists() and "task" not in deployment_settings()
        return load_modules(directory) if has_modules else load_architecture(directory)
