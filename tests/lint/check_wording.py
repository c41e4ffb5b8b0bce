#!/usr/bin/env python3
"""Rejects nonstandard phrases in the text that users read: pages, help texts, messages and the dashboard.

It reads the prose and code blocks of every Markdown page, and the string literals of the product's sources. Identifiers
such as `data_tokenise`, and literals of a single word (keys, aliases), are not prose. The exit status is 0 if the text is
clean."""

import ast
import pathlib
import re
import subprocess
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
STORED_VALUE = "// wording: a stored value"  # Marks a literal that is part of a format and cannot change.
STANDARD_TERMS = {
    r"anew|made again": "restarted, recreated",
    r"(is|are) no (number|text|job)s?": "is NaN, is invalid",
    r"l(ies|ie) (in|at|on|beside|below|under)": "is in, is stored in",
    r"(goes|go|gone|going|went) on": "resume, continue",
    r"(makes?|made|making|no) room": "preempt, evict, capacity",
    r"(hears?|heard) of": "is notified of",
    r"somebody|whoever|nobody": "the caller, another job",
    r"folders?": "directory",
    r"patience": "timeout",
    r"(token|normal|serial|optim|initial)is(e[rds]?|ers|ing|ation)|learnt|behaviours?|neighbours?": "American spelling",
    r"signs? of life": "heartbeat",
    r"control groups?": "cgroup",
    r"alarms?": "alert",
    r"the same bits": "bitwise identical",
    r"passed over": "skipped",
}
RULES = [
    (
        re.compile(rf"(?<![\w`/.:=<\"'-])(?:{phrase.replace(' ', r'[ ]+')})(?![\w`(/=\"'-])", re.IGNORECASE),
        advice,
    )
    for phrase, advice in STANDARD_TERMS.items()
]
C_TOKEN = re.compile(
    r"""//[^\n]*|/\*.*?\*/|R"(\w*)\((?P<raw>.*?)\)\1"|(?<![\w])'(?:\\.|[^'\\\n])'|(?P<text>(?:"(?:\\.|[^"\\\n])*"\s*)+)""",
    re.S,
)
JS_TOKEN = re.compile(r"""//[^\n]*|(?P<text>"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`)""")


def literals(source, token):
    for match in token.finditer(source):
        text = match.groupdict().get("raw") or re.sub(r'"\s*"', "", (match["text"] or "").strip()[1:-1])
        yield source.count("\n", 0, match.start()) + 1, re.sub(r"\$\{.*?\}|\\n", " ", text)


def python_literals(source):
    """Docstrings below the module's are comments. The module's docstring is usually the help text."""
    tree = ast.parse(source)
    comments = {
        node.value for node in ast.walk(tree) if isinstance(node, ast.Expr) and node is not tree.body[0]
    }
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in comments:
            yield node.lineno, node.value


def texts_of(name, source):
    """Yields (line, text) for everything in a file that users read."""
    suffix = pathlib.Path(name).suffix
    if suffix in (".md", ".html", ".service") or name.endswith(".1.in"):
        for block in re.finditer(r"(?:.+\n?)+", source):
            yield source.count("\n", 0, block.start()) + 1, block[0]
    elif name.startswith("tests/"):
        return
    elif suffix in (".h", ".cpp", ".cu"):
        yield from literals(source, C_TOKEN)
    elif suffix == ".js":
        yield from literals(source, JS_TOKEN)
    elif suffix == ".py" or source.startswith("#!/usr/bin/env python3"):
        yield from python_literals(source)
    elif suffix in (".sh", ".cmake") or source.startswith("#!"):
        yield from literals(re.sub(r"(?m)^\s*#.*|\$\w+", "", source), C_TOKEN)
        if source.startswith("#!"):
            yield 2, re.match(r"#!.*\n((?:#.*\n)*)", source)[1]  # Scripts print this comment as their help.


def findings(name, source):
    lines = [*source.split("\n"), ""]
    for line, text in texts_of(name, source):
        if " " not in text or STORED_VALUE in lines[line - 1]:
            continue
        for rule, advice in RULES:
            for match in rule.finditer(text.replace("\n", " ")):
                yield f'{name}:{line + text.count(chr(10), 0, match.start())}: "{match[0]}": use {advice}'


def check_the_checker():
    assert list(findings("a.md", "The sweep goes\non after a crash.\n"))
    assert list(findings("a.cpp", 'fail("the actor is made "\n "anew");'))
    assert list(findings("a.py", 'print(f"{x} is no number")'))
    assert list(findings("a.js", "label(`${n} alarms`)"))
    assert not list(findings("a.cpp", '// It is made anew.\nkey("folder");'))


def main():
    check_the_checker()
    listed = subprocess.check_output(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=TOP, text=True
    )
    paths = [TOP / name for name in listed.splitlines()]
    found = [
        finding
        for path in paths
        if path.is_file()
        for finding in findings(path.relative_to(TOP).as_posix(), path.read_text(errors="replace"))
    ]
    print(*found, sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
