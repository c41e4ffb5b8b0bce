"""Applies a model's chat template, and finds the text that is in the loss."""

import dataclasses
import itertools
import json

from .chat_messages import adapt_message, has_null_argument
from .chat_skeleton import Coverage, MarkedChat, Skeleton
from .chat_template import Template
from .chat_turns import HAS_NULL_ARGUMENT, OMITS_TOOLS, Row, Span, TurnFinder
from .messages import InputError, Record

MAX_CACHED_BYTES = 4 << 20


@dataclasses.dataclass
class Text:
    text: str
    spans: list[Span] | None  # The characters in the loss, or None for all.
    is_chat: bool = False  # The template has added the special tokens.
    notes: set[str] = dataclasses.field(default_factory=set)


@dataclasses.dataclass
class _Shape:
    skeleton: Skeleton
    rows: list[Row] | None = None


class ChatRenderer:
    """Remembers the turns of each shape of conversation, so that most conversations are rendered only once."""

    def __init__(self, template: Template) -> None:
        self._template = template
        self._shapes: dict[str, _Shape] = {}
        self._cached_bytes = 0

    def _shape_of(self, chat: MarkedChat, options: Record, targets: list[int], covers_all: bool) -> _Shape:
        key = json.dumps([chat.messages, options, targets, covers_all], default=repr)
        if key not in self._shapes:
            if self._cached_bytes > MAX_CACHED_BYTES:
                self._shapes.clear()
                self._cached_bytes = 0
            self._shapes[key] = _Shape(Skeleton(chat, self._template, options))
            self._cached_bytes += len(key)
        return self._shapes[key]

    def render(
        self,
        messages: list[Record],
        first_target: int,
        options: Record,
        assistant_only: bool,
        is_last_turn_only: bool = False,
    ) -> list[Text]:
        """Only the assistant's messages from `first_target` on count in the loss, unless their weight is 0.

        A message that the template rewrites when more follow gets a text that ends with it. The texts are in the order of their ends.
        With `is_last_turn_only` but without `assistant_only`, there is one text, all of which counts."""
        messages = [adapt_message(message, self._template) for message in messages]
        targets = [
            index
            for index in range(first_target if assistant_only else 0, len(messages))
            if messages[index]["role"] == "assistant"
        ]
        if assistant_only and not targets:
            roles = ", ".join(dict.fromkeys(message["role"] for message in messages[first_target:]))
            raise InputError(f"the conversation has no message with the role assistant (found: {roles})")
        targets = [index for index in targets if not assistant_only or messages[index].get("weight") != 0]
        if is_last_turn_only and not assistant_only:
            targets = []
        if is_last_turn_only and targets:  # The calls of tools since the last question belong to its answer.
            question = max(
                (index for index in range(targets[-1]) if messages[index]["role"] == "user"), default=-1
            )
            targets = [index for index in targets if index > question]
        return self._render(messages, options, targets, not assistant_only)

    def _render(
        self, messages: list[Record], options: Record, targets: list[int], covers_all: bool
    ) -> list[Text]:
        notes = {OMITS_TOOLS} if options.get("tools") and self._template.ignores_tools else set()
        notes |= {HAS_NULL_ARGUMENT for message in messages if has_null_argument(message)}
        expected = self._template.render(messages, options)
        for uses_samples, coverage in itertools.product((True, False), Coverage):
            chat = MarkedChat(messages, self._template, coverage, uses_samples)
            try:
                shape = self._shape_of(chat, options, targets, covers_all)
            except Exception:  # The template accepts the conversation, but not with these marks.
                continue
            if shape.skeleton.text.translate(shape.skeleton.fillings(chat)) != expected:
                continue
            shape.rows = shape.rows or TurnFinder(shape.skeleton).rows(targets, covers_all)
            fillings = shape.skeleton.fillings(chat)
            earlier = [row.skeleton for row in shape.rows if row.skeleton is not shape.skeleton]
            if all(
                part.text.translate(fillings)
                == self._template.render(messages[: len(part.messages)], options)
                for part in earlier
            ):
                return [Text(*_fill(row, fillings), True, notes | row.notes) for row in shape.rows]
        raise InputError(
            "cannot locate the messages in the output of the chat template, because it rewrites or compares their text; set chat_template to another one"
        )


def _fill(row: Row, fillings: dict[int, str]) -> tuple[str, list[Span]]:
    cuts = sorted({0, len(row.text), *itertools.chain.from_iterable(row.spans)})
    parts = [row.text[start:end].translate(fillings) for start, end in itertools.pairwise(cuts)]
    moved = dict(zip(cuts, itertools.accumulate(map(len, parts), initial=0), strict=True))
    return "".join(parts), [(moved[start], moved[end]) for start, end in row.spans]
