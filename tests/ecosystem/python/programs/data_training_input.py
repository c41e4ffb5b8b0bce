"""After "Data Loading and Preprocessing", "Shuffling Data" and "Iterating over Data": two ranks train on the shares of a dataset.

The order of the rows is random, so each epoch is one step with the gradients of all rows."""

import json
from pathlib import Path

import numpy as np
import pyarrow as pa
import ray
import torch
from pyarrow import parquet
from ray.data.collate_fn import ArrowBatchCollateFn

FEATURES = ["a", "b", "c"]


def normalize(batch, means, deviations):
    columns = [(batch.pop(name) - means[f"mean({name})"]) / deviations[f"std({name})"] for name in FEATURES]
    return {**batch, "features": np.stack(columns, axis=1)}


class Collate(ArrowBatchCollateFn):
    def __call__(self, batch):
        return torch.tensor(batch["features"].to_pylist(), dtype=torch.float64), torch.tensor(
            batch["target"].to_pylist(), dtype=torch.float64
        )


@ray.remote(num_cpus=1)
class Rank:
    def __init__(self, train, validation):
        self.train, self.validation = train, validation

    def epoch(self, weights):
        weights, ids, batches = torch.tensor(weights, requires_grad=True), [], []
        for batch in self.train.iter_torch_batches(
            batch_size=64, prefetch_batches=2, local_shuffle_buffer_size=128, local_shuffle_seed=1
        ):
            (batch["features"] @ weights - batch["target"]).square().sum().backward()
            ids += batch["id"].tolist()
            batches.append({name: f"{tensor.dtype} {tuple(tensor.shape)}" for name, tensor in batch.items()})
        losses = [
            (features @ weights - target).square().mean().item()
            for features, target in self.validation.iter_torch_batches(batch_size=50, collate_fn=Collate())
        ]
        return {
            "gradient": weights.grad.numpy(),
            "ids": ids,
            "batches": batches,
            "losses": np.round(losses, 6).tolist(),
        }


def write_inputs():
    random = np.random.default_rng(0)
    for name, first in (*((f"train/{number}", 150 * number) for number in range(4)), ("validation/0", 600)):
        values = random.normal(3, 2, (3, 150))
        Path(name).parent.mkdir(exist_ok=True)
        parquet.write_table(
            pa.table(
                {
                    "id": range(first, first + 150),
                    **dict(zip(FEATURES, values, strict=True)),
                    "target": [1, -2, 0.5] @ (values - 3),
                    "note": ["x"] * 150,
                }
            ),
            f"{name}.parquet",
        )


ray.init(num_cpus=4)
context = ray.data.DataContext.get_current()
context.execution_options = ray.data.ExecutionOptions(preserve_order=True)
context.execution_options.resource_limits = ray.data.ExecutionResources.for_limits(cpu=2)
write_inputs()
source = ray.data.read_parquet("train", shuffle="files").drop_columns(["note"])
statistics = {"means": source.mean(FEATURES), "deviations": source.std(FEATURES)}
validation = (
    ray.data.read_parquet("validation", columns=[*FEATURES, "target"])
    .map_batches(normalize, fn_kwargs=statistics)
    .materialize()
)
datasets = {
    "shuffled files": source.map_batches(normalize, fn_kwargs=statistics),
    "cached": source.map_batches(normalize, fn_kwargs=statistics).materialize().randomize_block_order(seed=2),
    "shuffled rows": source.random_shuffle().map_batches(normalize, fn_kwargs=statistics),
}
results = {}
for name, dataset in datasets.items():
    shards = dataset.streaming_split(
        2, equal=True, locality_hints=[ray.get_runtime_context().get_node_id()] * 2
    )
    ranks, weights = [Rank.remote(shard, validation.iterator()) for shard in shards], np.zeros(3)
    for epoch in range(2):
        reports = ray.get([rank.epoch.remote(weights) for rank in ranks])
        weights = weights - 0.4 * sum(report["gradient"] for report in reports) / 600
        ids = [number for report in reports for number in report["ids"]]
        results[f"{name} {epoch}"] = {
            "weights": weights.round(6).tolist(),
            "has each row once": sorted(ids) == list(range(600)),
            "is shuffled": ids != sorted(ids),
            "ranks": [(report["batches"], report["losses"]) for report in reports],
        }
    for rank in ranks:
        ray.kill(rank)
print("result", json.dumps(results))
