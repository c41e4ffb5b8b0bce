"""The functions that create datasets.

Those that read files take a path, a directory, a glob pattern, an s3:// or hf://datasets/OWNER/NAME URL, or a list of these. All nodes
must see the files. Their options are `include_paths`, `partitioning`, `file_extensions`, `ignore_missing_paths`, `shuffle` and
`override_num_blocks`."""

from __future__ import annotations

import builtins
import codecs
import copy
import dataclasses
import functools
import io
import os
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from _troupe_data import batches, columns, schemas, table_reader
from _troupe_data.arrow_types import np, pa
from _troupe_data.messages import InputError, require
from _troupe_data.table_writer import csv

from .._objects import get
from ._engine import CONSTANTS, Plan, check_count, check_seed, refuse, store
from ._functions import function_step, table_step
from ._outputs import place_of
from .dataset import Dataset, MaterializedDataset
from .datasource import FileShuffleConfig, Partitioning

Paths = str | os.PathLike[str] | Sequence[str | os.PathLike[str]]
HIVE = Partitioning("hive")
IMAGE_EXTENSIONS = ("png", "jpg", "jpeg", "tif", "tiff", "bmp", "gif", "webp")
AUDIO_EXTENSIONS = ("wav", "flac", "mp3", "ogg", "opus", "aiff", "au", "caf")
RANGE_BLOCK_BYTES = 512 << 10
ITEMS_AT_ONCE = 1 << 16
PARTITION_PATH = "path of the partition"


def _encoding(name: str) -> str:
    """Returns iconv's name for one of Python's encodings. UTF-8 is the default of the engine."""
    name = codecs.lookup(name).name.replace("euc_", "euc-").replace("mac-roman", "macintosh")
    return "" if name.startswith("utf-8") else re.sub("-([lb]e)$", r"\1", name)


def _places(callee: str, paths: Sequence[str], ignores_missing: bool) -> tuple[str, ...]:
    places = list(map(place_of, paths))
    for missing in [
        place
        for place in places
        if "://" not in place and not set("*?[") & set(place) and not os.path.exists(place)
    ]:
        if not ignores_missing:
            raise FileNotFoundError(f"{missing} does not exist")
        print(f"data: skipping {missing}, which does not exist", file=sys.stderr)
        places.remove(missing)
    if not places:
        raise FileNotFoundError(f"{callee}() needs at least one path that exists")
    return tuple(places)


def _with_relative_paths(directory: str, table: Any) -> Any:
    paths = table["path"].combine_chunks().dictionary_encode()
    return schemas.with_columns(
        table,
        [
            (
                table.field("path"),
                pa.array([os.path.relpath(path, directory) for path in paths.dictionary.to_pylist()]).take(
                    paths.indices
                ),
            )
        ],
    )


def _read(
    callee: str,
    paths: Paths,
    file_format: str,
    options: dict[str, Any],
    extensions: Sequence[str] = (),
    partitioning: Partitioning | None = None,
    **settings: Any,
) -> Dataset:
    partitioning = options.pop("partitioning", partitioning)
    has_paths, is_by_directory = (
        options.pop("include_paths", False),
        partitioning is not None and partitioning.style == "dir",
    )
    extensions = options.pop("file_extensions", extensions) or ()
    settings |= {
        "format": CONSTANTS[file_format],
        "path_field": "path" if has_paths else PARTITION_PATH if is_by_directory else "",
        "has_partitions": partitioning is not None and not is_by_directory,
        "extensions": [
            f".{extension.lower().lstrip('.')}"
            for extension in ([extensions] if isinstance(extensions, str) else extensions)
        ],
    }
    if (blocks := options.pop("override_num_blocks", None) or options.pop("parallelism", -1)) != -1:
        settings["min_blocks"] = check_count("override_num_blocks", blocks)
    if isinstance(shuffle := options.pop("shuffle", None), FileShuffleConfig) or shuffle == "files":
        settings |= check_seed(getattr(shuffle, "seed", None)) | {
            "is_reseeded": getattr(shuffle, "reseed_after_execution", True)
        }
    elif shuffle is not None:
        raise ValueError(f'shuffle must be "files", a FileShuffleConfig or None, got {shuffle!r}')
    refuse(
        callee,
        {
            name: value
            for name, value in options.items()
            if name not in ("ignore_missing_paths", "parallelism")
        },
    )
    given = [os.fspath(path) for path in ([paths] if isinstance(paths, str | os.PathLike) else paths)]
    dataset = Dataset(
        Plan(_places(callee, given, options.get("ignore_missing_paths", False)), settings=settings)
    )
    if partitioning is not None and (is_by_directory or partitioning.field_types):
        dataset = dataset._then(
            table_step("partitions", partitioning._apply, settings["path_field"], has_paths)
        )
    is_relative = not any(path.startswith(("/", "~")) or "://" in path for path in given)
    return (
        dataset._then(table_step("paths", _with_relative_paths, os.getcwd()))
        if has_paths and is_relative
        else dataset
    )


