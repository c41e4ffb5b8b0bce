"""The stand-in for a W&B run."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Mapping
from typing import Any

from .. import trial, wandb_reports
from .config import Config
from .nothing import Nothing, unknown
from .summary import Summary


def generate_id(length: int = 8) -> str:
    return os.urandom(length).hex()[:length]


class Run:
    def __init__(self, config: Config, summary: Summary, options: Mapping[str, Any]) -> None:
        self.config = config
        self.summary = summary
        self.id = (
            os.environ.get("WANDB_RUN_ID") or generate_id()
        )  # In a sweep, W&B ignores the script's ID and entity.
        self.entity = os.environ.get("WANDB_ENTITY", "")
        self.project = os.environ.get("WANDB_PROJECT") or options.get("project") or "uncategorized"
        self.name = options.get("name") or os.environ.get("WANDB_NAME") or trial.RUN_NAME
        self.group = options.get("group") or os.environ.get("WANDB_RUN_GROUP", "")
        self.job_type = options.get("job_type") or os.environ.get("WANDB_JOB_TYPE", "")
        self.notes = options.get("notes") or os.environ.get("WANDB_NOTES")
        self.tags = tuple(options.get("tags") or ())
        self.path = "/".join(part for part in (self.entity, self.project, self.id) if part)
        self.dir = trial.DIRECTORY
        self.sweep_id = trial.SWEEP_ID
        self.start_time = time.time()
        self.step = 0
        self.starting_step = 0
        self.offline = True
        self.disabled = False
        self.resumed = False
        self.url = None
        self.project_url = None
        self.sweep_url = None
        self._attach_id = None

    def log(
        self, data: Mapping[str, Any], step: int | None = None, commit: bool | None = None, **_kwargs: Any
    ) -> None:
        if not isinstance(data, Mapping):
            raise TypeError(f"wandb.log() takes a dictionary, got {type(data).__name__}")
        self.summary._log(data, step, run=self)
        if step is not None:
            self.step = max(self.step, step)
        if commit or (commit is None and step is None):
            self.step += 1

    def define_metric(self, name: str, *_args: Any, summary: Any = None, **_kwargs: Any) -> Nothing:
        wandb_reports.metric_defined(name, summary)
        return Nothing()

    def finish(self, exit_code: int | None = None, *_args: Any, **_kwargs: Any) -> None:
        wandb_reports.finished(exit_code)
        wandb: Any = sys.modules["wandb"]
        if wandb.run is self:
            wandb.run = None

    def __enter__(self) -> Run:
        return self

    def __exit__(self, *_error: Any) -> None:
        self.finish()

    def __getattr__(self, name: str) -> Any:
        return unknown("wandb.run", name)
