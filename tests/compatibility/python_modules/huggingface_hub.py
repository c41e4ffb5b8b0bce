"""Stands in for huggingface_hub. The Hub has one dataset of two files, and cannot be reached with HF_HUB_OFFLINE.

The cache has no references to commits, so only Troupe's own list can name its files."""

import os
from pathlib import Path
from types import SimpleNamespace

COMMIT = "c0ffee" * 6 + "c0de"
FILES = {"first.jsonl": '{"text": "one"}\n', "second.jsonl": '{"text": "two"}\n'}

constants = SimpleNamespace(HF_HUB_CACHE=Path.home() / "hub")


def connect() -> None:
    if os.environ.get("HF_HUB_OFFLINE"):
        raise ConnectionError("the Hub is offline")


class HfApi:
    def dataset_info(self, _name: str, **_options: object) -> SimpleNamespace:
        connect()
        return SimpleNamespace(sha=COMMIT)

    def list_repo_tree(self, _name: str, **_options: object) -> list[SimpleNamespace]:
        connect()
        return [SimpleNamespace(path=path, size=len(text)) for path, text in FILES.items()]


def hf_hub_download(name: str, file: str, repo_type: str, revision: str) -> Path:
    path = constants.HF_HUB_CACHE / f"{repo_type}s--{name.replace('/', '--')}" / "snapshots" / revision / file
    if not path.exists():
        connect()
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(FILES[file])
    return path
