"""Troupe produces the same tokens as Hugging Face's library, with the tokenizer files of both."""

import gzip
import json
import os
import random
import shutil
import sys
import tempfile
import unittest
import unittest.mock
from pathlib import Path

from support.packages import require_packages

from data_probe import probe

PACKAGES = require_packages("tokenizers==0.21.0")
import tokenizers  # noqa: E402
from huggingface_hub import hf_hub_download  # noqa: E402
from tokenizers import decoders, models, normalizers, pre_tokenizers, trainers  # noqa: E402

DICTIONARY = Path("/usr/share/dictd/gcide.dict.dz")
SIZE = 10_000_000
LLAMA = r"(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+"


def all_kinds(size: int) -> str:
    """Returns random words in many scripts, with symbols and several kinds of white space."""
    chance = random.Random(1)
    kinds = [
        (0x20, 0x7E),
        (0xA0, 0x24F),
        (0x370, 0x5F4),
        (0x900, 0x97F),
        (0x3041, 0x30FF),
        (0x4E00, 0x9FFF),
        (0x1F300, 0x1F64F),
    ]
    out = []
    while size > 0:
        first, last = chance.choice(kinds)
        word = "".join(chr(chance.randint(first, last)) for _ in range(chance.randint(1, 9)))
        out.append(word + chance.choice([" ", "  ", "\n", "\r\n", "\t", "'s ", " 1234 ", "\u3000", ""]))
        size -= len(out[-1])
    return "".join(out)


def published(model: str) -> Path | None:
    try:
        return Path(hf_hub_download(model, "tokenizer.json"))
    except Exception as error:  # The client raises many types of exceptions.
        print(f"cannot download the tokenizer of {model}: {error}", file=sys.stderr)
        return None


