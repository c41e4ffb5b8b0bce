#!/usr/bin/env python3
"""Checks the relative links of the pages, their anchors, and the repository paths in backticks. A path may
omit `.h` or `.cpp`, and may contain `*` and `{a,b}`. The exit status is 0 if all of them exist."""

import os
import pathlib
import re
import sys
from collections.abc import Iterator

TOP = pathlib.Path(__file__).resolve().parents[2]
DIRECTORIES = ("actors", "core", "docs", "examples", "gcs", "runtime", "tests", "tools")
CODE = re.compile(r"`([^`]+)`")
LINK = re.compile(r"\]\(([^)\s]+)\)")
PATH = re.compile(rf"(?:{'|'.join(DIRECTORIES)})/[\w./*{{}},+-]*")


def blanked(match: re.Match[str]) -> str:
    return "\n" * match[0].count("\n")


def prose(page: pathlib.Path) -> str:
    """Returns the text without fenced blocks and comments. Line numbers do not change."""
    return re.sub(r"(?ms)^ *```.*?^ *```|<!--.*?-->", blanked, page.read_text(encoding="utf-8"))


def anchors(page: pathlib.Path) -> set[str]:
    """Returns the anchors that GitHub derives from the headings."""
    names = [
        re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")
        for text in re.findall(r"(?m)^#+ (.+)", prose(page))
    ]
    return {f"{name}-{n}" if n else name for name in names for n in range(names.count(name))}


def leads_somewhere(page: pathlib.Path, link: str) -> bool:
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or target.suffix != ".md" or anchor in anchors(target))


def exists(path: str) -> bool:
    if choice := re.fullmatch(r"(.*)\{(.*?)\}(.*)", path):
        return all(exists(choice[1] + one + choice[3]) for one in choice[2].split(","))
    return any(any(TOP.glob(os.path.normpath(path) + ending)) for ending in ("", ".h", ".cpp"))


def faults(page: pathlib.Path) -> Iterator[tuple[int, str]]:
    text = prose(page)
    for code in CODE.finditer(text):
        for word in code[1].split():
            if PATH.fullmatch(word) and not exists(word):
                yield text.count("\n", 0, code.start()) + 1, f"{word} does not exist"
    for number, line in enumerate(CODE.sub(blanked, text).split("\n"), 1):
        for link in LINK.findall(line):
            if ":" not in link and not leads_somewhere(page, link):
                yield number, f"the link to {link} is dead"


def main() -> int:
    pages = [
        *TOP.glob("*.md"),
        *(page for directory in DIRECTORIES for page in sorted((TOP / directory).rglob("*.md"))),
    ]
    wrong = [f"{page.relative_to(TOP)}:{number}: {what}" for page in pages for number, what in faults(page)]
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
