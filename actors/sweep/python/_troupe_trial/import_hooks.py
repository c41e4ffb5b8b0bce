"""Adapts third-party modules when the script imports them, and provides the stand-in when `wandb` is missing.

This module is loaded at every interpreter start. It imports the rest of the package only on demand."""

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

# The name of a third-party module, and the function of this package that receives the module.
BEFORE_IMPORT = {"wandb": "real_wandb.prepare"}
AFTER_IMPORT = {
    "wandb": "real_wandb.observe",
    "hydra.core.utils": "hydra_result.observe",
    "tensorboard.summary.writer.event_file_writer": "event_files.observe_tensorboard",
    "tensorboardX.event_file_writer": "event_files.observe_tensorboardx",
    "tensorflow.python.ops.summary_ops_v2": "event_files.observe_tensorflow",
    "lightning.pytorch.trainer.connectors.logger_connector.logger_connector": "lightning_metrics.observe",
    "pytorch_lightning.trainer.connectors.logger_connector.logger_connector": "lightning_metrics.observe",
    "lightning.fabric.loggers.csv_logs": "output_directories.observe_lightning_logger",
    "lightning_fabric.loggers.csv_logs": "output_directories.observe_lightning_logger",
    "lightning.fabric.loggers.tensorboard": "output_directories.observe_lightning_logger",
    "lightning_fabric.loggers.tensorboard": "output_directories.observe_lightning_logger",
    "lightning.pytorch.loggers.tensorboard": "output_directories.observe_lightning_logger",
    "pytorch_lightning.loggers.tensorboard": "output_directories.observe_lightning_logger",
    "hydra._internal.hydra": "output_directories.observe_hydra",
    "accelerate.utils.launch": "launchers.adapt_accelerate",
}
PARSERS = {
    "argparse": "arguments.adapt_argparse",
    "jsonargparse": "arguments.adapt_jsonargparse",
    "omegaconf.basecontainer": "arguments.adapt_omegaconf",
    "hydra.core.override_parser.overrides_parser": "arguments.adapt_hydra",
    "fire.core": "arguments.adapt_fire",
    "absl.flags._flagvalues": "arguments.adapt_absl",
}


def _load(name: str) -> "Any":
    __import__(f"{__package__}.{name}")
    return sys.modules[f"{__package__}.{name}"]


def _run_hook(hooks: "dict[str, str]", module: "ModuleType") -> None:
    if module.__name__ not in hooks:
        return
    owner, function = hooks[module.__name__].split(".")
    with _load("results").notice_on_error(f"cannot connect {module.__name__} to the sweep"):
        getattr(_load(owner), function)(module)


class _HookedLoader:
    """Runs the hooks around a module's own loader, which the module keeps afterward."""

    def __init__(self, spec: "ModuleSpec") -> None:
        self._spec = spec
        self._loader: Any = spec.loader

    def __getattr__(self, name: str) -> "Any":
        return getattr(object.__getattribute__(self, "_loader"), name)

    def exec_module(self, module: "ModuleType") -> None:
        self._spec.loader = self._loader
        module.__loader__ = self._loader
        _run_hook(BEFORE_IMPORT, module)
        self._loader.exec_module(module)
        _run_hook(AFTER_IMPORT, module)


class _Finder:
    """An entry of `sys.meta_path`."""

    def __init__(self) -> None:
        self._searching: set[str] = set()  # Another finder may delegate to all finders, as this one does.

    def find_spec(self, name: str, path: "Any" = None, target: "Any" = None) -> "Any":
        if name.startswith("wandb.") and getattr(sys.modules.get("wandb"), "_is_troupe_stand_in", False):
            return _load("stand_in.modules").spec_of(name)
        if name not in AFTER_IMPORT or name in self._searching:
            return None
        spec = self._find_installed(name, path, target)
        if name == "wandb" and self._needs_stand_in(spec):
            return _load("stand_in.modules").spec_of(name)
        if spec is not None and spec.origin is not None and hasattr(spec.loader, "exec_module"):
            spec.loader = _HookedLoader(spec)
        return spec

    def find_distributions(self, context: "Any" = None) -> "Iterator[Any]":
        """Lightning and Accelerate look for the package's metadata before they import it."""
        if getattr(context, "name", None) == "wandb" and self._needs_stand_in(
            self._find_installed("wandb", None, None)
        ):
            yield _load("stand_in.modules").distribution()

    def invalidate_caches(self) -> None:
        pass

    def _find_installed(self, name: str, path: "Any", target: "Any") -> "Any":
        self._searching.add(name)
        try:
            for finder in list(sys.meta_path):
                spec = finder.find_spec(name, path, target) if hasattr(finder, "find_spec") else None
                if spec is not None:
                    return spec
            return None
        finally:
            self._searching.discard(name)

    @staticmethod
    def _needs_stand_in(spec: "Any") -> bool:
        """A directory of W&B's logs is found as a namespace package, which has no origin."""
        return (spec is None or spec.origin is None) and not _load("trial").uses_own_wandb()


def install() -> None:
    if "TROUPE_ARGUMENTS" in os.environ:
        AFTER_IMPORT.update(PARSERS)
        for name in PARSERS.keys() & sys.modules.keys():
            _run_hook(PARSERS, sys.modules[name])
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Finder())