def read_parquet(paths: Paths, *, columns: Sequence[str] | None = None, **options: Any) -> Dataset:
    """Reads Parquet files, or only their `columns`. docs/reference/python-data.md lists the options of all functions that read."""
    added = ["path"] if options.get("include_paths") else []
    dataset = _read("read_parquet", paths, "parquet", options, ["parquet"], HIVE)
    return dataset if columns is None else dataset.select_columns([*columns, *added])


def read_json(paths: Paths, *, lines: bool = False, encoding: str = "utf-8", **options: Any) -> Dataset:
    """Reads JSON Lines or an array of objects, which may be compressed."""
    return _read(
        "read_json", paths, "json", options, ["json", "jsonl", "ndjson"], HIVE, encoding=_encoding(encoding)
    )


def read_text(
    paths: Paths, *, encoding: str = "utf-8", drop_empty_lines: bool = True, **options: Any
) -> Dataset:
    """Reads text files. Each line that is not empty is a row with the column `text`."""
    refuse("read_text", {"drop_empty_lines=False": not drop_empty_lines})
    return _read("read_text", paths, "text", options, encoding=_encoding(encoding))


def _convert_cells(options: Any, inferred: Mapping[str, Any], kept: Sequence[str], table: Any) -> Any:
    """The engine has split the rows into strings, and pyarrow's reader gives them their types. The columns `kept` are from the path."""
    added = [(field, table[field.name]) for field in table.schema if field.name in kept]
    text, table = pa.BufferOutputStream(), table.drop_columns([field.name for field, _ in added])
    csv.write_csv(table, text)
    content, options, given = (
        text.getvalue(),
        copy.copy(options or csv.ConvertOptions()),
        dict(options.column_types if options else {}),
    )
    problem = None
    integers = [name for name, kind in inferred.items() if kind == pa.int64() and name not in given]
    for types in (
        inferred,
        {name: kind for name, kind in inferred.items() if name not in integers},
    ):  # Some of them may continue with fractions.
        options.column_types = {**types, **given}
        try:
            typed = csv.read_csv(
                pa.BufferReader(content),
                csv.ReadOptions(block_size=len(content) + 1),
                csv.ParseOptions(newlines_in_values=True, ignore_empty_lines=False),
                options,
            )
            if all(
                field.type in (pa.int64(), pa.float64(), pa.null())
                for field in typed.schema
                if field.name in integers
            ):
                return schemas.with_columns(typed, added)
        except pa.ArrowInvalid as error:
            problem = error
    raise InputError(
        f"{problem}; the types follow the first rows of the columns {table.column_names}, so set them with convert_options=pyarrow.csv.ConvertOptions(column_types=...)"
    )


def read_csv(
    paths: Paths,
    *,
    encoding: str = "utf-8",
    read_options: Any = None,
    parse_options: Any = None,
    convert_options: Any = None,
    **options: Any,
) -> Dataset:
    """Reads CSV files.

    The files have commas, or tabs if they are named .tsv, unless `parse_options` names another delimiter. The
    first rows give the types."""
    settings: dict[str, Any] = {"separator": ord(parse_options.delimiter)} if parse_options else {}
    settings["encoding"] = _encoding(encoding) or _encoding(
        read_options.encoding if read_options else encoding
    )
    for given, default, applied in (
        (read_options, csv.ReadOptions(), ("column_names", "encoding")),
        (parse_options, csv.ParseOptions(), ("delimiter", "newlines_in_values")),
    ):
        ignored = (*applied, "block_size", "use_threads")
        refuse(
            "read_csv",
            {
                name: getattr(given, name) != getattr(default, name)
                for name in dir(given or ())
                if name not in ignored
                and not name.startswith("_")
                and not callable(getattr(default, name, len))
            },
        )
    if read_options:
        settings["column_names"] = read_options.column_names
    cells = _read("read_csv", paths, "csv", options, (), HIVE, **settings)
    in_order = dataclasses.replace(
        cells._plan, settings={key: value for key, value in cells._plan.settings.items() if key != "seed"}
    )
    own_cells = Dataset(
        Plan(in_order.paths, settings={**in_order.settings, "has_partitions": False, "path_field": ""})
    )
    if (sample := next(iter(own_cells.iter_batches(batch_size=None, batch_format="pyarrow")), None)) is None:
        return cells
    kept = [name for name in Dataset(in_order).columns() or () if name not in sample.column_names]
    try:
        inferred = {
            field.name: field.type
            for field in _convert_cells(convert_options, {}, (), sample).schema
            if not pa.types.is_null(field.type)
        }
    except InputError as error:
        raise ValueError(str(error)) from None
    return cells._then(table_step("convert cells", _convert_cells, convert_options, inferred, kept))


