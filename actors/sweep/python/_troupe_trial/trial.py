"""The settings that the sweep passes to a trial in its environment.

The values are read once, so a script that later changes or clears its environment keeps them."""

from __future__ import annotations

import atexit
import functools
import json
import os
import re
import sys
from typing import Any

NUMBER = os.environ.get("TROUPE_TRIAL", "0")
METRIC = os.environ.get("TROUPE_METRIC", "")
RESULTS_PATH = os.path.abspath(os.environ.get("TROUPE_RESULTS_PATH") or os.devnull)
DIRECTORY = os.path.abspath(os.environ.get("TROUPE_TRIAL_DIR", "."))
SWEEP_ID = re.sub(r"[^\w.-]+", "-", os.environ.get("TROUPE_SWEEP_NAME", "")) or "troupe"
RUN_NAME = f"trial-{NUMBER}"
_WANDB_CONFIG = os.environ.get("TROUPE_WANDB_CONFIG") or os.environ.get("TROUPE_PARAMETERS") or "{}"
_WANDB = os.environ.get("TROUPE_WANDB", "offline")


def uses_own_wandb() -> bool:
    return _WANDB == "own"


def wandb_config() -> dict[str, Any]:
    """Returns a new copy of the trial's parameters, in the shape that W&B gives them."""
    return dict(json.loads(_WANDB_CONFIG))


def rank() -> int:
    """Returns the rank of this process in a distributed trial, and 0 in any other trial."""
    for name in ("RANK", "LOCAL_RANK"):
        if os.environ.get(name, "").isdigit():
            return int(os.environ[name])
    distributed: Any = sys.modules.get(
        "torch.distributed"
    )  # torch.multiprocessing.spawn sets neither variable.
    if hasattr(distributed, "is_initialized") and distributed.is_initialized():
        return int(distributed.get_rank())
    return 0


def hydra_directory() -> str:
    """Returns Hydra's output directory. It is outside DIRECTORY, so that Hydra's logs are not taken for a model."""
    return os.path.join(os.path.dirname(DIRECTORY), "hydra")


@functools.lru_cache(maxsize=None)
def private_directory() -> str:
    """Returns a directory for files that are not the user's."""
    if RESULTS_PATH != os.devnull:
        return os.path.dirname(RESULTS_PATH)
    import shutil
    import tempfile

    directory = tempfile.mkdtemp(prefix="troupe-trial-")
    creator = os.getpid()

    def remove() -> None:
        if os.getpid() == creator:
            shutil.rmtree(directory, ignore_errors=True)

    atexit.register(remove)
    return directory
