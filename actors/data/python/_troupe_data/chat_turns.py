"""Finds the assistant's turns in a skeleton, and checks the result.

A turn begins where the generation prompt would end, and ends with the token at which the model would stop. Templates render a
message differently when more follow, so other renderings are compared only from the nearest text that they have in common."""

import contextlib
import dataclasses
import itertools
import os
import re

from .chat_skeleton import SLOT, Kind, Skeleton
from .chat_template import GENERATION_BEGIN, GENERATION_END, REASONING_KEYS
from .messages import InputError

Span = tuple[int, int]

_CLOSING_TAG = re.compile(r"(\s*)</(\w+)>")
_WHITESPACE = re.compile(r"\s*")

OMITS_REASONING = "of which the chat template omits reasoning or part of a message"
LACKS_STOP_TOKEN = "with a turn that the chat template does not end with a special token"
DIFFERS_FROM_PROMPT = "with a turn that does not begin as the chat template's generation prompt does"
OMITS_TOOLS = "whose tools the chat template omits"
HAS_NULL_ARGUMENT = "with a null argument in a tool call"
WARNINGS = {
    OMITS_TOOLS: "the chat template ignores the field tools, so the rows do not describe the tools; to keep them, set chat_template",
    HAS_NULL_ARGUMENT: "tool calls with null arguments are trained as they are; if the nulls are from a Parquet file, tokenize that file directly",
    OMITS_REASONING: "the chat template omits reasoning or part of a message even in the last turn, so it is not trained; to keep it, set chat_template",
    LACKS_STOP_TOKEN: "the chat template does not end the assistant's turn with a special token, so EOS is appended to the conversation",
    DIFFERS_FROM_PROMPT: "an answer does not follow the chat template's generation prompt, as when that disables its reasoning; see chat_template and template_arguments",
}


@dataclasses.dataclass
class Row:
    text: str  # With slots.
    spans: list[Span]
    notes: set[str]
    skeleton: Skeleton  # Of the messages that the row has.


def _after_empty_reasoning(text: str, start: int) -> int:
    """A tokenizer would join the whitespace of an empty reasoning to that of the prompt."""
    closing = _CLOSING_TAG.match(text, start)
    return (
        closing.end(1)
        if closing and text[start - 1].isspace() and text[:start].rstrip().endswith(f"<{closing[2]}>")
        else start
    )


