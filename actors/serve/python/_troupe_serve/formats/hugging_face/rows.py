"""Runs the texts and images of several requests together, such that each gets the result that it gets alone."""

from __future__ import annotations

import itertools
import json
import sys
from collections.abc import Callable, Hashable
from typing import Any, NamedTuple

import numpy as np

from ...environment import require
from ...tensors import Array
from ..library import BatchModel, Request, check_names, model_parameters, read_texts
from . import text_routes
from .loading import deployment_settings

Options = dict[str, Any]

# The padding that costs as much as another call of the model, in tokens.
CALL_COST = {"cpu": 64, "cuda": 2048}
MAX_GROUP_TOKENS = {"cpu": 2048, "cuda": 32768}
PROBES = ["good", "the film was long and slow but fine", "it was not very good , and the end was bad . " * 4]
PARAMETER_TYPES = {
    "truncation": bool, "count_tokens": bool, "normalize_embeddings": bool, "relevance": bool, "list_labels": bool,
    "max_length": int, "max_pair_length": int, "prompt": str, "prompt_name": str, "input_type": str,
}  # fmt: skip
# The prompts for Cohere's input types, in the order in which sentence-transformers looks for them.
PROMPT_NAMES = {"search_query": ["query"], "search_document": ["document", "passage", "corpus"]}


class Row(NamedTuple):
    """A text, a pair of texts or an image."""

    tokens: int
    content: Any
    group: Hashable = None  # Only rows with equal groups run together.


def group_by_length(rows: list[Row], call_cost: int, max_tokens: int) -> list[list[int]]:
    """Returns the indices of the rows that share each call. A group is padded to its first row."""
    groups: list[list[int]] = []
    open_groups: dict[Hashable, tuple[list[int], int]] = {}  # With the padding so far.
    for index in sorted(range(len(rows)), key=lambda index: -rows[index].tokens):
        group, padding = open_groups.get(rows[index].group, ([], 0))
        width = rows[group[0]].tokens if group else 0
        padding += width - rows[index].tokens
        if not group or padding > call_cost or width * (len(group) + 1) > max_tokens:
            group, padding = [], 0
            groups.append(group)
        group.append(index)
        open_groups[rows[index].group] = group, padding
    return groups


def shorten(embeddings: Array, dimensions: int) -> Array:
    """Vectors of length 1 keep that length."""
    kept = embeddings[:, :dimensions]
    if dimensions == embeddings.shape[1]:
        return kept
    is_unit = np.abs(np.linalg.norm(embeddings, axis=1, keepdims=True) - 1) < 1e-2
    return np.where(is_unit, kept / np.maximum(np.linalg.norm(kept, axis=1, keepdims=True), 1e-12), kept)


