"""Pickling of arguments and results. The extension moves their arrays and references."""

from __future__ import annotations

import dataclasses
import functools
import importlib
import io
import math
import pickle
import sys
import types
import weakref
from collections.abc import Callable
from typing import Any

import cloudpickle

from . import _native

_MIN_STORED_BYTES = 64 << 10  # As in native/arrays.h.
_DEFINITIONS = (types.CodeType, types.FunctionType, types.BuiltinFunctionType)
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


def _tensor_of(data: bytes, dtype: Any, shape: tuple[int, ...], strides: tuple[int, ...]) -> Any:
    import ctypes

    tensor = sys.modules["torch"].empty_strided(shape, strides, dtype=dtype, device="cpu")
    ctypes.memmove(tensor.data_ptr(), data, len(data))
    return tensor


def _with_layout(data: Any, dtype: Any, shape: tuple[int, ...], strides: tuple[int, ...]) -> Any:
    flat = data.view(dtype)
    return flat.new_empty(0).set_(flat, 0, shape, strides)


def _spread_out(packed: Any, strides: tuple[int, ...]) -> Any:
    return packed.new_empty_strided(packed.shape, strides).copy_(packed)


def _reduce_tensor(torch: Any, tensor: Any) -> tuple[Any, ...] | None:
    """Keeps the strides, as PyTorch's own pickles do. Returns None for a tensor that PyTorch has to pickle."""
    import ctypes

    if (
        tensor.device.type != "cpu"
        or tensor.layout != torch.strided
        or tensor.__dict__
        or tensor.is_quantized
        or tensor.is_nested
    ):
        return None
    if tensor.requires_grad:
        return _requiring_gradients, (tensor.detach(),)
    if (
        tensor.is_conj()
        or tensor.is_neg()
        or any(getattr(tensor, "names", ()))
        or (tensor.numel() and not tensor.data_ptr())
    ):
        return None
    shape, strides = tuple(tensor.shape), tensor.stride()
    span = (
        1 + sum((size - 1) * stride for size, stride in zip(shape, strides, strict=True))
        if tensor.numel()
        else 0
    )
    if span * tensor.element_size() < _MIN_STORED_BYTES:
        return _tensor_of, (
            ctypes.string_at(tensor.data_ptr(), span * tensor.element_size()),
            tensor.dtype,
            shape,
            strides,
        )
    if span > 2 * tensor.numel() and all(
        strides
    ):  # The gaps, such as the other columns of a matrix, are not sent.
        return _spread_out, (tensor.contiguous(), strides)
    if strides == tuple(math.prod(shape[axis + 1 :]) for axis in range(len(shape))):
        reduced = _native.reduce_torch_tensor(
            tensor
        )  # With its own dtype and shape, C++ can read the object too.
        if reduced or (tensor.dtype == torch.uint8 and len(shape) == 1):
            return reduced
    return _with_layout, (tensor.as_strided((span,), (1,)).view(torch.uint8), tensor.dtype, shape, strides)


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    def reducer_override(self, value: Any) -> Any:
        if type(value) is types.CodeType:  # cloudpickle drops the name, which tracebacks need.
            return _with_file_name, (self.dispatch_table[types.CodeType](value), value.co_filename)
        kind = type(value)
        if (
            issubclass(kind, types.ModuleType)
            and kind is not types.ModuleType
            and sys.modules.get(value.__name__) is value
        ):
            return importlib.import_module, (
                value.__name__,
            )  # cloudpickle refuses such modules as torch.backends.
        torch = sys.modules.get("torch")
        if kind is getattr(torch, "Tensor", None) and (reduced := _reduce_tensor(torch, value)):
            return reduced
        general = super().reducer_override(value)
        if isinstance(value, type) and isinstance(general, tuple) and len(general) == 6:
            _defined_here.setdefault(value, True)
            return *general[:5], functools.partial(_set_class_state, general[5])
        return general


class _SurveyingPickler(_Pickler):
    """Records the code in a pickle, and what unpickling will import."""

    seen: dict[int, object]

    def reducer_override(self, value: Any) -> Any:
        reduced = super().reducer_override(value)
        if type(value) not in _DEFINITIONS and not isinstance(value, type | types.ModuleType):
            if type(value).__module__ == "torch":  # The pickle of a tensor need not name its class.
                self.seen[id(type(value))] = type(value)
        elif reduced is NotImplemented or isinstance(value, types.CodeType | types.ModuleType):
            self.seen[id(value)] = value
        return reduced


def dumps(value: Any, buffers: list[pickle.PickleBuffer], seen: dict[int, object] | None) -> bytes:
    file = io.BytesIO()
    if seen is not None:
        pickler: _Pickler = _SurveyingPickler(file, protocol=5, buffer_callback=buffers.append)
        pickler.seen = seen
    elif (
        type(value) is getattr(sys.modules.get("numpy"), "ndarray", None)
        and value.dtype.isbuiltin == 1
        and not value.dtype.hasobject
    ):
        return pickle.dumps(
            value, 5, buffer_callback=buffers.append
        )  # It takes a fraction of cloudpickle's time.
    else:
        pickler = _Pickler(file, protocol=5, buffer_callback=buffers.append)
    pickler.dump(value)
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
