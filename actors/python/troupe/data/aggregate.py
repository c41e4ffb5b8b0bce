"""Aggregates for Dataset.aggregate() and GroupedData.aggregate(). Each block is reduced to partial results, which are then merged."""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Callable, Sequence
from typing import Any

import cloudpickle

from _troupe_data import columns
from _troupe_data.arrow_types import np, pa, pc
from _troupe_data.table_steps import sortable

from ._tables import group_starts, require_columns

_SUM_DIGITS = 38


def _as_key(column: Any) -> Any:
    """Arrow's groups tell -0.0 from 0.0, but its sort does not."""
    column = sortable(column)
    return pc.add(column, pa.scalar(0, column.type)) if pa.types.is_floating(column.type) else column


class _Groups:
    """Reduces columns within the groups of a table, which keep the order of their first rows."""

    def __init__(self, keys: Sequence[str], table: Any) -> None:
        require_columns(table, keys)
        self.table = table
        self._keys = {f"key {index}": _as_key(table[key]) for index, key in enumerate(keys)} or {
            "key": pa.repeat(0, len(table))
        }
        self._names = keys

    def _grouped(self, more: dict[str, Any], aggregations: list[Any]) -> Any:
        table = pa.table({**self._keys, **more, "row": np.arange(len(self.table))})
        return (
            table.group_by(list(self._keys), use_threads=False)
            .aggregate([*aggregations, ("row", "min")])
            .sort_by("row_min")
        )

    def reduce(self, column: Any, kernel: str, options: Any = None) -> Any:
        return self._grouped({"value": column}, [("value", kernel, options)])[f"value_{kernel}"]

    def keys(self) -> dict[str, Any]:
        first_rows = self._grouped({}, [])["row_min"]
        return {name: sortable(self.table[name]).take(first_rows) for name in self._names}


class AggregateFn:
    """An aggregate of your own.

    `init(key)` starts the state of a group, to which `accumulate_row` or `accumulate_block` adds rows. `merge` joins two states."""

    def __init__(
        self,
        init: Callable[[Any], Any],
        merge: Callable[[Any, Any], Any],
        name: str,
        accumulate_row: Callable[[Any, Any], Any] | None = None,
        accumulate_block: Callable[[Any, Any], Any] | None = None,
        finalize: Callable[[Any], Any] | None = None,
    ) -> None:
        if (accumulate_row is None) == (accumulate_block is None):
            raise ValueError("an AggregateFn needs either accumulate_row or accumulate_block")
        self.name = name
        self._steps: tuple[Any, ...] = init, accumulate_row, accumulate_block, merge, finalize

    def _partial(self, groups: _Groups) -> list[Any]:
        init, add_row, add_block, _, _ = self._steps
        keys, states = [column.to_pylist() for column in groups.keys().values()], []
        for index, rows in enumerate(groups.reduce(np.arange(len(groups.table)), "list")):
            key, group = tuple(column[index] for column in keys), groups.table.take(rows.values)
            state = init(key[0] if len(key) == 1 else key or None)
            states.append(
                cloudpickle.dumps(
                    add_block(state, group)
                    if add_block
                    else functools.reduce(add_row, columns.records_of(group, False), state)
                )
            )
        return [pa.array(states, pa.large_binary())]

    def _merge(self, groups: _Groups, partials: list[Any]) -> Any:
        *_, merge, finalize = self._steps
        states = [
            functools.reduce(merge, map(cloudpickle.loads, some))
            for some in groups.reduce(partials[0], "list").to_pylist()
        ]
        return columns.column_of(self.name, list(map(finalize, states)) if finalize else states, False)[1]


class _BuiltIn(AggregateFn):
    kernel = ""

    def __init__(
        self, on: str | None = None, ignore_nulls: bool = True, alias_name: str | None = None
    ) -> None:
        self.on, self.ignore_nulls = on, ignore_nulls
        self.name = alias_name or f"{type(self).__name__.lower().replace('absmax', 'abs_max')}({on or ''})"

    def _column(self, groups: _Groups) -> Any:
        require_columns(groups.table, [self.on or ""])
        return sortable(groups.table[self.on])

    def _values(self, groups: _Groups, column: Any) -> list[Any]:
        return [groups.reduce(column, self.kernel)]

    def _result(self, groups: _Groups, partials: list[Any]) -> Any:
        return groups.reduce(partials[0], self.kernel)

    def _partial(self, groups: _Groups) -> list[Any]:
        column = self._column(groups)
        return [groups.reduce(column, "count", pc.CountOptions("only_null")), *self._values(groups, column)]

    def _merge(self, groups: _Groups, partials: list[Any]) -> Any:
        result = self._result(groups, partials[1:])
        return (
            result
            if self.ignore_nulls
            else pc.if_else(pc.equal(groups.reduce(partials[0], "sum"), 0), result, None)
        )


