"""Libraries import ray.data for features that a program may never use, so without troupe.data, only the use of a name fails."""

from __future__ import annotations

from types import ModuleType
from typing import Any, NoReturn

from .._ray_import import missing


class _Absent(type):
    """Nothing is an instance of such a class."""

    def __call__(cls, *args: Any, **kwargs: Any) -> NoReturn:
        raise NotImplementedError(missing(cls.__name__))

    def __getattr__(cls, name: str) -> NoReturn:
        raise AttributeError(missing(f"{cls.__name__}.{name}"))

    def __getitem__(cls, parameters: object) -> _Absent:
        return cls


class _Loader:
    def create_module(self, spec: object) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        def attribute(name: str) -> type:
            if name.startswith("__"):
                raise AttributeError(name)
            absent: type = vars(module).setdefault(name, _Absent(f"{module.__name__.removeprefix('troupe.')}.{name}", (), {"__module__": module.__name__, "__qualname__": name}))
            return absent

        vars(module)["__getattr__"] = attribute


LOADER = _Loader()