class TurnFinder:
    """If the last message is the assistant's, the text is the generation prompt before it, and then what the model would write."""

    def __init__(self, skeleton: Skeleton) -> None:
        self._skeleton = skeleton
        self._template = skeleton.template
        self._messages = skeleton.messages
        self._origins = skeleton.origins
        self._notes: set[str] = set()
        self._spans: dict[int, Span] = {}  # By the index of the message.
        self._set_text(skeleton.text)
        if self._messages[-1]["role"] == "assistant":
            last = len(self._messages) - 1
            prompt = self._prompt(last)
            self._spans[last] = self._close_last_turn(
                last,
                self._follow_prompt(last, prompt) if last > 0 else self._first_slot(self._slots, 0, 0),
                prompt,
            )

    def _set_text(self, text: str) -> None:
        self._text = text
        self._slots = self._skeleton.slots_in(text)

    def _common_length(self, text: str, at: int, other: str, other_at: int) -> int:
        length = len(os.path.commonprefix([text[at:], other[other_at:]]))
        if other_at + length == len(other):
            return length
        for unit in self._template.unit.finditer(text, at):
            if unit.end() > at + length:
                return min(unit.start() - at, length)
        return length

    def _first_slot(self, slots: dict[int, int], first_message: int, default: int) -> int:
        return min(
            (at for number, at in slots.items() if self._origins[number].message >= first_message),
            default=default,
        )

    def _turn_start(self, text: str, index: int, prompt: str) -> tuple[int, str]:
        """Also returns the end of the prompt that the text lacks."""
        slots, prompt_slots = self._skeleton.slots_in(text), self._skeleton.slots_in(prompt)
        anchor = max(
            slots.keys() & prompt_slots.keys(),
            key=lambda number: (self._origins[number].message, slots[number]),
            default=None,
        )
        at, prompt_at = (0, 0) if anchor is None else (slots[anchor], prompt_slots[anchor])
        length = self._common_length(text, at, prompt, prompt_at)
        if prompt_at + length < len(prompt):
            header_at = self._common_length(prompt, 0, self._skeleton.render(self._messages[:index]), 0)
            header = self._template.unit.search(prompt, header_at)
            limit = self._first_slot(slots, index, len(text))
            # The end of the previous message can differ too.
            if (
                prompt_at + length <= header_at
                and header
                and (found := text.find(header[0], at + length, limit)) >= 0
            ):
                at, prompt_at = found, header.start()
                length = self._common_length(text, at, prompt, prompt_at)
            elif prompt_at + length < header_at:
                return limit, ""
        return at + length, prompt[prompt_at + length :]

    def _ends_with_stop(self, text: str, is_whole_turn: bool) -> bool:
        tokens = list(
            (self._template.control_token if is_whole_turn else self._template.stop_token).finditer(text)
        )
        return self._template.closes_turns and bool(tokens) and not text[tokens[-1].end() :].strip()

    def _turn_end(self, text: str, index: int, start: int, prompt: str) -> tuple[int, bool]:
        """Also returns whether the turn has a stop token."""
        through = (
            self._skeleton.text
            if index + 1 == len(self._messages)
            else self._skeleton.render(self._messages[: index + 1])
        )
        through = through.removesuffix(self._template.unconditional_prompt)
        slots, through_slots = self._skeleton.slots_in(text), self._skeleton.slots_in(through)
        own = [
            number for number in slots.keys() & through_slots.keys() if self._origins[number].message == index
        ]
        if (anchor := max(own, key=slots.__getitem__, default=None)) is not None:
            at, through_at = slots[anchor], through_slots[anchor]
        else:
            at, through_at = start, self._turn_start(through, index, prompt)[0]
        limit = self._first_slot(slots, index + 1, len(text))
        end = at + self._common_length(text[:limit], at, through, through_at)
        if self._ends_with_stop(text[at:end], not through[through_at + end - at :].strip()):
            return end, True
        stop = self._template.stop_token.search(text, end, limit) or self._template.control_token.search(
            text, end, limit
        )
        if stop is None:
            return end, False
        whitespace = (
            _WHITESPACE.match(text, stop.end(), limit)
            if self._template.closes_turns and not through.endswith(stop[0])
            else None
        )
        return (whitespace or stop).end(), True

    def _prompt(self, index: int) -> str:
        return self._skeleton.render(self._messages[:index], is_prompt=True) if index > 0 else ""

    def _close_last_turn(self, index: int, start: int, prompt: str) -> Span:
        end, has_stop = self._turn_end(self._text, index, start, prompt)
        if not has_stop and not self._text[end:].strip():
            self._set_text(self._text + self._missing_stop(index, start, prompt))
            return start, len(self._text)
        if not has_stop:
            self._notes.add(LACKS_STOP_TOKEN)
        return start, end

    def _missing_stop(self, index: int, start: int, prompt: str) -> str:
        """Returns what would end the last turn if the conversation went on."""
        reply = {"role": "tool" if "tool_calls" in self._messages[index] else "user", "content": ""}
        with contextlib.suppress(Exception):  # The template may not accept this reply.
            longer = self._skeleton.render([*self._messages[: index + 1], reply])
            end, has_stop = self._turn_end(
                longer, index, self._turn_start(longer, index, prompt)[0] if index > 0 else start, prompt
            )
            if has_stop:
                return str(self._template.control_token.findall(longer, 0, end)[-1])
        self._notes.add(LACKS_STOP_TOKEN)
        return self._template.eos

    def _omitted_reasoning(self, index: int) -> str:
        """Returns the reasoning with its tags, if the template removes it even from the last turn, as that of DeepSeek R1 does."""
        opening, closing = self._template.reasoning_tags
        message = self._messages[index]
        candidates = [
            opening + message[key].strip() + closing
            for key in REASONING_KEYS
            if isinstance(message.get(key), str)
        ]
        if isinstance(message["content"], str) and (
            inline := re.match(rf".*{re.escape(closing.strip())}\s*", message["content"], re.DOTALL)
        ):
            candidates.append(
                inline[0].lstrip() if inline[0].lstrip().startswith("<") else opening + inline[0].lstrip()
            )
        texts = [text for text in map(self._skeleton.with_slots, candidates) if SLOT.search(text)]
        return (
            texts[0]
            if texts and all(self._slots.keys().isdisjoint(self._skeleton.slots_in(text)) for text in texts)
            else ""
        )

    def _follow_prompt(self, index: int, prompt: str) -> int:
        """Puts the generation prompt before the last turn, because many templates render the same messages differently without it.

        Returns the start of the turn."""
        start, rest = self._turn_start(self._text, index, prompt)
        turn = self._text[start:]
        opening, closing = (tag.strip() for tag in self._template.reasoning_tags)
        is_open, is_closed = (bool(tag) and prompt.rstrip().endswith(tag) for tag in (opening, closing))
        is_joined = self._messages[index - 1]["role"] == "assistant" and SLOT.match(
            turn
        )  # The template omits a second header.
        if rest.strip() and not (is_open or is_joined or (is_closed and closing not in turn)):
            self._notes.add(DIFFERS_FROM_PROMPT)
            prompt = prompt.removesuffix(rest)
        elif closing and not is_closed:
            reasoning = self._omitted_reasoning(index) or (
                "".join(self._template.reasoning_tags)
                if is_open and rest.strip() and closing not in turn
                else ""
            )
            if reasoning:
                supplied = opening + prompt[len(prompt.rstrip()) :] if is_open else ""
                reasoning = reasoning.removeprefix(
                    os.path.commonprefix([reasoning, supplied]) if reasoning.startswith(opening) else ""
                )
                turn = reasoning + re.sub(
                    rf"^\s*(({re.escape(opening)})?\s*{re.escape(closing)}\s*)?", "", turn
                )
        self._set_text(prompt + turn)
        return _after_empty_reasoning(self._text, len(prompt))

    def _tagged_spans(self) -> list[Span]:
        """Returns the text between the template's {% generation %} tags."""
        first, *blocks = self._skeleton.render(self._messages, marks_generation=True).split(GENERATION_BEGIN)
        text, spans = first, []
        for block in blocks:
            inside, _, after = block.partition(GENERATION_END)
            spans.append((len(text), len(text) + len(inside)))
            text += inside + after
        return spans if text == self._text else []

    def _misplaced_message(self, spans: list[Span], targets: list[int]) -> int | None:
        for number, at in self._slots.items():
            if any(start <= at < end for start, end in spans) != (self._origins[number].message in targets):
                return self._origins[number].message
        return None

    def _check_completeness(self, turns: dict[int, "TurnFinder"], first_message: int) -> None:
        """`turns` has the finders of shorter conversations by their last message, and gains more."""
        with_call = {
            self._origins[number].message for number in self._slots if self._origins[number].kind is Kind.CALL
        }
        for origin, group in itertools.groupby(range(len(self._origins)), self._origins.__getitem__):
            numbers = set(group)
            # The reasoning can have several keys, and a template need not show all of a call.
            missing = (
                numbers - self._slots.keys()
                if origin.kind is Kind.CONTENT or numbers.isdisjoint(self._slots)
                else set()
            )
            if not missing or origin.kind is Kind.EMPTY or origin.message < first_message:
                continue
            role = self._messages[origin.message]["role"]
            if role == "assistant" and origin.message not in turns:
                turns[origin.message] = TurnFinder(self._skeleton.through(origin.message))
            if any(
                missing & finder._slots.keys()
                for finder in ([turns[origin.message]] if role == "assistant" else turns.values())
            ):
                continue  # The template omits it only when more messages follow, as it does at inference.
            if (
                origin.kind is Kind.REASONING
                or missing != numbers
                or (origin.kind is Kind.CONTENT and origin.message in with_call)
            ):
                self._notes.add(OMITS_REASONING)
            else:
                raise InputError(
                    f"the chat template omits the {origin.kind.value} of message {origin.message + 1}, whose role is {role}; set chat_template to one that renders it"
                )

    def _earlier_span(self, index: int) -> tuple[Span, bool]:
        """Also returns whether the turn has a stop token."""
        prompt = self._prompt(index)
        start = (
            _after_empty_reasoning(self._text, self._turn_start(self._text, index, prompt)[0])
            if index > 0
            else self._first_slot(self._slots, 0, 0)
        )
        end, has_stop = self._turn_end(self._text, index, start, prompt)
        return (start, end), has_stop

    def _adopt(self, index: int, own: "TurnFinder") -> bool:
        """Takes the last turn of `own` if this text, through that turn, is what the model had when it ended the turn."""
        start = own._spans[index][0]
        if not self._text.startswith(own._text[:start]):
            return False
        (_, end), has_stop = self._earlier_span(index)
        positions = [
            at
            for slots in (self._slots, own._slots)
            for number, at in slots.items()
            if self._origins[number].message == index
        ]
        if end <= start or max(positions, default=0) >= end or not own._text.startswith(self._text[:end]):
            return False
        self._spans[index] = start, end
        self._notes |= (own._notes & {DIFFERS_FROM_PROMPT}) | (set() if has_stop else {LACKS_STOP_TOKEN})
        return True

    def _row(self, targets: list[int]) -> Row:
        spans = [self._spans[index] for index in targets]
        if self._template.has_generation_tags:
            # The tags may narrow the turns, unless that would leave out a message or a stop token.
            overlaps = [
                (max(a[0], b[0]), min(a[1], b[1])) for a, b in itertools.product(self._tagged_spans(), spans)
            ]
            tagged = [(start, end) for start, end in overlaps if start < end]
            stops = [start + len(self._text[start:end].rstrip()) for start, end in spans]
            if self._misplaced_message(tagged, targets) is None and all(
                any(start < stop <= end for start, end in tagged) for stop in stops
            ):
                spans = tagged
        if (message := self._misplaced_message(spans, targets)) is not None:
            raise InputError(
                f"cannot separate message {message + 1} from the other turns in the output of the chat template; set a chat_template with {{% generation %}} tags"
            )
        return Row(self._text, spans, self._notes, self._skeleton)

    def _row_without(self, turns: list[int]) -> Row:
        """Returns a row whose loss covers all but these turns."""
        end = len(self._text.removesuffix(self._template.unconditional_prompt))
        cuts = [0, *itertools.chain.from_iterable(self._earlier_span(index)[0] for index in turns), end]
        return Row(self._text, list(zip(cuts[::2], cuts[1::2], strict=True)), self._notes, self._skeleton)

    def rows(self, targets: list[int], covers_all: bool) -> list[Row]:
        """`targets` are the indices of the assistant's messages in the loss. With `covers_all`, so is all else.

        A turn is in the next longer row if it has the same text there, and otherwise ends a row of its own. The shortest row is first."""
        turns = {
            index: self if index in self._spans else TurnFinder(self._skeleton.through(index))
            for index in targets
        }
        self._check_completeness(turns, 0)
        finders = [self]
        for index in reversed(targets):
            if turns[index] is not self and not finders[-1]._adopt(index, turns[index]):
                finders.append(turns[index])
                turns[index]._check_completeness(turns, index)
        rows = [
            finder._row([index for index in targets if index in finder._spans])
            for finder in finders[1 if covers_all else 0 :]
        ]
        if covers_all:
            rows.insert(0, self._row_without([index for index in targets if index not in self._spans]))
        return [row for row in reversed(rows) if row.spans or len(rows) == 1]
