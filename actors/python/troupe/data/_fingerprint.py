"""Identifies a function across runs of a program, so that a resumed run reuses only what the same code has computed."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pickle
import re
import secrets
import sys
import types
from pathlib import Path
from typing import Any

import cloudpickle

from _troupe_data.fingerprint import installed_packages, is_installed

from .._native import ObjectRef


class _Digest:
    def __init__(self) -> None:
        self.hash = hashlib.sha256()

    def write(self, data: Any) -> None:
        self.hash.update(data.raw() if isinstance(data, pickle.PickleBuffer) else data)


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    """Leaves out what differs between equal runs. The result is never unpickled."""

    def persistent_id(self, value: Any) -> Any:
        if type(value) is str and value in os.environ:  # A function probably reads this variable.
            return [value.encode(errors="replace"), os.environ[value].encode(errors="replace")]
        if type(value) in (set, frozenset):
            return sorted(map(_digest_of, value))
        if type(value) is ObjectRef:
            return _digest_of(value.get())
        if type(value) is getattr(sys.modules.get("torch"), "Tensor", None):  # Its pickle has an address.
            data = value.detach().cpu().contiguous().view(-1).view(sys.modules["torch"].uint8).numpy()
            return [str(value.dtype), tuple(value.shape), hashlib.sha256(data).hexdigest()]
        return None

    def reducer_override(self, value: Any) -> Any:
        if type(value) is types.CodeType:
            return tuple, ((value.co_code, value.co_consts, value.co_names, value.co_varnames),)
        reduced = super().reducer_override(value)
        is_class_by_value = isinstance(value, type) and isinstance(reduced, tuple) and len(reduced) == 6
        return (tuple, ((value.__qualname__, value.__bases__),), *reduced[2:]) if is_class_by_value else reduced  # Without its random ID.


def _digest_of(value: Any) -> str:
    digest = _Digest()
    _Pickler(digest, protocol=5).dump(value)
    return digest.hash.hexdigest()


def _project_sources() -> list[bytes]:
    """A function of a module is pickled by its name, so all modules of the project count, with the variables that they name."""
    modules = (module for name, module in list(sys.modules.items()) if type(module) is types.ModuleType and name.partition(".")[0] not in ("troupe", "_troupe_data"))
    files = {vars(module).get("__file__") for module in modules if module is not sys.modules.get("__main__")}
    sources = []
    for file in sorted(Path(file) for file in files if isinstance(file, str)):
        with contextlib.suppress(OSError):
            sources += [] if is_installed(file) else [file.read_bytes()]
    quoted = {name for source in sources if b"\0" not in source for name in re.findall(rb"""["'](\w+)["']""", source)}
    return sources + [name + b"=" + os.environb[name] for name in sorted(quoted & os.environb.keys())]


def fingerprint(function: object) -> str:
    try:
        return _digest_of([function, _project_sources(), sys.version, installed_packages()])
    except Exception as error:
        print(f"data: an interrupted run could not be resumed, because a function has no fingerprint: {error!r}", file=sys.stderr)
        return secrets.token_hex(16)
