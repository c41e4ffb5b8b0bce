"""Stands in for transformers, which fine-tuning asks to describe the model's tokenizer. The tests have no access to PyPI.

The tokenizer has one token for each byte, after the token that ends a text."""

from typing import Any

__version__ = "0"


class AutoTokenizer:
    chat_template = None
    eos_token_id = pad_token_id = 0

    def __init__(self) -> None:
        self.added_tokens_decoder: dict[int, Any] = {}
        self.special_tokens_map: dict[str, str] = {}

    @classmethod
    def from_pretrained(cls, _name: str, **_options: object) -> "AutoTokenizer":
        return cls()

    def get_vocab(self) -> dict[str, int]:
        return {"<end>": 0} | {chr(byte): byte + 1 for byte in range(256)}

    def __len__(self) -> int:
        return len(self.get_vocab())

    def __call__(self, texts: str | list[str], **_options: object) -> dict[str, Any]:
        if isinstance(texts, str):
            return {"input_ids": [byte + 1 for byte in texts.encode()]}
        return {"input_ids": [self(text)["input_ids"] for text in texts]}

    def decode(self, ids: list[int], **_options: object) -> str:
        return "".join(chr(token - 1) if token else "<end>" for token in ids)
