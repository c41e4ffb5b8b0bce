"""Gives `accelerate launch` the trial's port and nodes. Unlike `torchrun`, it does not read them from the environment."""

from __future__ import annotations

import os
from typing import Any

from .patching import wrap

_DEFAULT_PORT = 29500  # `accelerate config` also writes this port to its file.


def _prepare(original: Any, options: Any, *args: Any, **kwargs: Any) -> Any:
    port = os.environ.get("TROUPE_PORT")
    spans_nodes = int(os.environ.get("NNODES", "1")) > 1 and (options.num_machines or 1) > 1
    if port and (spans_nodes or options.main_process_port in (None, _DEFAULT_PORT)):
        options.main_process_port = int(port)
    if spans_nodes:
        options.main_process_ip = os.environ["MASTER_ADDR"]
        options.machine_rank = int(os.environ["NODE_RANK"])
    return original(options, *args, **kwargs)


def adapt_accelerate(module: Any) -> None:
    for name in ("prepare_simple_launcher_cmd_env", "prepare_multi_gpu_env", "prepare_deepspeed_cmd_env"):
        wrap(module, name, _prepare)