class RowModel(BatchModel):
    """A request has either rows, or the tensors that the model's forward() takes, such as input_ids."""

    PARAMETERS: tuple[str, ...] = ("truncation", "max_length", "count_tokens")
    SETTINGS: tuple[str, ...] = ()  # The further keys of the deployment file.
    TRUNCATES = False
    tokenizer: Any = None
    max_length = sys.maxsize

    def __init__(self) -> None:
        self.torch = require("torch")
        self.device = "cuda" if self.torch.cuda.is_available() else "cpu"
        self.settings: Options = deployment_settings()
        if unknown := sorted(set(self.settings) - {*self.PARAMETERS, *self.SETTINGS, "task"}):
            sys.exit(f"{', '.join(unknown)} in the deployment file needs an embedding model")
        self.pads = True

    def read_rows(self, inputs: dict[str, Array], options: Options) -> list[Row] | None:
        """Returns None for a request with tensors."""
        raise NotImplementedError

    def compute(self, rows: list[Row], options: Options) -> list[Array]:
        """Returns one FP32 array for each row."""
        raise NotImplementedError

    def respond(self, rows: list[Row], results: list[Array], options: Options) -> dict[str, Any]:
        raise NotImplementedError

    def predict_tensors(self, inputs: dict[str, Array], options: Options) -> dict[str, Any]:
        raise NotImplementedError

    def test_padding(self, dtype: Any) -> None:
        """Some models have no padding token, count positions from the padding, or attend to it. Their texts run alone."""
        options = self.read_options({"truncation": True})
        requests = [dict.fromkeys(self.INPUTS, np.array([text.encode()], object)) for text in PROBES]
        rows = [row for inputs in requests for row in self.read_rows(inputs, options) or []]
        alone = [self.compute([row], options)[0] for row in rows]
        rounding = (
            2e-4 if dtype in (self.torch.float32, self.torch.float64) else 4 * self.torch.finfo(dtype).eps
        )
        try:
            pairs = zip(alone, self.compute(rows, options))
            self.pads = all(
                a.shape == b.shape and np.abs(a - b).max() <= rounding * np.abs(a).max() + 1e-6
                for a, b in pairs
            )
        except ValueError:
            self.pads = False

    def describe(self) -> dict[str, Any]:
        return (
            {} if self.pads else {"unbatched": "the model gives other results for a text when it is padded"}
        )

    def handle(self, _: Any, request: dict[str, Any]) -> Any:
        return text_routes.answer(self, request)

    def read_options(self, parameters: Options) -> Options:
        given = model_parameters(parameters)
        if unknown := set(given) - set(self.PARAMETERS):
            raise ValueError(
                f"unknown parameter {', '.join(sorted(unknown))}; this model takes {', '.join(self.PARAMETERS)}"
            )
        for key, value in given.items():
            kind = PARAMETER_TYPES[key]
            if (kind is bool and value not in (0, 1)) or (
                kind is not bool and (type(value) is not kind or (isinstance(value, int) and value < 1))
            ):
                allowed = {bool: "true or false", int: "a positive integer", str: "a string"}[kind]
                raise ValueError(f"the parameter {key} must be {allowed}, got {json.dumps(value)[:100]}")
        has_prompt = "prompt" in given or "prompt_name" in given
        defaults = {
            key: value
            for key, value in self.settings.items()
            if not (has_prompt and key.startswith("prompt"))
        }
        options = {"truncation": self.TRUNCATES, **defaults, **given}
        return {**options, "max_length": min(options.get("max_length", sys.maxsize), self.max_length)}

    def read_pairs(self, inputs: dict[str, Array], options: Options) -> list[list[str]]:
        """Returns the list of texts, and the list of their partners if there are any."""
        check_names(inputs, ["text"], ["text_pair"])
        texts = [read_texts(inputs, name) for name in ("text", "text_pair") if name in inputs]
        if len(texts[0]) != len(texts[-1]):
            raise ValueError(
                f"text_pair must have {len(texts[0])} elements, as text has, got {len(texts[-1])}"
            )
        if (limit := options.get("max_pair_length")) and len(texts) == 2:
            spans = self.tokenizer(texts[1], add_special_tokens=False, return_offsets_mapping=True)[
                "offset_mapping"
            ]
            texts[1] = [
                text if len(span) <= limit else text[: span[limit - 1][1]]
                for text, span in zip(texts[1], spans)
            ]
        return texts

    @staticmethod
    def check_length(tokens: int, options: Options) -> int:
        """Returns the number of tokens that the model reads."""
        if tokens == 0:
            raise ValueError("a text must have at least one token, got none")
        if tokens > options["max_length"] and not options["truncation"]:
            raise ValueError(
                f"a text has {tokens} tokens, but the maximum is {options['max_length']}; shorten it, or set truncation to"
                " true in the request or in the deployment file"
            )
        return int(min(tokens, options["max_length"]))

    def predict_alike(self, requests: list[Request]) -> list[dict[str, Any]]:
        options = self.read_options(requests[0].parameters)
        rows_of = [self.read_rows(request.inputs, options) for request in requests]
        rows = [row for some in rows_of for row in some or []]
        results: list[Array] = [None] * len(rows)
        for group in group_by_length(
            rows, CALL_COST[self.device], MAX_GROUP_TOKENS[self.device] if self.pads else 0
        ):
            for index, result in zip(group, self.compute([rows[index] for index in group], options)):
                results[index] = result
        remaining, responses = iter(results), []
        for request, some in zip(requests, rows_of):
            if some is None:
                responses.append(self.predict_tensors(request.inputs, options))
                continue
            counts = (
                {"token_count": np.array([row.tokens for row in some], "int64")}
                if options.get("count_tokens")
                else {}
            )
            responses.append(
                {**self.respond(some, list(itertools.islice(remaining, len(some))), options), **counts}
            )
        return responses

    def predict_batch(self, requests: list[Request]) -> list[dict[str, Any]]:
        alike = itertools.groupby(requests, key=lambda request: request.parameters)
        return [response for _, some in alike for response in self.predict_alike(list(some))]


