"""Connects the libraries of Hugging Face to a training."""

import importlib
from types import ModuleType


def __getattr__(name: str) -> ModuleType:
    if name != "transformers":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return importlib.import_module(f".{name}", __name__)
