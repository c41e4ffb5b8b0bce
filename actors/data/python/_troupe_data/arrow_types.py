"""Maps Arrow types to the types that a record can hold."""

import base64
import json
from typing import Any

from .messages import require


def arrow() -> Any:
    return require("pyarrow", "reading or writing Parquet and Arrow files")


def plain_type(original: Any, keeps_maps: bool = False) -> Any:
    """Returns the type to cast to, so that to_pylist() gives JSON values or bytes without losing precision."""
    pa = arrow()
    types = pa.types

    def plain(field: Any) -> Any:
        return field.with_type(plain_type(field.type, keeps_maps))

    if isinstance(original, pa.BaseExtensionType):
        return plain_type(original.storage_type, keeps_maps)
    if types.is_dictionary(original):
        return plain_type(original.value_type, keeps_maps)
    if types.is_timestamp(original) or types.is_date(original) or types.is_time(original) or types.is_decimal(original):
        return pa.string()
    if types.is_duration(original):
        return pa.int64()
    if types.is_float16(original):
        return pa.float32()
    if types.is_struct(original):
        return pa.struct([plain(field) for field in original])
    if types.is_map(original):
        key, item = plain(original.key_field), plain(original.item_field)
        return pa.map_(key, item) if keeps_maps else pa.list_(pa.struct([key, item]))
    if types.is_list(original):
        return pa.list_(plain(original.value_field))
    if types.is_large_list(original):
        return pa.large_list(plain(original.value_field))
    if types.is_fixed_size_list(original):
        return pa.list_(plain(original.value_field), original.list_size)
    return original


def plain_values(array: Any) -> list[Any]:
    plain = plain_type(array.type)
    values: list[Any] = (array if plain == array.type else array.cast(plain)).to_pylist()
    return values


def serialize_schema(schema: Any) -> str:
    return base64.b64encode(schema.remove_metadata().serialize()).decode()


def parse_schema(text: str) -> Any:
    """Also accepts the JSON with which a map_batches step describes its arrays."""
    pa = arrow()
    if not text.startswith("{"):
        return pa.ipc.read_schema(pa.py_buffer(base64.b64decode(text)))
    fields = []
    for name, (dtype, dimensions) in json.loads(text).items():
        column_type = pa.type_for_alias(dtype)
        for _ in range(1, dimensions):
            column_type = pa.list_(column_type)
        fields.append((name, column_type))
    return pa.schema(fields)
