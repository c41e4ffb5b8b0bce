"""The models that sentence-transformers runs."""

from __future__ import annotations

import pathlib
import sys
from typing import Any

import numpy as np

from ...environment import require
from ...tensors import Array
from ..library import check_names, input_errors, read_texts
from ..pytorch import name_outputs, to_tensor
from .rows import PROBES, EmbeddingModel, Options, Row, RowModel, classifier_ports, classify


class SentenceModel(RowModel):
    def load_library(self, directory: pathlib.Path, class_name: str) -> None:
        self.model = getattr(require("sentence_transformers", "sentence-transformers"), class_name)(
            str(directory)
        )
        self.tokenizer, self.own_max_length = self.model.tokenizer, self.model.max_seq_length
        self.max_length = int(min(self.model.max_seq_length or sys.maxsize, sys.maxsize))
        self.dtype = next(
            (weight.dtype for weight in self.model.parameters() if weight.is_floating_point()),
            self.torch.float32,
        )

    def apply_max_length(self, options: Options) -> None:
        wanted = options["max_length"] if options["max_length"] < self.max_length else self.own_max_length
        if wanted != self.model.max_seq_length:
            self.model.max_seq_length = wanted

    def predict_tensors(self, inputs: dict[str, Array], options: Options) -> dict[str, Any]:
        check_names(inputs, ["input_ids"], ["attention_mask", "token_type_ids", "position_ids"])
        tensors = {
            name: to_tensor(self.torch, name, array, self.model.device) for name, array in inputs.items()
        }
        with self.torch.inference_mode(), input_errors():
            return name_outputs(self.model[0].auto_model(**tensors))


class SentenceEncoder(SentenceModel, EmbeddingModel):
    SETTINGS = (*EmbeddingModel.SETTINGS, "pooling")

    def __init__(self, directory: pathlib.Path, class_name: str) -> None:
        super().__init__()
        if "pooling" in self.settings:
            sys.exit(
                "pooling must not be set in the deployment file, because the model's modules.json sets it"
            )
        self.load_library(directory, class_name)
        modes = [getattr(module, "pooling_mode", None) for module in self.model]
        self.pooling = "splade" if class_name == "SparseEncoder" else next(filter(None, modes), "mean")
        self.INPUTS = {"text": ("BYTES", [-1])}
        width = self.model.encode(PROBES[:1], show_progress_bar=False, convert_to_tensor=True).shape[1]
        self.declare_embeddings(width, self.model.prompts, self.model.default_prompt_name)
        self.test_padding(self.dtype)

    def read_rows(self, inputs: dict[str, Array], options: Options) -> list[Row] | None:
        if "input_ids" in inputs:
            return None
        check_names(inputs, ["text"])
        prompt = self.prompt_of(options) or ""
        return [
            Row(self.check_length(len(self.tokenizer.encode(prompt + text)), options), text)
            for text in read_texts(inputs, "text")
        ]

    def compute(self, rows: list[Row], options: Options) -> list[Array]:
        self.apply_max_length(options)
        texts = [row.content for row in rows]
        embeddings = self.model.encode(
            texts,
            prompt=self.prompt_of(options),
            batch_size=len(rows),
            show_progress_bar=False,
            convert_to_tensor=True,
        )
        return list(embeddings.to_dense().float().cpu().numpy())


class PairScorer(SentenceModel):
    """A CrossEncoder that was saved with its modules."""

    PARAMETERS = (*RowModel.PARAMETERS, "max_pair_length", "relevance")

    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__()
        self.load_library(directory, "CrossEncoder")
        self.INPUTS = {"text": ("BYTES", [-1]), "text_pair": ("BYTES", [-1])}
        self.OUTPUTS = classifier_ports(self.model.num_labels)
        self.test_padding(self.dtype)

    def read_rows(self, inputs: dict[str, Array], options: Options) -> list[Row] | None:
        if "input_ids" in inputs:
            return None
        check_names(inputs, self.INPUTS)
        return [
            Row(self.check_length(len(self.tokenizer.encode(*pair)), options), pair)
            for pair in zip(*self.read_pairs(inputs, options))
        ]

    def compute(self, rows: list[Row], options: Options) -> list[Array]:
        self.apply_max_length(options)
        pairs, identity = [row.content for row in rows], self.torch.nn.Identity()
        logits = self.model.predict(
            pairs,
            activation_fn=identity,
            batch_size=len(rows),
            show_progress_bar=False,
            convert_to_tensor=True,
        )
        return list(logits.float().reshape(len(rows), -1).cpu().numpy())

    def respond(self, rows: list[Row], results: list[Array], options: Options) -> dict[str, Any]:
        return classify(
            self.torch.from_numpy(np.stack(results)),
            self.model.config,
            self.model.activation_fn if options.get("relevance") else None,
        )

    def predict_tensors(self, inputs: dict[str, Array], options: Options) -> dict[str, Any]:
        logits = super().predict_tensors(inputs, options)["logits"]
        if logits.ndim != 2:
            raise ValueError("this model takes the inputs text and text_pair, got input_ids")
        return classify(logits.float(), self.model.config, None)
