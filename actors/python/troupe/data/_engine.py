"""Describes pipelines to the engine, and shows their progress and statistics. native/bind_data.cpp is the other side."""

from __future__ import annotations

import dataclasses
import json
import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from _troupe_data import blocks, columns, operations, schemas
from _troupe_data.arrow_types import extension_class

from .. import _native
from .._runtime import connect
from ..exceptions import _pickle
from ._fingerprint import identify
from .context import DataContext

CONSTANTS: dict[str, int] = json.loads(_native.data_constants)
LOG_INTERVAL_SECONDS = 60  # Without a terminal.
# These options tune Ray's executor, and change no result. Only the steps with a user's function apply those that reserve workers.
HINTS = (
    "udf_modifying_row_count",
    "scheduling_strategy",
    "max_retries",
    "max_restarts",
    "max_task_retries",
    "max_concurrency",
    "max_calls",
    "compute",
    "concurrency",
    "num_cpus",
    "memory",
)

Range = tuple[Any, int, int]  # A block, the first row and the number of rows.
Selection = list[Range]


def answer(text: str, parts: list[Any], load: Callable[[], Any] | None) -> tuple[str, list[Any]]:
    """Runs an operation of the engine in this process."""
    fields, buffers = operations.answer(
        {**json.loads(text), "load": load, "pickle_error": _pickle}, iter(parts)
    )
    return json.dumps(fields), buffers


def refuse(callee: str, arguments: Mapping[str, Any]) -> None:
    arguments = {**arguments, **(arguments.get("ray_remote_args") or {}), "ray_remote_args": None}
    if given := [
        name
        for name, value in arguments.items()
        if value is not None and value is not False and name not in HINTS
    ]:
        raise TypeError(f"{callee}() of troupe.data does not support the argument {given[0]}")


def check_count(name: str, value: Any, minimum: int = 1) -> int:
    if isinstance(value, bool) or not hasattr(value, "__index__") or value < minimum:
        raise ValueError(f"{name} must be an integer >= {minimum}, got {value!r}")
    return int(value)


def check_seed(seed: int | None) -> dict[str, Any]:
    """Without a seed, each run of the dataset gets another."""
    return {"seed": None if seed is None else check_count("seed", seed, 0) % 2**64}


@dataclasses.dataclass(frozen=True)
class Step:
    kind: str
    name: str
    settings: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    placement: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    make_function: Callable[[], Any] | None = None  # Each worker calls it once.
    is_pool: bool = False


@dataclasses.dataclass(frozen=True)
class Plan:
    """The rows come from `paths`, from `inputs` or from `blocks`."""

    paths: tuple[str, ...] = ()
    inputs: tuple[Plan, ...] = ()
    blocks: tuple[Selection, ...] = ()
    settings: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    steps: tuple[Step, ...] = ()
    has_loose_rows: bool = False  # The user has not chosen the blocks.

    def then(self, step: Step) -> Plan:
        return dataclasses.replace(self, steps=(*self.steps, step))