class EmbeddingModel(RowModel):
    PARAMETERS = (*RowModel.PARAMETERS, "prompt", "prompt_name", "input_type", "normalize_embeddings")
    SETTINGS: tuple[str, ...] = ("dimensions",)
    TRUNCATES = True

    def declare_embeddings(
        self, width: int, prompts: dict[str, str], default_prompt_name: str | None
    ) -> None:
        self.prompts, self.default_prompt_name = prompts, default_prompt_name
        self.dimensions = self.settings.get("dimensions", width)
        if self.dimensions > width:
            sys.exit(f"dimensions must be at most {width} for this model, got {self.dimensions}")
        self.OUTPUTS = {"embedding": ("FP32", [-1, self.dimensions])}

    def prompt_of(self, options: Options) -> str | None:
        if (kind := options.get("input_type")) and any(self.prompts.values()):
            if found := [
                self.prompts[name] for name in (kind, *PROMPT_NAMES.get(kind, ())) if name in self.prompts
            ]:
                return next(filter(None, found), "")
        name = options.get("prompt_name", self.default_prompt_name)
        if "prompt" in options or name is None:
            return options.get("prompt")
        if name not in self.prompts:
            raise ValueError(
                f"prompt_name must be one of the model's prompts ({', '.join(self.prompts) or 'none'}), got {name}"
            )
        return self.prompts[name]

    def respond(self, rows: list[Row], results: list[Array], options: Options) -> dict[str, Any]:
        embeddings = np.stack(results)
        if options.get("normalize_embeddings"):
            embeddings /= np.maximum(np.linalg.norm(embeddings, axis=1, keepdims=True), 1e-12)
        return {"embedding": shorten(embeddings, self.dimensions)}


def classify(
    logits: Any, config: Any, relevance: Callable[[Any], Any] | None, lists_labels: bool = False
) -> dict[str, Any]:
    """The scores are those of the text-classification and image-classification pipelines."""
    problem = getattr(config, "problem_type", None)
    if problem == "regression":
        scores = logits
    elif problem == "multi_label_classification" or logits.shape[-1] == 1:
        scores = logits.sigmoid()
    else:
        scores = logits.softmax(-1)
    best, indices = scores.max(-1)
    outputs = {
        "logits": logits,
        "scores": scores,
        "label": [config.id2label[index] for index in indices.tolist()],
        "score": best,
    }
    if lists_labels:
        outputs["labels"] = [[config.id2label[index] for index in range(scores.shape[1])]] * len(scores)
    return {**outputs, "relevance": relevance(logits)} if relevance else outputs


def classifier_ports(labels: int) -> dict[str, tuple[str, list[int]]]:
    scores = ("FP32", [-1, labels])
    return {"logits": scores, "scores": scores, "label": ("BYTES", [-1]), "score": ("FP32", [-1])}
