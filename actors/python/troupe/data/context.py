"""The settings of datasets."""

from __future__ import annotations

import dataclasses
import sys
import types
from typing import Any, ClassVar


class ExecutionResources(types.SimpleNamespace):
    """Ray's limits for a whole run, which have no effect. The `concurrency` of a step limits its workers."""

    @staticmethod
    def for_limits(**amounts: float) -> ExecutionResources:
        """Returns an instance with these amounts."""
        return ExecutionResources(**amounts)

    def copy(self, **amounts: float) -> ExecutionResources:
        """Returns a copy with these amounts replaced."""
        return ExecutionResources(**vars(self) | amounts)


@dataclasses.dataclass(kw_only=True)
class ExecutionOptions:
    """Ray's options for the execution of a dataset, which have no effect."""

    preserve_order: bool = True  # Rows always keep their order.
    verbose_progress: bool = False
    actor_locality_enabled: bool = True
    resource_limits: ExecutionResources = dataclasses.field(default_factory=ExecutionResources)
    exclude_resources: ExecutionResources = dataclasses.field(default_factory=ExecutionResources)

    def __setattr__(self, name: str, value: Any) -> None:
        if isinstance(value, ExecutionResources) and vars(value):
            print(
                f"data: ExecutionOptions.{name} has no effect; limit a step with its argument concurrency",
                file=sys.stderr,
            )
        object.__setattr__(self, name, value)


@dataclasses.dataclass
class DataContext:
    """The settings of datasets.

    A dataset copies the current context when it is read.

    By default, the first malformed record or exception of a function fails the run. With `max_dropped_fraction`, that share of the
    rows may be set aside instead: a batch that fails is halved until the rows at fault are found. They are written to
    `bad_records_path` as JSON Lines, with their files and causes. `max_errored_blocks` limits the tasks that have such rows, and -1 is no limit."""

    max_dropped_fraction: float = 0.0
    max_errored_blocks: int = 0
    bad_records_path: str | None = None
    enable_progress_bars: bool = True
    execution_options: ExecutionOptions = dataclasses.field(default_factory=ExecutionOptions)
    _current: ClassVar[list[DataContext]] = []

    @staticmethod
    def get_current() -> DataContext:
        """Returns this process's context. Changes to it apply to the datasets that are created afterward."""
        if not DataContext._current:
            DataContext._current.append(DataContext())
        return DataContext._current[0]

    def __setattr__(self, name: str, value: Any) -> None:
        """Ray's many other settings tune its own executor."""
        if name not in self.__dataclass_fields__ and not hasattr(self, name):
            print(
                f"data: DataContext.{name} has no effect; the settings are {', '.join(field.name for field in dataclasses.fields(self))}",
                file=sys.stderr,
            )
        object.__setattr__(self, name, value)
