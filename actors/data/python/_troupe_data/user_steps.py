"""Runs a user's function on rows or on batches, and sets aside the rows for which it fails."""

import asyncio
import functools
import importlib.util
import inspect
import sys
from collections.abc import Awaitable, Iterator, Mapping
from typing import Any

from .batches import columns_of_batch, result_column, table_of_batch, to_batch
from .blocks import Rows, as_records, as_table, join, open_table, receive, send, serialize, take
from .columns import ABSENT, is_array, make_table, to_columns, to_ndarray, to_records
from .messages import InputError, Parts, PartsReply, Record, Request, describe_error, dump_records, printable
from .schemas import with_columns
from .user_code import dependencies_of, function_of, user_traceback, watching

MAX_CONCURRENT_CALLS = 16
ROWS_AT_ONCE = 256
MAX_SHOWN_BYTES = 1 << 16  # Of an array or a file in a row that is set aside.

suspended_generators: dict[
    str, Iterator[Any]
] = {}  # By the ID of a step, whose next request continues with the same batch.


@functools.cache
def event_loop() -> asyncio.AbstractEventLoop:
    """All calls share it, because clients keep connections that belong to their loop."""
    return asyncio.new_event_loop()


def run_concurrently(calls: list[Awaitable[Any]]) -> list[Any]:
    """An exception takes the place of its call's result."""

    async def run_all() -> list[Any]:
        limit = asyncio.Semaphore(MAX_CONCURRENT_CALLS)

        async def limited(call: Awaitable[Any]) -> Any:
            async with limit:
                return await call

        return list(await asyncio.gather(*map(limited, calls), return_exceptions=True))

    return event_loop().run_until_complete(run_all())


async def _finished(call: Any) -> Any:
    return await call if inspect.isawaitable(call) else iter([item async for item in call])


def _is_pending(result: Any) -> bool:
    return inspect.isawaitable(result) or inspect.isasyncgen(result)


def _size_of(value: Any) -> int:
    if isinstance(value, dict):
        return sum(map(_size_of, value.values()))
    if isinstance(value, list):
        return len(value) and len(value) * _size_of(value[0])
    return len(value) if isinstance(value, str | bytes) else int(getattr(value, "nbytes", 8))


def _has_arrays(value: Any) -> bool:
    if isinstance(value, dict | list):
        return any(map(_has_arrays, value.values() if isinstance(value, dict) else value[:1]))
    return hasattr(value, "dtype") and (
        is_array(value) or str(value.dtype) not in ("bool", "float64", "int64")
    )


@functools.cache
def _has_pyarrow() -> bool:
    return importlib.util.find_spec("pyarrow") is not None


def _needs_table(values: Any) -> bool:
    """Lines of JSON stay lines unless that would lose the type of an array."""
    return ("numpy" in sys.modules or "torch" in sys.modules) and _has_arrays(values) and _has_pyarrow()


