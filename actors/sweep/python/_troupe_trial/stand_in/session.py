"""The functions of the `wandb` module, which act on the current run."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any

from .. import wandb_reports
from .config import Config, parse_config
from .nothing import Nothing
from .run import Run
from .summary import Summary


class Session:
    """Unlike in W&B, the configuration, the summary and `log` also work before and after a run."""

    def __init__(self, module: Any) -> None:
        self._module = module
        self._has_started = False
        self._config = Config()
        self._config._lock_parameters()
        self._summary = Summary()
        module.config = self._config
        module.summary = self._summary
        module.run = None

    def init(self, *_args: Any, **options: Any) -> Run:
        return wandb_reports.start(lambda: self._start(**options), options.get("id"))

    def _start(self, config: Any = None, reinit: Any = None, **options: Any) -> Run:
        defaults = parse_config(
            config, options.get("config_exclude_keys"), options.get("config_include_keys")
        )
        active: Run | None = self._module.run
        if active is not None and reinit not in (True, "finish_previous", "create_new"):
            active.config.setdefaults(defaults)
            return active
        if self._has_started:
            self._config = Config()
            self._summary = Summary()
        self._has_started = True
        self._config._start(defaults)
        run = Run(self._config, self._summary, options)
        if reinit != "create_new":
            self._module.run = run
            self._module.config = run.config
            self._module.summary = run.summary
        return run

    def attach(self, *_args: Any, **_kwargs: Any) -> Run:
        return self.init()

    def log(
        self, data: Mapping[str, Any], step: int | None = None, commit: bool | None = None, **_kwargs: Any
    ) -> None:
        if self._module.run is None:
            self._summary._log(data, step)
        else:
            self._module.run.log(data, step, commit)

    def define_metric(self, name: str, *_args: Any, summary: Any = None, **_kwargs: Any) -> Nothing:
        wandb_reports.metric_defined(name, summary)
        return Nothing()

    def finish(self, exit_code: int | None = None, *_args: Any, **_kwargs: Any) -> None:
        wandb_reports.finished(exit_code)
        self._module.run = None


def login(*_args: Any, **_kwargs: Any) -> bool:
    return True


def ignore(*_args: Any, **_kwargs: Any) -> Nothing:
    return Nothing()


def print_message(string: str = "", *_args: Any, **_kwargs: Any) -> None:
    print(f"wandb: {string}", file=sys.stderr)
