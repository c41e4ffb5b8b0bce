"""Keeps trials out of each other's output directories, which frameworks name after the time or a running number."""

from __future__ import annotations

import importlib
import os
from typing import Any

from . import results, trial
from .patching import wrap


def _separate_hydra_directory(config: Any) -> None:
    """A directory that is named after the time is meant for one run."""
    omegaconf = importlib.import_module("omegaconf")
    run = config.hydra.run
    is_overridden = any(item.startswith("hydra.run.dir=") for item in config.hydra.overrides.hydra)
    if is_overridden or "${now:" not in str(omegaconf.OmegaConf.to_container(run, resolve=False)["dir"]):
        return
    with omegaconf.read_write(run):
        run.dir = trial.hydra_directory()


def _run_job(original: Any, *args: Any, **kwargs: Any) -> Any:
    with results.notice_on_error("cannot give the trial a Hydra directory of its own"):
        if kwargs.get("job_dir_key") == "hydra.run.dir":
            importlib.import_module("hydra.core.hydra_config").HydraConfig.instance().set_config(
                kwargs["config"]
            )
            _separate_hydra_directory(kwargs["config"])
    return original(*args, **kwargs)


def observe_hydra(module: Any) -> None:
    wrap(module, "run_job", _run_job)


def _next_version(original: Any, logger: Any) -> int:
    """Loggers that start together find the same number. Creating the directory decides who gets it."""
    version = int(original(logger))
    with results.notice_on_error("cannot give the trial a Lightning version of its own"):
        is_fabric = not any(
            kind.__module__.startswith(("lightning.pytorch.", "pytorch_lightning."))
            for kind in type(logger).__mro__
        )
        root = os.path.join(logger.root_dir, logger.name) if is_fabric else logger.root_dir
        if trial.rank() == 0 and "://" not in root:
            while not _create(os.path.join(root, f"version_{version}")):
                version += 1
    return version


def _create(directory: str) -> bool:
    try:
        os.makedirs(directory)
    except FileExistsError:
        return False
    return True


def observe_lightning_logger(module: Any) -> None:
    wrap(getattr(module, "CSVLogger", None) or module.TensorBoardLogger, "_get_next_version", _next_version)
