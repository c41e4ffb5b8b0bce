"""Writes shards of Parquet and CSV, and gives the Parquet shards of one output the same schema."""

import contextlib
import hashlib
import itertools
import json
import os
import urllib.parse
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from . import arrow_types
from .arrow_types import FEATURE, FIXED_TENSOR, FROM_FUNCTION, VECTOR, extension_of, pa, pc
from .blocks import as_table, receive, take
from .columns import column_of, has_mark, make_table, values_of
from .messages import InputError, Package, Parts, PartsReply, Request
from .schemas import conform, with_common_schema
from .table_reader import parquet, with_features
from .table_steps import sortable

csv: Any = Package("pyarrow.csv", "reading or writing CSV files")

NULL_PARTITION = "__HIVE_DEFAULT_PARTITION__"


def _as_lists(field: Any, column: Any) -> tuple[Any, Any]:
    if extension_of(field.type) != FIXED_TENSOR:
        arrays = values_of(column, field, False)
        lists = pa.list_(arrow_types.array_layout(field.type)[0])  # type: ignore[index]
        for _ in range(1, max((array.ndim for array in arrays if array is not None), default=1)):
            lists = pa.list_(lists)
        return field.with_type(lists), pa.array(
            [None if array is None else array.tolist() for array in arrays], lists
        )
    nested = column.combine_chunks().storage.flatten()
    for size in reversed(field.type.shape):
        nested = pa.FixedSizeListArray.from_arrays(nested, size).cast(pa.list_(nested.type))
    return field.with_type(nested.type), nested


def _storable(field: Any, column: Any) -> tuple[Any, Any]:
    if has_mark(field, FROM_FUNCTION):  # Each reader of Parquet understands lists.
        field, column = _as_lists(field, column)
        return field.with_metadata(
            {key: value for key, value in field.metadata.items() if key != FROM_FUNCTION}
        ), column
    if (
        has_mark(field, VECTOR) and extension_of(field.type) == FIXED_TENSOR
    ):  # The datasets library cannot read Arrow's tensors.
        return field.with_type(field.type.storage_type), column.cast(field.type.storage_type)
    try:
        return (
            column_of(field.name, values_of(column, field, False), True)
            if arrow_types.OBJECT in str(field.type)
            else (field, column)
        )
    except InputError as error:
        raise InputError(f'cannot write the column "{field.name}": {error}') from error


def _file_schema(schema: Any) -> Any:
    features = {
        field.name: json.loads(field.metadata[FEATURE]) for field in schema if has_mark(field, FEATURE)
    }
    fields = [
        field.with_metadata({key: value for key, value in field.metadata.items() if key != FEATURE})
        if field.name in features
        else field
        for field in schema
    ]
    return pa.schema(
        fields, {"huggingface": json.dumps({"info": {"features": features}})} if features else None
    )


def _write_parquet(path: str, schema: Any, tables: Iterable[Any], request: Request) -> None:
    options = dict(request["options"])
    row_group_size = options.pop("row_group_size", None)
    with parquet.ParquetWriter(path, _file_schema(schema), **options) as writer:
        for table in tables:
            writer.write_table(pa.Table.from_arrays(table.columns, schema=writer.schema), row_group_size)


def _schema_of(path: str) -> Any:
    return with_features(pa.Table.from_batches([], parquet.read_schema(path))).schema


def _row_groups(path: str) -> Iterator[Any]:
    with parquet.ParquetFile(path) as file:
        for number in range(file.num_row_groups):
            yield with_features(file.read_row_group(number, use_threads=False))


