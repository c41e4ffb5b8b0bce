"""Troupe finds near duplicates at least as well as datasketch does with the same parameters.

near_duplicates_test.py [RECORDS]
"""

import random
import sys
import tempfile
import unittest
from pathlib import Path

from support.packages import require_packages

from data_probe import records

require_packages("datasketch==1.6.5", dependencies=False)  # Debian has NumPy and SciPy.
from datasketch import MinHash, MinHashLSH  # noqa: E402

COUNT = int(sys.argv.pop()) if sys.argv[-1].isdigit() else 6000
SIMILARITY, HASHES, WORDS = 0.8, 128, 2  # A shingle has two words.


def planted() -> tuple[list[str], set[int]]:
    """Returns texts of 60 words, and the indices of the fifth that copy an earlier text with one or two words changed."""
    chance = random.Random(1)
    texts: list[list[str]] = []
    copies = set()
    for i in range(COUNT):
        if i > 10 and chance.random() < 0.2:
            text = list(chance.choice(texts))
            for _ in range(chance.randint(1, 2)):
                text[chance.randrange(len(text))] = f"changed{i}"
            copies.add(i)
        else:
            text = [f"w{chance.randrange(5000)}" for _ in range(60)]
        texts.append(text)
    return [" ".join(text) for text in texts], copies


def theirs(texts: list[str]) -> set[int]:
    """Returns the indices of the texts that datasketch drops."""
    index = MinHashLSH(threshold=SIMILARITY, num_perm=HASHES)
    out = set()
    empty = MinHash(num_perm=HASHES)  # Creating the hash functions is slow, so this object is copied.
    for i, text in enumerate(texts):
        arguments = text.split()
        signature = empty.copy()
        signature.update_batch(
            [" ".join(arguments[at : at + WORDS]).encode() for at in range(len(arguments) - WORDS + 1)]
        )
        if index.query(signature):
            out.add(i)
        else:
            index.insert(str(i), signature)
    return out


class NearDuplicates(unittest.TestCase):
    def test_recall_and_precision(self) -> None:
        texts, copies = planted()
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory) / "texts.txt"
            file.write_text("\n".join(texts))
            left = records("--similar", str(SIMILARITY), str(file)).texts
        indices = {text: i for i, text in reversed(list(enumerate(texts)))}
        ours = set(range(COUNT)) - {indices[text] for text in left}
        recall, precision = {}, {}
        for name, found in (("ours", ours), ("datasketch", theirs(texts))):
            recall[name] = len(found & copies) / len(copies)
            precision[name] = len(found & copies) / len(found)
        print(f"{COUNT} texts: recall {recall}, precision {precision}", file=sys.stderr)
        self.assertGreaterEqual(recall["ours"], recall["datasketch"])
        self.assertGreaterEqual(precision["ours"], precision["datasketch"])

    def test_less_similar_texts_are_kept(self) -> None:
        """The pairs share 71% of their shingles. A high recall must not come from dropping them."""
        texts = [
            " ".join(f"w{i // 2}.{at}.{i % 2 if at % 12 == 5 else 0}" for at in range(60))
            for i in range(2000)
        ]
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory) / "texts.txt"
            file.write_text("\n".join(texts))
            ours = len(texts) - len(records("--similar", str(SIMILARITY), str(file)).texts)
        other = len(theirs(texts))
        print(
            f"of 1000 less similar texts, Troupe drops {ours} and datasketch drops {other}", file=sys.stderr
        )
        self.assertLessEqual(ours, other)

    def test_a_chunk_with_very_many_records(self) -> None:
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "short"
        file.write_text("a\nb\n" * 100_000)
        self.assertEqual(records("--similar", "0.5", str(file)).texts, ["a", "b"])


if __name__ == "__main__":
    unittest.main()
