"""What libraries import from Ray Data and Ray Train for features that a program may never use, if Troupe lacks those modules.

Only the use of a name of ray.data fails. Of ray.train, there is only the question whether the caller is in a training."""

from __future__ import annotations

from types import ModuleType
from typing import Any, NoReturn

from .._ray_import import PACKAGE, missing

_SESSION = "train._internal.session"


def can_import(name: str) -> bool:
    return name.partition(".")[0] == "data" or f"{_SESSION}.".startswith(f"{name}.")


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
            if name.startswith("__") or not module.__name__.startswith(f"{PACKAGE}.data"):
                raise AttributeError(missing(f"{module.__name__.removeprefix('troupe.')}.{name}"))
            absent: type = vars(module).setdefault(name, _Absent(f"{module.__name__.removeprefix('troupe.')}.{name}", (), {"__module__": module.__name__, "__qualname__": name}))
            return absent

        vars(module)["__getattr__"] = attribute
        if module.__name__ == f"{PACKAGE}.{_SESSION}":
            vars(module)["get_session"] = lambda: None


LOADER = _Loader()
