"""The models that transformers runs."""

from __future__ import annotations

import json
import pathlib
import sys
from collections.abc import Callable
from typing import Any

import numpy as np

from ...environment import require
from ...tensors import Array
from ..library import check_names, input_errors
from ..pytorch import name_outputs, to_tensor
from .loading import read_json
from .pipelines import Pipeline, find_task, read_image
from .rows import EmbeddingModel, Options, Row, RowModel, classifier_ports, classify

POOLING_KEYS = {
    "pooling_mode_cls_token": "cls", "pooling_mode_max_tokens": "max",
    "pooling_mode_mean_tokens": "mean", "pooling_mode_lasttoken": "lasttoken",
}  # fmt: skip
POOLINGS: dict[str, Callable[[Any], Any]] = {
    "cls": lambda states: states[0], "lasttoken": lambda states: states[-1],
    "max": lambda states: states.amax(0), "mean": lambda states: states.mean(0),
}  # fmt: skip
TOKENS_PER_IMAGE = 64  # For the size of a group.


def is_plain_transformer(settings: dict[str, Any]) -> bool:
    """Returns whether a sentence_bert_config.json asks for nothing but text, and its maximum length."""
    usual = {
        "transformer_task": ("feature-extraction", "sequence-classification"),
        "module_output_name": ("token_embeddings", "scores"),
    }
    others = {
        key: value for key, value in settings.items() if key not in ("max_seq_length", "modality_config")
    }
    return set(settings.get("modality_config", {})) <= {"text"} and all(
        not value or value in usual.get(key, ()) for key, value in others.items()
    )


class Transformer(RowModel):
    def load_transformer(self, directory: pathlib.Path, auto_class: str) -> None:
        self.transformers, self.directory = require("transformers"), directory
        self.model = getattr(self.transformers, auto_class).from_pretrained(
            directory, trust_remote_code=False
        )
        self.model.to(self.device).eval()
        self.config = self.model.config
        self.takes_text = self.model.main_input_name == "input_ids"
        if self.takes_text:
            self.tokenizer = self.transformers.AutoTokenizer.from_pretrained(
                directory, trust_remote_code=False
            )
            self.max_length = min(
                self.tokenizer.model_max_length, getattr(self.config, "max_position_embeddings", sys.maxsize)
            )
            self.INPUTS = {"text": ("BYTES", [-1])}
        elif self.model.main_input_name == "pixel_values":
            size = getattr(self.config, "image_size", None)
            sides = [size, size] if isinstance(size, int) else [-1, -1]
            self.INPUTS = {"pixel_values": ("FP32", [-1, getattr(self.config, "num_channels", 3), *sides])}
        else:
            sys.exit(
                f"{type(self.model).__name__} takes {self.model.main_input_name}, which needs a model.py"
            )
        self.image_processor: Any = None
        self.pipeline: Pipeline | None = None

    def handle(self, _: Any, request: dict[str, Any]) -> Any:
        """A model with a head also answers as its pipeline does."""
        task = (
            find_task(self.directory, type(self.model).__name__)
            if request["path"] == "/" and not self.pipeline
            else None
        )
        if task:
            self.pipeline = Pipeline(self.directory, self.settings.get("task", task), self.model)
        return (
            self.pipeline.handle(_, request)
            if self.pipeline and request["path"] == "/"
            else super().handle(_, request)
        )

    def test_padding(self, dtype: Any) -> None:
        if self.takes_text:
            super().test_padding(dtype)

    def tokenize(self, texts: list[list[str]], options: Options) -> list[Row]:
        limit = (
            {"truncation": True, "max_length": options["max_length"]}
            if options["truncation"] and options["max_length"] < sys.maxsize
            else {}
        )
        tokens = self.tokenizer(*texts, **limit)
        rows = [dict(zip(tokens, values)) for values in zip(*tokens.values())]
        return [Row(self.check_length(len(row["input_ids"]), options), row) for row in rows]

    def read_images(self, inputs: dict[str, Array]) -> list[Any]:
        check_names(inputs, ["image"])
        try:
            self.image_processor = (
                self.image_processor or self.transformers.AutoImageProcessor.from_pretrained(self.directory)
            )
        except OSError as error:
            raise ValueError(
                f"cannot read the input image without the model's image processor: {error}"
            ) from error
        images = [read_image(data) for data in inputs["image"].ravel()]
        return [self.image_processor(image, return_tensors="pt")["pixel_values"][0] for image in images]

    def read_rows(self, inputs: dict[str, Array], options: Options) -> list[Row] | None:
        if self.takes_text:
            return None if "input_ids" in inputs else self.tokenize(self.read_pairs(inputs, options), options)
        pixels = self.read_images(inputs) if "image" in inputs else self.read_tensors(inputs)["pixel_values"]
        if len(pixels) == 0 or pixels[0].ndim < 3:
            raise ValueError("the request must have at least one image, with channels, a height and a width")
        return [
            Row(TOKENS_PER_IMAGE, image.to(self.device, self.model.dtype), tuple(image.shape))
            for image in pixels
        ]

    def read_tensors(self, inputs: dict[str, Array]) -> dict[str, Any]:
        optional = ("attention_mask", "token_type_ids", "position_ids") if self.takes_text else ()
        check_names(inputs, [self.model.main_input_name], optional)
        return {
            name: to_tensor(self.torch, name, np.atleast_1d(array), self.device)
            for name, array in inputs.items()
        }

    def stack(self, rows: list[Row]) -> dict[str, Any]:
        if not self.takes_text:
            return {"pixel_values": self.torch.stack([row.content for row in rows])}
        padded = (
            self.tokenizer.pad([row.content for row in rows])
            if len(rows) > 1
            else {key: [value] for key, value in rows[0].content.items()}
        )
        return {
            name: self.torch.from_numpy(np.array(values, "int64")).to(self.device)
            for name, values in padded.items()
        }

    def mask_of(self, tensors: dict[str, Any]) -> Any:
        return (
            tensors["attention_mask"]
            if "attention_mask" in tensors
            else self.torch.ones_like(tensors["input_ids"])
        )

    def forward(self, tensors: dict[str, Any]) -> Any:
        with self.torch.inference_mode(), input_errors():
            return self.model(**tensors)