class Count(_BuiltIn):
    """The number of rows. With `on` and `ignore_nulls`, only those count in which that column is not null."""

    def __init__(
        self, on: str | None = None, ignore_nulls: bool = False, alias_name: str | None = None
    ) -> None:
        super().__init__(on, ignore_nulls, alias_name)

    def _partial(self, groups: _Groups) -> list[Any]:
        return [
            groups.reduce(
                self._column(groups) if self.on and self.ignore_nulls else pa.repeat(0, len(groups.table)),
                "count",
            )
        ]

    def _merge(self, groups: _Groups, partials: list[Any]) -> Any:
        return groups.reduce(partials[0], "sum")


class Sum(_BuiltIn):
    """The sum of the column `on`."""

    kernel = "sum"

    def _values(self, groups: _Groups, column: Any) -> list[Any]:
        """A sum of 64 bits could wrap around."""
        return super()._values(
            groups,
            column.cast(pa.decimal128(_SUM_DIGITS))
            if pa.types.is_integer(column.type) and column.type.bit_width == 64
            else column,
        )

    def _result(self, groups: _Groups, partials: list[Any]) -> Any:
        total = super()._result(groups, partials)
        with contextlib.suppress(pa.ArrowInvalid):
            return total.cast(pa.int64()) if total.type == pa.decimal128(_SUM_DIGITS) else total
        return total


class Min(_BuiltIn):
    """The minimum of the column `on`."""

    kernel = "min"


class Max(_BuiltIn):
    """The maximum of the column `on`."""

    kernel = "max"


class AbsMax(Max):
    """The largest absolute value in the column `on`."""

    def _column(self, groups: _Groups) -> Any:
        return pc.abs_checked(super()._column(groups))


class Mean(_BuiltIn):
    """The mean of the column `on`."""

    def _values(self, groups: _Groups, column: Any) -> list[Any]:
        return [groups.reduce(column.cast(pa.float64(), safe=False), "sum"), groups.reduce(column, "count")]

    def _result(self, groups: _Groups, partials: list[Any]) -> Any:
        return pc.divide(groups.reduce(partials[0], "sum"), groups.reduce(partials[1], "sum"))


class Std(Mean):
    """The standard deviation of the column `on`, with `ddof` fewer degrees of freedom than values."""

    def __init__(
        self, on: str | None = None, ddof: int = 1, ignore_nulls: bool = True, alias_name: str | None = None
    ) -> None:
        super().__init__(on, ignore_nulls, alias_name)
        self.ddof = ddof

    def _values(self, groups: _Groups, column: Any) -> list[Any]:
        return [
            *super()._values(groups, column),
            groups.reduce(column.cast(pa.float64(), safe=False), "variance"),
        ]

    def _result(self, groups: _Groups, partials: list[Any]) -> Any:
        """Each block adds its own variance, and the distance of its mean from that of the group. The table is sorted by the groups."""
        sums, counts, variances = partials
        blocks_of_group = groups.reduce(counts, "count").to_numpy()
        means = (
            super()
            ._result(groups, partials)
            .take(np.repeat(np.arange(len(blocks_of_group)), blocks_of_group))
        )
        squares = pc.multiply(
            counts, pc.add(variances, pc.power(pc.subtract(pc.divide(sums, counts), means), 2))
        )
        freedom = pc.max_element_wise(pc.subtract(groups.reduce(counts, "sum"), self.ddof), 0).cast(
            pa.float64()
        )
        return pc.sqrt(pc.divide(groups.reduce(squares, "sum"), freedom))


class Unique(_BuiltIn):
    """A list of the distinct values in the column `on`."""

    def __init__(
        self, on: str | None = None, ignore_nulls: bool = False, alias_name: str | None = None
    ) -> None:
        super().__init__(on, ignore_nulls, alias_name)

    def _partial(self, groups: _Groups) -> list[Any]:
        return [
            groups.reduce(
                self._column(groups),
                "distinct",
                pc.CountOptions("only_valid" if self.ignore_nulls else "all"),
            )
        ]

    def _merge(self, groups: _Groups, partials: list[Any]) -> Any:
        lists = partials[0].combine_chunks()
        return pa.array(
            [
                pc.unique(lists[start:end].flatten())
                for start, end in itertools.pairwise(group_starts(groups._names, groups.table))
            ],
            lists.type,
        )


def reduce_block(keys: Sequence[str], aggregates: Sequence[AggregateFn], table: Any) -> Any:
    groups = _Groups(keys, table)
    partials = {
        f"partial result {index} {part}": column
        for index, one in enumerate(aggregates)
        for part, column in enumerate(one._partial(groups))
    }
    return pa.table(groups.keys() | partials)


def merge_partials(keys: Sequence[str], aggregates: Sequence[AggregateFn], table: Any) -> Any:
    """The table has all partial results of its groups, sorted by the keys."""
    groups = _Groups(keys, table)
    results = groups.keys()
    for index, one in enumerate(aggregates):
        name = next(
            name
            for number in itertools.count(1)
            if (name := one.name if number == 1 else f"{one.name}_{number}") not in results
        )
        results[name] = one._merge(
            groups,
            [
                table[partial]
                for partial in table.column_names
                if partial.startswith(f"partial result {index} ")
            ],
        )
    return pa.table(results)
