"""Usage: describe_package.py DIRECTORY

Prints the public names of the package DIRECTORY/troupe as JSON, for python_names.py. It imports the package with the type
stubs in place of the extension, so it needs no build."""

import __future__

import dis
import importlib
import inspect
import json
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from unittest.mock import MagicMock

PACKAGE = "troupe"
DEPENDENCIES = ("cloudpickle", "numpy")
SPECIAL_METHODS = set(
    "__aenter__ __aexit__ __aiter__ __anext__ __await__ __contains__ __enter__ __eq__ __exit__ __getattr__ __getitem__"
    " __hash__ __init__ __iter__ __len__ __next__".split()
)
# Only the package creates instances of these classes.
INTERNAL_CONSTRUCTORS = set("ActorClass ActorHandle ActorMethod Group ObjectRefGenerator PlacementGroup RemoteFunction RuntimeContext".split())
# Programs get instances of these classes, but no public module has their names.
UNEXPORTED_CLASSES = {"ActorMethod": "troupe._actors"}

Entry = tuple[str, str]  # The section and the text.


def import_package(directory: Path) -> ModuleType:
    stubs = directory / PACKAGE / "_native.pyi"
    native = ModuleType(f"{PACKAGE}._native")
    exec(compile(stubs.read_text(), stubs, "exec", __future__.annotations.compiler_flag), vars(native))
    for variable in native.__annotations__:
        setattr(native, variable, "")
    sys.modules[native.__name__] = native
    sys.modules.update({name: MagicMock() for name in DEPENDENCIES})
    sys.path.insert(0, str(directory))
    return importlib.import_module(PACKAGE)


def is_own(value: object) -> bool:
    """Constants have no module, and count as the package's own."""
    return getattr(value, "__module__", PACKAGE).partition(".")[0] == PACKAGE


def describe_function(name: str, function: Callable, is_method: bool = False) -> str:
    parameters = []
    for parameter in inspect.signature(function).parameters.values():
        default = parameter.empty if parameter.default is parameter.empty else ...
        parameters.append(parameter.replace(annotation=parameter.empty, default=default))
    signature = str(inspect.Signature(parameters[1:] if is_method else parameters)).replace("=Ellipsis", "=...")
    keyword = "async def" if inspect.iscoroutinefunction(function) else "def"
    return f"{keyword} {name}{signature}"


def describe_member(name: str, member: object) -> str:
    if isinstance(member, staticmethod | classmethod):
        return "static " + describe_function(name, member.__func__, is_method=isinstance(member, classmethod))
    if inspect.isfunction(member):
        return describe_function(name, member, is_method=True)
    return f"attribute {name}"


def members_of(cls: type) -> dict[str, object]:
    """Includes the members of the package's base classes. An attribute that only instances have is None."""
    members: dict[str, object] = {}
    for owner in filter(is_own, reversed(cls.__mro__)):
        members |= dict.fromkeys(inspect.get_annotations(owner))
        if constructor := vars(owner).get("__init__"):
            members |= {step.argval: None for step in dis.get_instructions(constructor) if step.opname == "STORE_ATTR"}
        members |= vars(owner)
    return members


def names_of(cls: type) -> set[str]:
    """A class of the package also has the names of its aliases."""
    if not is_own(cls):
        return {cls.__name__}
    return {name for name, value in vars(sys.modules[cls.__module__]).items() if value is cls}


def describe_class(cls: type) -> Iterator[str]:
    yield "class"
    for base in cls.__mro__[1:-1]:
        yield from (f"base {name}" for name in names_of(base) if not name.startswith("_"))
    members = members_of(cls)
    if cls.__name__ in INTERNAL_CONSTRUCTORS:
        members.pop("__init__", None)
    for name, member in members.items():
        if not name.startswith("_") or (name in SPECIAL_METHODS and member is not None):
            yield describe_member(name, member)


def exports_of(module: ModuleType) -> dict[str, object]:
    values = vars(module)
    if "__all__" in values:
        return {name: values[name] for name in (*module.__all__, "__version__") if name in values}
    return {name: value for name, value in values.items() if not name.startswith("_") and not inspect.ismodule(value) and is_own(value)}


def describe_module(section: str, exports: dict[str, object]) -> Iterator[Entry]:
    yield section, "module"
    for name, value in exports.items():
        if inspect.ismodule(value):
            yield from describe_module(f"{section}.{name}", exports_of(value))
        elif inspect.isclass(value):
            yield from ((f"{section}.{name}", text) for text in describe_class(value))
        elif inspect.isfunction(value):
            yield section, describe_function(name, value)
        else:
            yield section, f"attribute {name}"


def describe_options(directory: Path) -> Iterator[Entry]:
    """Yields the keywords that functions accept through **options and **settings."""
    options = sys.modules[f"{PACKAGE}._options"]
    for subject, names in options.ALLOWED.items():
        aliases = {alias for alias, name in options._ALIASES.items() if name in names}
        yield from ((PACKAGE, f"option {name} of {subject}") for name in names | aliases)
    bindings = (directory / "native" / "bind_jobs.cpp").read_text()
    for name in re.findall(r'\b(?:setter|job\.def)\(\s*"(\w+)"', bindings):
        yield f"{PACKAGE}.jobs", f"option {name} of a job"


def main(directory: Path) -> None:
    exports = exports_of(import_package(directory))
    exports |= {name: getattr(sys.modules[module], name) for name, module in UNEXPORTED_CLASSES.items()}
    sections: dict[str, list[str]] = {}
    for section, text in (*describe_module(PACKAGE, exports), *describe_options(directory)):
        sections.setdefault(section, []).append(text)
    print(json.dumps(sections))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