class Tokens(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, cls.directory)
        with gzip.open(DICTIONARY) as file:
            cls.english = file.read(SIZE).decode("latin-1")

    def trained(self, **parts: object) -> tokenizers.Tokenizer:
        tokenizer = tokenizers.Tokenizer(models.BPE())
        tokenizer.pre_tokenizer = pre_tokenizers.ByteLevel(add_prefix_space=False)
        tokenizer.decoder = decoders.ByteLevel()
        for name, part in parts.items():
            setattr(tokenizer, name, part)
        trainer = trainers.BpeTrainer(
            vocab_size=8000,
            special_tokens=["<|endoftext|>"],
            initial_alphabet=pre_tokenizers.ByteLevel.alphabet(),
            show_progress=False,
        )
        tokenizer.train_from_iterator([self.english[:1_000_000], all_kinds(100_000)], trainer)
        return tokenizer

    def expect_equal(self, theirs: tokenizers.Tokenizer | Path, text: str) -> None:
        file, tokenizer_path = self.directory / "text", self.directory / "tokenizer.json"
        file.write_text(text, newline="")
        if isinstance(theirs, Path):  # Use the original file, because the library would rewrite it.
            tokenizer_path, theirs = theirs, tokenizers.Tokenizer.from_file(str(theirs))
        else:
            theirs.save(str(tokenizer_path))
        theirs.encode_special_tokens = True
        ours = [int(token) for token in probe("tokens", str(tokenizer_path), str(file)).split()]
        expected = theirs.encode(text, add_special_tokens=False).ids
        if ours != expected:
            at = next(
                (i for i, (a, b) in enumerate(zip(ours, expected, strict=False)) if a != b),
                min(len(ours), len(expected)),
            )
            self.fail(
                f"token {at}: {ours[at : at + 8]} for {theirs.decode(expected[max(0, at - 3) : at + 8])!r}"
            )

    def test_english_and_all_kinds_of_text(self) -> None:
        theirs = published("openai-community/gpt2") or self.trained()
        self.expect_equal(theirs, self.english + "<|endoftext|>")
        self.expect_equal(theirs, all_kinds(300_000))

    def test_a_tokenizer_that_lacks_some_bytes(self) -> None:
        theirs = published("HuggingFaceTB/SmolLM2-135M-Instruct")
        if theirs is None:
            self.skipTest("cannot download the tokenizer")
        self.expect_equal(theirs, all_kinds(100_000) + "".join(map(chr, range(256))))

    def test_other_pre_tokenizers_and_normalizers(self) -> None:
        cut = pre_tokenizers.Sequence(
            [
                pre_tokenizers.Split(tokenizers.Regex(LLAMA), "isolated"),
                pre_tokenizers.ByteLevel(add_prefix_space=False, use_regex=False),
            ]
        )
        theirs = self.trained(pre_tokenizer=cut, normalizer=normalizers.NFC())
        theirs.add_tokens(["<tool>", "<tool>>"])
        self.expect_equal(theirs, all_kinds(300_000) + "a<tool>>b<tool>c e\u0301 \u1100\u1161")
        theirs.add_tokens([tokenizers.AddedToken("<think>", normalized=False)])
        self.expect_equal(theirs, "<think>\u0338 <tool>\u0338 a\U0001e08f\U00010efd e\u0301\u1df9\u0323")
        self.expect_equal(
            self.trained(pre_tokenizer=pre_tokenizers.ByteLevel(add_prefix_space=True)),
            "begins without a space",
        )

    def with_split(self, expression: str, text: str) -> tokenizers.Tokenizer:
        """A tokenizer in which every substring of up to 12 bytes is a token, so that the IDs show each split."""
        bytes_only = pre_tokenizers.ByteLevel(add_prefix_space=False, use_regex=False)
        ((spelled, _),) = bytes_only.pre_tokenize_str(text)
        names = {spelled[at : at + size] for at in range(len(spelled)) for size in range(1, 13)}
        tokenizer = tokenizers.Tokenizer(
            models.BPE({name: i for i, name in enumerate(sorted(names))}, [], ignore_merges=True)
        )
        tokenizer.pre_tokenizer = pre_tokenizers.Sequence(
            [pre_tokenizers.Split(tokenizers.Regex(expression), "isolated"), bytes_only]
        )
        return tokenizer

    def test_regular_expressions_have_the_same_meaning(self) -> None:
        text = "ab  \ncd \u180e\u1820 \u6f22\u3001\u5b57\u3002\u30ab\u30fc\u30ca \x0b\x0c\x85e 1234 ]\n"
        for expression in (
            r"\s+",
            r"\S+",
            r"[^\s]+",
            r" +$",
            r"^\p{L}",
            r"\p{Han}+",
            r"[\p{Katakana}]+",
            r"\p{^Han}",
            r"\v",
            r"\d{1,3}",
        ):
            with self.subTest(expression):
                self.expect_equal(self.with_split(expression, text), text)

    def test_regular_expressions_with_another_meaning_in_pcre2_are_rejected(self) -> None:
        tokenizer, text = self.directory / "rejected.json", self.directory / "short.txt"
        text.write_text("a")
        for expression in (
            r"[\p{L}&&[^\p{Han}]]+",
            r"[a[bc]]",
            r"\h+",
            r"\w+",
            r"\d{1,3}+",
            r"a{,2}b",
            r"(?m:.)",
            r"a(?i)b|c",
        ):
            with self.subTest(expression):
                self.with_split(expression, "a").save(str(tokenizer))
                self.assertIn(f"{expression} uses", probe("tokens", str(tokenizer), str(text), status=1))

    def test_an_added_token_has_its_own_id(self) -> None:
        theirs = self.trained()
        self.assertIsNotNone(theirs.token_to_id("\u0120\u0120"))
        theirs.add_tokens(["  ", "   "])
        self.expect_equal(theirs, self.english[:100_000])

    def test_a_model_without_a_type_is_rejected_by_its_name(self) -> None:
        path = self.directory / "other.json"
        for name, model in (
            ("Unigram", models.Unigram([("a", -1.0)])),
            ("WordPiece", models.WordPiece({"a": 0})),
        ):
            with self.subTest(name):
                saved = json.loads(tokenizers.Tokenizer(model).to_str())
                del saved["model"]["type"]
                path.write_text(json.dumps(saved))
                self.assertIn(name, probe("tokens", str(path), str(path), status=1))

    def test_other_kinds_run_in_the_package(self) -> None:
        text = self.english[:5000] + " caf\u00e9"
        for model, trainer, splitter, decoder in (
            (
                models.WordPiece(),
                trainers.WordPieceTrainer,
                pre_tokenizers.Whitespace(),
                decoders.WordPiece(),
            ),
            (models.Unigram(), trainers.UnigramTrainer, pre_tokenizers.Metaspace(), decoders.Metaspace()),
        ):
            theirs = tokenizers.Tokenizer(model)
            theirs.pre_tokenizer = splitter
            theirs.decoder = decoder
            theirs.train_from_iterator(
                [text], trainer(vocab_size=500, special_tokens=["[UNK]"], show_progress=False)
            )
            # Training is random, and the library sometimes breaks a Unigram tie differently after saving and loading.
            path = self.directory / "tokenizer.json"
            theirs.save(str(path))
            theirs = tokenizers.Tokenizer.from_file(str(path))
            with unittest.mock.patch.dict(os.environ, PYTHONPATH=PACKAGES):
                self.expect_equal(path, text)
                streamed = probe("stream", str(path), str(self.directory / "text"))
            self.assertEqual(streamed, theirs.decode(theirs.encode(text).ids))

    def test_hugging_face_reads_a_tokenizer_that_troupe_has_trained(self) -> None:
        text, tokenizer_path = self.directory / "part.txt", self.directory / "own.json"
        text.write_text(self.english[:2_000_000])
        probe("learn", "2000", str(tokenizer_path), str(text))
        ours = tokenizers.Tokenizer.from_file(str(tokenizer_path))
        self.assertEqual(ours.get_vocab_size(), 2000)
        self.expect_equal(ours, self.english[:1_000_000])


if __name__ == "__main__":
    unittest.main()
