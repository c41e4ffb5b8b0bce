"""The parts of the built-in steps that need pyarrow's kernels. actors/data/steps/table_steps.h describes their use."""

import contextlib
import decimal
import json
from typing import Any

from . import c_data
from .arrow_types import NULL_IS_ABSENT, array_layout, extension_of, is_list, pa, pc
from .blocks import receive_table, send
from .columns import conversion_errors, has_mark, make_table, records_of, table_of
from .messages import InputError, Parts, PartsReply, Request, dump_records, parse_lines
from .schemas import find_column, with_columns


def _without_struct_nulls(value: Any, value_type: Any, is_in_tool: bool) -> Any:
    """A struct has the members of all records, so each tool call has the arguments of the other tools as nulls."""
    if value is not None and pa.types.is_struct(value_type):
        fields = [field for field in value_type if not is_in_tool or value[field.name] is not None]
        return {
            field.name: _without_struct_nulls(
                value[field.name], field.type, is_in_tool or field.name == "arguments"
            )
            for field in fields
        }
    return (
        [_without_struct_nulls(item, value_type.value_type, is_in_tool) for item in value]
        if value is not None and is_list(value_type)
        else value
    )


def to_lines(request: Request, parts: Parts) -> PartsReply:
    table = receive_table(request, parts)
    records = records_of(table, True)
    for field in table.schema if request["is_for_templates"] else ():
        if field.name == "tools" or "arguments: " in str(field.type):
            for record in (record for record in records if field.name in record):
                record[field.name] = _without_struct_nulls(
                    record[field.name], field.type, field.name == "tools"
                )
    return {}, [dump_records(records)]


def _as_lists(field: Any) -> Any:
    """A step in C++ sees a tensor as nested lists."""
    if not (layout := array_layout(field.type)):
        return field
    item = pa.list_(layout[0])
    for _ in getattr(field.type, "shape", ())[1:]:
        item = pa.list_(item)
    return field.with_type(item)


def merge(request: Request, parts: Parts) -> PartsReply:
    """Replaces the columns that a step has seen by the records that it has made of them. `sources` says where a field is from."""
    table = receive_table(request, parts)
    records = parse_lines(bytes(next(parts)).splitlines())
    names = {name for record in records for name in record}
    found = {name: find_column(table.slice(0, 0), request["sources"].get(name, name)) for name in names}
    made = table_of(records, True, {name: _as_lists(source[0]) for name, source in found.items() if source})
    kept = table.select(
        [
            name
            for name in table.column_names
            if request["keeps_others"] and (name in names or name not in request["seen"])
        ]
    )
    return send([with_columns(kept, list(zip(made.schema, made.columns, strict=True)))], True)


def add_columns(request: Request, parts: Parts) -> PartsReply:
    table = receive_table(request, parts)
    added = c_data.rebuild(request["layout"], next(parts))
    try:
        added.validate(full=True)
    except pa.ArrowException as error:
        raise InputError(f"the function has returned an invalid Arrow array: {error}") from error
    return send([with_columns(table, list(zip(added.type, added.flatten(), strict=True)))], True)


def arrange_columns(request: Request, parts: Parts) -> PartsReply:
    """`names` has the new and the old name of each column of the result. There is no result if a record lacks a `required` field."""
    table = receive_table(request, parts)
    if any(has_mark(table.schema.field(name), NULL_IS_ABSENT) for name in request["required"]):
        return {"parts": []}, []
    return send(
        [
            make_table(
                [(table.schema.field(old).with_name(new), table[old]) for new, old in request["names"]],
                len(table),
            )
        ],
        True,
    )


