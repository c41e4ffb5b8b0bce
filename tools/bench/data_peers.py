"""The baselines for versus_data: data_peers.py data_tokenise|data_pipeline TEXT TOKENIZER. Prints MiB/s."""

import functools
import importlib
import itertools
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ALL, CHUNK, LENGTH = 1_000_000_000, 1 << 16, 512  # as in data.cpp


@functools.cache
def compiled(tokenizer: Path) -> Any:
    import tokenizers

    return tokenizers.Tokenizer.from_file(str(tokenizer)).compile()


def tokenize(text: Path, tokenizer: Path) -> float:
    os.environ.update(RAYON_NUM_THREADS="2", TOKENIZERS_PARALLELISM="true")
    whole = text.read_text()
    chunks = [whole[at : at + CHUNK] for at in range(0, len(whole), CHUNK)]
    compiled(tokenizer).encode_batch(chunks[:2], add_special_tokens=False)  # This starts the threads.
    begin = time.monotonic()
    compiled(tokenizer).encode_batch(chunks, add_special_tokens=False)
    return text.stat().st_size / 2**20 / (time.monotonic() - begin)


def rows_of(table: Any, tokenizer: Path) -> dict[str, Any]:
    """Applies all steps of the pipeline to a batch."""
    import numpy
    from pyarrow import compute

    texts = compute.ascii_ltrim(table["text"], " ")
    texts = texts.filter(compute.greater_equal(compute.binary_length(texts), 20))
    encoder = compiled(tokenizer)
    end = [encoder.token_to_id("<|endoftext|>")]
    encoded = encoder.encode_batch(texts.to_pylist(), add_special_tokens=False)
    tokens = numpy.fromiter(itertools.chain.from_iterable(one.ids + end for one in encoded), numpy.int32)
    return {"tokens": tokens[: len(tokens) // LENGTH * LENGTH].reshape(-1, LENGTH)}


def pipeline(text: Path, tokenizer: Path) -> float:
    os.environ.update(
        TOKENIZERS_PARALLELISM="false", RAY_USAGE_STATS_ENABLED="0", PYTHONPATH=str(Path(__file__).parent)
    )
    import data_peers  # Workers import the module by name, and so keep their tokenizer.

    ray = importlib.import_module("ray")  # mypy would mistake the directory beside this file for the package.

    def run(files: list[str]) -> None:
        rows = ray.data.read_text(files).map_batches(
            data_peers.rows_of, fn_args=[tokenizer], batch_format="pyarrow", batch_size=8192
        )
        for _ in rows.iter_batches(batch_size=32):
            pass

    size = text.stat().st_size
    with tempfile.TemporaryDirectory() as directory:
        files = [f"{directory}/{i}.txt" for i in range(-(-ALL // size))]
        for file in files:
            Path(file).symlink_to(text.resolve())
        ray.init(
            address="local",
            include_dashboard=False,
            logging_level="ERROR",
            _node_ip_address="127.0.0.1",
            _temp_dir=directory,
        )
        run(files[:2])  # This starts the workers before the measurement.
        begin = time.monotonic()
        run(files)
        seconds = time.monotonic() - begin
        ray.shutdown()
    return size * len(files) / 2**20 / seconds


if __name__ == "__main__":
    measure = {"data_tokenise": tokenize, "data_pipeline": pipeline}[sys.argv[1]]
    print(measure(Path(sys.argv[2]), Path(sys.argv[3])))