class Description:
    """A plan as the engine reads it. For a run that can be resumed, each function has a fingerprint."""

    def __init__(self, plan: Plan, context: DataContext, is_resumable: bool = False) -> None:
        if not 0 <= context.max_dropped_fraction <= 1:
            raise ValueError(
                f"max_dropped_fraction must be from 0 to 1, got {context.max_dropped_fraction!r}"
            )
        errors = {
            "max_dropped_fraction": context.max_dropped_fraction or float(context.max_errored_blocks != 0),
            "max_bad_blocks": context.max_errored_blocks or -1,
            "bad_records_path": os.fspath(context.bad_records_path or ""),
        }
        # Only a user's function is worth the spreading of a small input.
        of_user = [
            step.settings for step in plan.steps if step.make_function and "is_internal" not in step.settings
        ]
        # Without a batch_size, a function expects a table from memory in one piece.
        takes_blocks = any(
            settings["role"] == "map_batches" and "batch_size" not in settings for settings in of_user
        )
        is_spread = of_user and not (takes_blocks and plan.blocks and not plan.has_loose_rows)
        self.paths, self.blocks = list(plan.paths), plan.blocks
        self.inputs = [Description(one, context, is_resumable) for one in plan.inputs]
        self.settings = json.dumps({"min_blocks": 0 if is_spread else 1, **plan.settings, **errors})
        self.steps = [self._describe(step, is_resumable) for step in plan.steps]
        self._is_shown = context.enable_progress_bars and sys.stderr is not None
        self._began = self._logged = time.monotonic()
        self._width = 0

    @staticmethod
    def _describe(step: Step, is_resumable: bool) -> tuple[str, Callable[[], Any] | None]:
        settings, make_function = dict(step.settings), step.make_function
        if is_resumable and make_function:
            settings["fingerprint"], make_function = identify(make_function, step.placement.get("variables"))
        return json.dumps(
            {
                "kind": CONSTANTS[step.kind],
                "name": step.name,
                "settings": settings,
                "placement": step.placement,
                "is_pool": step.is_pool,
            }
        ), make_function

    def show(self, line: str) -> None:
        now = time.monotonic()
        if not self._is_shown or now - self._began < 0.5:
            return
        if sys.stderr.isatty() or "ipykernel" in sys.modules:
            line = line[
                : os.get_terminal_size(sys.stderr.fileno()).columns - 1 if sys.stderr.isatty() else None
            ]
            print(f"\r{line:{self._width}}", end="", file=sys.stderr, flush=True)
            self._width = len(line)
        elif now - self._logged >= LOG_INTERVAL_SECONDS:
            self._logged = now
            print(line, file=sys.stderr, flush=True)

    def finish(self, history: str | None) -> str:
        """Ends the progress bar, reports the rows that were set aside, and returns the statistics."""
        if self._width:
            print(file=sys.stderr)
        if history is None:
            return ""
        report = json.loads(history)
        for name, *_, notes in report["steps"]:
            for note, count in notes.items() if name == "read" else ():
                print(f"data: read {count} rows {note}", file=sys.stderr)
        if "example" in report:
            print(
                f"data: set aside {report['bad_rows']} rows. The first is {report['example']}",
                file=sys.stderr,
            )
        total = sum(step[3] for step in report["steps"]) or 1
        lines = [
            f"{name}: {before} -> {after} rows, {seconds:.2f} s in tasks ({seconds / total:.0%})"
            for name, before, after, seconds, _ in report["steps"]
        ]
        slowest = max(report["steps"], key=lambda step: float(step[3]))[0]
        return "\n".join(
            [*lines, f"The run took {time.monotonic() - self._began:.2f} s. The slowest step is {slowest}."]
        )


def run(plan: Plan, context: DataContext, on_statistics: Callable[[str], object]) -> Iterator[Selection]:
    connect()
    description = Description(plan, context)
    engine = _native.DataRun(description)
    try:
        while (selection := engine.next()) is not None:
            if selection:
                yield selection
    finally:
        history = engine.history()
        del engine  # A traceback must not keep the actors of a failed run.
        on_statistics(description.finish(history))


def count_rows(selection: Iterable[Range]) -> int:
    return sum(count for _, _, count in selection)


def open_selection(selection: Selection) -> Any:
    """Returns a table that shares the memory of the object store."""
    opened = {
        id(block): blocks.open_table(_native.open_block(block))
        for block in {id(block): block for block, _, _ in selection}.values()
    }
    return schemas.concatenate(
        [opened[id(block)].slice(first, count) for block, first, count in selection], False
    )


def store(tables: Iterable[Any]) -> tuple[Selection, ...]:
    connect()
    extension_class()
    stored: list[Selection] = []
    first_row = 0
    for table in filter(len, tables):
        fields, (buffer,) = blocks.send([columns.without_metadata(table)], False)
        stored += [[one] for one in _native.store_table(json.dumps(fields), buffer, first_row)]
        first_row += len(table)
    return tuple(stored)


def cut(selections: Iterable[Selection], counts: Sequence[int]) -> list[list[Selection]]:
    """Returns consecutive rows for each count, and then the rest."""
    pieces: list[list[Selection]] = [[] for _ in range(len(counts) + 1)]
    left, index = [*counts, sys.maxsize], 0
    for selection in selections:
        begun = -1
        for block, first, count in selection:
            while count > 0:
                if some := min(count, left[index]):
                    if begun != index:
                        pieces[begun := index].append([])
                    pieces[index][-1].append((block, first, some))
                first, count, left[index] = first + some, count - some, left[index] - some
                index += left[index] == 0
    return pieces


@dataclasses.dataclass(frozen=True, repr=False)
class Schema:
    """The names and types of a dataset's columns."""

    base_schema: Any  # A pyarrow.Schema.

    @property
    def names(self) -> list[str]:
        """The name of each column."""
        return list(self.base_schema.names)

    @property
    def types(self) -> list[Any]:
        """The pyarrow type of each column."""
        return list(self.base_schema.types)

    def __repr__(self) -> str:
        rows = [("Column", "Type"), ("------", "----"), *zip(self.names, self.types, strict=True)]
        return "\n".join(
            f"{name:{max(len(one) for one, _ in rows)}}  {column_type}" for name, column_type in rows
        )
