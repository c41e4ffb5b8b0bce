"""An application of a running program, as the files of a model version.

The file application.pickle has the format number, the options of the members, a pickle of each member, and the sources of the
program's own modules. A replica that starts later therefore runs the code of its version, whatever has been edited since."""

from __future__ import annotations

import dataclasses
import importlib.abc
import importlib.machinery
import importlib.util
import io
import os
import pickle
import sys
import threading
import uuid
from pathlib import Path
from types import CodeType
from typing import Any

from .._serialization import _Pickler
from ._deployment import Application

FORMAT = 1
ENTRY = "_troupe_application:application"
_ENTRY_MODULE = "from troupe.serve._packaging import read\n\napplication = read(__file__)\n"
_LOCKS = {type(threading.Lock()): threading.Lock, type(threading.RLock()): threading.RLock}


def _new_lock(is_reentrant: bool) -> object:
    return threading.RLock() if is_reentrant else threading.Lock()


class _ApplicationPickler(_Pickler):
    """FastAPI's routers have locks, and the state of a Starlette application cannot be unpickled in the usual way."""

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind in _LOCKS:
            return _new_lock, (_LOCKS[kind] is threading.RLock,)
        if (kind.__module__, kind.__name__) == ("starlette.datastructures", "State"):
            return kind, (value._state,)
        return super().reducer_override(value)


def _pickled(name: str, member: Application) -> bytes:
    file = io.BytesIO()
    try:
        _ApplicationPickler(file, protocol=5).dump(member)
    except Exception as error:
        raise TypeError(
            f"cannot pickle the deployment {name} with its arguments ({error}); create such objects in its constructor, "
            "or use `troupe serve deploy module:application`"
        ) from error
    return file.getvalue()


def _own_sources() -> dict[str, tuple[str, bytes]]:
    """Returns the path and the source of each imported module that is beside the program, and not installed."""
    tops = [Path(directory).resolve() for directory in (sys.path[0], os.getcwd())]
    installed = [Path(directory).resolve() for directory in (sys.prefix, sys.base_prefix)]
    sources = {}
    for name, module in list(sys.modules.items()):
        spec: Any = getattr(module, "__dict__", {}).get("__spec__")
        if (
            not isinstance(getattr(spec, "loader", None), importlib.machinery.SourceFileLoader)
            or name != spec.name
            or name.lstrip("_").startswith("troupe")
        ):
            continue
        path = Path(spec.origin).resolve()
        if (
            any(map(path.is_relative_to, tops))
            and not any(map(path.is_relative_to, installed))
            and not {"site-packages", "dist-packages"} & set(path.parts)
            and path.exists()
        ):
            sources[name] = (str(path), path.read_bytes())
    return sources


class _StoredModules(importlib.abc.MetaPathFinder):
    """A module keeps its path, so it finds the data files beside it."""

    def __init__(self, sources: dict[str, tuple[str, bytes]]) -> None:
        self.sources = sources

    def find_spec(
        self, name: str, path: object = None, target: object = None
    ) -> importlib.machinery.ModuleSpec | None:
        if name not in self.sources:
            return None
        origin, source = self.sources[name]

        class Loader(importlib.machinery.SourceFileLoader):
            def get_code(self, fullname: str) -> CodeType:
                return self.source_to_code(source, origin)

        return importlib.util.spec_from_file_location(name, origin, loader=Loader(name, origin))


@dataclasses.dataclass
class StoredApplication:
    """It has the interface of Application for the gateway's runner. A replica unpickles only its own member."""

    options: dict[str, dict[str, Any]]
    pickles: dict[str, bytes]

    def troupe_members(self) -> dict[str, dict[str, Any]]:
        return self.options

    def troupe_replica(self, name: str) -> object:
        from ._replica import Replica

        return Replica(name, pickle.loads(self.pickles[name]), next(iter(self.options)))


def write(application: Application, directory: Path, *, has_working_dir: bool) -> None:
    """Without a working_dir, the replicas start in this program's directory, on the nodes that have it."""
    stored = {
        "format": FORMAT, "id": uuid.uuid4().hex,  # As in Ray, each run() starts new replicas.
        "options": application.troupe_members(), "pickles": {name: _pickled(name, member) for name, member in application.flattened().items()},
        "sources": {} if has_working_dir else _own_sources(), "path": [os.path.abspath(path) for path in sys.path], "directory": "" if has_working_dir else os.getcwd(),
    }  # fmt: skip
    (directory / "application.pickle").write_bytes(pickle.dumps(stored))
    (directory / "_troupe_application.py").write_text(_ENTRY_MODULE)


def read(entry_module: str) -> StoredApplication:
    stored = pickle.loads(Path(entry_module).with_name("application.pickle").read_bytes())
    if stored["format"] != FORMAT:
        sys.exit(
            f"the application has the format {stored['format']}, but this release of Troupe reads only {FORMAT}"
        )
    sys.meta_path.insert(0, _StoredModules(stored["sources"]))
    sys.path += [path for path in stored["path"] if path not in sys.path]
    if os.path.isdir(stored["directory"]):
        os.chdir(stored["directory"])
    return StoredApplication(stored["options"], stored["pickles"])
