"""Converts shards of JSON Lines to Parquet in two passes, so that all shards have the same schema."""

from collections.abc import Iterator
from typing import Any

from .arrow_types import arrow, parse_schema, plain_type, plain_values, serialize_schema
from .messages import InputError, Record, Reply, Request, dump_records, load_records, require, to_columns

ROW_GROUP_BYTES = 16 << 20


def row_groups(path: str) -> Iterator[list[Record]]:
    with open(path, "rb") as file:
        while lines := file.readlines(ROW_GROUP_BYTES):
            yield load_records(b"".join(lines))


def conversion_errors() -> tuple[type[Exception], ...]:
    return (arrow().ArrowException, OverflowError, TypeError, ValueError)


def field_error(name: str, error: Exception) -> InputError:
    return InputError(f'cannot write the field "{name}" as one Parquet column: {error}; cast or drop it, or write JSON Lines')


def to_array(values: list[Any], column_type: Any) -> Any:
    return arrow().array(values, plain_type(column_type, keeps_maps=True)).cast(column_type)


def fits(values: list[Any], column_type: Any) -> bool:
    try:
        return dump_records([plain_values(to_array(values, column_type))]) == dump_records([values])
    except conversion_errors():
        return False


def input_types(request: Request) -> dict[str, Any]:
    """Returns the types on which all inputs agree. An edit renames a field, or forgets its type."""
    found: dict[str, set[Any]] = {}
    for field in (field for schema in request["original"] for field in parse_schema(schema)):
        found.setdefault(field.name, set()).add(field.type)
    for name, column_types in found.items():
        if len(column_types) > 1 and any(map(arrow().types.is_duration, column_types)):
            raise InputError(f'cannot write the field "{name}", because the inputs give it different units: {sorted(map(str, column_types))}')
    original = {name: column_types.pop() for name, column_types in found.items() if len(column_types) == 1}
    for old, new in request["edits"]:
        if (column_type := original.pop(old, None)) is not None and new:
            original[new] = column_type
    return original


def merge(earlier: Any, field: Any, values: list[Any]) -> Any:
    pa = arrow()
    # Arrow would store all strings of such a column as bytes.
    has_strings = pa.types.is_string(earlier.type) or any(isinstance(value, str) for value in values)
    if has_strings and (pa.types.is_binary(earlier.type) or pa.types.is_binary(field.type)):
        raise TypeError("it has both strings and bytes")
    return pa.unify_schemas([pa.schema([earlier]), pa.schema([field])], promote_options="permissive").field(0)


def infer_schema(request: Request, _: bytes) -> Reply:
    """Extends the inferred schema by one shard, and removes the input types that its values do not fit exactly."""
    pa = arrow()
    inferred = {field.name: field for schema in request["inferred"] for field in parse_schema(schema)}
    original = input_types(request)
    for records in row_groups(request["source"]):
        for name, values in to_columns(records).items():
            if name in original and not fits(values, original[name]):
                del original[name]
            try:
                field = pa.field(name, plain_type(original[name]) if name in original else pa.array(values).type)
                inferred[name] = merge(inferred.get(name, field), field, values)
            except conversion_errors() as error:
                raise field_error(name, error) from error
    return {
        "inferred": [serialize_schema(pa.schema(inferred.values()))],
        "original": [serialize_schema(pa.schema(original.items()))],
        "edits": [],
    }, b""


def write_parquet(request: Request, _: bytes) -> Reply:
    pa = arrow()
    parquet = require("pyarrow.parquet", "writing Parquet files")
    original = {field.name: field for field in parse_schema(request["original"][0])}
    schema = pa.schema([original.get(field.name, field) for field in parse_schema(request["inferred"][0])])
    try:
        with parquet.ParquetWriter(request["target"], schema, compression="zstd") as writer:
            for records in row_groups(request["source"]):
                arrays = []
                for field in schema:
                    try:
                        arrays.append(to_array([record.get(field.name) for record in records], field.type))
                    except conversion_errors() as error:
                        raise field_error(field.name, error) from error
                writer.write_table(pa.Table.from_arrays(arrays, schema=schema))
    except (pa.ArrowException, OSError) as error:
        raise InputError(f"cannot write {request['target']}: {error}") from error
    return {}, b""
