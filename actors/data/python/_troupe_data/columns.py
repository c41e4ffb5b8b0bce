"""Converts between Python values and Arrow columns, and infers the type that holds the values exactly.

With `is_plain`, the values are those of a pipeline file: JSON values, bytes and arrays, where a record may also lack a field.
Otherwise they are those of troupe.data, such as datetime objects."""

import contextlib
import datetime
import decimal
import itertools
import json
import pickle
from collections.abc import Mapping, Sequence
from typing import Any

from . import arrow_types
from .arrow_types import (
    FEATURE,
    FIXED_TENSOR,
    FROM_FUNCTION,
    NULL_IS_ABSENT,
    VECTOR,
    WHOLE_IS_INTEGER,
    conversion_of_parts,
    extension_of,
    np,
    pa,
)
from .messages import InputError, Record, decode_json, encode_json

ABSENT = object()  # The value of a field that a record lacks.
MAX_DEPTH = 20  # Readers of Parquet limit the nesting.
SCALARS = (bool, bytes, bytearray, str, datetime.date, datetime.time, datetime.timedelta, decimal.Decimal)


def conversion_errors() -> tuple[type[Exception], ...]:
    return (pa.ArrowException, AttributeError, ArithmeticError, KeyError, TypeError, ValueError)


def has_mark(field: Any, mark: bytes) -> bool:
    return mark in (field.metadata or {})


def is_array(value: Any) -> bool:
    """NumPy and PyTorch are recognized without importing them."""
    return hasattr(value, "__array__") and getattr(value, "ndim", 0) > 0


def to_ndarray(value: Any) -> Any:
    if hasattr(value, "detach"):  # NumPy has no bfloat16, whose values float32 holds exactly.
        return (value.float() if str(value.dtype) == "torch.bfloat16" else value).detach().cpu().numpy()
    return np.asarray(value)


def tensors_of(stacked: Any) -> Any:
    items = pa.array(np.ascontiguousarray(stacked).reshape(-1))
    tensor_type = pa.fixed_shape_tensor(items.type, stacked.shape[1:])
    return pa.ExtensionArray.from_storage(
        tensor_type, pa.FixedSizeListArray.from_arrays(items, type=tensor_type.storage_type)
    )


def stacked_tensors(column: Any, is_writable: bool) -> Any:
    """Returns the tensors of a chunked array that are not null, as one array."""
    flat = [
        chunk.storage.flatten().to_numpy(zero_copy_only=False)
        for chunk in column.chunks or [column.combine_chunks()]
    ]
    stacked = flat[0] if len(flat) == 1 and not is_writable else np.concatenate(flat)
    stacked = stacked.reshape(len(column) - column.null_count, *column.type.shape)
    return (
        stacked.transpose(0, *(axis + 1 for axis in column.type.permutation))
        if column.type.permutation
        else stacked
    )


def values_of(column: Any, field: Any, is_plain: bool) -> list[Any]:
    column = column if isinstance(column, pa.ChunkedArray) else pa.chunked_array([column])
    if extension_of(field.type) == FIXED_TENSOR:
        tensors = iter(stacked_tensors(column, True))
        return [next(tensors) if is_valid else None for is_valid in column.is_valid().to_pylist()]
    readable = arrow_types.plain_type(field.type, True) if is_plain else field.type
    values: list[Any] = (column if readable == field.type else column.cast(readable)).to_pylist()
    restores_integers = is_plain and has_mark(field, WHOLE_IS_INTEGER)

    def select(part: Any) -> arrow_types.Conversion | None:
        if restores_integers and pa.types.is_float64(part):
            return lambda number: int(number) if number.is_integer() else number
        return decode_json if extension_of(part) == arrow_types.JSON else None

    try:
        values = list(map(decode, values)) if (decode := conversion_of_parts(field.type, select)) else values
    except json.JSONDecodeError as error:
        raise InputError(
            f'the column "{field.name}" has the type JSON, but the value {json.dumps(error.doc[:80])}'
        ) from error
    if is_plain and has_mark(field, NULL_IS_ABSENT) and column.null_count:
        return [
            ABSENT if is_null else value
            for value, is_null in zip(values, column.is_null().to_pylist(), strict=True)
        ]
    return values


def to_records(columns: Mapping[str, Sequence[Any]], count: int) -> list[Record]:
    records = (
        [dict(zip(columns, values, strict=True)) for values in zip(*columns.values(), strict=True)]
        if columns
        else [{} for _ in range(count)]
    )
    for name, values in columns.items():
        for record in itertools.compress(records, [value is ABSENT for value in values]):
            del record[name]
    return records


def records_of(table: Any, is_plain: bool) -> list[Record]:
    return to_records(
        {
            field.name: values_of(column, field, is_plain)
            for field, column in zip(table.schema, table.columns, strict=True)
        },
        len(table),
    )


