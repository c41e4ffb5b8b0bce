"""A model's chat template, and what probing it shows about the input that it expects."""

import contextlib
import datetime
import functools
import json
import re
from typing import Any

from .messages import Record

GENERATION_BEGIN, GENERATION_END = "\U0010fff0", "\U0010fff1"
REASONING_KEYS = ("reasoning_content", "thinking", "reasoning")

_GENERATION_TAG = re.compile(r"\{%([-+]?)\s*(end)?generation\s*([-+]?)%\}")
_DATE_CALL = re.compile(r"""strftime_now\(\s*(['"])(.*?)\1\s*\)""")
_TAG = re.compile(r"<[^<>\s'\"]{1,40}>|\[/?[A-Z_]{3,40}\]|(?<=['\"])/[a-z_]{3,20}(?=['\"])")
_TAGGED_REASONING = re.compile(
    r"(<[^<>\s]*(?:think|thought|reason)[^<>\s]*>\s*|<[^<>\s]+>thought\s*)WHY(\s*<[^<>\s]+>\s*)",
    re.IGNORECASE,
)
_USUAL_REASONING_TAGS = [("<think>\n", "\n</think>\n\n"), ("<|channel>thought\n", "\n<channel|>")]
_QUESTION, _ANSWER = {"role": "user", "content": "QUESTION"}, {"role": "assistant", "content": "ANSWER"}


def _any_of(texts: set[str]) -> str:
    """Returns a regular expression that prefers the longest text."""
    return "|".join(map(re.escape, sorted(texts, key=len, reverse=True))) or "(?!)"


def _mark_generation(tag: re.Match[str]) -> str:
    """The replacement strips the same whitespace as the tag."""
    before, is_end, after = tag.groups()
    if is_end:
        return f"{{%{before} endif %}}{GENERATION_END}{{% endif {after}%}}"
    return f"{{%{before} if true %}}{GENERATION_BEGIN}{{% if true {after}%}}"


def _call_with(arguments: Any) -> Record:
    call = {"id": "123456789", "type": "function", "function": {"name": "f", "arguments": arguments}}
    return {"role": "assistant", "content": "", "tool_calls": [call]}


class Template:
    def __init__(self, tokenizer: Any, source: str, date: str) -> None:
        """Unless `date` is empty, the template prints that day instead of today."""
        if date:
            day = datetime.date.fromisoformat(date)
            source = _DATE_CALL.sub(lambda call: json.dumps(day.strftime(call[2])), source)
        self._tokenizer = tokenizer
        self._source = source
        self._source_with_marks = _GENERATION_TAG.sub(_mark_generation, source)
        self.eos: str = tokenizer.eos_token or ""
        self.has_generation_tags = self._source_with_marks != source
        added = {token.content for token in tokenizer.added_tokens_decoder.values() if token.content.strip()}
        self.control_token = re.compile(_any_of(added))
        # A turn never begins or ends inside one of these.
        self.unit = re.compile(rf"{self.control_token.pattern}|<[^<>\s]*>|\w+")
        # Templates look for such tags in a message, as in content.split("</think>").
        self._tags = set(_TAG.findall(source.replace("<think>", "<think></think>")))
        self.tag = re.compile(f"({_any_of(self._tags)})")

    def render(
        self, messages: list[Record], options: Record, is_prompt: bool = False, marks_generation: bool = False
    ) -> str:
        source = self._source_with_marks if marks_generation else self._source
        text: str = self._tokenizer.apply_chat_template(
            messages, chat_template=source, tokenize=False, **{**options, "add_generation_prompt": is_prompt}
        )
        return text

    def _probe(self, *messages: Record, **options: Any) -> str:
        with contextlib.suppress(
            Exception
        ):  # A template can raise any error for input that it does not support.
            return self.render(list(messages), options)
        return ""

    def _tokens_after_answer(self, *following: Record) -> list[str]:
        text = self._probe(_QUESTION, _ANSWER, *following).removesuffix(self.unconditional_prompt)
        return self.control_token.findall(text.rpartition(_ANSWER["content"])[2])

    @functools.cached_property
    def closes_turns(self) -> bool:
        """Otherwise, as in GLM, the model stops with the token that begins the next turn."""
        return bool(self._tokens_after_answer()) or not self._probe(
            _QUESTION, _ANSWER
        )  # It may need variables.

    @functools.cached_property
    def stop_token(self) -> re.Pattern[str]:
        """Matches the tokens that end an answer without tool calls, as the last turn or as an earlier one."""
        return re.compile(_any_of({*self._tokens_after_answer(), *self._tokens_after_answer(_QUESTION)[:1]}))

    @functools.cached_property
    def unconditional_prompt(self) -> str:
        """Returns the generation prompt of a template that ignores add_generation_prompt, or else an empty string."""
        question, answered = self._probe(_QUESTION), self._probe(_QUESTION, _ANSWER)
        ending = question.rpartition(_QUESTION["content"])[2]
        stop = self.control_token.search(ending)
        header = ending[stop.end() :].lstrip() if stop else ""
        return header if answered.startswith(question) and answered.endswith(header) else ""

    def _with_reasoning(self, key: str) -> str:
        """Some templates render reasoning only before a tool call."""
        return "".join(
            self._probe(_QUESTION, {**message, key: "WHY"}, enable_thinking=True)
            for message in (_ANSWER, _call_with({}))
        )

    @functools.cached_property
    def reasoning_key(self) -> str:
        """Returns the key of a message from which the template reads reasoning, or an empty string."""
        return next((key for key in REASONING_KEYS if "WHY" in self._with_reasoning(key)), "")

    @functools.cached_property
    def reasoning_tags(self) -> tuple[str, str]:
        """Returns what the model writes before and after its reasoning. Both are empty if the template does not show that."""
        if found := _TAGGED_REASONING.search(self._with_reasoning(self.reasoning_key)):
            return found[1], found[2]
        return next((pair for pair in _USUAL_REASONING_TAGS if pair[1].strip() in self._tags), ("", ""))

    @functools.cached_property
    def ignores_tools(self) -> bool:
        parameters = {"type": "object", "properties": {}}
        tools = [
            {"type": "function", "function": {"name": "f", "description": "d", "parameters": parameters}}
        ]
        return self._probe(_QUESTION, tools=tools) == self._probe(_QUESTION) != ""

    @functools.cached_property
    def takes_content_parts(self) -> bool:
        text = self._probe({"role": "user", "content": [{"type": "text", "text": "PART"}]}, _ANSWER)
        return re.search(r"(?<!['\"])PART", text) is not None

    @functools.cached_property
    def takes_arguments_as_text(self) -> bool:
        """Most templates expect an object. The others fail for one, or print it in Python's syntax."""
        with_object = self._probe(_QUESTION, _call_with({"KEY": "value"}))
        return ("KEY" not in with_object or "{'KEY'" in with_object) and '{"KEY"' in self._probe(
            _QUESTION, _call_with('{"KEY": "value"}')
        )
