"""Doxygen's input filter: turns the `//` comments of a header into documentation comments, and keeps its line numbers.

Each comment becomes a verbatim block, because the headers are plain text and contain no Doxygen commands."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

TRAILING_COMMENT = re.compile(r"(\s*[^\s#}].*?)\s+// (?!namespace|NOLINT)(.*)")


def converted(lines: list[str]) -> Iterator[str]:
    is_comment = [line.lstrip().startswith("//") for line in lines] + [False]
    is_in_file_comment = True
    for index, line in enumerate(lines):
        is_in_file_comment &= is_comment[index]
        if is_in_file_comment:
            yield ""  # api.py reads it from the header.
        elif is_comment[index]:
            opening = "" if is_comment[index - 1] else "/** \\verbatim"
            closing = "" if is_comment[index + 1] else " \\endverbatim */"
            yield (
                opening + line.lstrip().removeprefix("//").replace("*/", "* /").replace("/*", "/ *") + closing
            )
        elif (match := TRAILING_COMMENT.fullmatch(line)) and not line.endswith("\\"):
            yield f"{match[1]} /**< \\verbatim {match[2].replace('*/', '* /')} \\endverbatim */"
        else:
            yield line


if __name__ == "__main__":
    print(
        "namespace std {}", end=" "
    )  # Doxygen warns about specializations in a namespace that it has not seen.
    print(*converted(Path(sys.argv[1]).read_text().splitlines()), sep="\n")