class _Run:
    """One request. It stops early if the output exceeds a block, and the caller then sends the remaining rows again."""

    def __init__(self, step: Request, rows: Rows) -> None:
        self._step = step
        self._rows = rows
        self._name: str = step["target"]
        self._is_plain: bool = step["is_plain"]
        self._function = function_of(step)
        self._size = 0
        self._owned: Rows = None
        self.consumed = self.filtered = 0
        self.outputs: list[Rows] = []
        self.sources: list[int] = []  # For each row of the outputs, the row that it comes from.
        self.failures: list[tuple[int, str, str]] = []
        self.first_error: Exception | None = None

    @property
    def is_over(self) -> bool:
        return self._size >= self._step["block_bytes"] or bool(
            self.failures and not self._step["allows_failures"]
        )

    def _fail(self, index: int, error: BaseException) -> None:
        if not isinstance(error, Exception) or (
            isinstance(error, MemoryError) and self._step["role"] != "map_batches"
        ):
            raise error
        self.first_error = self.first_error or error
        (record,) = as_records(self._rows[index : index + 1], True)
        shown = {
            name: f"<{_size_of(value)} bytes>"
            if not isinstance(value, str) and _size_of(value) > MAX_SHOWN_BYTES
            else value
            for name, value in record.items()
        }
        try:
            text = dump_records([shown]).decode().rstrip()
        except InputError:
            text = printable(repr(shown))
        self.failures.append(
            (
                index,
                describe_error(error)
                if isinstance(error, InputError)
                else f"{self._name}: {describe_error(error)}",
                text,
            )
        )

    def _as_record(self, value: Any) -> Record:
        if not isinstance(value, Mapping):
            raise InputError(f"{self._name} must give a dict for each record, got {type(value).__name__}")
        # The function may fill the same array again.
        return {
            name: to_ndarray(item).copy()
            if type(item).__name__ in ("ndarray", "Tensor") and item.ndim
            else item
            for name, item in value.items()
        }

    def _records_from(self, record: Record, result: Any) -> list[Record]:
        if self._step["role"] == "filter":
            if isinstance(result, Iterator) or inspect.isroutine(result):  # These are always true.
                raise InputError(f"{self._name} must return true or false, got {type(result).__name__}")
            return [record] if result else []
        if self._step["role"] == "map":
            return [{**record, **self._as_record(result)} if self._is_plain else self._as_record(result)]
        return [self._as_record(item) for item in result]

    def _add_records(self, records: list[Record], source: Rows) -> None:
        """`source` has the row that each record comes from, or is None."""
        is_from_lines = isinstance(self._rows, list)
        if is_from_lines and not any(map(_needs_table, records)):
            self.outputs.append(dump_records(records).splitlines(keepends=True))
            return
        columns = to_columns(records, ABSENT if self._is_plain else None)
        source = None if is_from_lines else source
        self.outputs.append(
            make_table(
                [
                    result_column(name, values, source, "rows", self._is_plain)
                    for name, values in columns.items()
                ],
                len(records),
            )
        )

    def _call_on_rows(self, records: list[Record]) -> Iterator[tuple[Record, Any]]:
        """Yields each record with its result or its exception."""
        for index, record in enumerate(records):
            try:
                result = self._function(record)
            except Exception as error:
                result = error
            if _is_pending(result):
                calls = [_finished(result), *(self._later(one) for one in records[index + 1 :])]
                yield from zip(records[index:], run_concurrently(calls), strict=True)  # type: ignore[arg-type]
                return
            yield record, result
            if self.is_over:
                return

    async def _later(self, record: Record) -> Any:
        return await _finished(result) if _is_pending(result := self._function(record)) else result

    def run_on_rows(self) -> None:
        made: list[Record] = []
        while self.consumed < len(self._rows) and not self.is_over:
            for record, result in self._call_on_rows(
                as_records(self._rows[self.consumed : self.consumed + ROWS_AT_ONCE], self._is_plain)
            ):
                try:
                    if isinstance(result, BaseException):
                        raise result
                    records = self._records_from(record, result)
                    made += records
                    self.sources += [self.consumed] * len(records)
                    self.filtered += not records
                    self._size += sum(map(_size_of, records))
                except Exception as error:
                    self._fail(self.consumed, error)
                self.consumed += 1
        source = None if isinstance(self._rows, list) else take(self._rows, self.sources)
        if self._step["role"] == "filter" and not self._is_plain:
            self.outputs.append(source)
        elif made:
            self._add_records(made, source)

    def _add_columns(self, result: Any, rows: Rows) -> None:
        """In a pipeline file, the columns are added to the records."""
        columns, count = columns_of_batch(result, self._name)
        if count != len(rows):
            raise InputError(
                f"{self._name} returned columns with {count} values for {len(rows)} records; to change the number of records, return a list of records"
            )
        if (
            isinstance(rows, list)
            and isinstance(result, Mapping)
            and not _needs_table(columns)
            and not any(hasattr(one, "null_count") for one in columns.values())
        ):
            added = to_records(
                {
                    name: values.tolist() if hasattr(values, "tolist") else values
                    for name, values in columns.items()
                },
                count,
            )
            return self._add_records(
                [record | fields for record, fields in zip(as_records(rows, True), added, strict=True)], None
            )
        table = as_table(rows, True)
        added_table = table_of_batch(result, self._name, table, self._step["batch_format"], True)
        return self.outputs.append(
            with_columns(table, list(zip(added_table.schema, added_table.columns, strict=True)))
        )

    def _add_batch(self, result: Any, rows: Rows, start: int) -> None:
        if not self._is_plain:
            self.outputs.append(table_of_batch(result, self._name, rows, self._step["batch_format"]))
        elif isinstance(result, list):
            self._add_records(
                list(map(self._as_record, result)),
                None if isinstance(rows, list) else rows if len(result) == len(rows) else rows[:0],
            )
        else:
            self._add_columns(result, rows)
        output = self.outputs[-1]
        # If the number of rows changes, they are all attributed to the start of the batch.
        self.sources += range(start, start + len(rows)) if len(output) == len(rows) else [start] * len(output)
        self._size += sum(map(len, output)) if isinstance(output, list) else output.nbytes

    def _own_last_output(self) -> None:
        """A table shares the memory of the arrays that a function has returned, which it may fill again."""
        if self.outputs and self.outputs[-1] is not self._owned and not isinstance(self.outputs[-1], list):
            self.outputs[-1] = self._owned = open_table(serialize(self.outputs[-1]))

    def _call_on_batch(self, start: int, count: int) -> bool:
        """Returns False if the function's generator has more to give."""
        rows, batch_format = self._rows[start : start + count], self._step["batch_format"]
        earlier = suspended_generators.pop(self._step.get("id", ""), None)
        if (results := earlier if self._step.get("continues") else None) is None:
            is_lines = isinstance(rows, list) and batch_format == "lists"
            batch = (
                to_columns(as_records(rows, True), None)
                if is_lines
                else to_batch(
                    as_table(rows, self._is_plain), batch_format, not self._step.get("is_zero_copy")
                )
            )
        outputs, sources = len(self.outputs), len(self.sources)
        while True:
            self._own_last_output()
            try:
                if results is None and _is_pending(result := self._function(batch)):
                    result = event_loop().run_until_complete(_finished(result))
                if results is None and isinstance(result, Iterator) and not self._is_plain:
                    results = result
                result = result if results is None else next(results, ABSENT)
            except Exception as error:
                del self.outputs[outputs:], self.sources[sources:]
                if count == 1 or not self._step["allows_failures"]:
                    self._fail(start, error)
                    return True
                break  # The halves run after this block, which would keep the memory of the failed call.
            if result is not ABSENT:
                self._add_batch(result, rows, start)
            if result is ABSENT or results is None:
                return True
            # If the batch could still be halved, none of its results may leave.
            if self.is_over and not self._step["allows_failures"]:
                suspended_generators[self._step["id"]] = results
                return False
        return self._call_on_batch(start, count // 2) and self._call_on_batch(
            start + count // 2, count - count // 2
        )

    def run_on_batches(self) -> None:
        while self.consumed < len(self._rows) and not self.is_over:
            count = min(self._step.get("batch_size") or len(self._rows), len(self._rows) - self.consumed)
            self.consumed += count if self._call_on_batch(self.consumed, count) else 0


def run_step(step: Request, parts: Parts) -> PartsReply:
    """After the rows, a part may have the pickle of the first exception."""
    run = _Run(step, receive(step["input"], parts, step["is_plain"]))
    with watching(step):
        run.run_on_batches() if step["role"] == "map_batches" else run.run_on_rows()
    sources = None if run.sources == list(range(run.consumed)) else run.sources
    fields: dict[str, Any] = {
        "consumed": run.consumed,
        "filtered": run.filtered,
        "sources": sources,
        "failures": run.failures,
        **dependencies_of(step),
    }
    fields, buffers = send(
        [join(run.outputs, step["is_plain"])] if run.sources else [], step["is_plain"], **fields
    )
    if error := run.first_error:
        fields["traceback"] = "" if isinstance(error, InputError) else printable(user_traceback(error))
        buffers += [step["pickle_error"](error)] if "pickle_error" in step else []
    return fields, buffers
