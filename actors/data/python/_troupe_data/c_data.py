"""Exchanges columns with C++ through Arrow's C data interface. actors/data/blocks/arrow_layout.h describes the layout."""

import ctypes
import json
from typing import Any

from .arrow_types import NULL_IS_ABSENT, WHOLE_IS_INTEGER, pa
from .columns import has_mark

_RELEASE = ctypes.CFUNCTYPE(None, ctypes.c_void_p)


class _Schema(ctypes.Structure):
    pass


class _Array(ctypes.Structure):
    pass


def _links(node: Any) -> list[tuple[str, Any]]:
    return [
        ("children", ctypes.POINTER(ctypes.POINTER(node))),
        ("dictionary", ctypes.POINTER(node)),
        ("release", _RELEASE),
        ("private_data", ctypes.c_void_p),
    ]


_Schema._fields_ = [
    ("format", ctypes.c_char_p),
    ("name", ctypes.c_char_p),
    ("metadata", ctypes.c_void_p),
    ("flags", ctypes.c_int64),
    ("n_children", ctypes.c_int64),
    *_links(_Schema),
]
_Array._fields_ = [
    *((name, ctypes.c_int64) for name in ("length", "null_count", "offset", "n_buffers", "n_children")),
    ("buffers", ctypes.POINTER(ctypes.c_void_p)),
    *_links(_Array),
]


def _metadata(address: int | None) -> list[int]:
    """The encoding has the number of pairs, and then each key and value after its length."""
    if not address:
        return []
    end = address + 4
    for _ in range(2 * ctypes.c_int32.from_address(address).value):
        end += 4 + ctypes.c_int32.from_address(end).value
    return list(ctypes.string_at(address, end - address))


def _node(schema: Any, array: Any, block: Any) -> dict[str, Any]:
    def place(index: int) -> int | list[int] | None:
        address: int | None = array.buffers[index]
        if address is None or block.address <= address <= block.address + block.size:
            return address and address - block.address
        # The last buffer of a view has the sizes of its data. Any other buffer outside of the block is empty.
        has_sizes = schema.format in (b"vu", b"vz") and index + 1 == array.n_buffers
        return list(ctypes.string_at(address, 8 * (array.n_buffers - 3))) if has_sizes else []

    return {
        "format": schema.format.decode(),
        "name": (schema.name or b"").decode(),
        "metadata": _metadata(schema.metadata),
        "flags": schema.flags,
        "length": array.length,
        "null_count": array.null_count,
        "offset": array.offset,
        "buffers": list(map(place, range(array.n_buffers))),
        "children": [
            _node(schema.children[index][0], array.children[index][0], block)
            for index in range(array.n_children)
        ],
        "dictionary": _node(schema.dictionary[0], array.dictionary[0], block) if array.dictionary else None,
    }


def _is_plain(field: Any) -> bool:
    """Returns whether the column's values mean what their storage says. Otherwise, values_of() has to read them."""
    text = str(field.type)
    has_rules = (
        has_mark(field, NULL_IS_ABSENT)
        or has_mark(field, WHOLE_IS_INTEGER)
        or field.name == "tools"
        or "arguments: " in text
    )
    return not has_rules and "extension<" not in text


def describe(table: Any, block: Any) -> str | None:
    """`table` has been read from the buffer `block` without a copy."""
    batches = table.to_batches()
    if len(batches) != 1:
        return None
    schema, array = _Schema(), _Array()
    batches[0]._export_to_c(ctypes.addressof(array), ctypes.addressof(schema))
    try:
        layout = _node(schema, array, block)
    finally:
        for exported in (schema, array):
            exported.release(ctypes.addressof(exported))
    for child, field in zip(layout["children"], table.schema, strict=True):
        child["is_plain"] = _is_plain(field)
    return json.dumps(layout, separators=(",", ":"))


@_RELEASE  # type: ignore[misc]
def _mark_released(address: int) -> None:
    _Schema.from_address(address).release = _RELEASE(0)


def rebuild(node: dict[str, Any], block: Any) -> Any:
    """Returns the array that C++ has copied to a block. Each of its buffers has an offset and a size."""
    children = [rebuild(child, block) for child in node["children"]]
    fields = [
        pa.field(child["name"], array.type) for child, array in zip(node["children"], children, strict=True)
    ]
    if node["format"] == "+s":
        array_type = pa.struct(fields)
    elif children:
        array_type = (
            pa.large_list(fields[0])
            if node["format"] == "+L"
            else pa.list_(fields[0], int(node["format"][3:] or -1))
        )
    else:
        leaf = _Schema(format=node["format"].encode(), name=b"", release=_mark_released)
        array_type = pa.DataType._import_from_c(ctypes.addressof(leaf))
    buffers = [place and pa.py_buffer(block).slice(*place) for place in node["buffers"]] or [None]
    return pa.Array.from_buffers(
        array_type, node["length"], buffers, node["null_count"], node["offset"], children or None
    )
