"""Creates the module `wandb` and any submodule of it that a script imports."""

from __future__ import annotations

import importlib
from importlib.machinery import ModuleSpec
from typing import Any

from .. import wandb_reports
from . import errors, session
from .config import Config, parse_config
from .nothing import unknown
from .run import Run, generate_id
from .summary import Summary

VERSION = "0.32.0+troupe"  # The release whose behavior the stand-in follows.


class RunDisabled:
    pass


# Every module has these names, because their locations differ between releases of W&B.
_NAMES = {
    "CommError": errors.CommError,
    "Config": Config,
    "ConfigError": errors.ConfigError,
    "Error": errors.Error,
    "Run": Run,
    "RunDisabled": RunDisabled,
    "Summary": Summary,
    "UsageError": errors.UsageError,
    "generate_id": generate_id,
    "parse_config": parse_config,
    "termerror": session.print_message,
    "termlog": session.print_message,
    "termwarn": session.print_message,
}
_KERAS_CALLBACKS = ("WandbCallback", "WandbMetricsLogger", "WandbModelCheckpoint")
_SUBMODULES = (
    "config_util",
    "errors",
    "helper",
    "integration",
    "keras",
    "lib",
    "runid",
    "sdk",
    "util",
    "wandb_config",
    "wandb_run",
    "wandb_sdk",
)


def _attribute(module: str, name: str) -> Any:
    if name in _SUBMODULES:
        return importlib.import_module(f"{module}.{name}")
    if module.endswith(".keras") and name in _KERAS_CALLBACKS:
        return getattr(importlib.import_module(".keras_callbacks", __package__), name)
    if name.endswith("Error"):
        return errors.Error
    return unknown(module, name)


def _add_functions(wandb: Any) -> None:
    current = session.Session(wandb)
    wandb._is_troupe_stand_in = True
    wandb.__version__ = VERSION
    wandb.init = current.init
    wandb.attach = wandb._attach = current.attach
    wandb.log = current.log
    wandb.finish = wandb.join = wandb.teardown = current.finish
    wandb.sweep = wandb_reports.sweep
    wandb.agent = wandb_reports.agent
    wandb.login = session.login
    wandb.define_metric = current.define_metric
    wandb.require = wandb.setup = wandb.Settings = session.ignore


class _Loader:
    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: Any) -> None:
        vars(module).update(_NAMES)
        module.__getattr__ = lambda name: _attribute(module.__name__, name)
        if module.__name__ == "wandb":
            _add_functions(module)


def spec_of(name: str) -> ModuleSpec:
    loader: Any = _Loader()
    return ModuleSpec(name, loader, origin="Troupe's stand-in", is_package=True)


def distribution() -> Any:
    from importlib import metadata

    class StandIn(metadata.Distribution):
        def read_text(self, filename: str) -> str | None:
            return (
                f"Metadata-Version: 2.1\nName: wandb\nVersion: {VERSION}\n"
                if filename == "METADATA"
                else None
            )

        def locate_file(self, path: Any) -> Any:
            return path

    return StandIn()
