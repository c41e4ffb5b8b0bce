"""What libraries import from Ray Train to ask whether their caller is in a training, if Troupe lacks that module."""

from __future__ import annotations

from types import ModuleType

from .._ray_import import PACKAGE

_SESSION = "train._internal.session"


def can_import(name: str) -> bool:
    return f"{_SESSION}.".startswith(f"{name}.")


class _Loader:
    def create_module(self, spec: object) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        if module.__name__ == f"{PACKAGE}.{_SESSION}":
            vars(module)["get_session"] = lambda: None


LOADER = _Loader()
