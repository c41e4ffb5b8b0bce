"""Reads Parquet files, Arrow files and whole files as blocks. A unit is a row group or a record batch."""

import contextlib
import itertools
import json
from collections.abc import Iterator
from typing import Any

from .arrow_types import FEATURE, OBJECT, VECTOR, extension_class, pa
from .blocks import decoded_size, send
from .columns import column_of, has_mark, make_table
from .messages import InputError, Package, Parts, PartsReply, Request, printable
from .schemas import concatenate, with_columns

parquet: Any = Package("pyarrow.parquet", "reading or writing Parquet files")

MAX_BLOCK_ROWS = 1 << 16
# A dictionary hides the size of the rows, so they are decoded this many at a time.
DICTIONARY_ROWS = 64
MAX_OPEN_FILES = 16


def select_columns(request: Request, names: list[str]) -> list[str]:
    """Returns all columns if a field is missing, so that the error about a record can list them."""

    def column_named(field: str) -> str:
        return field if field in names else field.partition(".")[0]

    if len(set(names)) < len(names):
        raise InputError(f"{request['name']} has several columns with the same name: {', '.join(names)}")
    required = {column_named(field) for field in request["fields"]} - request["partition"].keys()
    if required <= set(names):
        wanted = required | set(request["optional_fields"])
        return [name for name in names if name in wanted] or names
    if request["needs_fields"]:
        raise InputError(
            f'{request["name"]} has no column "{request["fields"][0]}" (found: {", ".join(names)}); '
            "select a column with ReadOptions().column()"
        )
    return names


@contextlib.contextmanager
def reading(request: Request) -> Iterator[None]:
    extension_class()
    try:
        yield
    except (pa.ArrowException, OSError, ValueError) as error:
        raise InputError(
            f"{request['name']} is a corrupt or unsupported {'Parquet' if request['is_parquet'] else 'Arrow'} file: {error}"
        ) from error


