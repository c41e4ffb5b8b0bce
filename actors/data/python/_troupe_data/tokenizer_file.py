"""Runs a tokenizer.json that Troupe does not implement itself with the `tokenizers` package."""

import array
import itertools
from typing import Any

from .messages import InputError, Reply, Request, require

loaded_files: dict[str, Any] = {}


def load(digest: str, definition: bytes) -> Reply:
    tokenizers = require("tokenizers", "this kind of tokenizer")
    try:
        tokenizer = tokenizers.Tokenizer.from_str(definition.decode())
    except Exception as error:
        raise InputError(f"the tokenizers package rejects it too: {error}") from error
    tokenizer.no_padding()
    tokenizer.no_truncation()
    tokenizer.encode_special_tokens = True
    loaded_files[digest] = tokenizer
    added = [
        [token.content, number, token.special]
        for number, token in sorted(tokenizer.get_added_tokens_decoder().items())
    ]
    return {"vocab_size": max(tokenizer.get_vocab().values(), default=-1) + 1, "added": added}, b""


def encode(tokenizer: Any, texts: bytes, ends: list[int]) -> Reply:
    try:
        decoded = [texts[start:end].decode() for start, end in itertools.pairwise([0, *ends])]
        encodings = [encoding.ids for encoding in tokenizer.encode_batch(decoded, add_special_tokens=False)]
    except Exception as error:
        raise InputError(f"the tokenizer failed: {error}") from error
    ids = array.array("I", itertools.chain.from_iterable(encodings))
    return {"ends": list(itertools.accumulate(map(len, encodings)))}, ids.tobytes()


def use(request: Request, payload: bytes) -> Reply:
    if request["action"] == "load":
        return load(request["digest"], payload)
    tokenizer = loaded_files.get(request["digest"])
    if tokenizer is None:
        return {"needs_loading": True}, b""
    if request["action"] == "encode":
        return encode(tokenizer, payload, request["ends"])
    if request["action"] == "decode":
        return {}, tokenizer.decode(request["ids"], skip_special_tokens=False).encode()
    return {"id": tokenizer.token_to_id(payload.decode(errors="replace"))}, b""
