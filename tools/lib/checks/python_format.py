"""The Python part of tools/format, which passes its arguments on to `ruff format`."""

import sys

from checks import TOP
from checks.changes import EXEMPT, Repository, exempt_files
from checks.python_lint import is_python, run_ruff


def main() -> None:
    repository = Repository(TOP)
    names = repository.files(repository.snapshot()) - exempt_files((TOP / EXEMPT).read_text())
    if not run_ruff(
        "format", *sys.argv[1:], *sorted(name for name in names if is_python(name) or name.endswith(".pyi"))
    ):
        sys.exit("format: run tools/format to fix these Python files" if sys.argv[1:] else 1)


if __name__ == "__main__":
    main()
