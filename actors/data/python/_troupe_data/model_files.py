"""Downloads a model for fine-tuning, and describes the environment for the lineage of the result."""

import importlib.metadata
import platform
import subprocess
from pathlib import Path

from .messages import InputError, Reply, Request, describe_error, require


def download(request: Request, _: bytes) -> Reply:
    hub = require("huggingface_hub", "downloading a model")
    try:
        directory = hub.snapshot_download(request["name"], revision=request["revision"] or None, allow_patterns=request["patterns"])
    except Exception as error:
        raise InputError(f"cannot download {request['name']} from the Hugging Face Hub: {describe_error(error)}") from error
    return {"directory": directory, "revision": Path(directory).name}, b""


def git(directory: str, *arguments: str) -> str | None:
    """Returns None outside of a repository, and without git."""
    try:
        done = subprocess.run(["git", "-C", directory, *arguments], capture_output=True, timeout=60, check=True)
    except (OSError, subprocess.SubprocessError):
        return None
    return done.stdout.decode(errors="replace").strip()


def describe_environment(request: Request, _: bytes) -> Reply:
    libraries = {"python": platform.python_version()}
    for name in ("transformers", "tokenizers"):
        try:
            libraries[name] = importlib.metadata.version(name)
        except importlib.metadata.PackageNotFoundError:
            continue
    commit = git(request["directory"], "rev-parse", "HEAD")
    changes = git(request["directory"], "--no-optional-locks", "status", "--porcelain", "--untracked-files=no")
    repository = {"commit": commit, "has_uncommitted_changes": None if changes is None else bool(changes)}
    return {"libraries": libraries, "git": repository if commit else None}, b""
