"""What the built-in steps do with a table. The table is the last argument."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from _troupe_data import batches, schemas
from _troupe_data.arrow_types import pa, pc
from _troupe_data.messages import InputError
from _troupe_data.table_steps import sortable


def require_columns(table: Any, names: Sequence[str]) -> None:
    if missing := [name for name in names if name not in table.column_names]:
        raise InputError(f'there is no column "{missing[0]}" (found: {", ".join(table.column_names)})')


def select(names: Sequence[str], table: Any) -> Any:
    require_columns(table, names)
    return table.select(names)


def drop(names: Sequence[str], table: Any) -> Any:
    require_columns(table, names)
    return table.drop_columns(names)


def rename(names: Mapping[str, str] | Sequence[str], table: Any) -> Any:
    if isinstance(names, Mapping):
        require_columns(table, list(names))
        names = [names.get(name, name) for name in table.column_names]
    if len(set(names)) != table.num_columns or len(names) != table.num_columns:
        raise InputError(f"the columns {table.column_names} need as many distinct names, got {list(names)}")
    return pa.Table.from_arrays(
        table.columns,
        schema=pa.schema([field.with_name(name) for field, name in zip(table.schema, names, strict=True)]),
    )


def with_column(name: str, expression: Any, table: Any) -> Any:
    column = expression.evaluate(table)
    return schemas.with_columns(table, [(pa.field(name, column.type), column)])


def keep_where(expression: Any, table: Any) -> Any:
    return table.filter(expression.evaluate(table))


def add_column(name: str, batch_format: str, function: Callable[[Any], Any], table: Any) -> Any:
    added = batches.table_of_batch(
        {name: function(batches.to_batch(table, batch_format))}, "the function of add_column"
    )
    if len(added) != len(table):
        raise InputError(
            f"the function of add_column must return a value for each of the {len(table)} rows, got {len(added)}"
        )
    return schemas.with_columns(table, [(added.field(0), added.column(0))])


def group_starts(keys: Sequence[str], table: Any) -> list[int]:
    """The table is sorted by the keys. The result ends with its length."""
    differs = pa.repeat(False, len(table) - 1)
    for column in (sortable(table[key]) for key in keys):
        for view in (
            column,
            column.is_null(),
            *([pc.is_nan(column)] if pa.types.is_floating(column.type) else []),
        ):
            changes = pc.not_equal(view[1:], view[:-1])
            changes = pc.and_not(changes, pc.is_nan(view[1:])) if pa.types.is_floating(view.type) else changes
            differs = pc.or_(differs, pc.fill_null(changes, False))
    return [0, *(index + 1 for index in pc.indices_nonzero(differs).to_pylist()), len(table)]


def map_groups(
    keys: Sequence[str], batch_format: str, function: Callable[[Any], Any], table: Any
) -> Iterator[Any]:
    for start, end in itertools.pairwise(group_starts(keys, table)):
        group = table.slice(start, end - start)
        result = function(batches.to_batch(group, batch_format))
        for batch in result if isinstance(result, Iterator) else [result]:
            yield batches.table_of_batch(batch, "the function of map_groups", group, batch_format)