def _rewrite(shards: Sequence[Sequence[str]], request: Request) -> None:
    """Each shard is a list of files, which the first of them replaces. All get the same schema."""
    schemas = {path: _schema_of(path) for paths in shards for path in paths}

    def convert(schema: Any) -> list[str]:
        changed = [
            paths
            for paths in shards
            if len(paths) > 1 or not schemas[paths[0]].equals(schema, check_metadata=True)
        ]
        for paths in changed:
            _write_parquet(
                f"{paths[0]}.new",
                schema,
                (
                    conform(table, schema, request["is_plain"])
                    for path in paths
                    for table in _row_groups(path)
                ),
                request,
            )
        return [paths[0] for paths in changed]

    for path in with_common_schema(list(schemas.values()), request["is_plain"], pa.json_(), convert):
        os.replace(f"{path}.new", path)


def _describe(path: str) -> dict[str, Any]:
    schema = _schema_of(path)
    irregular = [field.name for field in schema if arrow_types.JSON in str(field.type)]
    return {"schema": hashlib.sha256(schema.serialize()).hexdigest()[:32], "irregular": irregular}


def _write_file(path: str, tables: Iterable[Any], request: Request) -> dict[str, Any]:
    storable = (make_table(list(map(_storable, table.schema, table.columns)), len(table)) for table in tables)
    if request["format"] == "csv":
        (table,) = storable
        csv.write_csv(table, path, csv.WriteOptions(**request["options"]))
        return {"schema": ",".join(table.column_names), "irregular": []}
    paths: list[str] = []
    for _, same in itertools.groupby(storable, lambda table: bytes(table.schema.serialize())):
        first = next(same)
        if not first.num_columns and len(request["inputs"]) == 1:
            raise InputError("cannot write records without any field as Parquet; write JSON Lines instead")
        paths.append(f"{path}.{len(paths)}" if paths else path)
        _write_parquet(paths[-1], first.schema, itertools.chain([first], same), request)  # noqa: B031
    if len(paths) > 1:
        _rewrite([paths], request)
    for merged in paths[1:]:
        os.remove(merged)
    return _describe(path)


def _partitions(table: Any, names: list[str]) -> Iterator[tuple[str, Any]]:
    if missing := [name for name in names if name not in table.column_names]:
        raise InputError(
            f"partition_cols must name columns ({', '.join(table.column_names)}), got {missing[0]}"
        )
    keys = pa.table(
        [*(sortable(table[name]) for name in names), pa.array(range(len(table)))],
        [*map(str, range(len(names))), "row"],
    )
    groups = keys.group_by(keys.column_names[:-1], use_threads=False).aggregate([("row", "list")])
    for *values, rows in zip(
        *(pc.cast(groups[key], pa.string()).to_pylist() for key in keys.column_names[:-1]),
        groups["row_list"],
        strict=True,
    ):
        quoted = [NULL_PARTITION if value is None else urllib.parse.quote(value, safe="") for value in values]
        yield (
            "/".join(
                f"{urllib.parse.quote(name, safe='')}={value}"
                for name, value in zip(names, quoted, strict=True)
            ),
            take(table.drop_columns(names), rows.values),
        )


@contextlib.contextmanager
def _writing(request: Request) -> Iterator[None]:
    arrow_types.extension_class()
    try:
        yield
    except (pa.ArrowException, OSError) as error:
        raise InputError(f"cannot write a {request['format']} file: {error}") from error


def write_table(request: Request, parts: Parts) -> PartsReply:
    """Writes the inputs to `path` with a number, and replies with a description of each file."""
    tables = (
        as_table(receive(description, parts, request["is_plain"]), request["is_plain"])
        for description in request["inputs"]
    )
    with _writing(request):
        names = request["partition_cols"]
        contents = (
            ((directory, [rows]) for table in tables for directory, rows in _partitions(table, names))
            if names
            else [("", tables)]
        )
        return {
            "files": [
                {"directory": directory, **_write_file(f"{request['path']}{number}", some, request)}
                for number, (directory, some) in enumerate(contents)
            ]
        }, []


def unify_shards(request: Request, _: Parts) -> PartsReply:
    """Without shards, this only checks that pyarrow is installed."""
    with _writing(request):
        _rewrite([[path] for path in request["paths"]], request)
        return _describe(request["paths"][0]) if request["paths"] else {}, []
