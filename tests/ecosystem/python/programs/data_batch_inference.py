"""After "End-to-end: Offline Batch Inference" and "Working with Images": models in pools of actors, on arrays, photos, tables and texts."""

import json
import os
from pathlib import Path

import numpy as np
import pandas as pd
import ray
import torch
from PIL import Image
from pyarrow import parquet
from ray.data.datasource.partitioning import Partitioning
from sklearn.linear_model import LogisticRegression


def rounded(values):
    return np.asarray(values, "float64").round(6).tolist()


class TorchPredictor:
    def __init__(self, model):
        self.model = ray.get(model).eval()

    def __call__(self, batch):
        with torch.inference_mode():
            output = self.model(torch.as_tensor(batch.pop("data"), dtype=torch.float64))
        return {**batch, "output": output.numpy(), "gpus": [len(ray.get_gpu_ids())] * len(output)}


class TablePredictor:
    def __init__(self, model):
        self.model = model

    def __call__(self, frame):
        return pd.DataFrame({"prediction": self.model.predict(frame)})


class Completer:
    def __call__(self, batch):
        batch["output"] = [f"{text} {text.split()[0].lower()}" for text in batch["text"]]
        return batch


def preprocess(row):
    return {
        "data": row["image"].transpose(2, 0, 1) / 255,
        "name": Path(row["path"]).name,
        "kind": row["kind"],
    }


def on_arrays():
    model = ray.put(torch.nn.Sequential(torch.nn.Linear(10, 2), torch.nn.Sigmoid()).double())
    dataset = ray.data.from_numpy(random.normal(size=(50, 10)))
    predictions = dataset.map_batches(
        TorchPredictor,
        fn_constructor_args=(model,),
        num_gpus=1,
        batch_size=8,
        compute=ray.data.ActorPoolStrategy(size=2),
    )
    return [(rounded(row["output"]), row["gpus"]) for row in predictions.take_all()]


def on_photos():
    for number in range(20):
        (directory := Path("photos", ("cat", "dog")[number % 2])).mkdir(parents=True, exist_ok=True)
        Image.fromarray(random.integers(256, size=(20 + number, 40 - number, 3), dtype="uint8")).save(
            directory / f"{number}.jpg"
        )
    model = ray.put(torch.nn.Sequential(torch.nn.Conv2d(3, 2, 16), torch.nn.Flatten()).double())
    partitioning = Partitioning("dir", field_names=["kind"], base_dir="photos")
    dataset = ray.data.read_images(
        "photos", mode="RGB", size=(16, 16), include_paths=True, partitioning=partitioning
    ).map(preprocess)
    predictions = dataset.map_batches(
        TorchPredictor, fn_constructor_kwargs={"model": model}, batch_size=6, concurrency=1
    )
    predictions.drop_columns(["gpus"]).write_parquet(f"local://{Path.cwd()}/predictions")
    rows = ray.data.read_parquet("predictions").sort("name").take_all()
    return [
        parquet.read_table("predictions").column_names,
        [(row["name"], row["kind"], rounded(row["output"])) for row in rows],
    ]


def on_a_table():
    frame = pd.DataFrame(random.normal(size=(200, 3)), columns=["mean radius", "mean texture", "area"])
    frame.assign(target=(frame.sum(axis=1) > 0).astype(int)).to_csv("table.csv", index=False)
    train, test = ray.data.read_csv("table.csv").train_test_split(test_size=0.3)
    model = LogisticRegression().fit(
        train.drop_columns(["target"]).to_pandas(), train.to_pandas()["target"].to_numpy("int64")
    )
    scores = test.drop_columns(["target"]).map_batches(
        TablePredictor,
        fn_constructor_args=[model],
        compute=ray.data.ActorPoolStrategy(min_size=1, max_size=2),
        batch_format="pandas",
    )
    return scores.take_all()


def on_texts():
    Path("prompts.txt").write_text("Complete this\n\nFor me\nCafé au lait\n")
    ray.data.read_text("prompts.txt").map_batches(Completer, concurrency=1, batch_size=2).repartition(
        1
    ).write_json("answers")
    return [
        json.loads(line) for file in Path("answers").glob("*.json") for line in file.read_text().splitlines()
    ]


os.environ.pop("CUDA_VISIBLE_DEVICES", None)
ray.init(num_cpus=4, num_gpus=2)
ray.data.DataContext.get_current().execution_options.preserve_order = True
random = np.random.default_rng(0)
torch.manual_seed(0)
print(
    "result",
    json.dumps({"arrays": on_arrays(), "photos": on_photos(), "table": on_a_table(), "texts": on_texts()}),
)
