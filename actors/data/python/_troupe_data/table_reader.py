"""Reads Parquet and Arrow files as chunks of JSON Lines."""

import itertools
import json
import os
from collections.abc import Iterator
from typing import Any

from .arrow_types import arrow, plain_values, serialize_schema
from .messages import InputError, Reply, Request, dump_records, require

CHUNK_BYTES = 1 << 20
MAX_CHUNK_ROWS = 4096
MAX_OPEN_FILES = 64


def select_columns(request: Request, names: list[str]) -> list[str]:
    """Returns all columns if a field is missing, so that the error about a record can list them."""

    def column_of(field: str) -> str:
        return field if field in names else field.partition(".")[0]

    if len(set(names)) < len(names):
        raise InputError(f"{request['name']} has several columns with the same name: {', '.join(names)}")
    required = {column_of(field) for field in request["fields"]}
    if required <= set(names):
        wanted = required | set(request["optional_fields"])
        return [name for name in names if name in wanted] or names
    if request["needs_fields"]:
        raise InputError(
            f'{request["name"]} has no column "{request["fields"][0]}" (found: {", ".join(names)}); '
            "select a column with ReadOptions().column()"
        )
    return names


def parquet_batches(request: Request) -> Iterator[tuple[Any, float]]:
    """Yields each batch with the fraction of the file that has been read."""
    parquet = require("pyarrow.parquet", "reading Parquet files")
    with parquet.ParquetFile(request["path"], buffer_size=CHUNK_BYTES, pre_buffer=False) as file:
        columns = select_columns(request, file.schema_arrow.names)
        done = 0
        for number in range(file.num_row_groups):
            group = file.metadata.row_group(number)
            rows = min(MAX_CHUNK_ROWS, group.num_rows * CHUNK_BYTES // max(group.total_byte_size, 1) + 1)
            for batch in file.iter_batches(rows, row_groups=[number], columns=columns, use_threads=False):
                done += batch.num_rows
                yield batch, done / max(file.metadata.num_rows, 1)


def arrow_batches(request: Request) -> Iterator[tuple[Any, float]]:
    pa = arrow()
    with pa.OSFile(request["path"]) as file:
        is_stream = file.read(6) != b"ARROW1"
        file.seek(0)
        reader = pa.ipc.open_stream(file) if is_stream else pa.ipc.open_file(file)
        columns = select_columns(request, reader.schema.names)
        if is_stream:
            for batch in reader:
                yield batch.select(columns), file.tell() / os.path.getsize(request["path"])
        else:
            for number in range(reader.num_record_batches):
                yield reader.get_batch(number).select(columns), (number + 1) / reader.num_record_batches


def chunks(request: Request) -> Iterator[Reply]:
    for batch, progress in (parquet_batches if request["is_parquet"] else arrow_batches)(request):
        batch.validate(full=not request["is_parquet"])
        names = batch.schema.names
        rows = min(MAX_CHUNK_ROWS, batch.num_rows * 2 * CHUNK_BYTES // max(batch.nbytes, 1) + 1)
        for start in range(0, batch.num_rows, rows):
            columns = [plain_values(column) for column in batch.slice(start, rows).columns]
            lines = dump_records(dict(zip(names, values, strict=True)) for values in zip(*columns, strict=True))
            yield {"progress": progress, "schema": serialize_schema(batch.schema)}, lines


# The open files by their path and next chunk. Only a program without a cluster reads several files in one process.
cursors: dict[tuple[str, int], Iterator[Reply]] = {}


def read_table(request: Request, _: bytes) -> Reply:
    """Returns the chunk with the given number. The payload is empty after the last chunk."""
    number = request["chunk"]
    table = json.dumps([request[key] for key in ("name", "path", "fields", "optional_fields")])
    rest = cursors.pop((table, number), None) or itertools.islice(chunks(request), number, None)
    try:
        reply = next(rest, None)
    except (arrow().ArrowException, OSError, UnicodeError) as error:
        kind = "Parquet" if request["is_parquet"] else "Arrow"
        raise InputError(f"{request['name']} is a corrupt or unsupported {kind} file: {error}") from error
    if len(cursors) >= MAX_OPEN_FILES:
        del cursors[next(iter(cursors))]
    if reply is None:
        return {}, b""
    cursors[table, number + 1] = rest
    return reply
