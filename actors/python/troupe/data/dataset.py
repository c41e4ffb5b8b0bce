"""Dataset: its transformations, and the calls that run it."""

from __future__ import annotations

import builtins
import copy
import dataclasses
import functools
import inspect
import itertools
import math
import os
import secrets
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from _troupe_data import batches, schemas
from _troupe_data.arrow_types import pa
from _troupe_data.table_reader import parquet

from .._objects import put
from . import _engine, _outputs, _tables, aggregate, expressions
from ._engine import (
    Plan,
    Schema,
    Selection,
    Step,
    check_count,
    check_seed,
    count_rows,
    open_selection,
    refuse,
)
from ._functions import check_batch_format, function_step, table_step
from .context import DataContext
from .grouped_data import Columns, GroupedData, as_names
from .iterator import DataIterator, split_streams

Row = dict[str, Any]
Path = str | os.PathLike[str]
AUTOMATIC_BATCH_SIZE = 1024


def _seeded(plan: Plan, number: int) -> Plan:
    """Returns the plan for the run with this number."""
    settings = dict(plan.settings)
    if "seed" in settings:  # It orders the files.
        settings["seed"] = (
            secrets.randbits(63)
            if settings["seed"] is None
            else (settings["seed"] + number * settings["is_reseeded"]) % 2**64
        )
    steps = (
        dataclasses.replace(step, placement={**step.placement, "seed": secrets.randbits(63)})
        if step.placement.get("seed", 0) is None
        else step
        for step in plan.steps
    )
    return dataclasses.replace(
        plan, inputs=tuple(_seeded(one, number) for one in plan.inputs), settings=settings, steps=tuple(steps)
    )


def _proportional_counts(proportions: Sequence[float], rows: int) -> list[int]:
    """A split that would be empty takes a row from the one before it."""
    ends = [rows]
    for share in reversed(list(itertools.accumulate(proportions))):
        ends.insert(0, min(int(rows * share), ends[0] - 1))
    if ends[0] < 1:
        raise ValueError(
            f"each split needs at least one row, but the first would get none of the {rows} rows"
        )
    return [end - start for start, end in itertools.pairwise([0, *ends[:-1]])]


