"""The Arrow types of blocks: two extension types of Troupe, and the plain types that JSON values can have."""

import functools
import pickle
from collections.abc import Callable
from typing import Any

from .messages import Package

Conversion = Callable[[Any], Any]

pa: Any = Package("pyarrow", "data in columns, such as Parquet, Arrow and media files,")
pc: Any = Package("pyarrow.compute", "data in columns")
np: Any = Package("numpy", "a column of arrays")

# These keys of a column's metadata restore what Arrow cannot express. Other readers ignore them.
NULL_IS_ABSENT = b"troupe.1.null_is_absent"
WHOLE_IS_INTEGER = b"troupe.1.whole_is_integer"
VECTOR = b"troupe.1.vector"  # A function has returned these tensors of one dimension. A file has them as lists of a fixed size.
FEATURE = b"troupe.feature"  # The column's Hugging Face feature. Only blocks have this key and the next.
FROM_FUNCTION = b"troupe.from_function"  # A function has returned these tensors.

JSON, FIXED_TENSOR = "arrow.json", "arrow.fixed_shape_tensor"
ARRAY = "troupe.1.array"  # Arrays of varying shape: a list for one dimension, and otherwise a struct of `data` and `shape`.
OBJECT = "troupe.1.object"  # Pickles, which files never have.


@functools.cache
def extension_class() -> Any:
    """Registers the extension types. Call it before reading data that may have them."""

    class Scalar(pa.ExtensionScalar):  # type: ignore[misc]
        def as_py(self, **_: Any) -> Any:
            if self.value is None:
                return None
            if self.type.extension_name == OBJECT:
                return pickle.loads(self.value.as_py())
            if not pa.types.is_struct(self.value.type):
                return self.value.values.to_numpy(zero_copy_only=False, writable=True)
            return (
                self.value["data"]
                .values.to_numpy(zero_copy_only=False, writable=True)
                .reshape(self.value["shape"].as_py())
            )

    class Extension(pa.ExtensionType):  # type: ignore[misc]
        def __arrow_ext_serialize__(self) -> bytes:
            return str(self.extension_name).encode()

        @classmethod
        def __arrow_ext_deserialize__(cls, storage: Any, name: bytes) -> Any:
            return cls(storage, name.decode())

        def __arrow_ext_scalar_class__(self) -> type:
            return Scalar

        def __reduce__(self) -> tuple[Any, ...]:
            return extension_type, (self.storage_type, self.extension_name)

    for name in (ARRAY, OBJECT):
        pa.register_extension_type(Extension(pa.null(), name))
    return Extension


def extension_type(storage: Any, name: str) -> Any:
    return extension_class()(storage, name)


def extension_of(column_type: Any) -> str:
    return str(getattr(column_type, "extension_name", ""))


def array_type(item: Any, is_vector: bool) -> Any:
    return extension_type(
        pa.list_(item)
        if is_vector
        else pa.struct([("data", pa.list_(item)), ("shape", pa.list_(pa.int64()))]),
        ARRAY,
    )


def array_layout(column_type: Any) -> tuple[Any, bool] | None:
    """Returns the arguments of array_type() for a column of arrays."""
    if extension_of(column_type) == FIXED_TENSOR:
        return column_type.value_type, len(column_type.shape) == 1
    if extension_of(column_type) != ARRAY:
        return None
    storage = column_type.storage_type
    return (
        (storage.field("data").type.value_type, False)
        if pa.types.is_struct(storage)
        else (storage.value_type, True)
    )


def irregular_type(is_plain: bool) -> Any:
    """Returns the type of values that fit no other."""
    return pa.json_() if is_plain else extension_type(pa.large_binary(), OBJECT)


def is_list(column_type: Any) -> bool:
    return bool(
        pa.types.is_list(column_type)
        or pa.types.is_large_list(column_type)
        or pa.types.is_fixed_size_list(column_type)
    )


def replace_parts(original: Any, replace: Callable[[Any], Any]) -> Any:
    """Replaces the outermost parts of a type for which `replace` does not return None."""
    if (replacement := replace(original)) is not None:
        return replacement

    def inner(field: Any) -> Any:
        return field.with_type(replace_parts(field.type, replace))

    if pa.types.is_struct(original):
        return pa.struct([inner(field) for field in original])
    if pa.types.is_map(original):
        return pa.map_(inner(original.key_field), inner(original.item_field), original.keys_sorted)
    if pa.types.is_large_list(original):
        return pa.large_list(inner(original.value_field))
    return (
        pa.list_(inner(original.value_field), getattr(original, "list_size", -1))
        if is_list(original)
        else original
    )


def plain_type(original: Any, is_read: bool) -> Any:
    """Returns the type whose Python values are JSON values or bytes, and which loses no precision."""

    def replace(part: Any) -> Any:
        types = pa.types
        if is_read and extension_of(part) in (ARRAY, OBJECT):
            return part
        if extension_of(part) or types.is_dictionary(part):
            return plain_type(part.storage_type if extension_of(part) else part.value_type, is_read)
        if is_read and types.is_map(part):
            return pa.list_(plain_type(pa.struct([part.key_field, part.item_field]), is_read))
        if types.is_timestamp(part) or types.is_date(part) or types.is_time(part) or types.is_decimal(part):
            return pa.string()
        return pa.int64() if types.is_duration(part) else pa.float32() if types.is_float16(part) else None

    return replace_parts(original, replace)


def storage_type(original: Any) -> Any:
    return replace_parts(
        original, lambda part: storage_type(part.storage_type) if extension_of(part) else None
    )


def conversion_of_parts(column_type: Any, select: Callable[[Any], Conversion | None]) -> Conversion | None:
    """Returns a function that converts the parts of a value for whose type `select` has a conversion, or None if there are none."""
    if convert := select(column_type):
        convert_part: Conversion = convert
        return lambda value: None if value is None else convert_part(value)
    if pa.types.is_struct(column_type):
        members = {
            field.name: inner for field in column_type if (inner := conversion_of_parts(field.type, select))
        }
        return (
            (
                lambda value: (
                    value
                    and {key: members[key](item) if key in members else item for key, item in value.items()}
                )
            )
            if members
            else None
        )
    if is_list(column_type) and (of_item := conversion_of_parts(column_type.value_type, select)):
        convert_item: Conversion = of_item
        return lambda value: value and list(map(convert_item, value))
    return None
