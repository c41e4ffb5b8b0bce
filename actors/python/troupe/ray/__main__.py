"""Usage: python -m troupe.ray (SCRIPT | -m MODULE | -c CODE) [ARGUMENT...]

Runs a Python program in which `import ray` gives Troupe, also in its workers and its Python subprocesses."""

import os
import sys

from .._ray_import import answer_ray


def main() -> None:
    """The interpreter starts again, so the program's __main__, arguments and sys.path are exactly those that Python gives it."""
    arguments = sys.argv[1:]
    if arguments[:1] in ([], ["-h"], ["--help"]):
        print(__doc__, file=sys.stdout if arguments else sys.stderr)
        sys.exit(0 if arguments else 2)
    if sys.flags.ignore_environment or sys.flags.no_site:
        sys.exit(
            "troupe.ray: the options -E, -I and -S of Python disable the import hook; call troupe.ray.install() in the program instead"
        )
    answer_ray()
    own = sys.orig_argv[1 : -len(arguments)]
    options = own[:-2] + [own[-2][:-1]] * (own[-2] != "-m") if own[-1] == "troupe.ray" else own[:-1]
    os.execv(sys.executable, [sys.executable, *options, *arguments])


main()