class Classifier(Transformer):
    PARAMETERS = (*RowModel.PARAMETERS, "max_pair_length", "relevance", "list_labels")

    def __init__(self, directory: pathlib.Path, auto_class: str) -> None:
        super().__init__()
        self.load_transformer(directory, auto_class)
        self.activation = read_json(directory / "config_sentence_transformers.json").get("activation_fn")
        self.OUTPUTS = classifier_ports(self.config.num_labels)
        self.test_padding(self.model.dtype)
        if self.takes_text and self.config.num_labels == 1:
            self.INPUTS["text_pair"] = ("BYTES", [-1])

    def relevance(self) -> Callable[[Any], Any]:
        """Returns the activation that sentence-transformers and vLLM apply to a reranker."""
        path = self.activation or getattr(self.config, "sentence_transformers", {}).get("activation_fn")
        path = (
            path or getattr(self.config, "sbert_ce_default_activation_function", None) or "torch.nn.Sigmoid"
        )
        activation: Callable[[Any], Any] = getattr(self.torch.nn, path.rpartition(".")[2])()
        return activation

    def compute(self, rows: list[Row], options: Options) -> list[Array]:
        return list(self.forward(self.stack(rows)).logits.float().cpu().numpy())

    def respond(self, rows: list[Row], results: list[Array], options: Options) -> dict[str, Any]:
        relevance = self.relevance() if options.get("relevance") else None
        return classify(
            self.torch.from_numpy(np.stack(results)),
            self.config,
            relevance,
            options.get("list_labels", False),
        )

    def predict_tensors(self, inputs: dict[str, Array], options: Options) -> dict[str, Any]:
        return classify(self.forward(self.read_tensors(inputs)).logits.float(), self.config, None)


