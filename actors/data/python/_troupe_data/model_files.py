"""Downloads a model for fine-tuning, extends its tokenizer, and describes the environment for the lineage of the result."""

import hashlib
import importlib.metadata
import json
import platform
import shutil
import subprocess
from pathlib import Path

from .messages import InputError, Reply, Request, describe_error, require
from .model_tokenizer import load, tokenizer_of


def download(request: Request, _: bytes) -> Reply:
    hub = require("huggingface_hub", "downloading a model")
    try:
        directory = hub.snapshot_download(
            request["name"],
            revision=request["revision"] or None,
            allow_patterns=request["patterns"],
            ignore_patterns=request.get("ignored"),
        )
    except Exception as error:
        raise InputError(
            f"cannot download {request['name']} from the Hugging Face Hub: {describe_error(error)}"
        ) from error
    return {"directory": directory, "revision": Path(directory).name}, b""


def find_token(request: Request, _: bytes) -> Reply:
    return {"id": tokenizer_of(request).get_vocab().get(request["token"])}, b""


def save_tokenizer(request: Request, _: bytes) -> Reply:
    """The name of the directory follows from its contents, so the tokenizer of an earlier run stays."""
    tokenizer, _definition, fingerprint = load(request["tokenizer"])
    # Servers remove special tokens from their answers.
    template = str(request["chat_template"] or tokenizer.chat_template or "")
    tokens = [
        (token, token in template or token == request["eos"])
        for token in request["tokens"]
        if token not in tokenizer.get_added_vocab()
    ]
    directory = Path(
        request["parent"],
        "tokenizer-" + hashlib.sha256(repr((fingerprint, tokens)).encode()).hexdigest()[:16],
    )
    if not directory.exists():
        partial = directory.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        added_token = require("transformers", "the tokenizer of a model").AddedToken
        tokenizer.add_tokens(
            [added_token(token, special=is_special, normalized=False) for token, is_special in tokens]
        )
        tokenizer.save_pretrained(partial)
        # Programs that read tokenizer.model instead of tokenizer.json find the added tokens here.
        settings = json.loads((partial / "tokenizer_config.json").read_bytes())
        settings["added_tokens_decoder"] = {
            index: token.__getstate__() for index, token in tokenizer.added_tokens_decoder.items()
        }
        (partial / "tokenizer_config.json").write_text(json.dumps(settings, indent=2) + "\n")
        partial.rename(directory)
    return {"directory": str(directory)}, b""


def git(directory: str, *arguments: str) -> str | None:
    """Returns None outside of a repository, and without git."""
    try:
        done = subprocess.run(
            ["git", "-C", directory, *arguments], capture_output=True, timeout=60, check=True
        )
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
    changes = git(
        request["directory"], "--no-optional-locks", "status", "--porcelain", "--untracked-files=no"
    )
    repository = {"commit": commit, "has_uncommitted_changes": None if changes is None else bool(changes)}
    return {"libraries": libraries, "git": repository if commit else None}, b""
