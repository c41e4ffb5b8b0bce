"""The tasks whose pipelines transformers 5 has removed. Their classes remain, and give results in the earlier form."""

from __future__ import annotations

import pathlib
import sys
from typing import Any

from ...environment import require


class TextTask:
    def __init__(self, directory: pathlib.Path, auto_class: str) -> None:
        self.torch, transformers = require("torch"), require("transformers")
        self.model = getattr(transformers, auto_class).from_pretrained(directory, trust_remote_code=False)
        self.model.to("cuda" if self.torch.cuda.is_available() else "cpu").eval()
        self.tokenizer = transformers.AutoTokenizer.from_pretrained(directory, trust_remote_code=False)
        self.max_length = min(
            self.tokenizer.model_max_length,
            getattr(self.model.config, "max_position_embeddings", sys.maxsize),
        )


class QuestionAnswering(TextTask):
    """Finds the most likely span of the context. A long context is read in overlapping parts."""

    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__(directory, "AutoModelForQuestionAnswering")

    def best_span(self, tokens: Any, part: int, max_answer_len: int) -> tuple[float, int, int]:
        """Returns its probability, and the offsets of its first and last words."""
        tensors = {
            name: self.torch.tensor([tokens[name][part]], device=self.model.device)
            for name in self.tokenizer.model_input_names
            if name in tokens
        }
        with self.torch.inference_mode():
            logits = self.model(**tensors)
        is_context = self.torch.tensor([sequence == 1 for sequence in tokens.sequence_ids(part)])
        # The class token stands for "no answer", so it takes a share of the probability.
        competes = is_context | self.torch.tensor(
            [token == self.tokenizer.cls_token_id for token in tokens["input_ids"][part]]
        )
        start, end = (
            one[0].float().cpu().masked_fill(~competes, -1e4).softmax(0) * is_context
            for one in (logits.start_logits, logits.end_logits)
        )
        scores = self.torch.outer(start, end).triu().tril(max_answer_len - 1)
        first, last = divmod(int(scores.argmax()), len(end))
        words = [
            tokens.word_to_chars(part, tokens.token_to_word(part, token), sequence_index=1)
            for token in (first, last)
        ]
        return float(scores.max()), words[0].start, words[1].end

    def __call__(
        self, item: dict[str, str], max_answer_len: int = 15, max_seq_len: int = 384, doc_stride: int = 128
    ) -> dict[str, Any]:
        length = min(max_seq_len, self.max_length)
        room = (
            length
            - len(self.tokenizer(item["question"], add_special_tokens=False)["input_ids"])
            - self.tokenizer.num_special_tokens_to_add(True)
        )
        if room < 2 or max_answer_len < 1 or not self.tokenizer.tokenize(item["context"]):
            raise ValueError(
                f"the question must be shorter than {length} tokens, the context must not be empty, and max_answer_len must be >= 1"
            )
        options = {
            "max_length": length,
            "stride": min(doc_stride, room // 2),
            "return_overflowing_tokens": True,
        }
        tokens = self.tokenizer(item["question"], item["context"], truncation="only_second", **options)
        score, start, end = max(
            self.best_span(tokens, part, max_answer_len) for part in range(len(tokens["input_ids"]))
        )
        return {"score": score, "start": start, "end": end, "answer": item["context"][start:end]}


class TextToText(TextTask):
    def __init__(self, directory: pathlib.Path, task: str) -> None:
        super().__init__(directory, "AutoModelForSeq2SeqLM")
        self.key = {"summarization": "summary_text", "translation": "translation_text"}.get(
            task.partition("_")[0], "generated_text"
        )
        self.defaults = dict((getattr(self.model.config, "task_specific_params", None) or {}).get(task, {}))
        self.prefix = self.defaults.pop("prefix", None) or ""
        self.src_lang = getattr(self.tokenizer, "src_lang", None)

    def __call__(
        self,
        text: str,
        truncation: bool = False,
        src_lang: str = "",
        tgt_lang: str = "",
        generate_kwargs: Any = None,
    ) -> list[dict[str, str]]:
        options = {**self.defaults, **(generate_kwargs or {})}
        if self.src_lang:  # The tokenizer of a multilingual model has a token for each language.
            self.tokenizer.src_lang = src_lang or self.src_lang
        for language in filter(None, (src_lang, tgt_lang)):
            if not self.src_lang or not {language, f"__{language}__"} & set(self.tokenizer.get_vocab()):
                raise ValueError(
                    f"src_lang and tgt_lang must be language codes of a multilingual model, got {language}"
                )
        if tgt_lang:
            options["forced_bos_token_id"] = getattr(
                self.tokenizer, "get_lang_id", self.tokenizer.convert_tokens_to_ids
            )(tgt_lang)
        limit = (
            {"truncation": True, "max_length": self.max_length}
            if truncation and self.max_length < sys.maxsize
            else {}
        )
        tokens = self.tokenizer(
            self.prefix + text, return_tensors="pt", return_token_type_ids=False, **limit
        ).to(self.model.device)
        if (count := tokens["input_ids"].shape[1]) > self.max_length:
            raise ValueError(
                f"a text has {count} tokens, but the maximum is {self.max_length}; shorten it, or set the parameter truncation to true"
            )
        # Without any limit, generate() stops after 20 tokens.
        configured = self.model.generation_config
        if (
            not {"max_length", "max_new_tokens"} & set(options)
            and configured.max_length in (None, 20)
            and not configured.max_new_tokens
        ):
            options["max_new_tokens"] = min(256, self.max_length - 1)
        return [
            {self.key: self.tokenizer.decode(row, skip_special_tokens=True)}
            for row in self.model.generate(**tokens, **options)
        ]
