"""Chooses the libraries that a node imports once for many workers, and makes such a worker like a new process.

runtime/worker/templates.h describes the processes."""

from __future__ import annotations

import contextlib
import dis
import functools
import gc
import importlib
import os
import random
import sys
import types
from collections.abc import Iterator, Sequence
from typing import Any

_VERIFIED = ("torch", "numpy")  # The first imports the second.
_NAMED_VARIABLE = "TROUPE_NAMED_PRELOAD"
_WITHOUT_LIBRARIES = sys.stdlib_module_names | {"__main__", "cloudpickle", "troupe"}
_MAX_SEARCHED_MODULES = 2000
# The verified libraries do not read these at import. PyTorch and scikit-learn set some of them by themselves.
_HARMLESS_VARIABLES = {
    "CUDA_VISIBLE_DEVICES",
    "RANK",
    "LOCAL_RANK",
    "WORLD_SIZE",
    "LOCAL_WORLD_SIZE",
    "MASTER_ADDR",
    "MASTER_PORT",
    "PYTHONPATH",
    "PYTEST_CURRENT_TEST",
    "CUDA_MODULE_LOADING",
    "TORCHINDUCTOR_CACHE_DIR",
    "KMP_DUPLICATE_LIB_OK",
    "KMP_INIT_AT_FORK",
}

_variables_at_start: dict[str, str] = {}
_used_by_functions: set[str] = set()
_loaded: list[str] = []  # What the template of this process has imported.


def variables_for(preload: Sequence[str] | None) -> dict[str, str]:
    if preload is None:
        return {}
    if not isinstance(preload, list | tuple) or not all(
        isinstance(name, str) and all(map(str.isidentifier, name.split("."))) for name in preload
    ):
        raise ValueError(f"preload must be a list of module names, got {preload!r}")
    return {_NAMED_VARIABLE: ",".join(preload)}


def _root(name: str) -> str:
    return name.partition(".")[0]


def _module_of(value: object) -> str:
    """Reads no attribute of an instance, which could run code."""
    kind = type(value)
    if issubclass(kind, types.ModuleType):
        name = object.__getattribute__(value, "__dict__").get("__name__")
    else:
        name = getattr(
            value if issubclass(kind, type | types.FunctionType | types.BuiltinFunctionType) else kind,
            "__module__",
            None,
        )
    return name if isinstance(name, str) else "builtins"


@functools.cache
def _imported_by(start: str) -> frozenset[str]:
    """Follows the global names of a module and of the modules that they come from."""
    found: set[str] = set()
    heaviest = next((name for name in _VERIFIED if name in sys.modules), None)
    names, known = [start], {start}
    for searched, name in enumerate(names):
        if heaviest is None or heaviest in found or searched == _MAX_SEARCHED_MODULES:
            break
        if _root(name) in _VERIFIED:
            found.add(_root(name))
        elif _root(name) not in _WITHOUT_LIBRARIES and issubclass(
            type(module := sys.modules.get(name)), types.ModuleType
        ):
            others = {
                name.rpartition(".")[0],
                *map(_module_of, list(object.__getattribute__(module, "__dict__").values())),
            } - known
            known |= others
            names += others
    return frozenset(found)


def _code_of(value: object) -> Iterator[types.CodeType]:
    if isinstance(value, types.CodeType):
        yield value
        for constant in value.co_consts:
            yield from _code_of(constant) if isinstance(constant, types.CodeType) else ()
    elif _root(_module_of(value)) in _WITHOUT_LIBRARIES or _root(_module_of(value)) in _VERIFIED:
        return
    elif isinstance(value, types.FunctionType):
        yield from _code_of(value.__code__)
    elif isinstance(value, type):
        for member in (
            member
            for base in value.__mro__
            for member in vars(base).values()
            if type(member) is types.FunctionType
        ):
            yield from _code_of(member)


def _libraries_in(seen: dict[int, object]) -> set[str]:
    libraries = {name for value in seen.values() for name in _imported_by(_module_of(value))}
    code = [one for value in seen.values() for one in _code_of(value)]
    # Code that uses the environment may delay an import in order to set variables for it.
    if not any(name in one.co_names for one in code for name in ("environ", "putenv")):
        importing = (one for one in code if any(_root(name) in _VERIFIED for name in one.co_names))
        libraries |= {
            _root(step.argval)
            for one in importing
            for step in dis.get_instructions(one)
            if step.opname == "IMPORT_NAME"
        }
    return libraries