def read_binary_files(paths: Paths, **options: Any) -> Dataset:
    """Reads whole files. Each file is a row with the column `bytes`."""
    return _read("read_binary_files", paths, "files", options)


def decode_image(size: tuple[int, int] | None, mode: str | None, row: dict[str, Any]) -> dict[str, Any]:
    images = require("PIL.Image", "read_images()")
    # Pillow would otherwise pass some files to other programs.
    image = images.open(io.BytesIO(row.pop("bytes")), formats=["JPEG", "PNG", "TIFF", "BMP", "GIF", "WEBP"])
    image = image.resize(size[::-1], resample=images.BILINEAR) if size and image.size != size[::-1] else image
    mode = mode or (
        "L" if image.mode == "1" else image.mode
    )  # Booleans could not share a column with other images.
    return {"image": np.asarray(image.convert(mode) if image.mode != mode else image), **row}


def decode_audio(row: dict[str, Any]) -> dict[str, Any]:
    amplitude, sample_rate = require("soundfile", "read_audio()").read(
        io.BytesIO(row.pop("bytes")), always_2d=True, dtype="float32"
    )
    return {"amplitude": amplitude.T, "sample_rate": sample_rate, **row}


def read_images(
    paths: Paths, *, size: tuple[int, int] | None = None, mode: str | None = None, **options: Any
) -> Dataset:
    """Reads and decodes images.

    Each file is a row whose `image` is an array. `size` is (height, width), and `mode` is one of Pillow's, such as "RGB"."""
    require("PIL.Image", "read_images()")
    if size is not None and (len(size) != 2 or min(size) < 1):
        raise ValueError(f"size must be a height and a width >= 1, got {size!r}")
    decode = functools.update_wrapper(
        functools.partial(decode_image, size and tuple(size), mode), decode_image
    )
    return _read("read_images", paths, "files", options, IMAGE_EXTENSIONS)._then(
        function_step("map", decode, {})
    )


def read_audio(paths: Paths, **options: Any) -> Dataset:
    """Reads and decodes audio files. Each file is a row with `amplitude`, which is an array of (channels, samples), and `sample_rate`."""
    require("soundfile", "read_audio()")
    return _read("read_audio", paths, "files", options, AUDIO_EXTENSIONS)._then(
        function_step("map", decode_audio, {})
    )


def read_hub(
    path: str, name: str | None = None, *, split: str = "train", revision: str | None = None, **options: Any
) -> Dataset:
    """Reads a split of the dataset OWNER/NAME on the Hugging Face Hub. `name` is one of its configurations, as for load_dataset()."""
    return _read(
        "read_hub",
        f"hf://datasets/{path}{f'@{revision}' if revision else ''}",
        "any",
        options,
        (),
        HIVE,
        split=split,
        config=name or "",
    )


def _of_tables(
    tables: Iterable[Any], override_num_blocks: int | None = None, has_loose_rows: bool = False
) -> MaterializedDataset:
    dataset = MaterializedDataset(Plan(blocks=store(tables), has_loose_rows=has_loose_rows))
    return (
        dataset
        if override_num_blocks in (None, -1)
        else dataset.repartition(override_num_blocks).materialize()
    )


def _listed(values: Any) -> list[Any]:
    return list(values) if isinstance(values, list | tuple) else [values]


