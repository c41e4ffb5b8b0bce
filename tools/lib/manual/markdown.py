"""Small operations on Markdown text."""

import html
import re
import textwrap
from collections.abc import Callable

CODE_OR_LINK = re.compile(r"(?ms)^ *```.*?^ *```|`[^`\n]+`|\]\((?P<target>[^)\s]+)\)")
BOTH_LANGUAGES = re.compile(
    r"(?m)^(?P<cpp>(?:```cpp\n(?:(?!```).*\n)*```\n\n+)+)(?P<python>```python\n(?:(?!```).*\n)*```\n)"
)


def escape(text: str) -> str:
    """Returns Markdown that displays the text unchanged, also in a table.

    An underscore inside a word needs no backslash, and Python-Markdown would garble one in the table of contents."""
    return re.sub(r"([\\*\[\]|`#]|(?<![^\W_])_|_(?![^\W_]))", r"\\\1", html.escape(text, quote=False))


def replace_links(text: str, replace: Callable[[str], str]) -> str:
    """Replaces the target of each link and image outside of code."""
    return CODE_OR_LINK.sub(
        lambda match: f"]({replace(match['target'])})" if match["target"] else match[0], text
    )


def code_block(text: str, language: str) -> str:
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def with_language_tabs(text: str) -> str:
    """Turns C++ blocks that a Python block follows directly into two tabs. The source stays plain Markdown."""
    return BOTH_LANGUAGES.sub(
        lambda match: (
            f'=== "C++"\n\n{textwrap.indent(match["cpp"], "    ")}=== "Python"\n\n{textwrap.indent(match["python"], "    ")}'
        ),
        text,
    )
