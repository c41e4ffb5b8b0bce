"""Lists and downloads the files of a dataset on the Hugging Face Hub."""

import concurrent.futures
import contextlib
import json
import urllib.parse
import uuid
from pathlib import Path
from typing import Any

from .messages import InputError, Reply, Request, describe_error, require

CONCURRENT_DOWNLOADS = 8
LISTING_TIMEOUT_SECONDS = 60


def hub() -> Any:
    return require("huggingface_hub", "reading a dataset from the Hugging Face Hub")


def cache_of(name: str) -> Path:
    return Path(hub().constants.HF_HUB_CACHE, f"datasets--{name.replace('/', '--')}")


def saved_listing(name: str, revision: str) -> Path:
    return cache_of(name) / f".troupe-files-1-{urllib.parse.quote(revision, safe='')}.json"


def list_cached_files(name: str, revision: str, problem: str) -> dict[str, Any] | None:
    """Prefers the list of an earlier run to what another program, such as `hf download`, has left in the cache."""
    with contextlib.suppress(OSError, ValueError):
        return {**json.loads(saved_listing(name, revision).read_text()), "problem": problem}
    cache, commit = cache_of(name), revision
    with contextlib.suppress(OSError):
        commit = (cache / "refs" / revision).read_text().strip()
    with contextlib.suppress(OSError, ValueError, KeyError):
        tree = json.loads((cache / "trees" / f"{commit}.json").read_text())["files"]
        return {
            "commit": commit,
            "files": {path: entry["size"] for path, entry in tree.items()},
            "problem": problem,
        }
    snapshot = cache / "snapshots" / commit
    files = {
        str(path.relative_to(snapshot)): path.stat().st_size for path in snapshot.rglob("*") if path.is_file()
    }
    return (
        {
            "commit": commit,
            "files": files,
            "problem": f"{problem}; the cache has {len(files)} files, which may not be all",
        }
        if files
        else None
    )


def list_files(request: Request, _: bytes) -> Reply:
    """Replies with the commit, and the size of each file. If the Hub cannot be reached, the cache stands in."""
    api, name, revision = hub().HfApi(), request["name"], request["revision"] or "main"
    try:
        commit = api.dataset_info(
            name, revision=request["revision"] or None, timeout=LISTING_TIMEOUT_SECONDS
        ).sha
        # The files in the dataset's information can be truncated.
        files = {
            entry.path: entry.size
            for entry in api.list_repo_tree(name, recursive=True, revision=commit, repo_type="dataset")
            if hasattr(entry, "size")
        }
    except Exception as error:
        is_refused = getattr(getattr(error, "response", None), "status_code", 0) in (401, 403, 404)
        if not is_refused and (cached := list_cached_files(name, revision, describe_error(error))):
            return cached, b""
        raise InputError(
            f"cannot list the dataset {name} on the Hugging Face Hub: {describe_error(error)}"
        ) from error
    with contextlib.suppress(OSError):  # The cache can be read-only.
        for saved in {saved_listing(name, revision), saved_listing(name, commit)}:
            saved.parent.mkdir(parents=True, exist_ok=True)
            staged = saved.with_suffix(f".{uuid.uuid4().hex}")
            staged.write_text(json.dumps({"commit": commit, "files": files}))
            staged.replace(saved)
    return {"commit": commit, "files": files}, b""


def download(request: Request, _: bytes) -> Reply:
    """Replies with the local path of each file. The Hub's cache keeps the files."""
    download_file = hub().hf_hub_download

    def fetch(name: str) -> str:
        try:
            return str(
                Path(
                    download_file(request["name"], name, repo_type="dataset", revision=request["revision"])
                ).absolute()
            )
        except Exception as error:
            raise InputError(
                f"cannot download {name} of the dataset {request['name']}: {describe_error(error)}"
            ) from error

    with concurrent.futures.ThreadPoolExecutor(CONCURRENT_DOWNLOADS) as pool:
        return {"paths": list(pool.map(fetch, request["files"]))}, b""