def _relevant_variables() -> dict[str, str]:
    return {
        name: value
        for name, value in os.environ.items()
        if name not in _HARMLESS_VARIABLES and not name.startswith("TROUPE_")
    }


def note_variables() -> None:
    """Call it when a driver connects or a worker starts. Templates do not get the variables that are set later."""
    _variables_at_start.clear()
    _variables_at_start.update(_relevant_variables())


def _heaviest(libraries: set[str]) -> str:
    if libraries and _relevant_variables() != _variables_at_start:
        return ""  # A module may have set a variable for its import of the library, and will do so in the worker too.
    return next((name for name in _VERIFIED if name in libraries), "")


def for_actor(seen: dict[int, object]) -> str:
    """`seen` has the code in a pickle, and the modules, classes and functions that it names."""
    return _heaviest(_libraries_in(seen))


def for_functions(seen: dict[int, object]) -> str:
    """A worker runs any function of its submitter."""
    _used_by_functions.update(_libraries_in(seen))
    return _heaviest(_used_by_functions)


def for_trials(seen: dict[int, object]) -> str:
    """Each trial has a new process, in which the first optimizer of PyTorch would spend seconds on importing its compiler."""
    modules = for_functions(seen)
    uses_optimizer = any(
        _module_of(value).startswith("torch.optim")
        or any("optim" in code.co_names for code in _code_of(value))
        for value in seen.values()
    )
    return ",".join(
        filter(
            None, (modules, "torch._dynamo" if modules == "torch" and uses_optimizer else "", "troupe.tune")
        )
    )


def variables_for_ranks() -> dict[str, str]:
    """Each attempt of a training has new processes, as each trial does."""
    return {"TROUPE_PRELOAD": "torch,torch._dynamo,troupe.train.torch"} if _heaviest({"torch"}) else {}


def _uses_a_gpu() -> bool:
    if (torch := sys.modules.get("torch")) and torch.cuda.is_initialized():
        return True
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):
            if os.readlink(f"/proc/self/fd/{descriptor}").startswith(("/dev/nvidia", "/dev/kfd")):
                return True
    return False


def _has_own_random_state(names: list[str], state_before: object) -> bool:
    """reseed() would undo a seed that a module has set, and does not know the module's own generators."""
    numpy, torch = sys.modules.get("numpy.random"), sys.modules.get("torch")
    if random.getstate() != state_before or (torch and torch.initial_seed() < 2**32):
        return True
    if numpy and getattr(numpy.mtrand._rand._bit_generator, "_seed_seq", True) is None:
        return True
    kinds: tuple[Any, ...] = (
        random.Random,
        *((numpy.Generator, numpy.RandomState) if numpy else ()),
        *((torch.Generator,) if torch else ()),
    )
    reseeded = (
        getattr(random.random, "__self__", None),
        numpy and numpy.mtrand._rand,
        torch and torch.default_generator,
    )
    own = {_root(name) for name in names} - set(_VERIFIED)
    values = (
        value
        for name, module in list(sys.modules.items())
        if _root(name) in own
        for value in getattr(module, "__dict__", {}).values()
    )
    return any(type(value) in kinds and all(value is not one for one in reseeded) for value in values)


def load(modules: str) -> str:
    """Runs in a template. Returns why it must not fork, or ""."""
    names, is_named, state_before = modules.split(","), _NAMED_VARIABLE in os.environ, random.getstate()
    gc.disable()
    try:
        for name in names:
            importlib.import_module(name)
    except BaseException as error:
        if is_named or not (
            isinstance(error, ModuleNotFoundError) and error.name in names
        ):  # The code may do without it.
            return ascii(error)
    gc.freeze()  # A collection in a worker would copy the pages of all these objects.
    gc.enable()
    _loaded.extend(names)
    if _uses_a_gpu():
        return "the import initializes a GPU"
    if is_named and _has_own_random_state(names, state_before):
        return "the import seeds, uses or creates a random generator"
    return ""


def reseed() -> None:
    """Runs in each new worker. The module `random` reseeds itself."""
    if _loaded and (numpy := sys.modules.get("numpy.random")):
        numpy.seed()
    if _loaded and (torch := sys.modules.get("torch")):
        torch.default_generator.seed()
