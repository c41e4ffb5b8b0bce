"""The formats in which functions and loops get a batch, and the columns that functions return."""

import copyreg
import io
import pickle
from collections.abc import Mapping
from typing import Any

from .arrow_types import FIXED_TENSOR, array_layout, extension_of, np, pa, pc
from .columns import ABSENT, column_of, is_array, make_table, stacked_tensors, values_of, without_metadata
from .messages import InputError, Package

pandas: Any = Package("pandas", "the batch format pandas")


def _objects(column: Any, field: Any) -> Any:
    return np.fromiter(values_of(column, field, False), object, len(column))


def _numpy_column(column: Any, field: Any, is_writable: bool) -> Any:
    if extension_of(field.type) == FIXED_TENSOR and not column.null_count:
        return stacked_tensors(column, is_writable)
    # NumPy would hold these integers as doubles, because of the nulls.
    is_inexact = (
        column.null_count
        and pa.types.is_integer(field.type)
        and any(abs(end or 0) > 2**53 for end in pc.min_max(column).as_py().values())
    )
    if is_inexact or "extension<" in str(field.type):
        return _objects(column, field)
    try:
        decoded = column.cast(field.type.value_type) if pa.types.is_dictionary(field.type) else column
        array = (decoded.chunk(0) if decoded.num_chunks == 1 else decoded.combine_chunks()).to_numpy(
            zero_copy_only=False
        )
    except (pa.ArrowNotImplementedError, pa.ArrowInvalid):
        return _objects(column, field)
    return array.copy() if is_writable and not array.flags.writeable else array


def column_in(batch_format: str, column: Any, field: Any, is_writable: bool = True) -> Any:
    if batch_format == "lists":
        return [None if value is ABSENT else value for value in values_of(column, field, True)]
    if batch_format == "numpy":
        return _numpy_column(column, field, is_writable)
    if column.null_count and (
        pa.types.is_integer(field.type) or pa.types.is_boolean(field.type)
    ):  # NumPy's dtypes would change the values.
        return pandas.Series(pandas.arrays.ArrowExtensionArray(column), name=field.name)
    return (
        pandas.Series(_objects(column, field), dtype=object)
        if "extension<" in str(field.type)
        else column.to_pandas().copy()
    ).rename(field.name)


def to_batch(table: Any, batch_format: str, is_writable: bool = True) -> Any:
    if batch_format == "pyarrow":
        return table
    columns = {
        field.name: column_in(batch_format, column, field, is_writable)
        for field, column in zip(table.schema, table.columns, strict=True)
    }
    return (
        pandas.DataFrame(columns, index=pandas.RangeIndex(len(table)), copy=False)
        if batch_format == "pandas"
        else columns
    )


def _pickled(values: Any) -> bytes:
    file = io.BytesIO()
    pickler = pickle.Pickler(file, 4)
    pickler.fast = True  # The result then does not depend on which values are the same object.
    pickler.dispatch_table = {
        **copyreg.dispatch_table,
        pa.MonthDayNano: lambda interval: (tuple, (tuple(interval),)),
    }  # It has no pickle.
    pickler.dump(values)
    return file.getvalue()


def _are_same(values: Any, others: Any) -> bool:
    try:
        if hasattr(values, "iloc"):  # equals() ignores the types of objects.
            return bool(
                _pickled(list(values)) == _pickled(list(others))
                if values.dtype == object
                else values.equals(others)
            )
        return type(values) is type(others) and _pickled(values) == _pickled(others)
    except Exception:  # A function can return values that cannot be pickled.
        return False


def result_column(name: str, values: Any, source: Any, batch_format: str, is_plain: bool) -> tuple[Any, Any]:
    """`source` is the function's input or None. A column that the function has not changed keeps its type, which its values may not show.

    The format "rows" stands for the values that a function of rows has returned."""
    if source is None or name not in source.column_names:
        return column_of(name, values, is_plain)
    field, column = source.schema.field(name), source[name]
    # The values of these arrays show their type, and comparing them would take longer than converting them.
    shows_type = isinstance(values, pa.Array | pa.ChunkedArray) or (
        len(values)
        and is_array(values[0] if isinstance(values, list) else values)
        and array_layout(field.type)
    )
    if len(values) == len(column) and batch_format != "pyarrow" and not shows_type:
        given = (
            values_of(column, field, is_plain)
            if batch_format == "rows"
            else column_in(batch_format, column, field)
        )
        if _are_same(values, given):
            return field, column
    made_field, made = column_of(name, values, is_plain, field)
    if (
        batch_format == "numpy"
        and getattr(field.type, "tz", None)
        and made.type == pa.timestamp(field.type.unit)
    ):  # NumPy has no time zones.
        return field, made.cast(field.type)
    return (
        (field, made.view(field.type))
        if shows_type and isinstance(made, pa.Array) and made.type == field.type
        else (made_field, made)
    )


def columns_of_batch(batch: Any, callee: str) -> tuple[dict[str, Any], int]:
    """Returns the columns of what a function has returned, and their length."""
    if isinstance(batch, Mapping) or hasattr(batch, "iloc") and hasattr(batch, "columns"):
        levels = (
            []
            if isinstance(batch, Mapping)
            else [name for name in batch.index.names if name is not None and name not in batch.columns]
        )
        columns = {
            str(name): values for name, values in (batch.reset_index(levels) if levels else batch).items()
        }
    elif hasattr(batch, "column_names") and hasattr(batch, "schema"):
        columns = dict(zip(batch.column_names, batch.columns, strict=True))
    else:
        raise InputError(
            f"{callee} must return a dict of columns, a pandas DataFrame or a pyarrow Table, got {type(batch).__name__}"
        )
    is_column = [
        isinstance(values, list | tuple | range) or is_array(values) or hasattr(values, "null_count")
        for values in columns.values()
    ]
    lengths = {
        name: len(values) if is_sized else type(values).__name__
        for (name, values), is_sized in zip(columns.items(), is_column, strict=True)
    }
    if len(set(lengths.values())) > 1 or not all(is_column):
        raise InputError(f"{callee} must return lists or arrays of equal length, got {lengths}")
    return columns, max(map(len, columns.values()), default=0 if isinstance(batch, Mapping) else len(batch))


def table_of_batch(
    batch: Any, callee: str, source: Any = None, batch_format: str = "numpy", is_plain: bool = False
) -> Any:
    if isinstance(batch, pa.Table | pa.RecordBatch):
        return without_metadata(batch)
    columns, count = columns_of_batch(batch, callee)
    return make_table(
        [result_column(name, values, source, batch_format, is_plain) for name, values in columns.items()],
        count,
    )
