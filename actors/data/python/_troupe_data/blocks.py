"""Receives and sends rows. actors/data/blocks/row_set.h describes the requests and replies."""

import itertools
from collections.abc import Sequence
from typing import Any

from . import c_data
from .arrow_types import extension_class, pa
from .columns import make_table, records_of, table_of
from .messages import Parts, PartsReply, Record, Request, parse_lines
from .schemas import concatenate

Rows = Any  # A table, or a list with a line of JSON for each row.


def as_table(rows: Rows, is_plain: bool) -> Any:
    return table_of(parse_lines(rows), is_plain) if isinstance(rows, list) else rows


def as_records(rows: Rows, is_plain: bool) -> list[Record]:
    return parse_lines(rows) if isinstance(rows, list) else records_of(rows, is_plain)


def join(pieces: Sequence[Rows], is_plain: bool) -> Rows:
    if all(isinstance(piece, list) for piece in pieces):
        return [line for piece in pieces for line in piece]
    return concatenate([as_table(piece, is_plain) for piece in pieces], is_plain)


def take(table: Any, indices: Any) -> Any:
    if not table.num_columns:
        return make_table([], len(indices))
    indices = pa.array(indices, pa.int64()) if not isinstance(indices, pa.Array) else indices

    def taken(column: Any) -> Any:
        try:
            return column.take(indices)
        except (
            pa.ArrowNotImplementedError,
            pa.ArrowInvalid,
            pa.ArrowCapacityError,
        ):  # Arrow lacks it for views, and beyond 2 GiB.
            return pa.chunked_array(
                [chunk for index in indices.to_pylist() for chunk in column.slice(index, 1).chunks],
                column.type,
            )

    return pa.Table.from_arrays([taken(column) for column in table.columns], schema=table.schema)


def open_table(buffer: Any) -> Any:
    extension_class()
    return pa.ipc.open_stream(pa.py_buffer(buffer)).read_all()


def receive(description: Request, parts: Parts, is_plain: bool, columns: Sequence[str] | None = None) -> Rows:
    """With `columns`, the other columns of tables are left out."""
    pieces = []
    for is_table, first, count in description["parts"]:
        piece = (
            open_table(next(parts)).slice(first, count)
            if is_table
            else bytes(next(parts)).splitlines(keepends=True)
        )
        pieces.append(
            piece.select([name for name in piece.column_names if name in columns])
            if is_table and columns is not None
            else piece
        )
    rows = join(pieces, is_plain)
    if not description["has_indices"]:
        return rows if is_plain else as_table(rows, is_plain)
    indices = memoryview(next(parts)).cast("B").cast("q")
    if isinstance(rows, list):
        rows = [rows[index] for index in indices]
        return rows if is_plain else as_table(rows, is_plain)
    return take(rows, pa.Array.from_buffers(pa.int64(), len(indices), [None, pa.py_buffer(indices)]))


def receive_table(request: Request, parts: Parts) -> Any:
    return as_table(
        receive(request["input"], parts, request["is_plain"], request.get("columns")), request["is_plain"]
    )


def serialize(table: Any) -> Any:
    """Returns an IPC stream with one record batch."""
    batches = table.combine_chunks().to_batches() or [
        pa.RecordBatch.from_arrays([pa.nulls(0, field.type) for field in table.schema], schema=table.schema)
    ]

    def write(sink: Any) -> Any:
        with pa.ipc.new_stream(sink, table.schema) as writer:
            for batch in batches:
                writer.write_batch(batch)
        return sink

    buffer = pa.allocate_buffer(write(pa.MockOutputStream()).size())
    write(pa.FixedSizeBufferWriter(buffer))
    return buffer


def decoded_size(table: Any) -> int:
    """A dictionary hides the size of the values."""
    encoded = [
        chunk for column in table.columns if pa.types.is_dictionary(column.type) for chunk in column.chunks
    ]
    return int(
        table.nbytes
        + sum(
            chunk.dictionary.nbytes * len(chunk) // max(len(chunk.dictionary), 1) - chunk.dictionary.nbytes
            for chunk in encoded
        )
    )


def send(pieces: Sequence[Rows], has_layout: bool, **fields: Any) -> PartsReply:
    descriptions: list[dict[str, Any] | None] = []
    buffers = []
    for rows in pieces:
        if isinstance(rows, list):
            descriptions.append(None)
            buffers.append(b"".join(rows))
        else:
            buffers.append(serialize(rows))
            descriptions.append(
                {
                    "rows": len(rows),
                    "columns": rows.column_names,
                    "layout": c_data.describe(open_table(buffers[-1]), buffers[-1]) if has_layout else None,
                }
            )
    return {"parts": descriptions, **fields}, buffers


def gather(request: Request, parts: Parts) -> PartsReply:
    """Replies with one part for each of the `counts`."""
    table = receive_table(request, parts)
    ends = itertools.accumulate(request["counts"])
    return send(
        [table.slice(end - count, count) for end, count in zip(ends, request["counts"], strict=True)],
        request["has_layout"],
    )
