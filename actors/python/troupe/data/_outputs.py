"""Writes datasets to directories."""

from __future__ import annotations

import enum
import json
import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .. import _native
from .._runtime import connect
from ._engine import CONSTANTS, Description, Plan, check_count, refuse
from .context import DataContext


class SaveMode(str, enum.Enum):
    """What a write does if its directory is not empty."""

    APPEND = "append"
    OVERWRITE = "overwrite"
    IGNORE = "ignore"
    ERROR = "error"


def place_of(path: str | os.PathLike[str]) -> str:
    """A task may have another working directory."""
    text = os.fspath(path).removeprefix("local://").removeprefix("file://")
    return text if "://" in text else os.path.abspath(os.path.expanduser(text))


def write(
    plan: Plan,
    context: DataContext,
    path: str | os.PathLike[str],
    file_format: str,
    options: dict[str, Any],
    writer_options: Mapping[str, Any],
) -> str:
    """Returns the statistics."""
    connect()
    directory, mode = place_of(path), SaveMode(options.pop("mode", "append"))
    sizes = {
        name: check_count(name, rows)
        for name in ("max_rows_per_file", "min_rows_per_file", "num_rows_per_file")
        if (rows := options.pop(name, None)) is not None
    }
    resumes = bool(options.pop("resume", True))
    partition_cols = options.pop("partition_cols", None) or [] if file_format == "parquet" else []
    refuse(
        f"write_{file_format.removesuffix('l')}",
        {name: value for name, value in options.items() if name != "try_create_dir"},
    )
    if entries := _native.output_entries(directory):
        if "_INCOMPLETE" in entries and mode in (SaveMode.IGNORE, SaveMode.ERROR):
            raise ValueError(
                f'{directory} has a part of the files of a write that has not finished; repeat it with mode="overwrite" or mode="append"'
            )
        if mode is SaveMode.IGNORE:
            print(f"data: {directory} is not empty, so nothing is written", file=sys.stderr)
            return ""
        if mode is SaveMode.ERROR:
            raise ValueError(f'{directory} must be empty with mode="error", but has {entries[0]}')
        if mode is SaveMode.APPEND:
            print(
                f'data: adding to the files in {directory}; to replace them, pass mode="overwrite"',
                file=sys.stderr,
            )
    output = {
        "format": file_format,
        "extension": file_format.removesuffix("l"),
        "mode": CONSTANTS.get(mode.value, CONSTANTS["error"]),
        "options": writer_options,
        "resumes": resumes,
        "placement": {"shard_rows": next(iter(sizes.values()))} if sizes else {},
        "partition_cols": [partition_cols] if isinstance(partition_cols, str) else partition_cols,
    }
    if context.bad_records_path:
        Path(context.bad_records_path).write_bytes(b"")
    description, history = Description(plan, context, True), None
    try:
        history = _native.write_dataset(description, directory, json.dumps(output))
    finally:
        statistics = description.finish(history)
    return statistics
