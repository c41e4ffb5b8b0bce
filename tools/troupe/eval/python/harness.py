"""Usage: harness.py DIRECTORY. Runs lm-evaluation-harness on each model of request.json, and writes N.json and N.jsonl for it."""

import datetime
import gc
import importlib.metadata
import json
import math
import os
import sys
from pathlib import Path
from typing import Any

try:
    import lm_eval
    import requests  # type: ignore[import]
    import yaml  # type: ignore[import]
    from lm_eval.tasks import TaskManager
    from lm_eval.tasks._index import Entry, Kind
    from lm_eval.utils import handle_non_serializable
except ImportError as error:
    sys.exit(
        f"cannot import lm-evaluation-harness with {sys.executable}: {error}; run `pip install 'lm-eval[hf,api]>=0.4.13'`, or set TROUPE_PYTHON"
    )

Json = dict[str, Any]


def names_in(file: Path) -> Json:
    """Returns the `group` or else the `task` that a file defines, under that key."""
    try:
        config = yaml.load(file.read_bytes(), yaml.BaseLoader)  # This loader ignores tags such as !function.
    except (OSError, yaml.YAMLError):
        return {}
    keys = [key for key in ("group", "task") if isinstance(config, dict) and isinstance(config.get(key), str)]
    return {keys[0]: config[keys[0]]} if keys else {}


class Tasks(TaskManager):  # type: ignore[misc]
    """The harness keeps one of several definitions of a name. This class loads the files that were named, and refuses to choose."""

    def __init__(self, request: Json, arguments: Json) -> None:
        files = {task: names_in(Path(task)) for task in request["tasks"] if os.path.isfile(task)}
        self.named = {name for names in files.values() for name in names.values()}
        self.group_files = {file: names["group"] for file, names in files.items() if "group" in names}
        self.directories = [
            *request["include_paths"],
            *(os.path.dirname(os.path.abspath(file)) for file in self.group_files),
        ]
        names = [task for task in request["tasks"] if task not in files]
        # Indexing the harness's own tasks takes long, and only names and groups need it.
        super().__init__(
            include_path=self.directories,
            include_defaults=bool(names or self.group_files),
            metadata=arguments | request["harness_arguments"].get("metadata", {}),
        )
        for name in names:
            if name not in self.all_tasks:
                sys.exit(
                    f'TASK must be a YAML file or a name that `lm-eval ls tasks` or --include-path has, got "{name}"'
                )

    def load(self, task_list: list[str]) -> Json:
        loaded: Json = {"tasks": {}, "groups": {}, "group_map": {}}
        origins: dict[str, str] = {}
        for task in dict.fromkeys(task_list):
            if group := self.group_files.get(task):  # The harness loads a group only by its name.
                self.task_index[group] = Entry(name=group, kind=Kind.GROUP, yaml_path=Path(task).resolve())
            part = super().load([group or task])
            for name in part["tasks"] | part["groups"]:
                if origins.setdefault(name, task) != task:
                    sys.exit(
                        f'each task and group must have a name of its own, but both {origins[name]} and {task} have "{name}"'
                    )
            for key, values in loaded.items():
                values.update(part[key])
        self.refuse_ambiguous(origins.keys() - self.named)
        return loaded

    def refuse_ambiguous(self, names: set[str]) -> None:
        origins: dict[str, Path] = {}
        for file in sorted(
            {
                file.resolve()
                for directory in self.directories
                for file in Path(directory).rglob("*.yaml")
                if ".ipynb_checkpoints" not in file.parts
            }
        ):
            for name in names.intersection(names_in(file).values()):
                if origins.setdefault(name, file) != file:
                    sys.exit(
                        f'"{name}" must have one definition, but both {origins[name]} and {file} define it'
                    )


def local_model(source: Json) -> tuple[str, Json]:
    import torch

    arguments = dict(source)
    if "peft" in source and os.path.exists(os.path.join(source["peft"], "tokenizer_config.json")):
        arguments["tokenizer"] = source["peft"]  # It may have new tokens and another chat template.
    gpus = torch.cuda.device_count()
    return "hf", arguments | {"device": "cuda" if gpus else "cpu", "parallelize": gpus > 1}