def _encoder(part: Any) -> arrow_types.Conversion | None:
    if extension_of(part) == arrow_types.ARRAY:
        return (
            (lambda value: {"data": to_ndarray(value).ravel(), "shape": tuple(value.shape)})
            if pa.types.is_struct(part.storage_type)
            else to_ndarray
        )
    if extension_of(part) == arrow_types.OBJECT:
        import cloudpickle  # Only troupe.data has such columns, and it depends on this package.

        return lambda value: cloudpickle.dumps(value, pickle.HIGHEST_PROTOCOL)
    return encode_json if extension_of(part) == arrow_types.JSON else None


def to_column(values: Sequence[Any], field: Any, is_plain: bool) -> Any:
    if extension_of(field.type) == FIXED_TENSOR:
        return tensors_of(np.stack([to_ndarray(value) for value in values]))
    if (
        is_plain and has_mark(field, NULL_IS_ABSENT) and extension_of(field.type) == arrow_types.JSON
    ):  # Here, null is the text "null".
        return pa.array([None if value is ABSENT else encode_json(value) for value in values], field.type)
    values = [None if value is ABSENT else value for value in values]
    if encode := conversion_of_parts(field.type, _encoder):
        values = list(map(encode, values))
    with contextlib.suppress(*conversion_errors() if is_plain else ()):
        return pa.array(values, arrow_types.storage_type(field.type)).cast(field.type)
    return pa.array(values, arrow_types.plain_type(field.type, False)).cast(field.type)


def fitted(values: Sequence[Any], field: Any) -> Any:
    """Returns the column if it gives back exactly these plain values, or else None."""

    def as_json(some: Sequence[Any]) -> str:
        return encode_json([[] if value is ABSENT else [value] for value in some])

    with contextlib.suppress(InputError, *conversion_errors()):
        column = to_column(values, field, True)
        if column.type == field.type and as_json(values_of(column, field, True)) == as_json(values):
            return column
    return None


class _Inference:
    def __init__(self, is_plain: bool, may_mix_numbers: bool) -> None:
        self._is_plain = is_plain
        self._may_mix_numbers = may_mix_numbers
        self.mixes_numbers = False

    def _of_arrays(self, values: list[Any], depth: int, has_nulls: bool) -> Any:
        arrays = list(map(to_ndarray, values))
        first = arrays[0]
        if first.dtype.kind == "O" or any(
            one.dtype != first.dtype or (one.ndim == 1) != (first.ndim == 1) for one in arrays
        ):
            return self.type_of([list(one) for one in arrays], None, depth, False)
        item = pa.from_numpy_dtype(first.dtype)
        is_fixed = (
            depth == 0
            and not has_nulls
            and first.size > 0
            and all(one.shape == first.shape for one in arrays)
        )
        return (
            pa.fixed_shape_tensor(item, first.shape)
            if is_fixed
            else arrow_types.array_type(item, first.ndim == 1)
        )

    def _of_numbers(self, values: list[Any], kinds: set[type]) -> Any:
        if kinds == {int}:
            low, high = min(values), max(values)
            return (
                pa.int64()
                if -(2**63) <= low and high < 2**63
                else pa.uint64()
                if low >= 0 and high < 2**64
                else None
            )
        self.mixes_numbers |= int in kinds
        return pa.float64() if int not in kinds or self._may_mix_numbers else None

    def _of_objects(self, values: list[Any], hint: Any, depth: int, is_in_tool: bool) -> Any:
        keys = list(values[0])
        # For a chat template, the nulls in the struct of a tool count as absent keys.
        if (
            not keys
            or any(type(key) is not str for key in keys)
            or any(list(value) != keys or (is_in_tool and None in value.values()) for value in values)
        ):
            return None
        hints = (
            {field.name: field.type for field in hint}
            if hint is not None and pa.types.is_struct(hint)
            else {}
        )
        return pa.struct(
            [
                (
                    key,
                    self.type_of(
                        [value[key] for value in values],
                        hints.get(key),
                        depth + 1,
                        is_in_tool or key == "arguments",
                    ),
                )
                for key in keys
            ]
        )

    def _regular_type(self, values: list[Any], hint: Any, depth: int, is_in_tool: bool) -> Any:
        present = [value for value in values if value is not None]
        kinds = set(map(type, present))
        if present and all(hasattr(kind, "__array__") for kind in kinds) and all(map(is_array, present)):
            return self._of_arrays(present, depth, len(present) < len(values))
        if hint is not None and fitted(values, pa.field("", hint)) is not None:
            return hint
        if not present or kinds == {str}:
            return pa.string() if present else pa.null()
        if any(hasattr(kind, "dtype") for kind in kinds):
            if len(kinds) == 1 and isinstance(present[0], np.generic):
                return pa.array(present).type
            present = [value.item() if getattr(value, "ndim", None) == 0 else value for value in present]
            kinds = set(map(type, present))
        if kinds <= {int, float}:
            return self._of_numbers(present, kinds)
        if kinds == {pa.MonthDayNano}:
            return pa.month_day_nano_interval()
        if kinds <= {list, tuple} and depth < MAX_DEPTH:
            item_hint = hint.value_type if hint is not None and arrow_types.is_list(hint) else None
            return pa.list_(
                self.type_of(list(itertools.chain.from_iterable(present)), item_hint, depth + 1, is_in_tool)
            )
        if all(issubclass(kind, Mapping) for kind in kinds) and depth < MAX_DEPTH:
            return self._of_objects(present, hint, depth, is_in_tool)
        is_uniform = (
            len(kinds) == 1 and len({getattr(value, "tzinfo", None) is None for value in present}) == 1
        )
        return pa.array(present).type if is_uniform and isinstance(present[0], SCALARS) else None

    def type_of(self, values: list[Any], hint: Any, depth: int, is_in_tool: bool) -> Any:
        found = self._regular_type(values, hint, depth, is_in_tool)
        return arrow_types.irregular_type(self._is_plain) if found is None else found


