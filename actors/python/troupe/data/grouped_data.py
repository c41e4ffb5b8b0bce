"""The result of Dataset.groupby()."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from . import _tables, aggregate
from ._engine import Step
from ._functions import check_batch_format, function_step, table_step
from .aggregate import AggregateFn

if TYPE_CHECKING:
    from .dataset import Dataset

Columns = str | Sequence[str] | None


def as_names(names: Columns) -> list[str]:
    listed = [names] if isinstance(names, str) else list(names or ())
    if not all(isinstance(name, str) for name in listed) or len(set(listed)) < len(listed):
        raise ValueError(f"columns must be given as a name or a list of distinct names, got {names!r}")
    return listed


class GroupedData:
    """The result of Dataset.groupby(). Its methods return datasets that are sorted by the keys."""

    def __init__(self, dataset: Dataset, keys: Columns) -> None:
        self._dataset, self._keys = dataset, as_names(keys)

    def _gathered(self, dataset: Dataset) -> Dataset:
        """Brings all rows of a group into the same block."""
        if not self._keys:
            return dataset.repartition(1)
        return dataset._then(
            Step(
                "sort",
                "groupby",
                {"fields": self._keys, "descending": [False] * len(self._keys)},
                {"keeps_groups": True},
            )
        )

    def aggregate(self, *aggs: AggregateFn) -> Dataset:
        """Returns a row for each group, with its keys and a column for each aggregate."""
        if not all(isinstance(one, AggregateFn) for one in aggs):
            raise TypeError(f"aggregate() takes instances of troupe.data.aggregate.AggregateFn, got {aggs!r}")
        partials = self._dataset._then(table_step("aggregate", aggregate.reduce_block, self._keys, aggs))
        return self._gathered(partials)._then(
            table_step("merge aggregates", aggregate.merge_partials, self._keys, aggs)
        )

    def map_groups(
        self,
        fn: Callable[..., Any],
        *,
        batch_format: str | None = "default",
        zero_copy_batch: bool = False,
        **options: Any,
    ) -> Dataset:
        """Calls `fn` with each group as one batch, which must fit in a worker's memory. An exception always fails the run."""
        wrap = functools.partial(_tables.map_groups, self._keys, check_batch_format(batch_format))
        return self._gathered(self._dataset)._then(
            function_step(
                "map_batches", fn, options, "map_groups", wrap, batch_format="pyarrow", is_indivisible=True
            )
        )

    def _of_columns(self, kind: Callable[..., AggregateFn], on: Columns, **options: Any) -> Dataset:
        names = as_names(on) or [name for name in self._dataset.columns() or () if name not in self._keys]
        return self.aggregate(*(kind(name, **options) for name in names))

    def count(self) -> Dataset:
        """Returns the number of rows in each group."""
        return self.aggregate(aggregate.Count())

    def sum(self, on: Columns = None, ignore_nulls: bool = True) -> Dataset:
        """Returns each group's sum of the columns `on` (default: all but the keys)."""
        return self._of_columns(aggregate.Sum, on, ignore_nulls=ignore_nulls)

    def min(self, on: Columns = None, ignore_nulls: bool = True) -> Dataset:
        """Returns each group's minimum of the columns `on` (default: all but the keys)."""
        return self._of_columns(aggregate.Min, on, ignore_nulls=ignore_nulls)

    def max(self, on: Columns = None, ignore_nulls: bool = True) -> Dataset:
        """Returns each group's maximum of the columns `on` (default: all but the keys)."""
        return self._of_columns(aggregate.Max, on, ignore_nulls=ignore_nulls)

    def mean(self, on: Columns = None, ignore_nulls: bool = True) -> Dataset:
        """Returns each group's mean of the columns `on` (default: all but the keys)."""
        return self._of_columns(aggregate.Mean, on, ignore_nulls=ignore_nulls)

    def std(self, on: Columns = None, ddof: int = 1, ignore_nulls: bool = True) -> Dataset:
        """Returns each group's standard deviation of the columns `on` (default: all but the keys)."""
        return self._of_columns(aggregate.Std, on, ddof=ddof, ignore_nulls=ignore_nulls)
