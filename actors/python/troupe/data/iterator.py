"""Iterates over the rows of a dataset, or over one rank's share of them."""

from __future__ import annotations

import abc
import collections
import functools
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from _troupe_data import batches, blocks, columns, schemas
from _troupe_data.arrow_types import np

from .._actors import ActorClass
from ._engine import Schema, Selection, check_count, count_rows, cut, open_selection
from ._functions import check_batch_format

if TYPE_CHECKING:
    from .dataset import Dataset, MaterializedDataset

T = TypeVar("T")
ROWS_AT_ONCE = 1024
QUIET_WAIT_SECONDS, EPOCH_TIMEOUT_SECONDS = 30, 3600


class NumpyBatchCollateFn:
    """The base class of a collate_fn that takes a dict of NumPy arrays."""

    batch_format = "numpy"


class ArrowBatchCollateFn:
    """The base class of a collate_fn that takes a pyarrow Table."""

    batch_format = "pyarrow"


class PandasBatchCollateFn:
    """The base class of a collate_fn that takes a pandas DataFrame."""

    batch_format = "pandas"


class _Repeatable(Generic[T]):
    """Each loop over it is another epoch."""

    def __init__(self, start: Callable[[], Iterator[T]]) -> None:
        self._start = start

    def __iter__(self) -> Iterator[T]:
        return self._start()


def _shuffled(tables: Iterator[Any], buffer_size: int, seed: int | None) -> Iterator[Any]:
    """Each row is drawn from at least `buffer_size` rows, until the input ends."""
    generator, held, count = np.random.default_rng(seed), [], 0
    for table in tables:
        held.append(table)
        count += len(table)
        if count >= 2 * buffer_size:
            mixed = blocks.take(schemas.concatenate(held, False), generator.permutation(count))
            yield mixed.slice(buffer_size)
            held, count = [mixed.slice(0, buffer_size)], buffer_size
    if count:
        yield blocks.take(schemas.concatenate(held, False), generator.permutation(count))


def _in_groups(tables: Iterator[Any], size: int, drop_last: bool) -> Iterator[Any]:
    """Yields tables whose rows are a multiple of `size`, except for the last."""
    rest: list[Any] = []
    count = 0
    for table in tables:
        if count:
            rest.append(table[: size - count])
            table, count = table[size - count :], count + len(rest[-1])
            if count < size:
                continue
            yield schemas.concatenate(rest, False)
        count = len(table) % size
        rest = [table.slice(len(table) - count)]
        if len(table) > count:
            yield table.slice(0, len(table) - count)
    if count and not drop_last:
        yield schemas.concatenate(rest, False)


def _to_tensors(torch: Any, dtypes: Any, batch: dict[str, Any]) -> dict[str, Any]:
    tensors = {}
    for name, array in batch.items():
        try:
            tensor = torch.from_numpy(
                np.stack(array) if array.dtype == object else array if array.flags.writeable else array.copy()
            )
        except (TypeError, ValueError) as error:
            raise TypeError(
                f'the column "{name}" cannot become a tensor ({error}); drop it, or pass a collate_fn'
            ) from error
        dtype = dtypes.get(name) if isinstance(dtypes, Mapping) else dtypes
        tensors[name] = tensor if dtype is None else tensor.to(dtype)
    return tensors


def _moved(torch: Any, device: Any, pin_memory: bool, value: Any) -> Any:
    if isinstance(value, torch.Tensor):
        return (value.pin_memory() if pin_memory else value).to(device, non_blocking=pin_memory)
    if isinstance(value, Mapping):
        return {name: _moved(torch, device, pin_memory, item) for name, item in value.items()}
    return (
        type(value)(_moved(torch, device, pin_memory, item) for item in value)
        if type(value) in (list, tuple)
        else value
    )