def parquet_batches(request: Request) -> Iterator[Any]:
    limit = request["block_bytes"]
    with parquet.ParquetFile(request["path"], buffer_size=1 << 20, pre_buffer=False) as file:
        columns = select_columns(request, file.schema_arrow.names)
        for number in range(file.num_row_groups)[request["begin"] : request["end"]]:
            group = file.metadata.row_group(number)
            rows = min(MAX_BLOCK_ROWS, group.num_rows * limit // max(group.total_byte_size, 1) + 1)
            # Pages that fell back to the plain encoding have about the size of their values.
            chunks = [
                chunk
                for chunk in map(group.column, range(group.num_columns))
                if chunk.has_dictionary_page and "BYTE_ARRAY" in chunk.physical_type
            ]
            if any(
                (chunk.data_page_offset - chunk.dictionary_page_offset) * 2 > chunk.total_compressed_size
                and chunk.total_uncompressed_size * rows > 8 * limit
                for chunk in chunks
            ):
                rows = min(rows, DICTIONARY_ROWS)
            yield from file.iter_batches(rows, row_groups=[number], columns=columns, use_threads=False)


def arrow_batches(path: str) -> Iterator[Any]:
    """The file is mapped, so skipping a batch that is not compressed reads only its description."""
    with pa.memory_map(path) as file:
        is_stream = file.read(6) != b"ARROW1"
        file.seek(0)
        reader = pa.ipc.open_stream(file) if is_stream else pa.ipc.open_file(file)
        yield from reader if is_stream else map(reader.get_batch, range(reader.num_record_batches))


def list_units(request: Request, _: Parts) -> PartsReply:
    """Replies with the decoded size of each unit, as far as it is known."""
    with reading(request):
        if not request["is_parquet"]:
            return {"sizes": [batch.get_total_buffer_size() for batch in arrow_batches(request["path"])]}, []
        metadata = parquet.read_metadata(request["path"])
        return {
            "sizes": [metadata.row_group(number).total_byte_size for number in range(metadata.num_row_groups)]
        }, []


def with_features(table: Any) -> Any:
    """Moves the features of the datasets library to the columns, with which they travel."""
    features: dict[str, Any] = {}
    with contextlib.suppress(KeyError, TypeError, ValueError):
        features = dict(json.loads((table.schema.metadata or {})[b"huggingface"])["info"]["features"])
    fields = [
        field.with_metadata({**(field.metadata or {}), FEATURE: json.dumps(features[field.name])})
        if field.name in features
        else field
        for field in table.schema
    ]
    return make_table(list(zip(fields, table.columns, strict=True)), len(table))


def with_vectors(table: Any) -> Any:
    lists = [
        field for field in table.schema if has_mark(field, VECTOR) and pa.types.is_fixed_size_list(field.type)
    ]
    fields = [
        field.with_type(pa.fixed_shape_tensor(field.type.value_type, [field.type.list_size]))
        for field in lists
    ]
    return with_columns(table, [(field, table[field.name].cast(field.type)) for field in fields])


def with_partition(table: Any, partitions: list[dict[str, Any]], is_plain: bool) -> Any:
    """There is one partition for all rows, or one for each."""
    names = [name for name in dict.fromkeys(itertools.chain(*partitions)) if name not in table.column_names]
    added = [column_of(name, [partition.get(name) for partition in partitions], is_plain) for name in names]
    return with_columns(
        table,
        [
            (field, column if len(column) == len(table) else pa.repeat(column[0], len(table)))
            for field, column in added
        ],
    )


def blocks(request: Request) -> Iterator[Any]:
    pending: list[Any] = []
    size = count = 0
    for batch in (
        parquet_batches(request)
        if request["is_parquet"]
        else itertools.islice(arrow_batches(request["path"]), request["begin"], request["end"])
    ):
        if OBJECT in str(batch.schema):
            raise InputError(
                f"{request['name']} has a column of pickled objects, which could run any code when it is read"
            )
        batch.validate(full=not request["is_parquet"])
        table = pa.table(batch).select(select_columns(request, batch.schema.names))
        table_bytes = decoded_size(table)
        pieces = max(-(-len(table) // MAX_BLOCK_ROWS), round(table_bytes / request["block_bytes"]), 1)
        rows = max(-(-len(table) // pieces), 1)
        for start in range(0, len(table), rows):
            pending.append(table.slice(start, rows))
            size, count = size + table_bytes // pieces, count + len(pending[-1])
            if 2 * size >= request["block_bytes"] or count >= MAX_BLOCK_ROWS:
                yield concatenate(pending, True)
                pending, size, count = [], 0, 0
    if pending:
        yield concatenate(pending, True)


cursors: dict[tuple[str, int], Iterator[Any]] = {}  # The open files, by their request and their next block.


def read_table(request: Request, _: Parts) -> PartsReply:
    """Replies with the block that has the given number, or with no part after the last one."""
    number = request.pop("block")
    key = json.dumps(request, default=lambda _: None)
    rest = cursors.pop((key, number), None) if number > 0 else None
    rest = rest or itertools.islice(blocks(request), number, None)
    with reading(request):
        table = next(rest, None)
    if len(cursors) >= MAX_OPEN_FILES:
        del cursors[next(iter(cursors))]
    if table is None:
        return send([], False)
    cursors[key, number + 1] = rest
    return send(
        [
            with_partition(
                with_features(table if request["is_plain"] else with_vectors(table)),
                [request["partition"]],
                request["is_plain"],
            )
        ],
        request["is_plain"],
    )


def read_files(request: Request, parts: Parts) -> PartsReply:
    """Each part is a file. As in the datasets library, the `column` of a media file has its bytes and its path."""
    content = pa.array([bytes(part) for part in parts], pa.binary())
    table = pa.table({"bytes": content})
    if name := request["column"]:
        media = pa.StructArray.from_arrays(
            [content, pa.array(list(map(printable, request["paths"])))], ["bytes", "path"]
        )
        table = make_table(
            [
                (
                    pa.field(name, media.type, metadata={FEATURE: json.dumps({"_type": name.capitalize()})}),
                    media,
                )
            ],
            len(media),
        )
    return send([with_partition(table, request["partitions"], request["is_plain"])], request["is_plain"])
