"""Makes a classification task from the Free On-line Dictionary of Computing: name the subject of a definition.

Usage: prepare.py DICTIONARY OUTPUT_DIRECTORY"""

import gzip
import json
import random
import re
import sys
from pathlib import Path

SUBJECTS = ("language", "networking", "company", "mathematics", "storage")
INSTRUCTION = f"Answer with one word: {', '.join(SUBJECTS)}."
RECORDS_PER_SUBJECT = {"test": 20, "validation": 4, "train": 64}
MAX_WORDS = 14
# An entry has its headwords, an empty line, and an indented paragraph that begins with the subject.
ENTRY = re.compile(r"^(\S.*)\n(?:\S.*\n)*\n   <([a-z]+)> ((?:.+\n)+)", re.MULTILINE)


def read_definitions(path: str) -> dict[str, list[str]]:
    subject_of: dict[str, str] = {}
    with gzip.open(path, "rt", encoding="utf-8") as file:
        for term, subject, paragraph in ENTRY.findall(file.read()):
            words = re.sub(r"[{}]|\(.*?\)", "", paragraph, flags=re.DOTALL).split()
            subject_of[f"{term}: {' '.join(words[:MAX_WORDS])}"] = subject
    return {
        subject: sorted(text for text in subject_of if subject_of[text] == subject) for subject in SUBJECTS
    }


def main(dictionary: str, output: str) -> None:
    definitions = read_definitions(dictionary)
    generator = random.Random(0)
    for texts in definitions.values():
        generator.shuffle(texts)
    Path(output).mkdir(parents=True, exist_ok=True)
    for split, count in RECORDS_PER_SUBJECT.items():
        with open(Path(output, f"{split}.jsonl"), "w", encoding="utf-8") as file:
            for subject in SUBJECTS * count:
                turns = {"system": INSTRUCTION, "user": definitions[subject].pop(), "assistant": subject}
                print(
                    json.dumps(
                        {"messages": [{"role": role, "content": text} for role, text in turns.items()]}
                    ),
                    file=file,
                )
    write_pairs(Path(output), generator)


def write_pairs(output: Path, generator: random.Random) -> None:
    """Each training record becomes a preference for its subject over another one."""
    with open(output / "pairs.jsonl", "w", encoding="utf-8") as file:
        for line in (output / "train.jsonl").read_text(encoding="utf-8").splitlines():
            *prompt, chosen = json.loads(line)["messages"]
            rejected = chosen | {
                "content": generator.choice([subject for subject in SUBJECTS if subject != chosen["content"]])
            }
            print(json.dumps({"prompt": prompt, "chosen": [chosen], "rejected": [rejected]}), file=file)


if __name__ == "__main__":
    main(*sys.argv[1:])
