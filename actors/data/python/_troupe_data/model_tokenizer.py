"""Tokenizes records with the tokenizer and the chat template of a model, as transformers loads them."""

import array
import bisect
import functools
import hashlib
import itertools
import json
import operator
import os
from collections.abc import Iterable
from typing import Any

from .chat import ChatRenderer, Text
from .chat_messages import adapt_tools, checked_messages, parsed, without_nulls
from .chat_template import Template
from .chat_turns import WARNINGS
from .messages import InputError, Record, Reply, Request, describe_error, load_records, require

BATCH_SIZE = 64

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
        raise InputError(
            f"cannot load the tokenizer {name}: it has no vocabulary; is its tokenizer.json missing?"
        )
    backend = getattr(tokenizer, "backend_tokenizer", None)
    definition = backend.to_str() if backend else ""
    state = [
        transformers.__version__,
        definition or tokenizer.get_vocab(),
        tokenizer.chat_template,
        tokenizer.special_tokens_map,
    ]
    return (
        tokenizer,
        definition,
        hashlib.sha256(json.dumps(state, sort_keys=True, default=str).encode()).hexdigest(),
    )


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
    return list(
        tokenizer(texts, add_special_tokens=False, return_attention_mask=False, verbose=False)["input_ids"]
    )


def has_plain_special_tokens(tokenizer: Any) -> bool:
    """Returns whether a special token stands for exactly its text, wherever that occurs."""
    normalizes = tokenizer.backend_tokenizer.normalizer is not None
    special = [token for token in tokenizer.added_tokens_decoder.values() if token.special]
    return not tokenizer.split_special_tokens and not any(
        token.lstrip or token.rstrip or token.single_word or (token.normalized and normalizes)
        for token in special
    )


def describe(request: Request, _: bytes) -> Reply:
    tokenizer, definition, fingerprint = load(request["tokenizer"])
    loaded_tokenizers[fingerprint] = tokenizer
    (body,) = plain_ids(tokenizer, ["a"])
    framed = tokenizer("a")["input_ids"]
    start = next(index for index in range(len(framed) + 1) if framed[index : index + len(body)] == body)
    return {
        "fingerprint": fingerprint,
        "vocab_size": max(tokenizer.get_vocab().values()) + 1,
        "prefix": framed[:start],
        "suffix": framed[start + len(body) :],
        "bos": getattr(tokenizer, "bos_token_id", None),
        "eos": tokenizer.get_vocab().get(request["eos"]) if request.get("eos") else tokenizer.eos_token_id,
        "pad": tokenizer.pad_token_id,
        "has_chat_template": bool(tokenizer.chat_template),
        "prints_date": "strftime_now" in str(tokenizer.chat_template),
        "special_tokens": [
            token.content for token in tokenizer.added_tokens_decoder.values() if token.special
        ],
        "added_tokens": [(index, token.content) for index, token in tokenizer.added_tokens_decoder.items()],
        "has_plain_special_tokens": bool(definition) and has_plain_special_tokens(tokenizer),
        "sample_ids": plain_ids(tokenizer, [request["sample"]])[0],
    }, definition.encode()


@functools.lru_cache(maxsize=8)
def renderer_of(tokenizer: Any, source: str, date: str) -> ChatRenderer:
    return ChatRenderer(Template(tokenizer, source, date))


def texts_of_record(tokenizer: Any, record: Record, request: Request) -> list[Text]:
    prompt, completion = record.get("prompt"), record.get("completion")
    if "text" in record:
        return [Text(record["text"], None)]
    if isinstance(prompt, str) and isinstance(completion, str):
        return [
            Text(
                prompt + completion,
                [(len(prompt), len(prompt + completion))] if request["targets_only"] else None,
            )
        ]
    if not (request["chat_template"] or tokenizer.chat_template):
        raise InputError(f"the tokenizer {request['tokenizer']} has no chat template; set chat_template")
    context = [] if "messages" in record else checked_messages(prompt, "prompt")
    targets = (
        checked_messages(record["messages"], "messages")
        if "messages" in record
        else checked_messages(completion, "completion")
    )
    options = {
        **request["template_arguments"],
        **without_nulls(parsed(record.get("chat_template_kwargs") or {}, "chat_template_kwargs")),
        "tools": adapt_tools(record.get("tools")),
    }
    source = tokenizer.get_chat_template(request["chat_template"] or None, options["tools"])
    # Rows that concatenate all tokens cut conversations anywhere, so each conversation is in them once.
    is_last_turn_only = request["is_last_turn_only"] or (
        not request["targets_only"] and request["max_length"] == 0
    )
    return renderer_of(tokenizer, source, request["date"]).render(
        context + targets, len(context), options, request["targets_only"], is_last_turn_only
    )


