"""Applies a model's chat template and finds the tokens of the assistant's turns."""

import json
import re
from collections.abc import Callable
from typing import Any

from .messages import InputError, Record

Span = tuple[int, int]
Example = tuple[list[int], bytes]  # Token ids and their loss mask.

UNMARKED_TEMPLATE = (
    "cannot find the assistant's turn in message {number}, because the chat template renders earlier messages "
    "differently when more follow; set a chat_template with {{% generation %}} tags, or compute the loss on all tokens"
)


def checked_messages(value: Any, field: str) -> list[Record]:
    if not isinstance(value, list) or not value:
        raise InputError(f'the field "{field}" must be a non-empty list of messages, got {json.dumps(value, default=repr)[:80]}')
    for message in value:
        if not isinstance(message, dict) or not isinstance(message.get("role"), str):
            found = f"the keys {', '.join(message)}" if isinstance(message, dict) else type(message).__name__
            raise InputError(f'each message in "{field}" must have the keys role and content, got {found}')
        if all(item is None for key, item in message.items() if key != "role"):
            raise InputError(f'a message in "{field}" with the role {message["role"]} has no content')
    # Parquet fills the keys that a message lacks with nulls.
    return [{key: item for key, item in message.items() if item is not None} for message in value]


def encode_spans(tokenizer: Any, text: str, spans: list[Span]) -> Example:
    """Like transformers, this marks every token that overlaps a span of characters."""
    encoded = tokenizer(text, add_special_tokens=False, return_offsets_mapping=True, return_attention_mask=False, verbose=False)
    mask = bytearray(len(encoded["input_ids"]))
    current = 0
    for index, (start, end) in enumerate(encoded["offset_mapping"]):
        while current < len(spans) and start >= spans[current][1]:
            current += 1
        mask[index] = current < len(spans) and end > spans[current][0]
    return encoded["input_ids"], bytes(mask)


def turn_span(render: Callable[..., str], messages: list[Record], index: int, text: str, eos: str | None) -> Span:
    """Returns the text from the end of the generation prompt to the end of the turn."""
    through = text if index + 1 == len(messages) else render(messages[: index + 1])
    if index > 0:
        prompt = render(messages[:index], add_generation_prompt=True)
    else:
        prompt = through[: max(through.rfind(str(messages[0].get("content", "")).strip()), 0)]
    if prompt and text.startswith(prompt):
        # Some templates end the whole conversation with EOS.
        for turn in (through, through.removesuffix(eos or "")):
            if text.startswith(turn) and len(turn) > len(prompt):
                return len(prompt), len(turn)
        # Templates of reasoning models drop the reasoning from all turns but the last, which only shortens a turn.
        ending = through[through.rfind(eos) :] if eos and eos in through[len(prompt) :] else ""
        if ending and (found := text.find(ending, len(prompt), len(through))) >= 0:
            return len(prompt), found + len(ending)
    raise InputError(UNMARKED_TEMPLATE.format(number=index + 1))


def encode_chat(tokenizer: Any, messages: list[Record], first_target: int, options: Record, assistant_only: bool) -> Example:
    """Only the assistant's messages from `first_target` on count in the loss, unless their weight is 0."""

    def render(turns: list[Record], **more: Any) -> str:
        return str(tokenizer.apply_chat_template(turns, tokenize=False, **options, **more))

    template = tokenizer.get_chat_template(options.get("chat_template"), options.get("tools"))
    has_weights = any(message.get("weight") == 0 for message in messages)
    if assistant_only and not has_weights and re.search(r"\{%-?\s*generation\s*-?%\}", template):
        encoded = tokenizer.apply_chat_template(messages, tokenize=True, return_dict=True, return_assistant_tokens_mask=True, **options)
        context = len(encode_spans(tokenizer, render(messages[:first_target]), [])[0]) if first_target else 0
        return encoded["input_ids"], bytes(value * (index >= context) for index, value in enumerate(encoded["assistant_masks"]))
    text = render(messages)
    if not assistant_only:
        ids, _ = encode_spans(tokenizer, text, [])
        return ids, b"\1" * len(ids)
    turns = [index for index in range(first_target, len(messages)) if messages[index]["role"] == "assistant"]
    if not turns:
        roles = ", ".join(dict.fromkeys(message["role"] for message in messages[first_target:]))
        raise InputError(f"the conversation has no message with the role assistant (found: {roles})")
    turns = [index for index in turns if messages[index].get("weight") != 0]
    return encode_spans(tokenizer, text, [turn_span(render, messages, index, text, tokenizer.eos_token) for index in turns])