class TokenClassifier(Transformer):
    """The logits of a request are padded to its own longest text."""

    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__()
        self.load_transformer(directory, "AutoModelForTokenClassification")
        texts = ("BYTES", [-1])
        self.OUTPUTS = {
            "logits": ("FP32", [-1, -1, self.config.num_labels]),
            "attention_mask": ("INT64", [-1, -1]),
            "tokens": texts,
        }
        self.test_padding(self.model.dtype)

    def read_rows(self, inputs: dict[str, Array], options: Options) -> list[Row] | None:
        """A request with several texts runs as it does in the library, so that even its padding has the same logits."""
        has_several = "text" in inputs and inputs["text"].size > 1 and self.pads
        return None if has_several else super().read_rows(inputs, options)

    def compute(self, rows: list[Row], options: Options) -> list[Array]:
        tensors = self.stack(rows)
        logits = self.forward(tensors).logits.float()
        return [row[is_token].cpu().numpy() for row, is_token in zip(logits, self.mask_of(tensors).bool())]

    def label(self, ids: Array, logits: Array, mask: Array) -> dict[str, Any]:
        tokens = []
        for row, labels, is_token in zip(ids, logits.argmax(-1), mask.astype(bool)):
            pairs = zip(
                self.tokenizer.convert_ids_to_tokens(row[is_token].tolist()), labels[is_token].tolist()
            )
            tokens.append(
                json.dumps([{"token": token, "label": self.config.id2label[label]} for token, label in pairs])
            )
        return {"logits": logits, "attention_mask": mask, "tokens": tokens}

    def respond(self, rows: list[Row], results: list[Array], options: Options) -> dict[str, Any]:
        width = max(row.tokens for row in rows)

        def padded(arrays: list[Array]) -> Array:
            return np.stack(
                [np.pad(array, [(0, width - len(array))] + [(0, 0)] * (array.ndim - 1)) for array in arrays]
            )

        ids = [np.array(row.content["input_ids"], "int64") for row in rows]
        return self.label(padded(ids), padded(results), padded([np.ones_like(row) for row in ids]))

    def predict_tensors(self, inputs: dict[str, Array], options: Options) -> dict[str, Any]:
        tensors = (
            self.read_tensors(inputs)
            if "input_ids" in inputs
            else self.stack(super().read_rows(inputs, options) or [])
        )
        arrays = (tensors["input_ids"], self.forward(tensors).logits.float(), self.mask_of(tensors))
        return self.label(*(tensor.cpu().numpy() for tensor in arrays))


class Encoder(Transformer, EmbeddingModel):
    """Computes embeddings without the package sentence-transformers, for the configurations that only pool and normalize."""

    SETTINGS = (*EmbeddingModel.SETTINGS, "pooling")

    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__()
        self.pooling, self.normalizes, self.weights = self.settings.get("pooling", "mean"), False, directory
        for module in read_json(directory / "modules.json"):
            self.add_module(module["type"].rpartition(".")[2], directory / module["path"])
        settings = read_json(self.weights / "sentence_bert_config.json")
        shared = read_json(directory / "config_sentence_transformers.json")
        if not is_plain_transformer(settings) or shared.get("truncate_dim"):
            require("sentence_transformers", "sentence-transformers")
        self.load_transformer(self.weights, "AutoModel")
        if self.takes_text:
            self.max_length = settings.get("max_seq_length") or self.max_length
            self.declare_embeddings(
                self.config.hidden_size, shared.get("prompts", {}), shared.get("default_prompt_name")
            )
        self.test_padding(self.model.dtype)

    def add_module(self, kind: str, directory: pathlib.Path) -> None:
        if kind == "Pooling":
            if "pooling" in self.settings:
                sys.exit(
                    "pooling must not be set in the deployment file, because the model's modules.json sets it"
                )
            config = read_json(directory / "config.json")
            enabled = [
                POOLING_KEYS.get(key, key)
                for key, value in config.items()
                if key.startswith("pooling_mode_") and value
            ]
            modes = [config["pooling_mode"]] if "pooling_mode" in config else enabled
            if len(modes) == 1 and modes[0] in POOLING_KEYS.values() and config.get("include_prompt", True):
                self.pooling = modes[0]
                return
        elif kind in ("Transformer", "Normalize"):
            self.normalizes = kind == "Normalize"
            self.weights = self.weights if self.normalizes else directory
            return
        require("sentence_transformers", "sentence-transformers")

    def read_rows(self, inputs: dict[str, Array], options: Options) -> list[Row] | None:
        if not self.takes_text or "input_ids" in inputs:
            return None
        texts, *pairs = self.read_pairs(inputs, options)
        prompt = self.prompt_of(options) or ""
        return self.tokenize([[prompt + text for text in texts], *pairs], options)

    def compute(self, rows: list[Row], options: Options) -> list[Array]:
        tensors = self.stack(rows)
        states, mask = self.forward(tensors).last_hidden_state.float(), self.mask_of(tensors).bool()
        pooled = self.torch.stack(
            [POOLINGS[self.pooling](row[is_token]) for row, is_token in zip(states, mask)]
        )
        return list(
            (self.torch.nn.functional.normalize(pooled, dim=1) if self.normalizes else pooled).cpu().numpy()
        )

    def predict_tensors(self, inputs: dict[str, Array], options: Options) -> dict[str, Any]:
        tensors = (
            self.read_tensors(inputs)
            if self.takes_text
            else self.stack(super().read_rows(inputs, options) or [])
        )
        return name_outputs(self.forward(tensors))
