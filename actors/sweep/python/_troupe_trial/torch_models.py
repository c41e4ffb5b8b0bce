"""Keeps copies of the files of `torch.save()` and of Lightning's checkpoints."""

from __future__ import annotations

import functools
import os
import re
import shutil
from typing import Any

from . import results, saved_models
from .patching import argument, wrap

# A script may also use torch.save() for every epoch, or for every sample of a data set.
_MAX_FILES_IN_SERIES = 20
_series: dict[str, dict[str, None]] = {}  # Paths that differ only in their digits, oldest first.


def _limit_series(path: str) -> None:
    series = _series.setdefault(re.sub(r"\d+", "N", path), {})
    series.pop(path, None)
    series[path] = None
    if len(series) > _MAX_FILES_IN_SERIES:
        oldest = next(iter(series))
        del series[oldest]
        if saved_models.has_copy(oldest):
            saved_models.remove_copy(oldest)
            results.notice(
                f"a trial keeps only the newest {_MAX_FILES_IN_SERIES} numbered files of torch.save(); "
                "to keep all of them, save them in $TROUPE_TRIAL_DIR"
            )


def _rename(original: Any, *args: Any, **kwargs: Any) -> Any:
    result = original(*args, **kwargs)
    if kwargs.get("src_dir_fd") is None and kwargs.get("dst_dir_fd") is None:
        saved_models.rename_copy(argument(args, kwargs, 0, "src"), argument(args, kwargs, 1, "dst"))
    return result


def _copy(original: Any, *args: Any, **kwargs: Any) -> Any:
    result = original(*args, **kwargs)
    saved_models.duplicate_copy(argument(args, kwargs, 0, "src"), argument(args, kwargs, 1, "dst"))
    return result


@functools.lru_cache(maxsize=None)
def _follow_renames_and_copies() -> None:
    wrap(os, "rename", _rename)
    wrap(os, "replace", _rename)
    wrap(shutil, "copyfile", _copy)


def _save(original: Any, *args: Any, **kwargs: Any) -> Any:
    path = argument(args, kwargs, 1, "f")
    with saved_models.saving(path):
        result = original(*args, **kwargs)
    if saved_models.has_copy(path):
        _follow_renames_and_copies()
        _limit_series(os.path.abspath(os.fsdecode(path)))
    return result


def _load(original: Any, *args: Any, **kwargs: Any) -> Any:
    path = argument(args, kwargs, 0, "f")
    with results.notice_on_error("cannot check a file of torch.load()"):
        if saved_models.was_overwritten(path):
            results.notice(
                f"a trial loaded {os.path.basename(path)} after another process had overwritten it, so its results may "
                "be those of another trial; save the file in $TROUPE_TRIAL_DIR, or set troupe.concurrency to 1"
            )
        elif saved_models.is_from_other_trial(path):
            results.notice(
                f"a trial loaded {os.path.basename(path)}, which another trial had saved, so its results are not its own; "
                "save and load the file in $TROUPE_TRIAL_DIR"
            )
    return original(*args, **kwargs)


def _save_from_trainer(original: Any, trainer: Any, *args: Any, **kwargs: Any) -> Any:
    with saved_models.saving(argument(args, kwargs, 0, "filepath"), is_writer=trainer.is_global_zero):
        return original(trainer, *args, **kwargs)


def _save_from_plugin(original: Any, *args: Any, **kwargs: Any) -> Any:
    with saved_models.saving(argument(args, kwargs, 2, "path")):
        return original(*args, **kwargs)


def _remove_from_plugin(original: Any, *args: Any, **kwargs: Any) -> Any:
    saved_models.remove_copy(argument(args, kwargs, 1, "path"))
    return original(*args, **kwargs)


def observe_torch(module: Any) -> None:
    wrap(module, "save", _save)
    wrap(module, "load", _load)


def observe_lightning_trainer(module: Any) -> None:
    wrap(module.Trainer, "save_checkpoint", _save_from_trainer)


def observe_lightning_io(module: Any) -> None:
    """Fabric and asynchronous checkpoints reach this plugin without passing through the Trainer."""
    wrap(module.TorchCheckpointIO, "save_checkpoint", _save_from_plugin)
    wrap(module.TorchCheckpointIO, "remove_checkpoint", _remove_from_plugin)
