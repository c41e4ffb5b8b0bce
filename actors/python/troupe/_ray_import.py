"""The import hook of troupe.ray. It imports that package only when something asks for Ray.

Below troupe.ray, it provides the modules of ray/_modules.py and the libraries of Troupe, such as troupe.data. On request, it
also provides each of them under the name `ray`."""

from __future__ import annotations

import importlib
import importlib.machinery
import os
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import Any

VARIABLE = "TROUPE_RAY"
RAY_VERSION = "2.61.0"  # The release with which the tests compare.
PACKAGE = "troupe.ray"
_STARTUP = os.path.join(os.path.dirname(__file__), "ray", "startup")


def missing(name: str) -> str:
    return f'troupe.ray, which stands in for Ray in this program, does not provide {name}; see "Coming from Ray" in Troupe\'s manual'


def _library(relative: str) -> str | None:
    """Returns the module of Troupe that has this name in Ray, such as troupe.tune.schedulers for ".tune.schedulers"."""
    import importlib.util

    if relative.startswith(("._", ".ray", ".bin")):
        return None
    try:
        return f"troupe{relative}" if importlib.util.find_spec(f"troupe{relative}") else None
    except ModuleNotFoundError as error:
        if not f"troupe{relative}".startswith(error.name or "?"):
            raise  # The library lacks a dependency.
        return None


class _Alias:
    """Loads a module by putting another one in its place."""

    def __init__(self, target: str) -> None:
        self.target = target

    def create_module(self, spec: object) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(self.target)


class _Finder:
    answers_ray = False

    def find_spec(
        self, name: str, path: object = None, target: object = None
    ) -> importlib.machinery.ModuleSpec | None:
        is_own = name.startswith(f"{PACKAGE}.")
        if not is_own and not (self.answers_ray and name.partition(".")[0] == "ray"):
            return None
        relative = name.removeprefix(PACKAGE if is_own else "ray")
        loader: Any = _Alias(PACKAGE + relative)
        if relative:
            if is_own and os.path.exists(os.path.join(os.path.dirname(_STARTUP), f"{relative[1:]}.py")):
                return None
            modules = importlib.import_module(f"{PACKAGE}._modules")
            if relative[1:] in modules.CONTENTS:
                loader = modules.LOADER if is_own else loader
            elif library := _library(relative):
                loader = _Alias(library)
            elif sys._getframe(2).f_code.co_name != "_find_and_load_unlocked":
                return None  # importlib.util.find_spec() only asks whether it exists.
            else:
                raise ModuleNotFoundError(missing(f"ray{relative}"), name=f"ray{relative}")
        return importlib.machinery.ModuleSpec(name, loader, is_package=True)

    def find_distributions(self, context: Any = None) -> Iterator[Any]:
        import importlib.metadata

        class Distribution(importlib.metadata.Distribution):
            def read_text(self, filename: str) -> str | None:
                metadata = f"Metadata-Version: 2.1\nName: ray\nVersion: {RAY_VERSION}\nSummary: Ray's API on Troupe\n"
                return {"METADATA": metadata, "top_level.txt": "ray\n"}.get(filename)

            def locate_file(self, path: Any) -> Any:
                import pathlib

                return pathlib.Path(__file__).parent / path

        if self.answers_ray and (getattr(context, "name", None) or "ray").lower() == "ray":
            yield Distribution()


FINDER = _Finder()


def add_finder() -> None:
    sys.meta_path[:] = [FINDER, *(one for one in sys.meta_path if one is not FINDER)]


def answer_ray() -> None:
    """Also applies to the workers and the Python subprocesses that start afterward."""
    FINDER.answers_ray = True
    add_finder()
    os.environ[VARIABLE] = "1"
    paths = [path for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path]
    if _STARTUP not in paths:
        os.environ["PYTHONPATH"] = os.pathsep.join([_STARTUP, *paths])
