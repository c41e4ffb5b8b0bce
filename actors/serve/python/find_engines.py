"""Writes the inference servers that this interpreter has to the JSON file that its argument names.

The gateway runs this script in the model's directory. It first installs TROUPE_MODEL_REQUIREMENTS, if that is set.
"""

import importlib.util
import json
import os
import pathlib
import sys

from _troupe_serve import environment

# The module that starts each server, and its first arguments.
SERVERS = {
    "vllm": ["vllm.entrypoints.cli.main", "serve"],
    "sglang": ["sglang.launch_server"],
    "transformers": ["transformers.cli.transformers", "serve"],
    "tensorrt-llm": ["tensorrt_llm.commands.serve", "serve"],
}


def has_module(name: str) -> bool:
    """Does not import the package, which takes seconds."""
    package, *rest = name.split(".")
    spec = importlib.util.find_spec(package)
    directories = spec.submodule_search_locations if spec else None
    return any(pathlib.Path(directory, *rest).with_suffix(".py").is_file() for directory in directories or ())


def main() -> None:
    if requirements := os.environ.pop("TROUPE_MODEL_REQUIREMENTS", ""):
        environment.restart_in(environment.prepare(pathlib.Path(requirements)))
    # With `python -m`, the model's own files could replace the modules of the server.
    launcher = [sys.executable, "-u", str(pathlib.Path(__file__).resolve().with_name("run_module.py"))]
    engines = {name: [*launcher, *words] for name, words in SERVERS.items() if has_module(words[0])}
    pathlib.Path(sys.argv[1]).write_text(
        json.dumps({"directory": os.path.dirname(sys.executable), "engines": engines})
    )


if __name__ == "__main__":
    main()
