"""Finds where a template puts each text of a conversation.

Each text is enclosed in marks, and the conversation is rendered. In the skeleton of the result, one private character, a slot,
stands for each text. A skeleton is used only if filling its slots gives exactly the rendering of the original conversation."""

import copy
import dataclasses
import enum
import json
import re
from collections.abc import Callable
from typing import Any

from .chat_template import REASONING_KEYS, Template
from .messages import Record

SLOT = re.compile("[\U000f0000-\U0010ffef]")

_FIRST_SLOT = 0xF0000
# Digits survive escaping and changes of case.
_OPEN, _CLOSE = "73105918264", "73105928264"
_MARKED = re.compile(rf"{_OPEN}(\d{{6}})(.*?){_CLOSE}", re.DOTALL)
# With this in the place of each text, conversations of the same shape share a skeleton. Its rendering shows the escaping.
_SAMPLE = 'a"\u00e9\\\r\n\n<Z'
_ESCAPINGS: list[Callable[[str], str]] = [
    str,
    lambda text: json.dumps(text, ensure_ascii=False)[1:-1],
    lambda text: json.dumps(text)[1:-1],
]
_ESCAPING_OF_SAMPLE = {escape(_SAMPLE): escape for escape in _ESCAPINGS}


class Coverage(enum.Enum):
    """Which texts are marked. Marks can change the rendering, because templates test for empty texts and look up names."""

    ALL = enum.auto()
    WITHOUT_EMPTY_ANSWERS = enum.auto()
    WITHOUT_EMPTY_TEXTS_AND_NAMES = enum.auto()


class Kind(enum.Enum):
    CONTENT = "content"
    REASONING = "reasoning"
    CALL = "tool call"
    EMPTY = "empty content"


@dataclasses.dataclass(frozen=True)
class Origin:
    message: int
    kind: Kind
    call: int = 0


class MarkedChat:
    """`messages` has the marks, and `texts` and `origins` describe each marked text."""

    def __init__(
        self, messages: list[Record], template: Template, coverage: Coverage, uses_samples: bool
    ) -> None:
        self.texts: list[str] = []
        self.origins: list[Origin] = []
        self.uses_samples = uses_samples
        self._tag = template.tag
        self._coverage = coverage
        self.messages = [self._mark_message(message, index) for index, message in enumerate(messages)]

    def _enclose(self, text: str, origin: Origin) -> str:
        self.texts.append(text)
        self.origins.append(origin)
        return f"{_OPEN}{len(self.texts) - 1:06}{_SAMPLE if self.uses_samples else text}{_CLOSE}"

    def _mark(self, value: Any, origin: Origin) -> Any:
        """Tags and the whitespace around texts stay outside the marks, so that the template can split and strip."""
        if isinstance(value, str):
            parts = self._tag.split(value)
            for at in range(0, len(parts), 2):
                if text := parts[at].strip():
                    parts[at] = parts[at].replace(text, self._enclose(text, origin), 1)
            return "".join(parts)
        if isinstance(value, list):
            return [self._mark(item, origin) for item in value]
        if isinstance(value, dict):
            kept = (
                ("type", "id", "name")
                if self._coverage is Coverage.WITHOUT_EMPTY_TEXTS_AND_NAMES
                else ("type", "id")
            )
            return {key: item if key in kept else self._mark(item, origin) for key, item in value.items()}
        return value

    def _marks_empty_content(self, message: Record) -> bool:
        if message["role"] in ("user", "tool"):
            return self._coverage is not Coverage.WITHOUT_EMPTY_TEXTS_AND_NAMES
        return (
            self._coverage is Coverage.ALL and message["role"] == "assistant" and "tool_calls" not in message
        )

    def _mark_message(self, message: Record, index: int) -> Record:
        marked = dict(message)
        for key in REASONING_KEYS:
            if key in message:
                marked[key] = self._mark(message[key], Origin(index, Kind.REASONING))
        marked["content"] = self._mark(message["content"], Origin(index, Kind.CONTENT))
        if (
            isinstance(message["content"], str)
            and marked["content"] == message["content"]
            and self._marks_empty_content(message)
        ):
            marked["content"] += self._enclose("", Origin(index, Kind.EMPTY))
        if "tool_calls" in message:
            marked["tool_calls"] = [
                self._mark(call, Origin(index, Kind.CALL, number))
                for number, call in enumerate(message["tool_calls"])
            ]
        return marked


class Skeleton:
    """All renderings of one skeleton have the same slot for the same text."""

    def __init__(self, chat: MarkedChat, template: Template, options: Record) -> None:
        self.template = template
        self.messages = chat.messages
        self.origins = chat.origins
        self._options = options
        self._slots: dict[tuple[int, str], str] = {}  # By the number of a text and its rendering.
        self._numbers: dict[str, int] = {}
        self.text = self.render(self.messages)

    def through(self, index: int) -> "Skeleton":
        """Returns the skeleton of the conversation as it was after this message."""
        earlier = copy.copy(self)
        earlier.messages = self.messages[: index + 1]
        earlier.origins = [origin for origin in self.origins if origin.message <= index]
        earlier.text = self.render(earlier.messages)
        return earlier

    def _slot(self, marked: re.Match[str]) -> str:
        slot = self._slots.setdefault((int(marked[1]), marked[2]), chr(_FIRST_SLOT + len(self._slots)))
        self._numbers[slot] = int(marked[1])
        return slot

    def with_slots(self, marked: str) -> str:
        return _MARKED.sub(self._slot, marked)

    def render(self, messages: list[Record], **how: bool) -> str:
        return self.with_slots(self.template.render(messages, self._options, **how))

    def slots_in(self, text: str) -> dict[int, int]:
        """Returns the first position of each text, by its number."""
        positions: dict[int, int] = {}
        for slot in SLOT.finditer(text):
            if slot[0] in self._numbers:
                positions.setdefault(self._numbers[slot[0]], slot.start())
        return positions

    def fillings(self, chat: MarkedChat) -> dict[int, str]:
        """Returns the table with which str.translate() puts the texts of a conversation of this shape in the slots."""
        if not chat.uses_samples:
            return {ord(slot): rendered for (_, rendered), slot in self._slots.items()}
        return {
            ord(slot): _ESCAPING_OF_SAMPLE.get(rendered, str)(chat.texts[number])
            for (number, rendered), slot in self._slots.items()
        }
