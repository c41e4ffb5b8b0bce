"""Tokenizes records with the tokenizer and the chat template of a model, as transformers loads them."""

import array
import hashlib
import json
import os
from typing import Any

from .chat import Example, checked_messages, encode_chat, encode_spans
from .messages import InputError, Record, Reply, Request, describe_error, load_records, require

loaded_tokenizers: dict[str, Any] = {}


def load(name: str) -> tuple[Any, str, str]:
    """Returns the tokenizer, its tokenizer.json if it has one, and its fingerprint."""
    os.environ.setdefault("TRANSFORMERS_NO_ADVISORY_WARNINGS", "1")
    transformers = require("transformers", "the tokenizer of a model")
    try:
        tokenizer = transformers.AutoTokenizer.from_pretrained(name, trust_remote_code=False)
    except Exception as error:
        raise InputError(f"cannot load the tokenizer {name}: {describe_error(error)}") from error
    if len(tokenizer) <= len(tokenizer.added_tokens_decoder) + 1:
        raise InputError(f"cannot load the tokenizer {name}: it has no vocabulary; is its tokenizer.json missing?")
    backend = getattr(tokenizer, "backend_tokenizer", None)
    definition = backend.to_str() if backend else ""
    state = [transformers.__version__, definition or tokenizer.get_vocab(), tokenizer.chat_template, tokenizer.special_tokens_map]
    return tokenizer, definition, hashlib.sha256(json.dumps(state, sort_keys=True, default=str).encode()).hexdigest()


def tokenizer_of(request: Request) -> Any:
    if request["fingerprint"] not in loaded_tokenizers:
        tokenizer, _, fingerprint = load(request["tokenizer"])
        if fingerprint != request["fingerprint"]:
            raise InputError(
                f"the tokenizer {request['tokenizer']} differs from the one that the pipeline started with; "
                "all nodes need the same files and the same version of transformers"
            )
        loaded_tokenizers[fingerprint] = tokenizer
    return loaded_tokenizers[request["fingerprint"]]


def plain_ids(tokenizer: Any, texts: list[str]) -> list[list[int]]:
    return list(tokenizer(texts, add_special_tokens=False, return_attention_mask=False, verbose=False)["input_ids"])


def describe(request: Request, _: bytes) -> Reply:
    tokenizer, definition, fingerprint = load(request["tokenizer"])
    (body,) = plain_ids(tokenizer, ["a"])
    framed = tokenizer("a")["input_ids"]
    start = next(index for index in range(len(framed) + 1) if framed[index : index + len(body)] == body)
    return {
        "fingerprint": fingerprint,
        "vocab_size": max(tokenizer.get_vocab().values()) + 1,
        "prefix": framed[:start],
        "suffix": framed[start + len(body) :],
        "eos": tokenizer.eos_token_id,
        "pad": tokenizer.pad_token_id,
        "has_chat_template": bool(tokenizer.chat_template),
        "special_tokens": [token.content for token in tokenizer.added_tokens_decoder.values() if token.special],
        "sample_ids": plain_ids(tokenizer, [request["sample"]])[0],
    }, definition.encode()


def encode_record(tokenizer: Any, record: Record, request: Request) -> tuple[Example, bool]:
    """Also returns whether the chat template has added the special tokens."""
    prompt, completion = record.get("prompt"), record.get("completion")
    if "text" in record:
        (ids,) = plain_ids(tokenizer, [record["text"]])
        return (ids, b"\1" * len(ids)), False
    if isinstance(prompt, str) and isinstance(completion, str):
        ids, mask = encode_spans(tokenizer, prompt + completion, [(len(prompt), len(prompt + completion))])
        return (ids, mask if request["targets_only"] else b"\1" * len(ids)), False
    if not (request["chat_template"] or tokenizer.chat_template):
        raise InputError(f"the tokenizer {request['tokenizer']} has no chat template; set chat_template")
    context = [] if "messages" in record else checked_messages(prompt, "prompt")
    targets = checked_messages(record["messages"], "messages") if "messages" in record else checked_messages(completion, "completion")
    tools = record.get("tools") or None
    options = {
        **request["template_arguments"],
        **{name: value for name, value in (record.get("chat_template_kwargs") or {}).items() if value is not None},
        "chat_template": request["chat_template"] or None,
        "tools": json.loads(tools) if isinstance(tools, str) else tools,
    }
    return encode_chat(tokenizer, context + targets, len(context), options, request["targets_only"]), True


def tokenize(request: Request, payload: bytes) -> Reply:
    """The payload of the reply has the 32-bit ids of all records, and then one byte of the loss mask for each id."""
    tokenizer = tokenizer_of(request)
    outcomes: list[tuple[int, bool] | str] = []
    all_ids = array.array("I")
    all_masks = bytearray()
    for record in load_records(payload):
        try:
            (ids, mask), is_chat = encode_record(tokenizer, record, request)
        except MemoryError:
            raise
        except Exception as error:
            outcomes.append(describe_error(error))
            continue
        outcomes.append((len(ids), is_chat))
        all_ids.extend(ids)
        all_masks += mask
    return {"outcomes": outcomes}, all_ids.tobytes() + all_masks


def decode(request: Request, _: bytes) -> Reply:
    tokenizer = tokenizer_of(request)
    return {"texts": [tokenizer.decode(ids, clean_up_tokenization_spaces=False) for ids in request["ids"]]}, b""