class Dataset(DataIterator):
    """Rows with named columns. The functions of troupe.data, such as read_parquet(), create it.

    The methods that take a function also take a class, which a pool of actors instantiates once each. Their options are `concurrency`
    or `compute`, `num_cpus`, `num_gpus`, `memory`, `resources`, `runtime_env`, `fn_args`, `fn_kwargs`, `fn_constructor_args` and
    `fn_constructor_kwargs`."""

    def __init__(self, plan: Plan, context: DataContext | None = None) -> None:
        self._plan = plan
        self.context = copy.deepcopy(context or DataContext.get_current())
        self._statistics = ""
        self._runs = 0
        self._schema: Schema | None = None

    def _then(self, step: Step) -> Dataset:
        return Dataset(self._plan.then(step), self.context)

    def _of_blocks(self, selections: Iterable[Selection]) -> MaterializedDataset:
        result = MaterializedDataset(Plan(blocks=tuple(selections)), self.context)
        result._statistics = self._statistics
        return result

    def _source(self) -> Dataset:
        return self

    def _selections(self, derived: Dataset | None = None) -> Iterator[Selection]:
        """Runs this dataset, or one that is derived from it for a single call."""
        self._runs += derived is None
        return _engine.run(
            _seeded((derived or self)._plan, self._runs),
            self.context,
            functools.partial(setattr, self, "_statistics"),
        )

    def map(self, fn: Callable[..., Any], **options: Any) -> Dataset:
        """Replaces each row, which is a dict, with the dict that `fn` returns."""
        return self._then(function_step("map", fn, options))

    def flat_map(self, fn: Callable[..., Any], **options: Any) -> Dataset:
        """Replaces each row with the dicts that `fn` returns for it."""
        return self._then(function_step("flat_map", fn, options))

    def filter(
        self, fn: Callable[..., Any] | None = None, expr: expressions.Expr | str | None = None, **options: Any
    ) -> Dataset:
        """Keeps the rows for which the function or the expression is true."""
        if (fn is None) == (expr is None):
            raise ValueError("filter() takes either fn or expr")
        if expr is None:
            return self._then(function_step("filter", fn, options))
        refuse("filter", options)
        return self._then(
            table_step(
                "filter", _tables.keep_where, expressions.parse(expr) if isinstance(expr, str) else expr
            )
        )

    def map_batches(
        self,
        fn: Callable[..., Any],
        *,
        batch_size: int | str | None = None,
        batch_format: str | None = "default",
        zero_copy_batch: bool = False,
        **options: Any,
    ) -> Dataset:
        """Replaces each batch with what `fn` returns or yields: a dict of arrays or lists, a pandas DataFrame, or a pyarrow Table.

        Without `batch_size`, a batch is a block of a few MiB. With `zero_copy_batch`, its arrays are read-only."""
        if batch_size is None and options.get("num_gpus"):
            raise ValueError("map_batches() with num_gpus requires a batch_size that fits the GPU's memory")
        size: dict[str, Any] = (
            {}
            if batch_size is None
            else {
                "batch_size": check_count(
                    "batch_size", AUTOMATIC_BATCH_SIZE if isinstance(batch_size, str) else batch_size
                )
            }
        )
        return self._then(
            function_step(
                "map_batches",
                fn,
                options,
                batch_format=check_batch_format(batch_format),
                is_zero_copy=zero_copy_batch,
                **size,
            )
        )

    def add_column(
        self, col: str, fn: Callable[[Any], Any], *, batch_format: str | None = "pandas", **options: Any
    ) -> Dataset:
        """Adds the column `col`. `fn` takes a batch, and returns the values of the column."""
        wrap = functools.partial(_tables.add_column, col, check_batch_format(batch_format))
        return self._then(
            function_step("map_batches", fn, options, "add_column", wrap, batch_format="pyarrow")
        )

    def with_column(self, column_name: str, expr: expressions.Expr, **options: Any) -> Dataset:
        """Adds or replaces a column, with the value of an expression, such as `col("price") * 2`."""
        refuse("with_column", options)
        return self._then(table_step("with_column", _tables.with_column, column_name, expr))

    def with_columns(self, exprs: Mapping[str, expressions.Expr]) -> Dataset:
        """Like with_column(), for several columns in turn."""
        return functools.reduce(lambda dataset, pair: dataset.with_column(*pair), exprs.items(), self)

    def select_columns(self, cols: str | Sequence[str], **options: Any) -> Dataset:
        """Keeps only these columns. Directly after read_parquet(), the other columns are not read."""
        refuse("select_columns", options)
        plan = self._plan
        if (
            plan.paths and not plan.steps and "columns" not in plan.settings
        ):  # Only these columns of a table are then read.
            plan = dataclasses.replace(plan, settings={**plan.settings, "columns": as_names(cols)})
        return Dataset(plan.then(table_step("select_columns", _tables.select, as_names(cols))), self.context)

    def drop_columns(self, cols: str | Sequence[str], **options: Any) -> Dataset:
        """Removes these columns."""
        refuse("drop_columns", options)
        return self._then(table_step("drop_columns", _tables.drop, as_names(cols)))

    def rename_columns(self, names: Mapping[str, str] | Sequence[str], **options: Any) -> Dataset:
        """Renames columns, given a dict from old to new names, or a list with the new name of every column."""
        refuse("rename_columns", options)
        return self._then(table_step("rename_columns", _tables.rename, names))

    def limit(self, limit: int) -> Dataset:
        """Keeps the first `limit` rows."""
        return self._then(Step("take", "limit", placement={"count": check_count("limit", limit, 0)}))

    def random_sample(self, fraction: float, *, seed: int | None = None) -> Dataset:
        """Keeps each row with the probability `fraction`."""
        if not 0 <= fraction <= 1:
            raise ValueError(f"fraction must be from 0 to 1, got {fraction!r}")
        return self._then(
            Step("sample", "random_sample", placement={"fraction": fraction, **check_seed(seed)})
        )

    def random_shuffle(self, *, seed: int | None = None, num_blocks: int | None = None) -> Dataset:
        """Orders all rows randomly. The order depends only on the seed and on the order of the input."""
        shuffled = self._then(Step("shuffle", "random_shuffle", placement=check_seed(seed)))
        return shuffled if num_blocks is None else shuffled.repartition(num_blocks)

    def randomize_block_order(self, *, seed: int | None = None) -> Dataset:
        """Like random_shuffle(). Unlike Ray's method, it also shuffles the rows within the blocks."""
        return self.random_shuffle(seed=seed)

    def repartition(
        self,
        num_blocks: int | None = None,
        target_num_rows_per_block: int | None = None,
        *,
        shuffle: bool = False,
    ) -> Dataset:
        """Divides the rows into even blocks, in the same order.

        Each block is then one task of the later steps, and one file of the output. `shuffle` changes nothing, because the blocks are even."""
        if (num_blocks is None) == (target_num_rows_per_block is None):
            raise ValueError("repartition() takes either num_blocks or target_num_rows_per_block")
        if num_blocks is not None:
            return self._then(
                Step("repartition", "repartition", placement={"count": check_count("num_blocks", num_blocks)})
            )
        rows = {"shard_rows": check_count("target_num_rows_per_block", target_num_rows_per_block)}
        return self._then(dataclasses.replace(table_step("repartition", _tables.drop, []), placement=rows))

    def sort(self, key: str | Sequence[str], descending: bool | Sequence[bool] = False) -> Dataset:
        """Sorts the rows by one or more columns. The sort is stable, and nulls are last."""
        keys = as_names(key)
        directions = [descending] * len(keys) if isinstance(descending, bool) else list(map(bool, descending))
        if not keys or len(directions) != len(keys):
            raise ValueError(
                f"sort() takes at least one key, and descending for all keys or for each, got {key!r} and {descending!r}"
            )
        return self._then(Step("sort", "sort", {"fields": keys, "descending": directions}))

    def union(self, *other: Dataset) -> Dataset:
        """Returns the rows of this dataset, followed by those of the others."""
        return Dataset(Plan(inputs=tuple(dataset._plan for dataset in (self, *other))), self.context)

    def groupby(self, key: Columns, num_partitions: int | None = None) -> GroupedData:
        """Groups the rows by one or more columns. `num_partitions` has no effect."""
        return GroupedData(self, key)

    def aggregate(self, *aggs: aggregate.AggregateFn) -> Row | None:
        """Returns a dict with the result of each aggregate over all rows."""
        return next(iter(self.groupby(None).aggregate(*aggs).take(1)), None)

    def _reduced(self, method: str, on: Columns, **options: Any) -> Any:
        rows = getattr(self.groupby(None), method)(on, **options).take(1)
        return (
            (next(iter(rows[0].values())) if len(rows[0]) == 1 and not isinstance(on, list) else rows[0])
            if rows
            else None
        )

    def sum(self, on: Columns = None, ignore_nulls: bool = True) -> Any:
        """Returns the sum of a column, or a dict with that of each of several columns (default: all)."""
        return self._reduced("sum", on, ignore_nulls=ignore_nulls)

    def min(self, on: Columns = None, ignore_nulls: bool = True) -> Any:
        """Returns the minimum of a column, or a dict with that of each of several columns (default: all)."""
        return self._reduced("min", on, ignore_nulls=ignore_nulls)

    def max(self, on: Columns = None, ignore_nulls: bool = True) -> Any:
        """Returns the maximum of a column, or a dict with that of each of several columns (default: all)."""
        return self._reduced("max", on, ignore_nulls=ignore_nulls)

    def mean(self, on: Columns = None, ignore_nulls: bool = True) -> Any:
        """Returns the mean of a column, or a dict with that of each of several columns (default: all)."""
        return self._reduced("mean", on, ignore_nulls=ignore_nulls)

    def std(self, on: Columns = None, ddof: int = 1, ignore_nulls: bool = True) -> Any:
        """Returns the standard deviation of a column, or a dict with that of each of several columns (default: all)."""
        return self._reduced("std", on, ddof=ddof, ignore_nulls=ignore_nulls)

    def unique(self, column: str, ignore_nulls: bool = False) -> list[Any]:
        """Returns the distinct values of a column."""
        return [
            row[column]
            for row in self.groupby(column).aggregate().iter_rows()
            if not (ignore_nulls and row[column] is None)
        ]

    def materialize(self) -> MaterializedDataset:
        """Runs the dataset, and keeps its blocks in the object stores, which spill to disk."""
        return self._of_blocks(list(self._selections()))

    def _split(self, counts_of: Callable[[int], Sequence[int]]) -> list[MaterializedDataset]:
        """The last result has the rows beyond the counts."""
        selections = list(self._selections())
        return list(
            builtins.map(
                self._of_blocks,
                _engine.cut(selections, counts_of(builtins.sum(builtins.map(count_rows, selections)))),
            )
        )

    def split(
        self, n: int, *, equal: bool = False, locality_hints: object = None
    ) -> list[MaterializedDataset]:
        """Runs the dataset, and divides its rows into `n` datasets. With `equal`, the last rows are dropped so that all have the same size."""
        *splits, rest = self._split(
            lambda rows: [
                rows // n + (not equal and index < rows % n) for index in range(check_count("n", n))
            ]
        )
        if rest.count():
            print(f"data: split(equal=True) leaves out the last {rest.count()} rows", file=sys.stderr)
        return splits

    def split_at_indices(self, indices: Sequence[int]) -> list[MaterializedDataset]:
        """Runs the dataset, and cuts it before each of these rows."""
        if not indices or [0, *indices] != sorted([0, *indices]):
            raise ValueError(f"indices must be one or more numbers >= 0 in ascending order, got {indices!r}")
        return self._split(lambda _: [end - start for start, end in itertools.pairwise([0, *indices])])

    def split_proportionately(self, proportions: Sequence[float]) -> list[MaterializedDataset]:
        """Runs the dataset, and returns a dataset for each proportion and one with the remaining rows."""
        if not proportions or builtins.min(proportions) <= 0 or math.fsum(proportions) >= 1:
            raise ValueError(f"proportions must be numbers > 0 whose sum is < 1, got {proportions!r}")
        return self._split(functools.partial(_proportional_counts, proportions))

    def train_test_split(
        self, test_size: float, *, shuffle: bool = False, seed: int | None = None
    ) -> tuple[MaterializedDataset, MaterializedDataset]:
        """Runs the dataset, and returns its training rows and its test rows.

        `test_size` is a fraction or a number of rows. Without `shuffle`, the test rows are the last ones."""

        def counts_of(rows: int) -> list[int]:
            if not 0 < test_size < (1 if isinstance(test_size, float) else rows):
                raise ValueError(
                    f"test_size must be a fraction between 0 and 1, or a number between 0 and the {rows} rows, got {test_size!r}"
                )
            return (
                _proportional_counts([1 - test_size], rows)
                if isinstance(test_size, float)
                else [rows - int(test_size)]
            )

        train, test = (self.random_shuffle(seed=seed) if shuffle else self)._split(counts_of)
        return train, test

    def streaming_split(
        self, n: int, *, equal: bool = False, locality_hints: object = None
    ) -> list[DataIterator]:
        """Returns an iterator for each of `n` ranks, which share one run for each epoch. Their rows differ by at most one, or with `equal`, not at all."""
        return split_streams(self, check_count("n", n), equal)

    def iterator(self) -> DataIterator:
        """Returns an iterator over all rows, which is the dataset itself."""
        return self

    def _table(self, limit: int | None) -> Any:
        tables = list(
            builtins.map(open_selection, self._selections(None if limit is None else self.limit(limit)))
        )
        return schemas.concatenate(tables, False) if tables else pa.table({})

    def take(self, limit: int = 20) -> list[Row]:
        """Returns the first `limit` rows as dicts."""
        limited = self.limit(limit)
        rows = list(limited.iter_rows())
        self._statistics = limited._statistics
        return rows

    def take_all(self, limit: int | None = None) -> list[Row]:
        """Returns all rows as dicts. Raises ValueError if there are more than `limit` rows."""
        rows = list(self.iter_rows()) if limit is None else self.take(limit + 1)
        if limit is not None and len(rows) > limit:
            raise ValueError(f"the dataset has more than the limit of {limit} rows")
        return rows

    def take_batch(self, batch_size: int = 20, *, batch_format: str | None = "default") -> Any:
        """Returns the first `batch_size` rows as one batch. Raises ValueError if the dataset is empty."""
        if not len(table := self._table(batch_size)):
            raise ValueError("the dataset is empty")
        return batches.to_batch(table, check_batch_format(batch_format))

    def show(self, limit: int = 20) -> None:
        """Prints the first `limit` rows."""
        for row in self.take(limit):
            print(row)

    def to_pandas(self, limit: int | None = None) -> Any:
        """Returns all rows as a pandas DataFrame. Raises ValueError if there are more than `limit` rows."""
        table = self._table(None if limit is None else limit + 1)
        if limit is not None and len(table) > limit:
            raise ValueError(f"the dataset has more than the limit of {limit} rows")
        return batches.to_batch(table, "pandas")

    def to_arrow_refs(self) -> list[Any]:
        """Runs the dataset, and returns its rows as references to pyarrow Tables."""
        return [put(open_selection(selection)) for selection in self._selections()]

    def to_pandas_refs(self) -> list[Any]:
        """Runs the dataset, and returns its rows as references to pandas DataFrames."""
        return [
            put(batches.to_batch(open_selection(selection), "pandas")) for selection in self._selections()
        ]

    def count(self) -> int:
        """Returns the number of rows. It runs the dataset, unless that is materialized."""
        is_stored = not (self._plan.paths or self._plan.inputs or self._plan.steps)
        return builtins.sum(
            builtins.map(
                count_rows,
                self._plan.blocks
                if is_stored
                else self._selections(self._then(table_step("count", _tables.select, []))),
            )
        )

    def size_bytes(self) -> int:
        """Returns the size of the dataset's blocks. It runs the dataset, unless that is materialized."""
        return int(
            builtins.sum(
                block[2] * count / block[1]
                for selection in self._selections()
                for block, _, count in selection
            )
        )

    def schema(self, fetch_if_missing: bool = True) -> Schema | None:
        """Returns the schema of the first block, or None if there are no rows."""
        if self._schema is None and fetch_if_missing and len(table := self.limit(1)._table(None)):
            self._schema = Schema(pa.schema([field.remove_metadata() for field in table.schema]))
        return self._schema

    def columns(self, fetch_if_missing: bool = True) -> list[str] | None:
        """Returns the names of the columns in the first block, or None if there are no rows."""
        return schema.names if (schema := self.schema(fetch_if_missing)) else None

    def stats(self) -> str:
        """Describes the rows and the time of each step in the last run, and names the slowest step."""
        return self._statistics

    def _write(
        self, path: Path, file_format: str, options: dict[str, Any], writer_options: Mapping[str, Any]
    ) -> None:
        self._statistics = _outputs.write(
            _seeded(self._plan, self._runs), self.context, path, file_format, options, writer_options
        )

    def write_parquet(self, path: Path, **options: Any) -> None:
        """Writes Parquet files to a directory or to S3.

        Each task writes its own files, which appear together when all are done. An interrupted run continues from its finished files.

        The options are `resume` (False starts over), `mode` (append, overwrite, ignore or error), `partition_cols`, `min_rows_per_file`, `max_rows_per_file`,
        `row_group_size`, and those of pyarrow.parquet.ParquetWriter, such as `compression`."""
        names = {*inspect.signature(parquet.ParquetWriter).parameters, "row_group_size"} - {
            "where",
            "schema",
            "filesystem",
            "options",
        }
        self._write(
            path, "parquet", options, {name: options.pop(name) for name in sorted(names & options.keys())}
        )

    def write_json(self, path: Path, **options: Any) -> None:
        """Writes JSON Lines, as write_parquet() writes its files."""
        self._write(path, "jsonl", options, {})

    def write_csv(self, path: Path, **options: Any) -> None:
        """Writes CSV, as write_parquet() writes its files. It also takes `delimiter`, `include_header` and `quoting_style`."""
        self._write(
            path,
            "csv",
            options,
            {
                name: options.pop(name)
                for name in ("delimiter", "include_header", "quoting_style")
                if name in options
            },
        )

    def __iter__(self) -> Iterator[Row]:
        raise TypeError("a Dataset is not iterable; use iter_rows() or iter_batches()")

    def __repr__(self) -> str:
        source = ", ".join(self._plan.paths[:3]) or (
            "union"
            if self._plan.inputs
            else f"{builtins.sum(builtins.map(count_rows, self._plan.blocks))} rows"
        )
        return f"{type(self).__name__}({' -> '.join([source, *(step.name for step in self._plan.steps)])})"


class MaterializedDataset(Dataset):
    """A dataset whose blocks are in the object stores."""

    def _selections(self, derived: Dataset | None = None) -> Iterator[Selection]:
        return super()._selections(derived) if derived else iter(self._plan.blocks)

    def num_blocks(self) -> int:
        """Returns the number of blocks."""
        return len(self._plan.blocks)
