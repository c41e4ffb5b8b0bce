#!/usr/bin/env python3
"""Rejects nonstandard terms in the file names, identifiers and comments of C++ files, except those in lint_exempt.

An identifier may have such a term only if an exempt file or a public header declares it. check_wording.py has the phrases
that comments must avoid too. The exit status is 0 if the files are clean."""

import pathlib
import re
import subprocess
import sys

from check_wording import RULES, TOP

STANDARD_TERMS = {
    "folder folders": "directory",
    "patience": "timeout",
    "said heard": "output, received",
    "news happening happenings": "update, event",
    "room rooms": "capacity",
    "crew": "worker pool, rank group",
    "conduct conductor keeper keepers": "controller, supervisor, owner",
    "attendant doubts": "lane monitor, deadlock detector",
    "farewell farewells heritage": "graceful shutdown, inherited attributes",
    "succession homes leisure": "ownership transfer, owners, idle CPU",
    "shelf sieve parcel parcels": "cache, deduplicator, archive",
    "errand visitors sight glance": "subprocess, sessions, snapshot, poll",
    "refuge holdings setbacks": "in-memory checkpoint, shards, failures",
    "anew": "again, restart",
    "tokeniser tokenise normalise learnt favour labelled": "American spelling",
    "nobody somebody whoever": "the name of the caller or owner",
}
ADVICE = {word: advice for words, advice in STANDARD_TERMS.items() for word in words.split()}
LIMIT = re.compile(r"k(Most|Least)([A-Z]\w*)?|(most|least)(_\w*)?")
TOKEN = re.compile(
    r"""(?P<comment>(?://[^\n]*\s*)+)|R"(\w*)\(.*?\)\2"|"(?:\\.|[^"\\\n])*"|(?<!\w)'(?:\\.|[^'\\\n])+'|\d[\w']*|(?P<name>\w+)""",
    re.S,
)
PUBLIC_HEADER = re.compile(r"actors/(torch/)?troupe/\w+\.h|core/http/server\.h")
# These use the older names on purpose.
OLDER_PROGRAMS = ("tests/compatibility/", "tests/package/")


def advice_for(name):
    words = [word.lower() for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name)]
    if name.isupper():  # The macros of other libraries.
        return None
    return (
        "max, min"
        if LIMIT.fullmatch(name)
        else next((ADVICE[word] for word in words if word in ADVICE), None)
    )


def names_in(source):
    return {match["name"] for match in TOKEN.finditer(source)} - {None}


def findings(path, source, fixed_names):
    if (advice := advice_for(path)) and not PUBLIC_HEADER.fullmatch(path):
        yield f"{path}: in the file name, use {advice}"
    for match in TOKEN.finditer(source):
        if match["comment"]:
            text = re.sub(r"\s*//\s*", " ", match["comment"])
            found = [(phrase[0], advice) for rule, advice in RULES for phrase in rule.finditer(text)]
        elif name := match["name"]:
            # A short name such as `folder` is fixed only as a member, and not as a variable.
            is_member = (
                source[match.start() - 1] in ".>:"
                or source[match.end()] == "("
                or PUBLIC_HEADER.fullmatch(path)
            )
            is_fixed = name in fixed_names and (is_member or not name.isalpha() or not name.islower())
            found = [(name, advice)] if not is_fixed and (advice := advice_for(name)) else []
        else:
            continue
        for word, advice in found:
            yield f'{path}:{source.count(chr(10), 0, match.start()) + 1}: "{word}": use {advice}'


def check_the_checker():
    assert list(findings("a.cpp", "int folder = 0;\n", {"folder"}))
    assert list(findings("a.cpp", "int kMostRows;\n", set()))
    assert list(findings("a.cpp", "// It goes\n// on later.\n", set()))
    assert list(findings("crew.cpp", "", set()))
    assert not list(findings("a.cpp", 'use(options.folder, "folder", at_most);\n', {"folder"}))


def main():
    check_the_checker()
    listed = subprocess.check_output(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=TOP, text=True
    )
    paths = [
        name
        for name in listed.splitlines()
        if name.endswith((".h", ".cpp", ".cu")) and (TOP / name).is_file()
    ]
    sources = {name: (TOP / name).read_text() for name in paths if not name.startswith(OLDER_PROGRAMS)}
    exempt = set(pathlib.Path(TOP, "tools/lib/lint_exempt").read_text().split())
    declaring = [
        name for name in sources if (name in exempt and name.endswith(".h")) or PUBLIC_HEADER.fullmatch(name)
    ]
    fixed_names = set().union(*(names_in(sources[name]) for name in declaring))
    found = [
        finding
        for name, source in sources.items()
        if name not in exempt
        for finding in findings(name, source, fixed_names)
    ]
    print(*found, sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
