"""Finds one schema for tables whose types were inferred separately, and converts the tables to it."""

import contextlib
import functools
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from . import arrow_types
from .arrow_types import (
    FEATURE,
    FROM_FUNCTION,
    NULL_IS_ABSENT,
    WHOLE_IS_INTEGER,
    array_layout,
    extension_of,
    is_list,
    pa,
)
from .columns import conversion_errors, fitted, has_mark, make_table, to_column, values_of

T = TypeVar("T")


class _UnfitError(Exception):
    """The values of the column with this name do not fit its common type."""


def _kind(column_type: Any) -> str:
    return (
        "number"
        if pa.types.is_integer(column_type) or pa.types.is_floating(column_type)
        else str(column_type).partition("[")[0].removeprefix("large_")[:7]
    )


def _common_type(irregular: Any, a: Any, b: Any) -> Any:
    if a == b or pa.types.is_null(a) or pa.types.is_null(b):
        return b if pa.types.is_null(a) else a
    if pa.types.is_dictionary(a) or pa.types.is_dictionary(b):
        return _common_type(
            irregular, *(one.value_type if pa.types.is_dictionary(one) else one for one in (a, b))
        )
    if (
        pa.types.is_struct(a)
        and pa.types.is_struct(b)
        and [field.name for field in a] == [field.name for field in b]
    ):
        return pa.struct(
            [
                (one.name, _common_type(irregular, one.type, other.type))
                for one, other in zip(a, b, strict=True)
            ]
        )
    if is_list(a) and is_list(b):
        return pa.list_(_common_type(irregular, a.value_type, b.value_type))
    if (first := array_layout(a)) and (second := array_layout(b)) and first[1] == second[1]:
        item = _common_type(irregular, first[0], second[0])
        return irregular if item == irregular else arrow_types.array_type(item, first[1])
    if not (extension_of(a) or a.num_fields) and _kind(a) == _kind(b):
        with contextlib.suppress(pa.ArrowException):
            return pa.unify_schemas(
                [pa.schema([("", one)]) for one in (a, b)], promote_options="permissive"
            ).types[0]
    return irregular


def _has_integer_as_double(original: Any, common: Any) -> bool:
    if pa.types.is_struct(original) and pa.types.is_struct(common) or is_list(original) and is_list(common):
        return any(
            _has_integer_as_double(original.field(i).type, common.field(i).type)
            for i in range(common.num_fields)
        )
    return bool(pa.types.is_integer(original) and pa.types.is_float64(common))


def _common_field(fields: list[Any], is_sparse: bool, is_plain: bool, irregular: Any, is_unfit: bool) -> Any:
    first = fields[0]
    if not is_sparse and not is_unfit and all(field.equals(first, check_metadata=True) for field in fields):
        return first
    common = (
        irregular
        if is_unfit
        else functools.reduce(functools.partial(_common_type, irregular), [field.type for field in fields])
    )
    marks = {
        key: first.metadata[key]
        for key in (FEATURE, FROM_FUNCTION)
        if all(has_mark(field, key) and field.metadata[key] == first.metadata[key] for field in fields)
    }
    if is_plain and (is_sparse or any(has_mark(field, NULL_IS_ABSENT) for field in fields)):
        marks[NULL_IS_ABSENT] = b"true"
    if (
        is_plain
        and common != irregular
        and any(
            has_mark(field, WHOLE_IS_INTEGER) or _has_integer_as_double(field.type, common)
            for field in fields
        )
    ):
        marks[WHOLE_IS_INTEGER] = b"true"
    return pa.field(first.name, common, metadata=marks or None)


