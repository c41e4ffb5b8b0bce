"""Identifies a function across runs of a program, so that a resumed run reuses only what the same code has computed."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import pickle
import re
import secrets
import sys
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloudpickle

from _troupe_data.fingerprint import installed_packages, is_installed
from _troupe_data.opened_files import MAX_FILES

from .._native import ObjectRef

MAX_PATH_LENGTH = 4096


class _Digest:
    def __init__(self) -> None:
        self.hash = hashlib.sha256()

    def write(self, data: Any) -> None:
        self.hash.update(data.raw() if isinstance(data, pickle.PickleBuffer) else data)


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    """Leaves out what differs between equal runs. The result is never unpickled."""

    def __init__(self, file: Any, texts: set[str]) -> None:
        super().__init__(file, protocol=5)
        self._texts = texts

    def persistent_id(self, value: Any) -> Any:
        if isinstance(value, str | Path) and len(text := str(value)) < MAX_PATH_LENGTH:
            self._texts.add(text)
        if type(value) is str and value in os.environ:  # A function probably reads this variable.
            return [value.encode(errors="replace"), os.environ[value].encode(errors="replace")]
        if type(value) in (set, frozenset):
            return sorted(_digest_of(item, self._texts) for item in value)
        if type(value) is ObjectRef:
            return _digest_of(value.get(), self._texts)
        if type(value) is getattr(sys.modules.get("torch"), "Tensor", None):  # Its pickle has an address.
            data = value.detach().cpu().contiguous().view(-1).view(sys.modules["torch"].uint8).numpy()
            return [str(value.dtype), tuple(value.shape), hashlib.sha256(data).hexdigest()]
        return None

    def reducer_override(self, value: Any) -> Any:
        if type(value) is types.CodeType:
            return tuple, ((value.co_code, value.co_consts, value.co_names, value.co_varnames),)
        reduced = super().reducer_override(value)
        is_class_by_value = isinstance(value, type) and isinstance(reduced, tuple) and len(reduced) == 6
        return (
            (tuple, ((value.__qualname__, value.__bases__),), *reduced[2:]) if is_class_by_value else reduced
        )  # Without its random ID.


def _digest_of(value: Any, texts: set[str]) -> str:
    """Adds the strings in the value to `texts`."""
    digest = _Digest()
    _Pickler(digest, texts).dump(value)
    return digest.hash.hexdigest()


def _project_sources() -> list[bytes]:
    """A function of a module is pickled by its name, so all modules of the project count."""
    modules = (
        module
        for name, module in list(sys.modules.items())
        if type(module) is types.ModuleType and name.partition(".")[0] not in ("troupe", "_troupe_data")
    )
    files = {vars(module).get("__file__") for module in modules if module is not sys.modules.get("__main__")}
    sources = []
    for file in sorted(Path(file) for file in files if isinstance(file, str)):
        with contextlib.suppress(OSError):
            sources += [] if is_installed(file) else [file.read_bytes()]
    return sources


def _files_named_by(texts: set[str]) -> list[str]:
    """A directory stands for its files, as that of a model does. Empty files are markers, not inputs."""
    paths = {os.path.abspath(text) for text in texts if os.path.exists(text)}
    directories = [
        path
        for path in paths
        if os.path.isdir(path) and not Path.cwd().is_relative_to(path) and os.access(path, os.R_OK)
    ]
    paths.update(
        os.path.join(directory, name)
        for directory in directories
        for name in os.listdir(directory)[:MAX_FILES]
    )
    return sorted(path for path in paths if os.path.isfile(path) and os.path.getsize(path))


def _after_opening(files: list[str], make_function: Callable[[], Any]) -> Any:
    """The worker records what Python opens, but not what a native library such as safetensors does."""
    for file in files:
        with contextlib.suppress(OSError):
            os.close(os.open(file, os.O_RDONLY))
    return make_function()


def identify(make_function: Callable[[], Any], variables: object) -> tuple[str, Callable[[], Any]]:
    """Returns the fingerprint, and a `make_function` whose results also depend on the files that its code and its arguments name."""
    sources = _project_sources()
    quoted = {
        os.fsdecode(text)
        for source in sources
        if b"\0" not in source
        for text in re.findall(rb"""["']([\w./-]+)["']""", source)
    }
    texts = {text for text in quoted if os.path.splitext(text)[1]}
    named_variables = [(name, os.environ[name]) for name in sorted(quoted & os.environ.keys())]
    try:
        digest = _digest_of(
            [make_function, variables, named_variables, sources, sys.version, installed_packages()], texts
        )
    except Exception as error:
        print(
            f"data: an interrupted run could not be resumed, because a function has no fingerprint: {error!r}",
            file=sys.stderr,
        )
        return secrets.token_hex(16), make_function
    return digest, functools.partial(_after_opening, _files_named_by(texts), make_function)
