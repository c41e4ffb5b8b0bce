"""Gives a dataset that Troupe has prepared to a PyTorch DataLoader. This file needs only NumPy.

dataset = TokenDataset("chat")
batches = RankBatches(len(dataset), batch_size=8, seed=1, epochs=3, start_step=checkpoint_step)
loader = torch.utils.data.DataLoader(dataset, batch_sampler=batches, num_workers=2)
"""

import json
import os
import struct
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy

IGNORE_INDEX = -100
_HEADER = struct.Struct("<16sIIQQQ16x")
_VERSIONS = {b"troupe rows 1\n\0\0": 1, b"troupe rows 2\n\0\0": 2}
_UINT64 = (1 << 64) - 1


def _find_file(name: str) -> Path:
    if Path(name).is_file():
        return Path(name).absolute()
    try:
        shown = subprocess.run(
            ["troupe", "data", "show", "--json", "--", name],
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
    except FileNotFoundError:
        raise FileNotFoundError(
            f"{name} is not a file, and the troupe command that resolves dataset names is not in PATH"
        ) from None
    if shown.returncode != 0:
        raise FileNotFoundError(shown.stderr.strip())
    return Path(json.loads(shown.stdout)["path"])


class TokenDataset:
    """A map-style dataset of token rows. `name` is the name of a dataset, such as "chat/validation", or an exported file.

    An item has `input_ids` and `labels`. A padded row also has `attention_mask` and the kept fields of its record. A
    packed row has `position_ids` instead, which restart at each document."""

    def __init__(self, name: "str | os.PathLike[str]") -> None:
        self.path = _find_file(os.fspath(name))
        self._open()

    def _open(self) -> None:
        self._bytes: Any = (
            numpy.memmap(self.path, mode="r")
            if self.path.stat().st_size >= _HEADER.size
            else bytes(_HEADER.size)
        )
        mark, self._width, self.length, self._rows, self._offsets_at, metadata_at = _HEADER.unpack_from(
            self._bytes
        )
        if mark not in _VERSIONS:
            raise ValueError(
                f"{self.path} is not a prepared dataset that this version of the reader supports"
            )
        self._version = _VERSIONS[mark]
        self._mask_size = (self.length + 7) // 8
        self._stride = self.length * self._width
        self.metadata: dict[str, Any] = {}
        if self._version == 1:
            is_complete = len(self._bytes) == _HEADER.size + self._rows * (self._stride + 4)
        else:
            self._stride = (self._stride + 2 * self._mask_size + 7) // 4 * 4
            is_complete = metadata_at < len(self._bytes) and self._bytes[-1] == ord("\n")
            self.metadata = json.loads(bytes(self._bytes[metadata_at:])) if is_complete else {}
        if not is_complete:
            raise ValueError(f"{self.path} is truncated")

    def __getstate__(self) -> Path:
        return self.path

    def __setstate__(self, path: Path) -> None:
        self.path = path
        self._open()

    def __len__(self) -> int:
        return int(self._rows)

    def _checked(self, index: int) -> int:
        if not -self._rows <= index < self._rows:
            raise IndexError(f"row {index} is out of range: the dataset has {self._rows} rows")
        return int(int(index) % self._rows)

    def row(self, index: int) -> dict[str, Any]:
        """Returns `input_ids`, `attention_mask`, `loss_mask` and `position_ids`. Padding counts as a document."""
        index = self._checked(index)
        start = _HEADER.size + index * self._stride
        masks_at = start + self.length * self._width
        used_at = (
            start + self._stride - 4
            if self._version == 2
            else _HEADER.size + self._rows * self._stride + 4 * index
        )
        (used,) = struct.unpack_from("<I", self._bytes, used_at)
        positions: Any = numpy.arange(self.length, dtype=numpy.int64)
        loss = positions < used
        is_first = positions == used
        if self._version == 2:
            masks = numpy.frombuffer(self._bytes, numpy.uint8, 2 * self._mask_size, masks_at).reshape(2, -1)
            loss, starts = numpy.unpackbits(masks, axis=1, count=self.length, bitorder="little").astype(bool)
            is_first |= starts
        return {
            "input_ids": numpy.frombuffer(self._bytes, f"<u{self._width}", self.length, start).astype(
                numpy.int64
            ),
            "attention_mask": (positions < used).astype(numpy.int64),
            "loss_mask": loss,
            "position_ids": positions - numpy.maximum.accumulate(positions * is_first),
        }

    def records(self, index: int) -> list[dict[str, Any]]:
        """Returns the kept fields of the documents that start in a row."""
        if self._offsets_at == 0:
            return []
        start, end = struct.unpack_from("<QQ", self._bytes, self._offsets_at + 8 * self._checked(index))
        return [json.loads(line) for line in bytes(self._bytes[start:end]).split(b"\n") if line]

    def __getitem__(self, index: int) -> dict[str, Any]:
        row = self.row(index)
        # The first token of a document must not be predicted from the previous document.
        labels = numpy.where(row["loss_mask"] & (row["position_ids"] > 0), row["input_ids"], IGNORE_INDEX)
        if self.metadata.get("packing", "none") != "none":
            return {"input_ids": row["input_ids"], "position_ids": row["position_ids"], "labels": labels}
        fields: dict[str, Any] = next(iter(self.records(index)), {})
        item = {"input_ids": row["input_ids"], "attention_mask": row["attention_mask"]}
        return {**item, **fields} if "label" in fields else {**item, "labels": labels, **fields}


def _mix(first: int, second: int) -> int:
    value = (first + 0x9E3779B97F4A7C15 * (second + 1)) & _UINT64
    value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9 & _UINT64
    value = (value ^ value >> 27) * 0x94D049BB133111EB & _UINT64
    return value ^ value >> 31


def shuffled_row(seed: int, position: int, rows: int) -> int:
    """Returns the row at a position of the concatenated epochs, in the order of troupe::order::sample_at."""
    epoch, row = divmod(position, rows)
    half = max(1, ((rows - 1).bit_length() + 1) // 2)
    mask = (1 << half) - 1
    key = _mix(seed, epoch)
    while True:
        left, right = row >> half, row & mask
        for turn in range(6):
            left, right = right, left ^ _mix(key + turn, right) & mask
        row = left << half | right
        if row < rows:
            return row


def _rank_and_world_size() -> tuple[int, int]:
    distributed = sys.modules.get("torch.distributed")
    if distributed and distributed.is_available() and distributed.is_initialized():
        return distributed.get_rank(), distributed.get_world_size()
    return int(os.environ.get("RANK", "0")), int(os.environ.get("WORLD_SIZE", "1"))


class RankBatches:
    """A batch sampler that yields this rank's part of each global batch, for all epochs.

    A step's rows depend only on the seed and on `batch_size * world_size`. To resume, set `start_step` to the number of
    completed steps. With `drop_last`, the incomplete batch after the last epoch is dropped, so that all ranks take the
    same number of steps. `rank` and `world_size` default to those of torch.distributed or torchrun."""

    def __init__(
        self,
        rows: int,
        batch_size: int,
        *,
        seed: int = 0,
        shuffle: bool = True,
        epochs: int = 1,
        start_step: int = 0,
        drop_last: bool = True,
        rank: "int | None" = None,
        world_size: "int | None" = None,
    ) -> None:
        default_rank, default_world_size = _rank_and_world_size()
        self.rank = default_rank if rank is None else rank
        self.world_size = default_world_size if world_size is None else world_size
        for name, value, least in (
            ("rows", rows, 1),
            ("batch_size", batch_size, 1),
            ("epochs", epochs, 1),
            ("start_step", start_step, 0),
        ):
            if value < least:
                raise ValueError(f"{name} must be >= {least}, got {value}")
        if not 0 <= self.rank < self.world_size:
            raise ValueError(
                f"rank must be from 0 to world_size - 1, got rank {self.rank} and world_size {self.world_size}"
            )
        self.rows = rows
        self.batch_size = batch_size
        self.seed = seed
        self.shuffle = shuffle
        global_size = batch_size * self.world_size
        self._end = rows * epochs - (rows * epochs % global_size if drop_last else 0)
        if self._end == 0:
            raise ValueError(
                f"{rows * epochs} rows do not fill one global batch of {global_size}; set drop_last=False"
            )
        self._starts = range(start_step * global_size + self.rank * batch_size, self._end, global_size)

    def __len__(self) -> int:
        return len(self._starts)

    def __iter__(self) -> Iterator[list[int]]:
        for start in self._starts:
            positions = range(start, min(start + self.batch_size, self._end))
            yield [
                shuffled_row(self.seed, at, self.rows) if self.shuffle else at % self.rows for at in positions
            ]