class DataIterator(abc.ABC):
    """Iterates over the rows of a dataset, or over one rank's share of them.

    It can be passed to other processes, and each loop over it runs the dataset again."""

    @abc.abstractmethod
    def _selections(self) -> Iterator[Selection]: ...

    @abc.abstractmethod
    def _source(self) -> Dataset: ...

    def stats(self) -> str:
        """Returns the stats() of the dataset."""
        return self._source().stats()

    def schema(self) -> Schema | None:
        """Returns the schema() of the dataset."""
        return self._source().schema()

    def materialize(self) -> MaterializedDataset:
        """Runs one epoch, and keeps its rows in the object stores."""
        return self._source()._of_blocks(self._selections())

    def _batches(
        self,
        batch_size: int | None,
        batch_format: str,
        drop_last: bool,
        buffer_size: int | None,
        seed: int | None,
    ) -> Iterator[Any]:
        tables: Iterator[Any] = map(open_selection, self._selections())
        tables = _shuffled(tables, max(buffer_size, batch_size or 1), seed) if buffer_size else tables
        for table in _in_groups(tables, batch_size, drop_last) if batch_size else tables:
            size = batch_size or len(table)
            # Converting a whole block once is faster, unless a null would change the dtype of the other batches.
            arrays = (
                batches.to_batch(table, "numpy")
                if batch_format == "numpy" and not any(column.null_count for column in table.columns)
                else None
            )
            for start in range(0, len(table), size):
                yield (
                    {name: array[start : start + size] for name, array in arrays.items()}
                    if arrays
                    else batches.to_batch(table[start : start + size], batch_format)
                )

    def iter_batches(
        self,
        *,
        prefetch_batches: int = 1,
        batch_size: int | None = 256,
        batch_format: str | None = "default",
        drop_last: bool = False,
        local_shuffle_buffer_size: int | None = None,
        local_shuffle_seed: int | None = None,
    ) -> Iterable[Any]:
        """Yields the rows in batches.

        A batch is a dict of NumPy arrays, a pandas DataFrame or a pyarrow Table. Tasks always work ahead, whatever `prefetch_batches` is."""
        size = None if batch_size is None else check_count("batch_size", batch_size)
        return _Repeatable(
            functools.partial(
                self._batches,
                size,
                check_batch_format(batch_format),
                drop_last,
                local_shuffle_buffer_size,
                local_shuffle_seed,
            )
        )

    def iter_rows(self) -> Iterable[dict[str, Any]]:
        """Yields each row as a dict."""
        return _Repeatable(
            lambda: (
                row
                for table in map(open_selection, self._selections())
                for start in range(0, len(table), ROWS_AT_ONCE)
                for row in columns.records_of(table[start : start + ROWS_AT_ONCE], False)
            )
        )

    def iter_torch_batches(
        self,
        *,
        dtypes: Any = None,
        device: Any = "auto",
        collate_fn: Callable[[Any], Any] | None = None,
        pin_memory: bool = False,
        **options: Any,
    ) -> Iterable[Any]:
        """Yields dicts of tensors, or what `collate_fn` makes of each batch, on the device. The other options are those of iter_batches()."""
        import torch

        if collate_fn is not None and dtypes is not None:
            raise ValueError("collate_fn cannot be combined with dtypes; convert the tensors in it")
        if device == "auto":
            training = sys.modules.get("troupe.train._session")
            device = (
                f"cuda:{training.running[0].gpus[0]}"
                if training and training.running and training.running[0].gpus
                else None
            )
        convert = collate_fn or functools.partial(_to_tensors, torch, dtypes)
        source = self.iter_batches(batch_format=getattr(collate_fn, "batch_format", "numpy"), **options)
        if device is None and not pin_memory:
            return _Repeatable(lambda: map(convert, source))
        return _Repeatable(lambda: (_moved(torch, device, pin_memory, convert(batch)) for batch in source))


