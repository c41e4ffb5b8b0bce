"""The Python programs of data_pipelines: data_pipeline_peers.py PROGRAM DIRECTORY ARGUMENT...

Each reads DIRECTORY/shards with two CPUs, and prints "result SECONDS COUNT". The seconds exclude imports and the start of a cluster."""

import contextlib
import functools
import importlib
import itertools
import os
import sys
import time
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from local_cluster import ray_environment

package = importlib.import_module


def read_shards(directory: Path) -> Any:
    datasets = package("datasets")
    datasets.disable_progress_bars()
    return datasets.Dataset.from_parquet(
        sorted(map(str, directory.glob("shards/*"))), cache_dir=str(directory / "cache"), num_proc=2
    )


def tokenize_and_pack(batch: dict[str, list[Any]], tokenizer: Any, length: int) -> dict[str, list[list[int]]]:
    encoded = tokenizer(batch["text"], return_attention_mask=False, verbose=False)["input_ids"]
    ids = list(itertools.chain.from_iterable([*one, tokenizer.eos_token_id] for one in encoded))
    return {"input_ids": [ids[at : at + length] for at in range(0, len(ids), length)]}


def pack(directory: Path, model: str, length: str, min_score: str) -> tuple[float, int]:
    """Counts the tokens."""
    compute, _ = package("pyarrow.compute"), package("datasets")
    encode = functools.partial(
        tokenize_and_pack,
        tokenizer=package("transformers").AutoTokenizer.from_pretrained(model),
        length=int(length),
    )
    began = time.monotonic()
    rows = read_shards(directory).filter(
        lambda scores: [score >= int(min_score) for score in scores],
        input_columns="score",
        batched=True,
        num_proc=2,
    )
    rows = rows.map(encode, batched=True, num_proc=2, remove_columns=rows.column_names)
    return time.monotonic() - began, compute.sum(compute.list_value_length(rows.data["input_ids"])).as_py()


def chat(directory: Path, model: str, length: str) -> tuple[float, int]:
    """Runs SFTTrainer's preparation without a model, and counts the tokens in the loss."""
    trl, compute = package("trl"), package("pyarrow.compute")
    tokenizer = package("transformers").AutoTokenizer.from_pretrained(model)
    config = trl.SFTConfig(
        str(directory / "run"),
        max_length=int(length),
        assistant_only_loss=True,
        dataset_num_proc=2,
        use_cpu=True,
        bf16=False,
    )
    template = package("trl.chat_template_utils").get_training_chat_template(tokenizer)
    trainer = types.SimpleNamespace(_tokenizer=tokenizer, chat_template=template, completion_only_loss=False)
    prepare = trl.SFTTrainer._prepare_dataset
    began = time.monotonic()
    rows = prepare(trainer, read_shards(directory), tokenizer, config, False, None, "train")
    return time.monotonic() - began, compute.sum(
        compute.not_equal(compute.list_flatten(rows.data["labels"]), -100)
    ).as_py()


@contextlib.contextmanager
def data_api(framework: str, directory: Path, store_bytes: str) -> Iterator[Any]:
    """Yields ray.data or troupe.data, with a cluster whose workers have started."""
    os.environ.update(ray_environment(directory))
    module, data = package(framework), package(f"{framework}.data")
    options = {"include_dashboard": False, "_node_ip_address": "127.0.0.1"} if framework == "ray" else {}
    module.init(address="local", num_cpus=2, object_store_memory=int(store_bytes), **options)
    try:
        data.range(1000).random_shuffle().map_batches(lambda batch: batch).count()
        yield data
    finally:
        module.shutdown()


def count_rows(directory: Path) -> int:
    return int(package("pyarrow.dataset").dataset(directory).count_rows())


def shuffle(directory: Path, framework: str, store_bytes: str) -> tuple[float, int]:
    """Counts the records."""
    with data_api(framework, directory, store_bytes) as data:
        began = time.monotonic()
        data.read_parquet(str(directory / "shards")).random_shuffle(seed=0).write_parquet(
            str(directory / "shuffled")
        )
        return time.monotonic() - began, count_rows(directory / "shuffled")


class Brightness:
    def __call__(self, batch: dict[str, Any]) -> dict[str, Any]:
        return {"label": batch["image"][:, ::8, ::8].mean(axis=(1, 2)).argmax(axis=1)}


def images(directory: Path, framework: str, store_bytes: str) -> tuple[float, int]:
    """Counts the images."""
    with data_api(framework, directory, store_bytes) as data:
        began = time.monotonic()
        photos = data.read_images(str(directory / "shards"), size=(224, 224), mode="RGB")
        # An actor that reserved a CPU would leave only one for decoding.
        photos.map_batches(
            Brightness, compute=data.ActorPoolStrategy(size=1), batch_size=32, num_cpus=0
        ).write_parquet(str(directory / f"labels of {framework}"))
        return time.monotonic() - began, count_rows(directory / f"labels of {framework}")


def batches(directory: Path, framework: str, store_bytes: str) -> tuple[float, int]:
    """Counts the rows."""
    package("torch")
    with data_api(framework, directory, store_bytes) as data:
        began = time.monotonic()
        rows = sum(
            batch["embedding"].shape[0]
            for batch in data.read_parquet(str(directory / "shards")).iter_torch_batches(batch_size=256)
        )
        return time.monotonic() - began, rows


def driver_memory(directory: Path, framework: str, store_bytes: str) -> tuple[float, int]:
    """Counts the KiB of this process's peak memory in a shuffle."""
    seconds, _ = shuffle(directory, framework, store_bytes)
    return seconds, next(
        int(line.split()[1])
        for line in Path("/proc/self/status").read_text().splitlines()
        if line.startswith("VmHWM:")
    )


if __name__ == "__main__":
    os.environ["TOKENIZERS_PARALLELISM"] = "false"
    programs: Any = {
        program.__name__: program for program in (pack, chat, shuffle, images, batches, driver_memory)
    }
    print("result", *programs[sys.argv[1]](Path(sys.argv[2]), *sys.argv[3:]), flush=True)
