"""The baselines of data_pipelines: data_pipeline_peers.py pack|chat|shuffle DIRECTORY ARGUMENT...

Each reads DIRECTORY/shards with two CPUs, and prints "result SECONDS COUNT". The seconds exclude imports and the start of Ray."""

import functools
import importlib
import itertools
import os
import sys
import time
import types
from pathlib import Path
from typing import Any

from local_cluster import ray_environment

package = importlib.import_module


def read_shards(directory: Path) -> Any:
    datasets = package("datasets")
    datasets.disable_progress_bars()
    return datasets.Dataset.from_parquet(sorted(map(str, directory.glob("shards/*"))), cache_dir=str(directory / "cache"), num_proc=2)


def tokenize_and_pack(batch: dict[str, list[Any]], tokenizer: Any, length: int) -> dict[str, list[list[int]]]:
    encoded = tokenizer(batch["text"], return_attention_mask=False, verbose=False)["input_ids"]
    ids = list(itertools.chain.from_iterable([*one, tokenizer.eos_token_id] for one in encoded))
    return {"input_ids": [ids[at : at + length] for at in range(0, len(ids), length)]}


def pack(directory: Path, model: str, length: str, min_score: str) -> tuple[float, int]:
    """Counts the tokens."""
    compute, _ = package("pyarrow.compute"), package("datasets")
    encode = functools.partial(tokenize_and_pack, tokenizer=package("transformers").AutoTokenizer.from_pretrained(model), length=int(length))
    began = time.monotonic()
    rows = read_shards(directory).filter(lambda scores: [score >= int(min_score) for score in scores], input_columns="score", batched=True, num_proc=2)
    rows = rows.map(encode, batched=True, num_proc=2, remove_columns=rows.column_names)
    return time.monotonic() - began, compute.sum(compute.list_value_length(rows.data["input_ids"])).as_py()


def chat(directory: Path, model: str, length: str) -> tuple[float, int]:
    """Runs SFTTrainer's preparation without a model, and counts the tokens in the loss."""
    trl, compute = package("trl"), package("pyarrow.compute")
    tokenizer = package("transformers").AutoTokenizer.from_pretrained(model)
    config = trl.SFTConfig(str(directory / "run"), max_length=int(length), assistant_only_loss=True, dataset_num_proc=2, use_cpu=True, bf16=False)
    template = package("trl.chat_template_utils").get_training_chat_template(tokenizer)
    trainer = types.SimpleNamespace(_tokenizer=tokenizer, chat_template=template, completion_only_loss=False)
    prepare = trl.SFTTrainer._prepare_dataset
    began = time.monotonic()
    rows = prepare(trainer, read_shards(directory), tokenizer, config, False, None, "train")
    return time.monotonic() - began, compute.sum(compute.not_equal(compute.list_flatten(rows.data["labels"]), -100)).as_py()


def shuffle(directory: Path, store_bytes: str) -> tuple[float, int]:
    """Counts the records."""
    os.environ.update(ray_environment(directory))
    ray = package("ray")
    ray.init(address="local", num_cpus=2, object_store_memory=int(store_bytes), include_dashboard=False, _node_ip_address="127.0.0.1")
    try:
        ray.data.read_parquet(str(directory / "shards/00.parquet")).random_shuffle().count()  # This starts the workers.
        began = time.monotonic()
        ray.data.read_parquet(str(directory / "shards")).random_shuffle(seed=0).write_parquet(str(directory / "shuffled"), compression="zstd")
        seconds = time.monotonic() - began
    finally:
        ray.shutdown()
    return seconds, package("pyarrow.dataset").dataset(directory / "shuffled").count_rows()


if __name__ == "__main__":
    os.environ["TOKENIZERS_PARALLELISM"] = "false"
    peer: Any = {"pack": pack, "chat": chat, "shuffle": shuffle}[sys.argv[1]]
    print("result", *peer(Path(sys.argv[2]), *sys.argv[3:]), flush=True)
