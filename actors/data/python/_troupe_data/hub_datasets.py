"""Lists and downloads the files of a dataset on the Hugging Face Hub."""

import concurrent.futures
import contextlib
import json
import os
import urllib.parse
from pathlib import Path
from typing import Any

from .messages import InputError, Reply, Request, describe_error, require

CONCURRENT_DOWNLOADS = 8
LISTING_TIMEOUT_SECONDS = 60


def hub() -> Any:
    return require("huggingface_hub", "reading a dataset from the Hugging Face Hub")


def cached_listing(request: Request) -> Path:
    revision = urllib.parse.quote(request["revision"] or "main", safe="")
    return Path(hub().constants.HF_HUB_CACHE, f"datasets--{request['name'].replace('/', '--')}", f".troupe-files-1-{revision}.json")


def list_files(request: Request, _: bytes) -> Reply:
    """Replies with the commit, and the size of each file. If the Hub cannot be reached, the last complete list stands in."""
    api, name, saved = hub().HfApi(), request["name"], cached_listing(request)
    try:
        commit = api.dataset_info(name, revision=request["revision"] or None, timeout=LISTING_TIMEOUT_SECONDS).sha
        # The files in the dataset's information can be truncated.
        files = {entry.path: entry.size for entry in api.list_repo_tree(name, recursive=True, revision=commit, repo_type="dataset") if hasattr(entry, "size")}
    except Exception as error:
        is_refused = getattr(getattr(error, "response", None), "status_code", 0) in (401, 403, 404)
        with contextlib.suppress(OSError, ValueError):
            if not is_refused:
                return {**json.loads(saved.read_text()), "problem": describe_error(error)}, b""
        raise InputError(f"cannot list the dataset {name} on the Hugging Face Hub: {describe_error(error)}") from error
    with contextlib.suppress(OSError):  # The cache can be read-only.
        saved.parent.mkdir(parents=True, exist_ok=True)
        staged = saved.with_suffix(f".{os.getpid()}")
        staged.write_text(json.dumps({"commit": commit, "files": files}))
        staged.replace(saved)
    return {"commit": commit, "files": files}, b""


def download(request: Request, _: bytes) -> Reply:
    """Replies with the local path of each file. The Hub's cache keeps the files."""
    download_file = hub().hf_hub_download

    def fetch(name: str) -> str:
        try:
            return str(Path(download_file(request["name"], name, repo_type="dataset", revision=request["revision"])).absolute())
        except Exception as error:
            raise InputError(f"cannot download {name} of the dataset {request['name']}: {describe_error(error)}") from error

    with concurrent.futures.ThreadPoolExecutor(CONCURRENT_DOWNLOADS) as pool:
        return {"paths": list(pool.map(fetch, request["files"]))}, b""
