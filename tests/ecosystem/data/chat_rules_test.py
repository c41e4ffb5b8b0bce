"""Each turn of the assistant is trained once, after exactly the prompt that it has at inference, with its reasoning and its stop token.

The conversations are generated. TROUPE_SEEDS sets their number for each template."""

import collections
import importlib.util
import itertools
import json
import os
import random
import re
import sys
from pathlib import Path

from support.ecosystem import slow

from data.chat_templates import DESIGNS, PLAIN, SPECIAL_TOKENS
from data.fine_tuning_test import DataCase

SEEDS = int(os.environ.get("TROUPE_SEEDS", "200"))
PARAMETERS = {"type": "object", "properties": {"city": {"type": "string", "description": "a place"}}}
TOOLS = [
    {
        "type": "function",
        "function": {"name": "weather", "description": "the forecast", "parameters": PARAMETERS},
    }
]
REASONED = [
    message
    for at in (1, 3)
    for message in (
        {"role": "user", "content": f"Q{at}"},
        {"role": "assistant", "reasoning_content": f"R{at}", "content": f"A{at}"},
    )
]
TRL_TEMPLATES = Path(importlib.util.find_spec("trl").origin).parent / "chat_templates"


def conversation(seed, has_reasoning, is_irregular=False):
    """An irregular conversation can have text or reasoning beside a tool call, and two answers in a row."""
    chance = random.Random(seed)

    def text(word):
        return chance.choice(
            [f"{word} {chance.randrange(9999)}"] * 4
            + ["", "the same", f" {word}\nand more\n", f'caf\u00e9 "{word}" \\ \U0001f408', "assistant"]
        )

    record = {"messages": [{"role": "system", "content": "Be brief."}] * (chance.random() < 0.4)}
    for _ in range(chance.randint(1, 3)):
        record["messages"].append({"role": "user", "content": text("question")})
        if chance.random() < 0.3:
            record["tools"] = TOOLS
            call = {
                "id": "123456789",
                "type": "function",
                "function": {"name": "weather", "arguments": {"city": text("city"), "days": 2}},
            }
            record["messages"].append({"role": "assistant", "content": "", "tool_calls": [call]})
            if is_irregular and chance.random() < 0.6:
                record["messages"][-1] |= (
                    {"reasoning_content": "I need a tool."}
                    if has_reasoning and chance.random() < 0.5
                    else {"content": text("remark")}
                )
            if chance.random() < 0.2:
                break
            record["messages"].append(
                {"role": "tool", "tool_call_id": "123456789", "name": "weather", "content": text("result")}
            )
        answer = {"role": "assistant", "content": text("answer")}
        if has_reasoning and chance.random() < 0.4:
            answer["reasoning_content"] = "Let me think. " * chance.randint(1, 30) + "Done."
        elif has_reasoning and chance.random() < 0.3:
            answer["content"] = "<think>\nStep by step.\n</think>\n\n" + answer["content"]
        record["messages"].append(answer)
        if is_irregular and chance.random() < 0.1:
            record["messages"].append({"role": "assistant", "content": f"answer {chance.randrange(9999)}"})
    return record


def byte_tokenizer(special_tokens):
    import tokenizers
    from transformers import PreTrainedTokenizerFast

    byte_level = tokenizers.pre_tokenizers.ByteLevel
    backend = tokenizers.Tokenizer(
        tokenizers.models.BPE({name: i for i, name in enumerate(sorted(byte_level.alphabet()))}, [])
    )
    backend.pre_tokenizer, backend.decoder = (
        byte_level(add_prefix_space=False),
        tokenizers.decoders.ByteLevel(),
    )
    backend.add_special_tokens(["<s>", "</s>", *special_tokens])
    backend.post_processor = tokenizers.processors.TemplateProcessing("<s> $A", special_tokens=[("<s>", 256)])
    return PreTrainedTokenizerFast(tokenizer_object=backend, bos_token="<s>", eos_token="</s>")


def special_tokens_in(template):
    return sorted(
        set(
            re.findall(
                r"<\|[\w▁:]+\|?>|<\w+\|>|<｜[\w▁]+｜>|</?(?:think|tool_call|assistant|\w+_of_\w+)>|\[/?[A-Z_]{4,}\]",
                template,
            )
        )
    )