def _conform_column(table: Any, field: Any, is_plain: bool) -> Any:
    if field.name not in table.column_names:
        return pa.nulls(len(table), field.type)
    own, column = table.schema.field(field.name), table[field.name]
    changed = {
        mark for mark in (NULL_IS_ABSENT, WHOLE_IS_INTEGER) if has_mark(own, mark) != has_mark(field, mark)
    }
    keeps_meaning = not is_plain or not changed or (changed == {NULL_IS_ABSENT} and column.null_count == 0)
    if own.type == field.type and keeps_meaning:
        return column
    is_temporal = pa.types.is_temporal(field.type) or pa.types.is_decimal(field.type)
    if keeps_meaning and (is_temporal or not is_plain) and "extension" not in f"{own.type} {field.type}":
        with contextlib.suppress(*conversion_errors()):
            return column.cast(field.type)
    values = values_of(column, own, is_plain)
    with contextlib.suppress(*conversion_errors()):
        is_checked = (
            is_plain and not array_layout(field.type) and extension_of(field.type) != arrow_types.JSON
        )
        if (
            converted := fitted(values, field) if is_checked else to_column(values, field, is_plain)
        ) is not None:
            return converted
    raise _UnfitError(field.name)


def conform(table: Any, schema: Any, is_plain: bool) -> Any:
    """Only the function that with_common_schema() calls may use this."""
    if table.schema.equals(schema, check_metadata=True):
        return table
    return make_table([(field, _conform_column(table, field, is_plain)) for field in schema], len(table))


def with_common_schema(
    schemas: Sequence[Any], is_plain: bool, irregular: Any, convert: Callable[[Any], T]
) -> T:
    """Calls `convert` with a schema. Whenever conform() finds values that do not fit, that column becomes irregular, and it starts again."""
    fields: dict[str, list[Any]] = {}
    for field in (field for schema in schemas for field in schema):
        fields.setdefault(field.name, []).append(field)
    unfit: set[str] = set()
    while True:
        try:
            return convert(
                pa.schema(
                    [
                        _common_field(some, len(some) < len(schemas), is_plain, irregular, name in unfit)
                        for name, some in fields.items()
                    ]
                )
            )
        except _UnfitError as error:
            if error.args[0] in unfit:
                raise error.__context__ or error from None
            unfit.add(error.args[0])


def _with_wide_indices(table: Any) -> Any:
    """The chunks of a column can together have more categories than its indices can count."""
    for number, field in enumerate(table.schema):
        if pa.types.is_dictionary(field.type) and field.type.bit_width < 32:
            try:
                table.column(number).unify_dictionaries()
            except pa.ArrowInvalid:
                wide = field.with_type(pa.dictionary(pa.int32(), field.type.value_type, field.type.ordered))
                table = table.set_column(number, wide, table.column(number).cast(wide.type))
    return table


def concatenate(tables: Sequence[Any], is_plain: bool) -> Any:
    tables = [table for table in tables if len(table)] or tables[:1]
    if len(tables) == 1:
        return tables[0]
    if not any(table.num_columns for table in tables):
        return make_table([], sum(map(len, tables)))
    if all(table.schema.equals(tables[0].schema, check_metadata=True) for table in tables):
        return _with_wide_indices(pa.concat_tables(tables))
    schemas, irregular = [table.schema for table in tables], arrow_types.irregular_type(is_plain)
    conformed = with_common_schema(
        schemas, is_plain, irregular, lambda schema: [conform(table, schema, is_plain) for table in tables]
    )
    return _with_wide_indices(pa.concat_tables(conformed))


def with_columns(table: Any, columns: Sequence[tuple[Any, Any]]) -> Any:
    """Replaces the columns that have these names, and appends the others."""
    by_name = {
        field.name: (field, column)
        for field, column in (*zip(table.schema, table.columns, strict=True), *columns)
    }
    return make_table(list(by_name.values()), len(table))


def find_column(table: Any, path: str) -> tuple[Any, Any] | None:
    """Returns the field and the values of a column, or of a member of a struct such as meta.url."""
    if path in table.column_names:
        return table.schema.field(path), table[path]
    for field, column in zip(table.schema, table.columns, strict=True):
        if path.startswith(f"{field.name}.") and pa.types.is_struct(field.type):
            return find_column(
                make_table(list(zip(field.type, column.flatten(), strict=True)), len(table)),
                path[len(field.name) + 1 :],
            )
    return None
