"""Pickling of arguments and results. The extension moves their arrays and references."""

from __future__ import annotations

import dataclasses
import functools
import io
import pickle
import sys
import types
import weakref
from collections.abc import Callable
from typing import Any

import cloudpickle

from . import _native

_defined_here: weakref.WeakKeyDictionary[type, bool] = weakref.WeakKeyDictionary()


def restore_part(index: int) -> Any:
    return _native.restore_part(index)


def borrow(promise: _native.Actor, ref_id: tuple[int, int]) -> _native.ObjectRef[Any]:
    return _native.borrow(promise, ref_id)


def _requiring_gradients(tensor: Any) -> Any:
    return tensor.requires_grad_()


def _with_file_name(reduced: tuple[Any, ...], name: str) -> types.CodeType:
    code: types.CodeType = reduced[0](*reduced[1])
    return code.replace(co_filename=name)


def _set_class_state(set_state: Callable[[type, Any], object], cls: type, state: Any) -> None:
    """A class that returns to the process that defined it must not overwrite the original's attributes."""
    if not _defined_here.setdefault(cls, False):
        set_state(cls, state)


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    def reducer_override(self, value: Any) -> Any:
        if type(value) is types.CodeType:  # cloudpickle drops the name, which tracebacks need.
            return _with_file_name, (self.dispatch_table[types.CodeType](value), value.co_filename)
        torch = sys.modules.get("torch")
        if type(value) is getattr(torch, "Tensor", None) and torch and value.device.type == "cpu" and value.layout == torch.strided and not value.__dict__:
            if value.requires_grad:
                return _requiring_gradients, (value.detach(),)
            if not value.is_quantized and (reduced := _native.reduce_torch_tensor(value)):
                return reduced
        general = super().reducer_override(value)
        if isinstance(value, type) and isinstance(general, tuple) and len(general) == 6:
            _defined_here.setdefault(value, True)
            return *general[:5], functools.partial(_set_class_state, general[5])
        return general


def dumps(value: object, buffers: list[pickle.PickleBuffer]) -> bytes:
    file = io.BytesIO()
    _Pickler(file, protocol=5, buffer_callback=buffers.append).dump(value)
    return file.getvalue()


def prepare_tensor(value: Any) -> Any:
    """Makes the memory of a PyTorch tensor hold its values, so that DLPack can share it."""
    torch = sys.modules.get("torch")
    if torch is None or not isinstance(value, torch.Tensor):
        return value
    if value.is_cuda:
        torch.cuda.current_stream(value.device).synchronize()
    return value.detach().resolve_conj().resolve_neg()


def fields_of(value: Any) -> dict[str, Any] | None:
    """Returns the fields of a dataclass, a named tuple or a mapping."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if hasattr(value, "_asdict"):
        return dict(value._asdict())
    return dict(value) if hasattr(value, "keys") else None