class ChatCase(DataCase):
    def setUp(self):
        super().setUp()
        self.tokenizer = byte_tokenizer(SPECIAL_TOKENS)
        self.tokenizer.save_pretrained(self.work / "model")

    def marked_rows(self, records, template=PLAIN, **options):
        """Returns the text of each row, in which « and » enclose the loss."""
        self.write_records(records)
        options = {
            "tokenizer": "model",
            "length": 4096,
            "chat_template": re.sub("[«»]", "", template),
            **options,
        }
        self.dataset = self.prepare(input="in.jsonl", tokenize=options)["train"]
        texts = []
        for row in map(self.dataset.row, range(len(self.dataset))):
            ids, was_in_loss = [], False
            for token, is_in_loss in zip(
                row["input_ids"][row["attention_mask"] == 1].tolist(), row["loss_mask"].tolist(), strict=False
            ):
                if is_in_loss != was_in_loss:
                    ids += self.tokenizer.encode("«" if is_in_loss else "»", add_special_tokens=False)
                ids.append(token)
                was_in_loss = is_in_loss
            texts.append(self.tokenizer.decode(ids) + "»" * was_in_loss)
        return texts

    def write_records(self, records):
        (self.work / "in.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))

    def trained_turns(self, rows, prompts):
        """Checks that each part of the loss follows one of the prompts, and that each prompt has one. Returns the parts in that order.

        The tokenizer has one token for each byte, so equal texts have equal tokens."""
        parts = [
            (re.sub("[«»]", "", row[: part.start()]), part[1])
            for row in rows
            for part in re.finditer("«(.*?)»", row, re.DOTALL)
        ]
        self.assertEqual(len(parts), len(prompts), rows)
        for (before, turn), prompt in zip(parts, prompts, strict=True):
            # A real tokenizer joins the line break of an empty reasoning to that of the prompt, so it is not in the loss.
            self.assertEqual(
                before.removesuffix("\n")
                if before == prompt + "\n" and turn.startswith("</think>")
                else before,
                prompt,
                rows,
            )
        return [turn for _, turn in parts]


def turns_of(messages):
    return [index for index, message in enumerate(messages) if message["role"] == "assistant"]


def words_of(value):
    """Returns the parts of the generated texts that no template changes."""
    return set(
        re.findall(
            r"(?:question|answer|remark|city|result) \d+|Let me think|Step by step|I need a tool", str(value)
        )
    )


class Designs(ChatCase):
    def test_generated_conversations(self):
        for name, design in DESIGNS.items():
            with self.subTest(name):
                records = sorted(
                    (conversation(seed, design.has_reasoning) for seed in range(SEEDS)),
                    key=lambda record: len(str(record)),
                )
                rows = self.marked_rows(
                    [{**record, "id": at} for at, record in enumerate(records)],
                    design.source,
                    template_arguments=design.options,
                    keep="id",
                )
                by_record = collections.defaultdict(list)
                for at, row in enumerate(rows):
                    by_record[self.dataset.records(at)[0]["id"]].append(row)
                self.assertEqual(len(by_record), len(records), self.messages)
                self.assertIn(f"tokenize: {len(records)} -> {len(records)} records", self.messages)
                self.assertEqual(
                    int((re.findall(r"(\d+) more rows", self.messages) or [0])[0]), len(rows) - len(records)
                )
                for at, record in enumerate(records):
                    self.check_conversation(design, record, by_record[at])

    def check_conversation(self, design, record, rows):
        options = {
            "chat_template": design.reference or design.marked,
            "tools": record.get("tools"),
            "tokenize": False,
            **design.options,
        }
        messages = record["messages"]
        prompts = [
            re.sub(
                "[«»]",
                "",
                self.tokenizer.apply_chat_template(messages[:index], add_generation_prompt=True, **options),
            )
            for index in turns_of(messages)
        ]
        whole = self.tokenizer.apply_chat_template(messages, **options)
        self.assertEqual(re.sub("[«»]", "", rows[-1]), re.sub("[«»]", "", whole))
        for index, turn in zip(turns_of(messages), self.trained_turns(rows, prompts), strict=True):
            written = (
                self.tokenizer.apply_chat_template(messages[: index + 1], **options)
                .rpartition("«")[2]
                .partition("»")[0]
            )
            # Phi 3 has EOS after the stop token only at the end of a conversation.
            self.assertIn(
                turn,
                (
                    written,
                    written.removeprefix("\n</think>").join(["</think>", ""]),
                    re.sub("(?<=\n)</s>$", "", written),
                ),
                record,
            )
        if not re.search(r"loop\.last|ns\.user", options["chat_template"]):
            self.assertEqual(rows, [whole])


class Checks(ChatCase):
    def test_other_spellings_of_a_conversation_give_the_same_row(self):
        def with_call(arguments, question="Hi"):
            call = {"type": "function", "function": {"name": "f", "arguments": arguments}}
            return {
                "messages": [
                    {"role": "user", "content": question},
                    {"role": "assistant", "content": None, "tool_calls": [call]},
                ]
            }

        parts = [{"type": "text", "text": "H"}, {"type": "text", "text": "i"}]
        sharegpt = [
            {"from": "human", "value": "Hi"},
            {"from": "function_call", "value": '{"name": "f", "arguments": {"a": null}}'},
        ]
        records = [
            with_call({"a": None}),
            with_call('{"a":null}'),
            with_call({"a": None}, parts),
            {"conversations": sharegpt},
            {"messages": sharegpt},
        ]
        records.append(
            {
                "messages": [
                    {"role": "user", "content": "Hi"},
                    {"role": "assistant", "function_call": {"name": "f", "arguments": '{"a": null}'}},
                ]
            }
        )
        rows = self.marked_rows(
            [*records, {"system": "S", "instruction": "Add", "input": "1 2", "output": "3"}]
        )
        self.assertEqual(
            rows[:-1],
            ['<|open|>user\nHi<|close|>\n<|open|>assistant\n«<call>f {"a": null}</call><|close|>\n»']
            * len(records),
        )
        self.assertEqual(
            rows[-1],
            "<|open|>system\nS<|close|>\n<|open|>user\nAdd\n\n1 2<|close|>\n<|open|>assistant\n«3<|close|>\n»",
        )

    def test_what_a_template_omits_is_refused_or_reported(self):
        template = "{% for m in messages if m.role != 'system' %}{{ m.role }}:{{ m.content }};{% endfor %}{{ 'assistant:' if add_generation_prompt }}"
        question, answer = (
            {"role": "user", "content": "Q"},
            {"role": "assistant", "reasoning_content": "why", "content": "A"},
        )
        rows = self.marked_rows(
            [
                {"messages": [question, answer], "tools": TOOLS},
                {"messages": [{"role": "system", "content": "S"}, question, answer]},
            ],
            template,
        )
        self.assertEqual(rows, ["user:Q;assistant:«A;</s>»"])
        for message in (
            "warning: the chat template omits reasoning",
            "EOS is appended",
            "ignores the field tools",
            "omits the content of message 1, whose role is system",
        ):
            self.assertIn(message, self.messages)

    def test_each_spelling_of_tools_reaches_the_template_as_a_server_passes_it(self):
        function = TOOLS[0]["function"]
        spellings = [
            TOOLS,
            json.dumps(TOOLS),
            [function],
            json.dumps([function]),
            function,
            json.dumps(function),
            [json.dumps(function)],
            [{"type": "function", **function}],
        ]
        rows = self.marked_rows([{"messages": REASONED[:2], "tools": tools} for tools in spellings])
        self.assertEqual(
            rows,
            [
                self.tokenizer.apply_chat_template(
                    REASONED[:2], tools=TOOLS, chat_template=PLAIN, tokenize=False
                )
            ]
            * len(spellings),
        )

    def test_each_key_of_reasoning_reaches_the_template(self):
        records = [
            {"messages": [REASONED[0], {"role": "assistant", "content": "A1", key: "R1"}]}
            for key in ("reasoning_content", "reasoning", "thinking")
        ]
        for name in ("Qwen 3.5", "gpt-oss", "DeepSeek"):
            rows = self.marked_rows(records, DESIGNS[name].source)
            self.assertRegex(rows[0], "(?s)«.*R1.*A1.*»")
            self.assertEqual(rows, rows[:1] * 3)

    def test_media_are_refused(self):
        parts = [
            {"type": "image", "image": "a.png"},
            {"type": "image_url", "image_url": {"url": "a.png"}},
            {"image": "a.png"},
            {"type": "input_audio"},
            {"type": "text", "text": "Q"},
        ]
        self.tokenizer = byte_tokenizer(
            special_tokens_in(source := (TRL_TEMPLATES / "qwen3_5_think.jinja").read_text())
        )
        self.tokenizer.save_pretrained(self.work / "model")
        records = [
            {"messages": [{"role": "user", "content": [part]}, REASONED[1]]}
            for part in parts + parts[-1:] * 4
        ]
        self.assertEqual(len(self.marked_rows(records, source)), 5)
        self.assertRegex(
            self.messages,
            "4 malformed records of 9.*only text can be tokenized, got content of the type image",
        )
        self.assertNotIn("warning", self.messages)

    def test_the_loss_can_cover_the_last_turn_or_all_tokens(self):
        call = {
            "role": "assistant",
            "content": "",
            "reasoning_content": "R2",
            "tool_calls": [{"function": {"name": "f", "arguments": {}}}],
        }
        records = [{"messages": [*REASONED[:3], call, {"role": "tool", "content": "T"}, REASONED[3]]}]
        source = DESIGNS["Qwen 3.5"].source
        first, last = self.marked_rows(records, source)
        self.assertEqual(
            re.findall("«(.*?)<.close", first + last),
            ["R1</think>A1", "R2</think><call>f {}</call>", "R3</think>A3"],
        )
        self.assertEqual(self.marked_rows(records, source, loss="last_turn"), [last])
        text = re.sub("[«»]", "", last)
        self.assertEqual(
            self.marked_rows(records, source, loss="all"),
            [first, "«" + text.replace("A1<|close|>\n", "»A1<|close|>\n«") + "»"],
        )
        self.assertEqual(
            self.marked_rows(
                records,
                source,
                loss="all",
                packing="concatenate",
                length=len(self.tokenizer.encode(text)) - 1,
            ),
            [f"«{text}»"],
        )
        (row,) = self.marked_rows([{"messages": REASONED}], DESIGNS["Command R7B"].source, loss="all")
        self.assertTrue(row.endswith("A3<|done|><|close|>»<|open|><|assistant|>"), row)

    def test_the_summary_counts_records(self):
        long = {"role": "assistant", "reasoning_content": "R" * 200, "content": "A"}
        records = [
            {"messages": messages}
            for messages in (
                REASONED,
                REASONED * 2,
                [REASONED[0], long, *REASONED[2:]],
                [REASONED[0], long] * 2,
            )
        ]
        self.assertEqual(
            len(self.marked_rows(records, DESIGNS["Qwen 3.5"].source, length=150, overflow="drop")), 7
        )
        self.assertRegex(
            self.messages,
            r"4 -> 3 records \(1 dropped as too long, 4 from messages, 4 more rows for earlier turns.*, 1 with a turn dropped as too long\)",
        )

    def test_the_rows_of_a_conversation_stay_in_one_split(self):
        self.write_records(
            [
                {"id": at, "messages": [{"role": "user", "content": f"Q{at}"}, *REASONED[1:]]}
                for at in range(100)
            ]
        )
        options = {
            "tokenizer": "model",
            "length": 128,
            "chat_template": DESIGNS["Qwen 3.5"].source,
            "keep": "id",
        }
        splits = self.prepare(input="in.jsonl", validation={"fraction": 0.3}, tokenize=options)
        ids = [
            collections.Counter(dataset.records(at)[0]["id"] for at in range(len(dataset)))
            for dataset in splits.values()
        ]
        self.assertEqual([set(some.values()) for some in ids], [{2}, {2}])
        self.assertEqual(sorted([*ids[0], *ids[1]]), list(range(100)))

    def test_a_row_has_one_bos_token(self):
        messages = [{"role": "user", "content": "a long question"}, {"role": "assistant", "content": "A"}]
        rows = self.marked_rows(
            [{"text": "<s>abc"}, {"messages": messages}],
            DESIGNS["Llama 2"].source,
            length=8,
            overflow="truncate_left",
        )
        self.assertEqual(rows, ["«<s>abc</s>»", "<s>n [/ASK]« A </s>»"])

    def test_the_date_can_be_fixed(self):
        messages = [{"role": "user", "content": "Q"}, {"role": "assistant", "content": "A"}]
        (row,) = self.marked_rows(
            [{"messages": messages}], "{{ strftime_now('%d %b %Y') }}" + PLAIN, date="2024-07-26"
        )
        self.assertRegex(row, "^26 Jul 2024<")

    def test_tool_calls_from_a_struct_column_have_only_their_own_arguments(self):
        calls = [{"function": {"name": "f", "arguments": {key: 1}}} for key in "ab"]
        self.write_table(
            "in.parquet",
            [
                {"messages": [{"role": "user", "content": "Q"}, {"role": "assistant", "tool_calls": [call]}]}
                for call in calls
            ],
        )
        dataset = self.prepare(
            input="in.parquet",
            tokenize={"tokenizer": "model", "length": 128, "chat_template": DESIGNS["Qwen 2.5"].source},
        )["train"]
        targets = [
            self.tokenizer.decode(row["input_ids"][row["loss_mask"]]) for row in map(dataset.row, range(2))
        ]
        self.assertEqual(targets, [f'<call>f {{"{key}": 1}}</call><|close|>\n' for key in "ab"])


class Trl(ChatCase):
    """TRL has too many templates to run a pipeline for each, so this calls the worker's module."""

    # With these, the masks differ in template text: a line break after the stop token, a header, or an empty reasoning.
    DIFFERENT = re.compile("deepseekv4_1_flash.*|diffusion_gemma|tinyllama")
    # These read only lists of parts, which their processors make, so Troupe refuses conversations of strings.
    FOR_IMAGES = re.compile("idefics.|llava_next|smolvlm")
    WITHOUT_TEXT_BESIDE_CALLS = re.compile("deepseekv3|llama3_[12]|mistral_(7b_v0_3|nemo)|muse_glimmer.*")
    WITH_REASONING = re.compile(
        r"(qwen3(_v2|_[568].*|_thinking.*)?|deepseek_r1.*|deepseekv3(_v[256])?|deepseekv4.*|glm.*|gptoss|gemma4.*|nemotron.*|olmo3_think.*|smollm3.*)"
    )

    def setUp(self):
        super().setUp()
        sys.path.insert(0, str(Path(__file__).parents[3] / "actors/data/python"))
        self.addCleanup(sys.path.pop, 0)

    def compares_questions(self, name, record, error):
        """Mistral's templates put the tools before each question that equals the last one, and Troupe refuses that."""
        questions = [message["content"] for message in record["messages"] if message["role"] == "user"]
        return (
            name.startswith("mistral")
            and "tools" in record
            and len(set(questions)) < len(questions)
            and "compares their text" in str(error)
        )

    @slow
    def test_the_own_templates_of_the_models(self):
        from _troupe_data import chat, chat_messages, chat_template, messages

        paths = [
            path
            for path in sorted(TRL_TEMPLATES.glob("*.jinja"))
            if not path.stem.endswith("_training") and not self.FOR_IMAGES.fullmatch(path.stem)
        ]
        self.assertGreater(len(paths), 100)
        for path in paths:
            source = path.read_text()
            tokenizer = byte_tokenizer(special_tokens_in(source))
            template = chat_template.Template(tokenizer, source, "")
            renderer, checked = chat.ChatRenderer(template), 0
            with self.subTest(path.stem):
                for seed in range(SEEDS // 5):
                    record = conversation(seed, has_reasoning=seed % 2 == 0, is_irregular=True)
                    options = {"tools": record.get("tools")} | (
                        {} if seed % 4 == 3 else dict.fromkeys(("enable_thinking", "thinking"), seed % 2 == 0)
                    )
                    adapted = [
                        chat_messages.adapt_message(message, template) for message in record["messages"]
                    ]
                    try:
                        whole = tokenizer.apply_chat_template(
                            adapted, chat_template=source, tokenize=False, **options
                        )
                        prompts = [
                            tokenizer.apply_chat_template(
                                adapted[:at],
                                chat_template=source,
                                tokenize=False,
                                add_generation_prompt=True,
                                **options,
                            )
                            for at in turns_of(adapted)
                        ]
                    except Exception:  # The template does not support this conversation.
                        continue
                    try:
                        texts = renderer.render(record["messages"], 0, options, assistant_only=True)
                    except messages.InputError as error:
                        if self.compares_questions(path.stem, record, error):
                            continue
                        omitted = re.match(
                            r"the chat template omits the (content|tool call) of message (\d+)", str(error)
                        )
                        self.assertTrue(omitted, f"{error}: {record}")
                        message = adapted[int(omitted[2]) - 1]
                        self.assertFalse(
                            words_of(whole)
                            & words_of(message if omitted[1] == "content" else message["tool_calls"]),
                            whole,
                        )
                        continue
                    self.check_turns(path.stem, tokenizer, adapted, prompts, texts)
                    checked += 1
                self.assertGreater(checked, SEEDS // 50)

    def check_turns(self, name, tokenizer, messages, prompts, texts):
        rows = []
        for text in texts:
            cuts = [0, *(at for span in text.spans for at in span)]
            rows.append(
                "".join(
                    text.text[start:end] + "«»"[at % 2]
                    for at, (start, end) in enumerate(itertools.pairwise(cuts))
                )
            )
        if name == "mistral_v2":  # Its generation tags leave the space before an answer out.
            rows = [row.replace("] «", "]« ") for row in rows]
        is_reported = any(
            "omits reasoning or part of a message" in note for text in texts for note in text.notes
        )
        stop = "|".join(re.escape(token.content) for token in tokenizer.added_tokens_decoder.values())
        for index, turn in zip(turns_of(messages), self.trained_turns(rows, prompts), strict=True):
            self.assertRegex(turn, rf"({stop})\s*$")
            expected = words_of(messages[index])
            self.assertLessEqual(words_of(turn), expected, turn)
            missing = expected - words_of(turn)
            self.assertTrue(is_reported or not missing, (missing, turn))
            for word in missing:
                is_remark, is_reasoning = word.startswith("remark"), not word[-1].isdigit()
                self.assertTrue(
                    (is_remark and self.WITHOUT_TEXT_BESIDE_CALLS.fullmatch(name))
                    or (is_reasoning and not self.WITH_REASONING.fullmatch(name)),
                    (word, turn),
                )

    @slow
    def test_the_masks_of_the_training_templates(self):
        from _troupe_data import chat, chat_messages, chat_template, messages
        from transformers.utils.chat_template_utils import render_jinja_template

        paths = sorted(TRL_TEMPLATES.glob("*_training.jinja"))
        compared = 0
        for path in paths:
            name, tagged = path.stem.removesuffix("_training"), path.read_text()
            if self.DIFFERENT.fullmatch(name):
                continue
            tokenizer = byte_tokenizer(special_tokens_in(tagged))
            untagged = re.sub(
                r"\{%(-?)\s*(end)?generation\s*(-?)%\}",
                lambda tag: f"{{%{tag[1]} {'endif' if tag[2] else 'if true'} {tag[3]}%}}",
                tagged,
            )
            template = chat_template.Template(tokenizer, untagged, "")
            renderer = chat.ChatRenderer(template)
            for seed in range(SEEDS // 10):
                record = conversation(seed, has_reasoning=seed % 2 == 0)
                options = {"tools": record.get("tools"), "enable_thinking": seed % 2 == 0}
                try:
                    adapted = [
                        chat_messages.adapt_message(message, template) for message in record["messages"]
                    ]
                    (text,), (spans,) = render_jinja_template(
                        [adapted],
                        chat_template=tagged,
                        return_assistant_tokens_mask=True,
                        **tokenizer.special_tokens_map,
                        **options,
                    )
                except Exception:  # The template does not support this conversation.
                    continue
                with self.subTest(name, seed=seed):
                    try:
                        *earlier, found = renderer.render(record["messages"], 0, options, assistant_only=True)
                    except messages.InputError as error:
                        self.assertTrue(
                            "the chat template omits" in str(error)
                            or self.compares_questions(name, record, error),
                            error,
                        )
                        continue
                    if (
                        found.text == text and not earlier
                    ):  # Otherwise, TRL trains a turn after another prompt than that of inference.
                        self.assertEqual(
                            *(
                                "".join(text[start:end] for start, end in some)
                                for some in (found.spans, spans)
                            ),
                            text,
                        )
                        compared += 1
        self.assertGreater(compared, len(paths) * SEEDS // 20)
