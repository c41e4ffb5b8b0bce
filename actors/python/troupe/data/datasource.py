"""Describes the order of files, and the fields that their directories stand for."""

from __future__ import annotations

import dataclasses
import enum
import os
from collections.abc import Mapping, Sequence
from typing import Any

from _troupe_data import columns, schemas
from _troupe_data.arrow_types import pa
from _troupe_data.messages import InputError

__path__: list[str] = []  # troupe.ray adds Ray's submodules.


@dataclasses.dataclass
class FileShuffleConfig:
    """Each run of the dataset reads the files in another order, unless there is a seed and `reseed_after_execution` is false."""

    seed: int | None = None
    reseed_after_execution: bool = True


class PartitionStyle(str, enum.Enum):
    """How the names of directories encode fields."""

    HIVE = "hive"  # year=2026/month=7
    DIRECTORY = "dir"  # 2026/7


@dataclasses.dataclass
class Partitioning:
    """Turns the names of a file's directories into columns. The fields are strings, unless `field_types` gives int, float or bool."""

    style: PartitionStyle | str
    base_dir: str | None = None
    field_names: Sequence[str] | None = None
    field_types: Mapping[str, type] | None = None

    def _values_of(self, path: str) -> list[str]:
        base = os.fspath(self.base_dir or "")
        parts = os.path.relpath(
            os.path.dirname(path), base if "://" in base else os.path.abspath(base)
        ).split("/")
        if len(parts) != len(self.field_names or ()) or parts[0] in (".", ".."):
            raise InputError(
                f"each file must be {len(self.field_names or ())} directories below {base}, one for each of the field_names, got {path}"
            )
        return parts

    def _apply(self, path_field: str, keeps_path: bool, table: Any) -> Any:
        if self.style == PartitionStyle.DIRECTORY:
            values = zip(*map(self._values_of, table[path_field].to_pylist()), strict=True)
            table = schemas.with_columns(
                table,
                [
                    columns.column_of(name, some, False)
                    for name, some in zip(self.field_names or (), values, strict=True)
                ],
            )
            table = table if keeps_path else table.drop_columns(path_field)
        types = {
            name: {int: pa.int64(), float: pa.float64(), bool: pa.bool_(), str: pa.string()}[kind]
            for name, kind in (self.field_types or {}).items()
        }
        return schemas.with_columns(
            table, [(pa.field(name, kind), table[name].cast(kind)) for name, kind in types.items()]
        )