class _Epoch:
    """Deals the rows of one run in rounds, so that what a rank gets does not depend on the speed of the others."""

    def __init__(
        self, selections: Iterator[Selection], count: int, is_equal: bool, on_left_out: Callable[[int], None]
    ) -> None:
        self._selections, self._is_equal, self._on_left_out = selections, is_equal, on_left_out
        self._rest: list[Selection] = []
        self._error: Exception | None = None
        self.queues: dict[int, collections.deque[Selection]] = {
            rank: collections.deque() for rank in range(count)
        }
        self._count = count

    def _deal(self) -> bool:
        pulled = [selection for _, selection in zip(range(self._count), self._selections, strict=False)]
        rows = sum(map(count_rows, self._rest + pulled))
        if not pulled and self._is_equal:
            if rows:
                self._on_left_out(rows)
            self._rest = []
            return False
        counts = [rows // self._count if pulled else int(rank < rows) for rank in range(self._count)]
        *shares, self._rest = cut(self._rest + pulled, counts)
        for rank, queue in self.queues.items():
            queue.extend(shares[rank])
        return bool(pulled or rows)

    def next(self, rank: int) -> Selection | None:
        try:
            while not self.queues[rank] and not self._error and self._deal():
                pass
        except Exception as error:
            self._error = error
        if self._error:  # The other ranks must not take it for the end of the data.
            raise self._error
        return self.queues[rank].popleft() if self.queues[rank] else None


class _Dealer:
    """The actor that runs a dataset for the iterators of streaming_split()."""

    def __init__(self, dataset: Dataset, count: int, is_equal: bool) -> None:
        self._dataset, self._count, self._is_equal = dataset, count, is_equal
        self._reported_counts: set[int] = set()
        self._epoch = self._new_epoch()
        self._loops = [0] * count  # How many each rank has begun.
        self._number = 1

    def _new_epoch(self) -> _Epoch:
        return _Epoch(self._dataset._selections(), self._count, self._is_equal, self._report_left_out)

    def _report_left_out(self, rows: int) -> None:
        """Most datasets leave the same number in every epoch."""
        if rows not in self._reported_counts:
            self._reported_counts.add(rows)
            last = "row" if rows == 1 else f"{rows} rows"
            print(
                f"data: streaming_split(equal=True) leaves out the last {last} of an epoch, so that all splits or training ranks get equally many",
                file=sys.stderr,
            )

    def join(self, rank: int) -> int:
        """Ends the rank's part in an earlier epoch, and returns the number of its next one."""
        if 0 < self._loops[rank] == self._number:
            del self._epoch.queues[rank]
        self._loops[rank] = min(self._loops[rank], self._number) + 1
        if min(self._loops) > self._number:
            self._epoch, self._number = self._new_epoch(), self._number + 1
        return self._loops[rank]

    def absent_from(self, number: int) -> list[int]:
        """The first epoch begins at once, and each later one when all ranks have joined it."""
        return [rank for rank, loops in enumerate(self._loops) if loops < number and number > self._number]

    def next(self, rank: int, number: int) -> Selection | None:
        if number != self._loops[rank]:
            raise RuntimeError(f"another loop over split {rank} has begun, and only one can run at a time")
        return self._epoch.next(rank)

    def stats(self) -> str:
        return self._dataset.stats()


class _SplitIterator(DataIterator):
    def __init__(self, dataset: Dataset, dealer: Any, rank: int, count: int) -> None:
        self._dataset, self._dealer, self._rank, self._count = dataset, dealer, rank, count

    def _source(self) -> Dataset:
        return self._dataset

    def _selections(self) -> Iterator[Selection]:
        if (loading := sys.modules.get("torch.utils.data")) and getattr(
            loading.get_worker_info(), "num_workers", 1
        ) > 1:
            raise RuntimeError(
                "the workers of a DataLoader cannot share a split; use num_workers=0, and do the work in map() or map_batches()"
            )
        epoch, began, has_announced = self._dealer.join.remote(self._rank).get(), time.monotonic(), False
        while absent := self._dealer.absent_from.remote(epoch).get():
            waited, reason = (
                time.monotonic() - began,
                f"loop {epoch} over split {self._rank} waits for the splits {absent}, which must be looped over equally often",
            )
            if waited > EPOCH_TIMEOUT_SECONDS:
                raise TimeoutError(reason)
            if waited > QUIET_WAIT_SECONDS and not has_announced:
                has_announced = True
                print(f"data: {reason}", file=sys.stderr, flush=True)
            time.sleep(min(0.001 + waited / 10, 0.2))
        coming = self._dealer.next.remote(self._rank, epoch)
        while (selection := coming.get()) is not None:
            coming = self._dealer.next.remote(self._rank, epoch)
            yield selection

    def stats(self) -> str:
        return str(self._dealer.stats.remote().get())

    def world_size(self) -> int:
        return self._count


def split_streams(dataset: Dataset, count: int, is_equal: bool) -> list[DataIterator]:
    dealer = ActorClass(_Dealer, {"num_cpus": 0}, "troupe.data.Dealer").remote(dataset, count, is_equal)
    return [_SplitIterator(dataset, dealer, rank, count) for rank in range(count)]
