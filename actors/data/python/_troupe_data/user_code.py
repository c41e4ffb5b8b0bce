"""Loads the user's functions, and tracks what they depend on."""

import collections
import contextlib
import functools
import importlib
import inspect
import json
import os
import sys
import traceback
import types
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .fingerprint import is_installed, source_directory, sources_of
from .messages import InputError, Request
from .opened_files import MAX_FILES, OpenedFiles, State, state_of

Function = Callable[..., Any]
MAX_SENT_FUNCTIONS = 16

opened_files: dict[str, OpenedFiles] = collections.defaultdict(
    OpenedFiles
)  # By the directory of the steps, or the ID of a sent step.
loaded_functions: dict[str, Function] = {}
sent_functions: dict[str, Function] = {}
loaded_sources: dict[str, str] = {}  # The hash of each file.
imported: dict[
    str, tuple[str, State]
] = {}  # The modules that the functions of troupe.data have imported, and their files.
checked_modules = set(sys.modules)


def user_traceback(error: Exception) -> str:
    frames = [
        frame
        for frame in traceback.extract_tb(error.__traceback__)
        if os.path.dirname(frame.filename) != os.path.dirname(__file__)
    ]
    return "".join(
        traceback.format_list(frames) + traceback.format_exception_only(type(error), error)
    ).rstrip()


@functools.cache
def load_file(path: Path) -> types.ModuleType:
    """Compiles the source, because cached bytecode can miss a change that was made within the same second."""
    module = types.ModuleType(path.stem if path.stem not in sys.modules else f"troupe_step_{path.stem}")
    module.__file__ = str(path)
    sys.modules[module.__name__] = module
    exec(compile(path.read_bytes(), path, "exec"), module.__dict__)
    return module


def load_function(step: Request) -> Function:
    place, _, name = step["target"].rpartition(":")
    os.chdir(step["directory"])
    sys.path.insert(0, str(source_directory(step)))
    try:
        module = (
            load_file(Path(step["directory"], place))
            if place.endswith(".py")
            else importlib.import_module(place)
        )
        if not callable(getattr(module, name, None)):
            raise InputError(f"{place} has no function or class named {name}")
        target = getattr(module, name)
        function: Function = (
            target(**step["arguments"])
            if inspect.isclass(target)
            else functools.partial(target, **step["arguments"])
        )
        return function
    except InputError:
        raise
    except Exception as error:
        raise InputError(f"cannot load {step['target']}:\n{user_traceback(error)}") from error


def watching(step: Request) -> contextlib.AbstractContextManager[None]:
    """The files of a function from troupe.data matter only to a run that can be resumed."""
    if "id" not in step:
        return opened_files[step["directory"]].watch()
    return opened_files[step["id"]].watch() if step["is_cached"] else contextlib.nullcontext()


def sent_function(step: Request) -> Function:
    """troupe.data sends a function that makes the step's function, and its worker adds `load` to the request."""
    if step["id"] not in sent_functions:
        if len(sent_functions) >= MAX_SENT_FUNCTIONS:
            oldest = next(iter(sent_functions))
            del sent_functions[oldest]
            opened_files.pop(oldest, None)
        for name in [
            name for name, (file, state) in imported.items() if state_of(file) != state
        ]:  # A new worker would have the new code.
            del imported[name]
            sys.modules.pop(name, None)
            checked_modules.discard(name)
        with watching(step):
            sent_functions[step["id"]] = step["load"]()()
    return sent_functions[step["id"]]


def function_of(step: Request) -> Function:
    if "id" in step:
        return sent_function(step)
    key = json.dumps([step[name] for name in ("directory", "target", "arguments", "sources", "environment")])
    if changed := opened_files[step["directory"]].changed_file():
        sys.exit(f"data: {changed} has changed")  # Only a new process forgets what it has read.
    if key not in loaded_functions:
        if sources_of(step) != step["sources"]:
            raise InputError(
                f"the code of {step['target']} changed during the run, or differs between nodes; run the pipeline again"
            )
        if any(loaded_sources.setdefault(file, digest) != digest for file, digest in step["sources"].items()):
            sys.exit(f"data: {step['target']} has changed")  # Only a new process reloads all modules.
        with watching(step):
            loaded_functions[key] = load_function(step)
    return loaded_functions[key]


def new_modules() -> Iterator[tuple[str, str]]:
    """Yields the names and files of the project's modules that were imported in ways that a fingerprint cannot follow."""
    for name in set(sys.modules) - checked_modules:
        checked_modules.add(name)
        module = sys.modules.get(name)
        file = (
            vars(module).get("__file__")
            if type(module) is types.ModuleType and not name.startswith("_")
            else None
        )
        if isinstance(file, str) and file not in loaded_sources and not is_installed(Path(file)):
            yield name, file


def dependencies_of(step: Request) -> dict[str, Any]:
    """Returns the part of a reply that tells the cache what the step has used."""
    opened = opened_files[step.get("id") or step["directory"]]
    if "id" in step:
        imported.update({name: (file, state_of(file)) for name, file in new_modules()})
        states = opened.states | dict(imported.values()) if step["is_cached"] else {}
        return {"warnings": [], "opened_files": [[path, *state] for path, state in states.items()]}
    warnings = [
        f"data: {step['target']} imports {file}; the cache notices its changes only if it is listed in depends_on"
        for _, file in new_modules()
    ]
    if opened.untracked:
        warnings.append(
            f"data: {step['target']} reads more than {MAX_FILES} files; the cache notices changes of the others only if they are listed in depends_on"
        )
    return {"warnings": warnings, "opened_files": [[path, *state] for path, state in opened.states.items()]}