def loss_mask(text: Text, offsets: list[tuple[int, int]]) -> bytearray:
    """Like transformers, this marks every token that overlaps a span of characters."""
    mask = bytearray(len(offsets))
    for start, end in text.spans or ():
        first = bisect.bisect_right(offsets, start, key=operator.itemgetter(1))
        last = bisect.bisect_left(offsets, end, lo=first, key=operator.itemgetter(0))
        mask[first:last] = b"\1" * (last - first)
    return mask


def encode_texts(tokenizer: Any, texts: list[Text], ids: "array.array[int]", masks: bytearray) -> list[int]:
    """Appends to `ids` and `masks`, and returns the number of tokens of each text."""
    counts = []
    for at in range(0, len(texts), BATCH_SIZE):
        batch = texts[at : at + BATCH_SIZE]
        needs_offsets = any(text.spans is not None for text in batch)
        encoded = tokenizer(
            [text.text for text in batch],
            add_special_tokens=False,
            return_offsets_mapping=needs_offsets,
            return_attention_mask=False,
            verbose=False,
        )
        for index, (text, own_ids) in enumerate(zip(batch, encoded["input_ids"], strict=True)):
            ids.extend(own_ids)
            masks += (
                b"\1" * len(own_ids)
                if text.spans is None
                else loss_mask(text, encoded["offset_mapping"][index])
            )
            counts.append(len(own_ids))
    return counts


def texts_of(request: Request, payload: bytes) -> tuple[list[list[Text] | str], list[Text]]:
    """Returns the texts of each record or its error message, and all the texts."""
    tokenizer = tokenizer_of(request)
    results: list[list[Text] | str] = []
    for record in load_records(payload):
        try:
            texts = texts_of_record(tokenizer, record, request)
            for text in texts:
                text.text.encode()  # An unpaired surrogate would fail the whole batch.
            results.append(texts)
        except MemoryError:
            raise
        except Exception as error:
            results.append(describe_error(error))
    return results, [text for result in results if isinstance(result, list) for text in result]


def describe_texts(results: list[list[Text] | str], details: Iterable[Any]) -> dict[str, Any]:
    """The outcome of a record is its error message, or has [DETAIL, IS_CHAT, NOTES] for each text, with the next of the details."""
    rest = iter(details)
    notes = {note for result in results if isinstance(result, list) for text in result for note in text.notes}
    return {
        "outcomes": [
            result
            if isinstance(result, str)
            else [(next(rest), text.is_chat, sorted(text.notes)) for text in result]
            for result in results
        ],
        "warnings": [f"data: warning: {warning}" for note, warning in WARNINGS.items() if note in notes],
    }


def render(request: Request, payload: bytes) -> Reply:
    """The payload of the reply has all texts. The detail has the sizes in bytes of a text's parts, of which every second is in the loss."""
    results, texts = texts_of(request, payload)
    parts = []
    for text in texts:
        cuts = [
            0,
            *([0] if text.spans is None else itertools.chain.from_iterable(text.spans)),
            len(text.text),
        ]
        ordered: Iterable[int] = itertools.accumulate(cuts, max)
        parts.append([text.text[start:end].encode() for start, end in itertools.pairwise(ordered)])
    return describe_texts(results, (list(map(len, some)) for some in parts)), b"".join(
        itertools.chain.from_iterable(parts)
    )


def tokenize(request: Request, payload: bytes) -> Reply:
    """The payload of the reply has the 32-bit ids of all records, and then one byte of the loss mask for each id. The detail is the number of ids."""
    results, texts = texts_of(request, payload)
    ids, masks = array.array("I"), bytearray()
    counts = encode_texts(tokenizer_of(request), texts, ids, masks)
    return describe_texts(results, counts), ids.tobytes() + masks


def decode(request: Request, _: bytes) -> Reply:
    tokenizer = tokenizer_of(request)
    return {
        "texts": [tokenizer.decode(ids, clean_up_tokenization_spaces=False) for ids in request["ids"]]
    }, b""
