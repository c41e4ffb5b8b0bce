"""Checks the messages of a record, and gives them the form that a template expects."""

import json
from typing import Any

from .chat_template import REASONING_KEYS, Template
from .messages import InputError, Record

_MEDIA = ("image", "audio", "video", "file")


def checked_messages(value: Any, field: str) -> list[Record]:
    if not isinstance(value, list) or not value:
        raise InputError(
            f'the field "{field}" must be a non-empty list of messages, got {json.dumps(value, default=repr)[:80]}'
        )
    for message in value:
        if not isinstance(message, dict) or not isinstance(message.get("role"), str):
            found = f"the keys {', '.join(message)}" if isinstance(message, dict) else type(message).__name__
            raise InputError(f'each message in "{field}" must have the keys role and content, got {found}')
        if all(
            message.get(key) is None for key in ("content", "tool_calls", "function_call", *REASONING_KEYS)
        ):
            raise InputError(
                f'a message in "{field}" with the role {message["role"]} has no content (found: {", ".join(without_nulls(message))})'
            )
        if message.get("weight") not in (None, 0, 1):
            raise InputError(
                f'the weight of a message in "{field}" must be 0 or 1, got {json.dumps(message["weight"], default=repr)}'
            )
    return [without_nulls(message) for message in value]


def without_nulls(fields: Record) -> Record:
    """Parquet fills the keys that an object lacks with nulls."""
    return {key: value for key, value in fields.items() if value is not None}


def parsed(value: Any, name: str) -> Any:
    """Accepts a value or its JSON text."""
    try:
        return json.loads(value) if isinstance(value, str) else value
    except ValueError as error:
        raise InputError(f"{name} must be valid JSON, got {json.dumps(value)[:80]}") from error


def adapt_tools(tools: Any) -> Any:
    """A server passes each tool as {type: function, function: ...}, whereas ShareGPT has the bare function."""

    def wrapped(tool: Any) -> Any:
        tool = parsed(tool, "each tool")
        is_bare = (
            isinstance(tool, dict)
            and "name" in tool
            and tool.get("function") is None
            and tool.get("type") in (None, "function")
        )
        return (
            {
                "type": "function",
                "function": {key: value for key, value in tool.items() if key not in ("type", "function")},
            }
            if is_bare
            else tool
        )

    tools = parsed(tools or None, "tools")
    return list(map(wrapped, tools if isinstance(tools, list) else [tools])) if tools else None


def _adapt_call(call: Any, template: Template) -> Record:
    if not isinstance(call, dict):
        raise InputError(f"each tool call must be an object, got {type(call).__name__}")
    call = without_nulls(call)
    if isinstance(call.get("function"), dict):
        return {**call, "function": _adapt_call(call["function"], template)}
    if "arguments" in call:
        arguments = parsed(call["arguments"] or {}, "the arguments of a tool call")
        call["arguments"] = (
            json.dumps(arguments, ensure_ascii=False) if template.takes_arguments_as_text else arguments
        )
    return call


def _has_text(value: Any) -> bool:
    if isinstance(value, dict | list):
        return any(map(_has_text, value.values() if isinstance(value, dict) else value))
    return isinstance(value, str) and bool(value.strip())


def has_null_argument(message: Record) -> bool:
    arguments = [call.get("function", call).get("arguments") for call in message.get("tool_calls", ())]
    return any(isinstance(some, dict) and None in some.values() for some in arguments)


def _refuse_media(parts: list[Any]) -> None:
    """A template puts one placeholder where the model's processor would put the tokens of an image."""
    for part in (without_nulls(part) for part in parts if isinstance(part, dict)):
        kind = str(part.get("type", next(iter(part)) if len(part) == 1 else ""))
        if kind.removeprefix("input_").removesuffix("_url") in _MEDIA:
            raise InputError(f"only text can be tokenized, got content of the type {kind}")


def _adapt_content(parts: Any, template: Template) -> Any:
    _refuse_media(parts if isinstance(parts, list) else [])
    if not isinstance(parts, list) or not all(
        isinstance(part, dict) and isinstance(part.get("type"), str) for part in parts
    ):
        # The result of a tool can be any value. Only that of a text can be found in the rendering.
        return parts if _has_text(parts) else json.dumps(parts, ensure_ascii=False)
    if template.takes_content_parts:
        return [without_nulls(part) for part in parts]
    if other := next((part["type"] for part in parts if not isinstance(part.get("text"), str)), None):
        raise InputError(f"the chat template supports only text, got content of the type {other}")
    return "".join(part["text"] for part in parts)


def adapt_message(message: Record, template: Template) -> Record:
    message = {**message, "content": message.get("content", "")}
    if not isinstance(message["content"], str):
        message["content"] = _adapt_content(message["content"], template)
    if (
        (key := next(filter(message.get, REASONING_KEYS), None))
        and template.reasoning_key
        and not message.get(template.reasoning_key)
    ):
        message[template.reasoning_key] = message.pop(key)
    if "function_call" in message:  # The older form of OpenAI's API.
        message.setdefault("tool_calls", [{"type": "function", "function": message.pop("function_call")}])
    # Some templates test only whether the key exists.
    if calls := parsed(message.pop("tool_calls", None) or None, "tool_calls"):
        message["tool_calls"] = [
            _adapt_call(call, template) for call in (calls if isinstance(calls, list) else [calls])
        ]
    return message
