"""The code that the Python tests of several directories share. tests/run makes this package importable."""

import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]


def skip_script(reason):
    """Exits with the status that ctest reports as a skipped test."""
    print("skipped:", reason)
    sys.exit(77)


def python_command(script, *arguments):
    """Returns the command that runs another script of the tests with this interpreter."""
    return [sys.executable, str(TOP / "tests" / "run"), str(script), *map(str, arguments)]