def _feature_marks(hint: Any, column_type: Any, values: Sequence[Any]) -> dict[bytes, bytes]:
    """A feature, such as the names of labels, stays while it describes the values."""
    if hint is None or hint.type != column_type or not has_mark(hint, FEATURE):
        return {}
    feature = json.loads(hint.metadata[FEATURE])
    labels = (
        feature.get("names") if isinstance(feature, dict) and feature.get("_type") == "ClassLabel" else None
    )
    return (
        {}
        if labels and any(isinstance(value, int) and value >= len(labels) for value in values)
        else {FEATURE: hint.metadata[FEATURE]}
    )


def _array_marks(column_type: Any, is_plain: bool) -> dict[bytes, bytes]:
    if is_plain:
        return {FROM_FUNCTION: b"true"} if arrow_types.array_layout(column_type) else {}
    return (
        {VECTOR: b"true"} if extension_of(column_type) == FIXED_TENSOR and len(column_type.shape) == 1 else {}
    )


def _infer(name: str, values: Sequence[Any], is_plain: bool, hint: Any) -> tuple[Any, Any]:
    is_sparse = is_plain and any(value is ABSENT for value in values)
    marks = {NULL_IS_ABSENT: b"true"} if is_sparse else {}
    nullable = [None if value is ABSENT else value for value in values]
    for may_mix_numbers in () if is_sparse and any(value is None for value in values) else (True, False):
        inference = _Inference(is_plain, may_mix_numbers)
        with contextlib.suppress(*conversion_errors()):
            column_type = inference.type_of(
                nullable, hint and hint.type, 0, is_plain and name in ("tools", "arguments")
            )
            is_mixed = is_plain and may_mix_numbers and inference.mixes_numbers
            more = {WHOLE_IS_INTEGER: b"true"} if is_mixed else _array_marks(column_type, is_plain)
            field = pa.field(
                name, column_type, metadata=marks | more | _feature_marks(hint, column_type, values) or None
            )
            if (
                column := fitted(values, field) if is_mixed else to_column(values, field, is_plain)
            ) is not None:
                return field, column
    field = pa.field(name, arrow_types.irregular_type(is_plain), metadata=marks or None)
    return field, to_column(values, field, is_plain)


def column_of(name: str, values: Any, is_plain: bool, hint: Any = None) -> tuple[Any, Any]:
    """Returns the field and the column for a list, an array or a pandas series. Plain values keep the type of `hint` if they fit it."""
    if isinstance(values, pa.Array | pa.ChunkedArray):
        return pa.field(name, values.type), values
    if hasattr(values, "iloc"):
        if values.dtype != object:
            return column_of(name, pa.array(values, from_pandas=True), is_plain)
        values = [
            None if is_missing else value for value, is_missing in zip(values, values.isna(), strict=True)
        ]
    elif (
        is_array(values)
        and (values := to_ndarray(values)).dtype.kind != "O"
        and (values.ndim == 1 or values.size > 0)
    ):
        with contextlib.suppress(*conversion_errors()):  # Arrow has no complex numbers.
            # Arrow would end a string at its first zero.
            column = (
                pa.array(values.tolist() if values.dtype.kind in "SU" else values)
                if values.ndim == 1
                else tensors_of(values)
            )
            return pa.field(name, column.type, metadata=_array_marks(column.type, is_plain) or None), column
    return _infer(name, list(values), is_plain, hint if is_plain else None)


def make_table(columns: Sequence[tuple[Any, Any]], count: int) -> Any:
    if not columns:
        return pa.table({"": pa.nulls(count)}).select([])
    return pa.Table.from_arrays(
        [column for _, column in columns], schema=pa.schema([field for field, _ in columns])
    )


def without_metadata(table: Any) -> Any:
    """Unlike replace_schema_metadata(), this keeps the length of a table that has no columns."""
    return make_table(list(zip(table.schema, table.columns, strict=True)), len(table))


def to_columns(records: Sequence[Record], missing: Any) -> dict[str, list[Any]]:
    names = dict.fromkeys(itertools.chain.from_iterable(records))
    if odd := [name for name in names if not isinstance(name, str)]:
        raise InputError(f"the name of a column must be a string, got {odd[0]!r}")
    return {name: [record.get(name, missing) for record in records] for name in names}


def table_of(records: Sequence[Record], is_plain: bool, hints: Mapping[str, Any] | None = None) -> Any:
    columns = to_columns(records, ABSENT if is_plain else None)
    return make_table(
        [column_of(name, values, is_plain, (hints or {}).get(name)) for name, values in columns.items()],
        len(records),
    )
