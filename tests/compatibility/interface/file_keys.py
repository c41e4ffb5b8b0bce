"""Asks the readers of YAML files for their keys. A section is a mapping of a file, such as `sweep troupe.pbt`.

A reader names the first unknown key of a mapping. It therefore knows all keys that precede UNKNOWN if it names that one."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from interface.command import UNKNOWN, Command
from interface.entries import Entries

FILE = "file.yaml"
SWEEP = {"program": "p", "method": "random", "metric": {"name": "loss", "goal": "minimize"}, "parameters": {"x": {"values": [1]}}}
TRAINING = {"model": "m", "output": "o", "steps": 1, "data": {"files": ["input.jsonl"]}}
NODE_TYPE = {"cpus": 1, "most": 1}
PIPELINE_STEPS = ("deduplicate", "filter", "map", "map_batches", "sample", "shuffle", "sort.0")


@dataclass(frozen=True)
class FileKind:
    command: str
    base: dict[str, Any]  # The keys without which the reader does not reach the other mappings.
    # Paths of the nested mappings, in which 0 selects the first item of a list. After a colon come the keys, as JSON, that
    # select the kind of the mapping.
    mappings: tuple[str, ...] = ()


KINDS = {
    "job": FileKind(f"job submit {FILE}", {}),
    "queues": FileKind(f"queue set {FILE}", {}, ("queues.a", "queues.a.quota", "queues.a.limit")),
    "simulation": FileKind(f"simulate --cluster {FILE} --trace input.jsonl", {}, ("nodes.0",)),
    "autoscaler": FileKind(
        f"head --autoscale {FILE}",
        {"types": {"a": NODE_TYPE}},
        ("types.a", 'types.b:{"engine":"slurm"}', 'types.c:{"engine":"kubernetes"}', "kubernetes"),
    ),
    "sweep": FileKind(
        f"sweep run {FILE}",
        SWEEP,
        ("metric", "parameters.x", 'parameters.y:{"parameters":{}}', "early_terminate", "troupe", "troupe.stopping", "troupe.pbt"),
    ),
    "deployment": FileKind(f"serve deploy {FILE}", {"model": "m"}, ("autoscaling", "batching", "engine", "rollback")),
    "pipeline": FileKind(
        f"data prepare {FILE}",
        {"input": "input.jsonl", "output": {"directory": "out"}},
        ("read", "output", "validation", "decontaminate", "decontaminate.against.0", "steps.0", *(f"steps.0.{step}" for step in PIPELINE_STEPS)),
    ),
    "pipeline-of-tokens": FileKind(f"data prepare {FILE}", {"input": "input.jsonl"}, ("tokenize",)),
    "pipeline-of-inputs": FileKind(f"data prepare {FILE}", {"output": {"directory": "out"}}, ("mix", "mix.inputs.0")),
    "training": FileKind(f"train {FILE}", TRAINING, ("data", "lora", "optimizer", "parallel", "local_sgd")),
    "cluster": FileKind(f"plan train training.yaml --cluster {FILE}", {}),
    "cost-model": FileKind(f"plan flexsp --lengths lengths --cost-model {FILE} --gpus 1 --max-length 9", {}, ("compute_ms",)),
    "workflow": FileKind(f"workflow run {FILE}", {}, ("steps.a", 'steps.b:{"gate":{}}', "steps.c.gate", "steps.d.foreach")),
}
INPUTS = {"input.jsonl": '{"text": "a"}\n', "lengths": "1\n", "training.yaml": json.dumps(TRAINING)}


def with_keys(node: Any, path: list[str], selectors: dict[str, Any], keys: Iterable[str]) -> Any:
    """Returns a copy of a document in which the mapping at the path has these keys, followed by UNKNOWN."""
    if not path:
        given = (node or {}) | selectors
        return given | {key: None for key in (*keys, UNKNOWN) if key not in given}
    if path[0] == "0":
        return [with_keys(None, path[1:], selectors, keys)]
    return (node or {}) | {path[0]: with_keys((node or {}).get(path[0]), path[1:], selectors, keys)}


def accepts(troupe: Command, section: str, keys: Iterable[str]) -> bool:
    name, _, mapping = section.partition(" ")
    path, _, selectors = mapping.partition(":")
    document = with_keys(KINDS[name].base, path.split(".") if path else [], json.loads(selectors or "{}"), keys)
    for file, text in (INPUTS | {FILE: json.dumps(document)}).items():
        (troupe.directory / file).write_text(text)
    done = troupe.run(*KINDS[name].command.split())
    return done.returncode != 0 and UNKNOWN in done.stdout


def candidate_lists(source: Path) -> set[tuple[str, ...]]:
    """Returns the lists of words with which the sources of a release check mappings."""
    texts = (path.read_text() for directory in ("actors", "tools") for path in (source / directory).rglob("*.cpp"))
    calls = (call for text in texts for call in re.findall(r'\b(?:expect|expect_type|read_file)\(([^;]*"[^;]*?)[;\[]', text))
    return {words for call in calls if (words := tuple(re.findall(r'"(\w+)"', call)))}


def record(troupe: Command, source: Path) -> Entries:
    entries: Entries = {}
    lists = candidate_lists(source)
    for section in (f"{name} {mapping}".strip() for name, kind in KINDS.items() for mapping in ("", *kind.mappings)):
        is_repeated = section.startswith("pipeline-") and " " not in section
        if not is_repeated and accepts(troupe, section, []):
            candidates = {word for words in lists if accepts(troupe, section, words[:1]) for word in words}
            entries[section] = {word for word in candidates if accepts(troupe, section, [word])}
    return entries


def find_breaks(recorded: Entries, troupe: Command) -> Iterator[tuple[str, str]]:
    for section, keys in sorted(recorded.items()):
        if not accepts(troupe, section, sorted(keys)):
            yield from ((section, key) for key in sorted(keys) if not accepts(troupe, section, [key]))
