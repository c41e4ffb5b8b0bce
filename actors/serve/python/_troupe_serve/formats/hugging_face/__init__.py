"""Directories of transformers and sentence-transformers: classification, reranking and embeddings."""

from __future__ import annotations

import importlib.util
import pathlib
import sys

from ...environment import require
from ..library import LibraryModel, is_ignored
from .loading import PRETRAINING_HEADS, checking_weights, read_json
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
    shared, has_library = read_json(directory / "config_sentence_transformers.json"), importlib.util.find_spec("sentence_transformers")
    kind = shared.get("model_type", "SentenceTransformer")
    if kind == "CrossEncoder":
        is_plain = [module["path"] for module in modules] == [""] and is_plain_transformer(read_json(directory / "sentence_bert_config.json"))
        return PairScorer(directory) if has_library or not is_plain or shared.get("default_prompt_name") else load_architecture(directory)
    if kind != "SentenceTransformer":
        sys.exit(f"config_sentence_transformers.json has the model_type {kind}, which needs a model.py")
    return SentenceEncoder(directory) if has_library else Encoder(directory)


def load_architecture(directory: pathlib.Path) -> LibraryModel:
    check_own_code(directory)
    config = read_json(directory / "config.json")
    architecture = (config.get("architectures") or [""])[0]
    if not architecture and "vocab_size" in config and "model_type" in config:
        return Encoder(directory)  # Its weights show whether it has a head.
    if hasattr(require("transformers"), architecture):
        for task in ("ForSequenceClassification", "ForImageClassification"):
            if architecture.endswith(task):
                return Classifier(directory, "AutoModel" + task)
        if architecture.endswith("ForTokenClassification"):
            return TokenClassifier(directory)
        is_encoder = architecture.endswith(("Model", *PRETRAINING_HEADS)) and not architecture.endswith("LMHeadModel")
        if is_encoder and not config.get("is_encoder_decoder"):
            return Encoder(directory)
    sys.exit(
        f"the architecture {architecture or config.get('architecture', 'of config.json')} needs a model.py; only the"
        " classes of transformers for classification and embeddings are served directly"
    )


def load(directory: pathlib.Path) -> LibraryModel:
    with checking_weights():
        return load_modules(directory) if (directory / "modules.json").exists() else load_architecture(directory)