def from_items(
    items: Iterable[Any], *, parallelism: int = -1, override_num_blocks: int | None = None
) -> MaterializedDataset:
    """Creates a row from each item. An item that is not a dict becomes the column `item`."""
    return _of_tables(
        [
            columns.table_of(
                [dict(item) if isinstance(item, Mapping) else {"item": item} for item in items], False
            )
        ],
        override_num_blocks or parallelism,
        True,
    )


def from_arrow(tables: Any, *, override_num_blocks: int | None = None) -> MaterializedDataset:
    """Copies a pyarrow Table, or a list of them, to the object store."""
    return _of_tables(map(pa.table, _listed(tables)), override_num_blocks)


def from_pandas(dfs: Any, override_num_blocks: int | None = None) -> MaterializedDataset:
    """Copies a pandas DataFrame, or a list of them, to the object store."""
    return _of_tables(
        (batches.table_of_batch(frame, "from_pandas()") for frame in _listed(dfs)), override_num_blocks
    )


def from_numpy(ndarrays: Any) -> MaterializedDataset:
    """Copies an array, or a list of them, to the object store. The first axis has the rows of the column `data`."""
    return _of_tables(batches.table_of_batch({"data": array}, "from_numpy()") for array in _listed(ndarrays))


def from_arrow_refs(tables: Any) -> MaterializedDataset:
    """Like from_arrow(), for references to tables."""
    return from_arrow(get(_listed(tables)))


def from_pandas_refs(dfs: Any) -> MaterializedDataset:
    """Like from_pandas(), for references to data frames."""
    return from_pandas(get(_listed(dfs)))


def from_numpy_refs(ndarrays: Any) -> MaterializedDataset:
    """Like from_numpy(), for references to arrays."""
    return from_numpy(get(_listed(ndarrays)))


def from_torch(dataset: Any, local_read: bool = False) -> MaterializedDataset:
    """Reads all items in this process. Each is the column `item` of a row."""
    items = (
        iter(dataset)
        if hasattr(dataset, "__iter__")
        else (dataset[index] for index in builtins.range(len(dataset)))
    )
    return from_items({"item": item} for item in items)


def from_huggingface(
    dataset: Any,
    parallelism: int = -1,
    concurrency: int | None = None,
    override_num_blocks: int | None = None,
) -> MaterializedDataset:
    """Copies one split of the datasets library to the object stores. read_hub() lets the tasks read its files instead."""
    if isinstance(dataset, Mapping):
        raise ValueError(
            f"from_huggingface() takes one split, such as dataset[{next(iter(dataset), 'train')!r}], got all of {list(dataset)}"
        )
    return _of_tables(
        map(table_reader.with_features, dataset.with_format("arrow").iter(ITEMS_AT_ONCE)),
        override_num_blocks or parallelism,
        True,
    )


def _numbers(shape: tuple[int, ...] | None, bounds: Any) -> Any:
    for start, end in zip(bounds["start"].to_pylist(), bounds["end"].to_pylist(), strict=True):
        numbers = np.arange(start, end)
        yield (
            {"id": numbers}
            if shape is None
            else {"data": np.broadcast_to(numbers.reshape(-1, *[1] * len(shape)), (len(numbers), *shape))}
        )


def _range(n: int, shape: tuple[int, ...] | None, blocks: int | None) -> Dataset:
    is_given = blocks not in (None, -1)
    needed = -(-check_count("n", n, 0) * 8 * int(np.prod(shape or 1)) // RANGE_BLOCK_BYTES)
    count = min(check_count("override_num_blocks", blocks) if is_given else max(min(needed, 1 << 14), 16), n)
    bounds = pa.table(
        {
            "start": [n * index // count for index in builtins.range(count)],
            "end": [n * (index + 1) // count for index in builtins.range(count)],
        }
    )
    # Each pair of bounds is a task.
    return _of_tables([bounds])._then(
        dataclasses.replace(table_step("range", _numbers, shape), placement={"shard_rows": 1})
    )


def range(
    n: int, *, parallelism: int = -1, concurrency: int | None = None, override_num_blocks: int | None = None
) -> Dataset:
    """Returns a dataset whose column `id` has the numbers below n."""
    return _range(n, None, override_num_blocks or parallelism)


def range_tensor(
    n: int,
    *,
    shape: tuple[int, ...] = (1,),
    parallelism: int = -1,
    concurrency: int | None = None,
    override_num_blocks: int | None = None,
) -> Dataset:
    """Returns a dataset whose column `data` has an array for each number below n, filled with that number."""
    return _range(n, tuple(shape), override_num_blocks or parallelism)
