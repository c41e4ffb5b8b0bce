"""The routes of Text Embeddings Inference (TEI) and vLLM for text models. gateway/library_routes.cpp selects the model."""

from __future__ import annotations

import json
import time
import uuid
from typing import Any

import numpy as np

from ..library import Request, succeeded
from .pipelines import read_object

Body = dict[str, Any]
MAX_TEXTS = 2048  # As for the other routes (openai/text_fields.cpp).


def read_strings(body: Body, name: str) -> list[str]:
    texts = body.get(name) if isinstance(body.get(name), list) else [body.get(name)]
    if not texts or len(texts) > MAX_TEXTS or not all(isinstance(text, str) for text in texts):
        raise ValueError(
            f"{name} must be a string or an array of 1 to {MAX_TEXTS} strings, got {json.dumps(body.get(name))[:100]}"
        )
    return list(texts)


def info(model: Any, name: str) -> Body:
    if "label" in model.OUTPUTS:
        labels = model.model.config.id2label
        kind = {
            "reranker" if len(labels) == 1 else "classifier": {
                "id2label": labels,
                "label2id": {text: index for index, text in labels.items()},
            }
        }
    else:
        kind = {"embedding": {"pooling": model.pooling}} if "embedding" in model.OUTPUTS else {}
    return {
        "model_id": name,
        "model_dtype": str(next(model.model.parameters()).dtype).removeprefix("torch."),
        "model_type": kind,
        "max_input_length": model.max_length,
        "max_client_batch_size": MAX_TEXTS,
        "auto_truncate": model.settings.get("truncation", False),
    }


def tokenize(model: Any, body: Body) -> Any:
    tokenizer = getattr(model.tokenizer, "backend_tokenizer", model.tokenizer)
    if not hasattr(tokenizer, "no_truncation"):
        raise ValueError("this route needs a tokenizer of the package tokenizers")
    limit, padding = tokenizer.truncation, tokenizer.padding
    tokenizer.no_truncation()
    tokenizer.no_padding()

    def encode(text: str) -> Any:
        return tokenizer.encode(text, add_special_tokens=bool(body.get("add_special_tokens", True)))

    def describe(text: str) -> list[Body]:
        """TEI counts the offsets in bytes."""
        tokens, offsets = (
            encode(text),
            np.cumsum([0, *(len(character.encode()) for character in text)]).tolist(),
        )
        return [
            {"id": token, "text": word, "special": True, "start": None, "stop": None}
            if is_special
            else {
                "id": token,
                "text": text[start:stop],
                "special": False,
                "start": offsets[start],
                "stop": offsets[stop],
            }
            for token, word, is_special, (start, stop) in zip(
                tokens.ids, tokens.tokens, tokens.special_tokens_mask, tokens.offsets
            )
        ]

    try:
        if not isinstance(body.get("prompt"), str):
            prompt = (
                (model.prompt_of(model.read_options({"prompt_name": body["prompt_name"]})) or "")
                if body.get("prompt_name")
                else ""
            )
            return [describe(prompt + text) for text in read_strings(body, "inputs")]
        ids = encode(body["prompt"]).ids
        return {"count": len(ids), "max_model_len": model.max_length, "tokens": ids}
    finally:
        if limit:
            tokenizer.enable_truncation(**limit)
        if padding:
            tokenizer.enable_padding(**padding)


def score(model: Any, rows: list[list[str]], body: Body) -> list[Body]:
    """Each row is a text or a pair of texts."""
    parameters: Body = {"count_tokens": True}
    if str(body.get("truncation_direction") or "right").lower() != "right":
        raise ValueError(f"truncation_direction must be right, got {body['truncation_direction']}")
    if (length := body.get("truncate_prompt_tokens")) is not None:
        parameters.update({"truncation": True, **({} if length == -1 else {"max_length": length})})
    if body.get("truncate") is not None:
        parameters["truncation"] = body["truncate"]
    inputs = [
        {name: np.array([text.encode()], object) for name, text in zip(("text", "text_pair"), row)}
        for row in rows
    ]
    return [
        succeeded(outputs) for outputs in model.predict_batch([Request(one, parameters) for one in inputs])
    ]


def predict(model: Any, body: Body) -> Any:
    """As in TEI, two strings are a pair, and a batch is an array of arrays."""
    inputs = body.get("inputs")
    is_batch = (
        isinstance(inputs, list)
        and 0 < len(inputs) <= MAX_TEXTS
        and all(isinstance(row, list) for row in inputs)
    )
    rows = [read_strings({"inputs": row}, "inputs") for row in (body["inputs"] if is_batch else [inputs])]
    if any(len(row) > 2 for row in rows):
        raise ValueError(
            "inputs must be a text, a pair of texts, or an array of arrays with one or two texts"
        )
    labels, predictions = model.model.config.id2label, []
    for outputs in score(model, rows, body):
        scores: list[float] = outputs["logits" if body.get("raw_scores") else "scores"][0].tolist()
        predictions.append(
            [
                {"score": scores[index], "label": labels[index]}
                for index in sorted(labels, key=scores.__getitem__, reverse=True)
            ]
        )
    return predictions if is_batch else predictions[0]


def classify(model: Any, body: Body, name: str) -> Body:
    responses = score(model, [[text] for text in read_strings(body, "input")], body)
    key = "logits" if body.get("use_activation") is False else "scores"
    data = [
        {"index": i, "label": one["label"][0], "probs": one[key][0], "num_classes": len(one[key][0])}
        for i, one in enumerate(responses)
    ]
    tokens = sum(int(one["token_count"][0]) for one in responses)
    usage = {"prompt_tokens": tokens, "total_tokens": tokens, "completion_tokens": 0}
    return {
        "id": f"classify-{uuid.uuid4().hex}",
        "object": "list",
        "created": int(time.time()),
        "model": name,
        "data": data,
        "usage": usage,
    }


def answer(model: Any, request: dict[str, Any]) -> Any:
    path, name = request["path"], request["headers"].get("x-troupe-model", "")
    routes = (
        ["/info", "/tokenize", *(["/predict", "/classify"] if "label" in model.OUTPUTS else [])]
        if "text" in model.INPUTS
        else []
    )
    if path not in routes:
        return {
            "error": f"no such route; this model has {', '.join([*routes, 'the routes under /v2/models'])}"
        }, 404
    method = "GET" if path == "/info" else "POST"
    if request["method"].replace("HEAD", "GET") != method:
        return (
            {"error": f"the method must be {method} for this route, got {request['method']}"},
            405,
            {"Allow": method},
        )
    if path == "/info":
        return info(model, name)
    body = read_object(request["body"])
    if path == "/tokenize":
        return tokenize(model, body)
    return predict(model, body) if path == "/predict" else classify(model, body, name)
