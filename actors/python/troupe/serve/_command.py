"""Runs `troupe serve` on the cluster of this program."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

from .. import _runtime
from .exceptions import RayServeException


def _command(*arguments: str) -> list[str]:
    _runtime.connect()
    return [
        _runtime.COMMAND,
        "serve",
        *arguments,
        *([f"--head={_runtime.named_head()}"] if _runtime.named_head() else []),
    ]


def change(*arguments: str) -> None:
    """The command's progress and warnings go to this program's standard error as they appear."""
    lines = []
    with subprocess.Popen(
        _command(*arguments), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    ) as process:
        for line in process.stdout or ():
            lines.append(line)
            sys.stderr.write(line)
    if process.returncode != 0:
        raise RayServeException("".join(lines).strip())


def deployments() -> list[dict[str, Any]]:
    result = subprocess.run(
        _command("status", "--json"), capture_output=True, text=True, errors="replace", check=False
    )
    if result.returncode != 0:
        raise RayServeException(result.stderr.strip())
    return [json.loads(line) for line in result.stdout.splitlines()]