def _scalar(value: Any, column_type: Any, path: str) -> Any:
    try:
        if value is None or pa.types.is_decimal(column_type):
            return pa.scalar(None, column_type) if value is None else pa.scalar(decimal.Decimal(str(value)))
        if pa.types.is_floating(column_type):
            return pa.scalar(float(value)).cast(column_type, safe=False).cast(pa.float64())
        if (
            pa.types.is_timestamp(column_type)
            and column_type.tz
            and not (value[10:].endswith("Z") or {"+", "-"} & set(value[10:]))
        ):
            return pc.assume_timezone(pa.scalar(value).cast(pa.timestamp(column_type.unit)), column_type.tz)
        return pa.scalar(value if pa.types.is_duration(column_type) else str(value)).cast(column_type)
    except conversion_errors() as error:
        raise InputError(
            f'filter: the field "{path}" has the type {column_type}, so it cannot be compared with {json.dumps(value)}'
        ) from error


def satisfy(request: Request, parts: Parts) -> PartsReply:
    """Replies with a byte for each row, if the field has a type whose values compare differently from their JSON."""
    condition = request["condition"]
    path = condition["field"]
    if not (found := find_column(receive_table(request, parts), path)):
        return {}, []
    field, column = found
    kinds = (pa.types.is_temporal, pa.types.is_decimal, pa.types.is_float16, pa.types.is_float32)
    if (
        has_mark(field, NULL_IS_ABSENT)
        or not any(is_kind(field.type) for is_kind in kinds)
        or {"min_length", "max_length"} & condition.keys()
    ):
        return {}, []
    column = column.cast(pa.float64()) if pa.types.is_floating(field.type) else column

    def compared(kernel: Any, value: Any) -> Any:
        return pc.fill_null(kernel(column, _scalar(value, field.type, path)), False)

    def is_listed(key: str) -> Any:
        listed = pa.repeat(False, len(column))
        for value in condition[key]:
            with contextlib.suppress(InputError):  # A value of another type equals none.
                listed = pc.or_(listed, column.is_null() if value is None else compared(pc.equal, value))
        return listed

    passes = (
        pc.and_not(is_listed("one_of"), is_listed("none_of"))
        if condition["one_of"]
        else pc.invert(is_listed("none_of"))
    )
    for key, kernel in (("min", pc.greater_equal), ("max", pc.less_equal)):
        passes = pc.and_(passes, compared(kernel, condition[key])) if key in condition else passes
    return {}, [bytes(passes.to_pylist())]


def sortable(column: Any) -> Any:
    """Arrow sorts and groups none of these types."""
    if pa.types.is_dictionary(column.type):
        return column.cast(column.type.value_type)
    replacements = {
        pa.float16(): pa.float32(),
        pa.string_view(): pa.large_string(),
        pa.binary_view(): pa.large_binary(),
    }
    return (
        column
        if extension_of(column.type) or column.type not in replacements
        else column.cast(replacements[column.type])
    )


def order(request: Request, parts: Parts) -> PartsReply:
    """Replies with the indices of a stable sort, unless the keys are plain values of differing types."""
    table = receive_table(request, parts)
    keys: dict[str, Any] = {}
    for path in request["fields"]:
        if not (found := find_column(table, path)):
            if request["is_plain"]:
                return {}, []
            raise InputError(
                f'there is no column "{path}" to sort or group by (found: {", ".join(request["all_columns"])})'
            )
        column = sortable(found[1])
        if request["is_plain"] and pa.types.is_floating(column.type):
            column = pc.if_else(pc.is_nan(column), None, column)
        keys[str(len(keys))] = column
    directions = ["descending" if descending else "ascending" for descending in request["descending"]]
    try:
        indices = pc.sort_indices(pa.table(keys), sort_keys=list(zip(keys, directions, strict=True)))
    except (pa.ArrowNotImplementedError, pa.ArrowTypeError, pa.ArrowInvalid) as error:
        if request["is_plain"]:
            return {}, []
        raise InputError(
            f"cannot sort or group by {', '.join(request['fields'])}, whose values differ in type or have no order: {error}"
        ) from error
    return {}, [indices.buffers()[1].slice(0, 8 * len(indices))]
