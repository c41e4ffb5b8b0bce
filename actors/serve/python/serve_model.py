"""Starts a replica of a model that needs Python.

The gateway runs this script in the model's directory. Its argument is the directory of the socket and the shared memory.
TROUPE_MODEL_FORMAT and TROUPE_MODEL_FILE select the model, and TROUPE_MODEL_REQUIREMENTS names its requirements file.
"""

import os
import pathlib
import sys

from _troupe_serve import environment


def main() -> None:
    if requirements := os.environ.pop("TROUPE_MODEL_REQUIREMENTS", ""):
        environment.restart_in(environment.prepare(pathlib.Path(requirements)))
    place = sys.argv.pop(1)  # The model may parse the command line.
    if os.environ["TROUPE_MODEL_FORMAT"] == "application":
        from _troupe_serve import application

        return application.serve(place)
    environment.require("numpy")
    from _troupe_serve import runner  # It imports NumPy.

    return runner.serve(place)


if __name__ == "__main__":
    main()