def require_prompt_logprobs(url: str, name: str) -> None:
    """The harness would take the empty sum for a likelihood if the engine ignored `echo`."""
    request = {"model": name, "prompt": "One, two, three, four", "max_tokens": 1, "echo": True, "logprobs": 1}
    response = requests.post(
        url,
        json=request,
        headers={"Authorization": f"Bearer {os.environ.get('OPENAI_API_KEY', '')}"},
        timeout=300,
    )
    logprobs = response.json()["choices"][0].get("logprobs") if response.ok else None
    if len((logprobs or {}).get("token_logprobs") or ()) < 2:
        answer = "" if response.ok else f" (status {response.status_code}: {response.text[:300]})"
        sys.exit(
            f"these tasks need the log probabilities of prompts, which the engine of {name} does not return{answer}; "
            f"pass served:{name} to load the same version with transformers"
        )


def deployed_model(source: Json, given: Json, request: Json) -> tuple[str, Json]:
    tasks = Tasks(request, given).load(request["tasks"])["tasks"].values()
    name, url = source["deployment"], f"{source['url']}/v1/completions"
    if all(task.get_config("output_type") == "generate_until" for task in tasks):
        if request["harness_arguments"]["apply_chat_template"]:
            return "local-chat-completions", {
                "model": name,
                "base_url": f"{source['url']}/v1/chat/completions",
            }
        return "local-completions", {"model": name, "base_url": url, "tokenizer_backend": None}
    require_prompt_logprobs(url, name)
    if "tokenizer" not in source | given:
        sys.exit(
            f"these tasks need the tokenizer of {name}, whose version has no tokenizer_config.json; pass tokenizer=DIRECTORY to --model-arg or --baseline-arg"
        )
    return "local-completions", {
        "model": name,
        "base_url": url,
        "tokenizer_backend": "huggingface",
        "tokenizer": source.get("tokenizer"),
    }


def finite(value: Any) -> float | None:
    """The harness has "N/A" for a standard error that it does not compute."""
    return float(value) if hasattr(value, "__float__") and math.isfinite(value) else None


def scores_of(results: Json) -> Json:
    """The keys of the harness are METRIC,FILTER and METRIC_stderr,FILTER."""
    scores: Json = {}
    for task, values in results["results"].items():
        for key, value in values.items():
            metric, comma, answer_filter = key.partition(",")
            if comma and not metric.endswith("_stderr"):
                scores.setdefault(task, {})[key.removesuffix(",none")] = {
                    "value": finite(value),
                    "stderr": finite(values.get(f"{metric}_stderr,{answer_filter}")),
                    "higher_is_better": results["higher_is_better"].get(task, {}).get(metric),
                }
    return scores


def evaluate(source: Json, given: Json, request: Json, output: Path) -> None:
    kind, arguments = (
        deployed_model(source, given, request) if "deployment" in source else local_model(source)
    )
    arguments |= given
    settings = {"device": arguments.pop("device", None)} | request["harness_arguments"]
    results = lm_eval.simple_evaluate(
        model=kind,
        model_args=arguments,
        tasks=request["tasks"],
        task_manager=Tasks(request, arguments),
        **settings,
    )
    with output.with_suffix(".jsonl").open("w", encoding="utf-8") as file:
        for task, samples in results.get("samples", {}).items():
            for sample in samples:
                print(json.dumps({"task": task} | sample, default=handle_non_serializable), file=file)
    tasks = {
        task: {
            "version": results["versions"].get(task),
            "num_fewshot": results["n-shot"].get(task),
            "documents": counts["effective"],
        }
        for task, counts in results["n-samples"].items()
    }
    summary = {
        "created": datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds"),
        "harness": importlib.metadata.version("lm_eval"),
        "job": os.environ.get("TROUPE_JOB"),
        "tasks": tasks,
        "scores": scores_of(results),
    }
    output.with_suffix(".json").write_text(json.dumps(summary, default=handle_non_serializable))


def main(directory: Path) -> None:
    request = json.loads((directory / "request.json").read_text(encoding="utf-8"))
    for index, model in enumerate(request["models"]):
        evaluate(model["source"], model["arguments"], request, directory / str(index))
        gc.collect()  # The next model needs the memory.


if __name__ == "__main__":
    main(Path(sys.argv[1]))
