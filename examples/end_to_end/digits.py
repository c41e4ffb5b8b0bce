"""Prepares data, and tunes, trains, evaluates and serves a classifier of handwritten digits."""

import json
import subprocess
import tempfile
import urllib.request
from typing import Any

import sklearn.datasets
import torch
import troupe
from torch import nn
from troupe import data, serve, train, tune
from troupe.train.torch import prepare_model

troupe.init()
subprocess.run(["build/augmenter"], check=True)
augmenter = troupe.find("augmenter")

digits = sklearn.datasets.load_digits()
rows = data.from_items({"image": image, "label": label} for image, label in zip(digits.images, digits.target))
rows = rows.map_batches(lambda batch: batch | {"image": batch["image"].astype("float32") / 16})
training, validation, test = rows.random_shuffle(seed=0).split_proportionately([0.6, 0.2])
print(f"prepared {training.count()} + {validation.count()} + {test.count()} images")


def new_model() -> nn.Module:
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 256), nn.ReLU(), nn.Linear(256, 10))


def train_epoch(model: nn.Module, optimizer: Any, shard: data.DataIterator, strength: float) -> None:
    for batch in shard.iter_batches(batch_size=32, local_shuffle_buffer_size=1000):
        images = augmenter.distort.remote(batch["image"], strength).get()  # This calls C++.
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(torch.tensor(images)), torch.tensor(batch["label"])).backward()
        optimizer.step()


def trial(config: dict[str, float]) -> None:
    model = new_model()
    optimizer = torch.optim.Adam(model.parameters(), config["lr"])
    (batch,) = validation.iter_torch_batches(batch_size=1000)
    while True:
        train_epoch(model, optimizer, training, config["strength"])
        tune.report({"loss": nn.functional.cross_entropy(model(batch["image"]), batch["label"]).item()})


space = {"lr": tune.loguniform(1e-3, 3e-2), "strength": tune.uniform(0, 1)}
scheduler = tune.schedulers.ASHAScheduler(max_t=40, grace_period=10, reduction_factor=2)
settings = tune.TuneConfig(metric="loss", mode="min", num_samples=12, scheduler=scheduler)
best = tune.Tuner(trial, param_space=space, tune_config=settings).fit().get_best_result().config
print(f"tuned {best}")


def loop(config: dict[str, float]) -> None:
    model = new_model()
    parallel = prepare_model(model)
    optimizer = torch.optim.Adam(parallel.parameters(), config["lr"])
    schedule = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 60)
    for _ in range(60):
        train_epoch(parallel, optimizer, train.get_dataset_shard("train"), config["strength"])
        schedule.step()
    with tempfile.TemporaryDirectory() as directory:
        torch.save(model.state_dict(), f"{directory}/model.pt")
        train.report({}, train.Checkpoint(directory) if train.get_context().get_world_rank() == 0 else None)


ranks, datasets = train.ScalingConfig(num_workers=2), {"train": training.union(validation)}
result = train.TorchTrainer(loop, train_loop_config=best, scaling_config=ranks, datasets=datasets).fit()
weights = torch.load(f"{result.checkpoint.path}/model.pt", map_location="cpu")


class Classifier:
    def __init__(self) -> None:
        self.model = new_model()
        self.model.load_state_dict(weights)

    def __call__(self, batch: dict[str, Any]) -> dict[str, Any]:
        return batch | {"digit": self.model(torch.tensor(batch["image"])).argmax(1)}


predictions = test.map_batches(Classifier, batch_size=64, concurrency=2).materialize()
accuracy = predictions.filter(expr="digit == label").count() / test.count()
print(f"test accuracy {accuracy:.3f}")
if accuracy < 0.9:
    raise SystemExit("the model is not good enough to serve")


class Service:
    def __init__(self) -> None:
        self.classifier = Classifier()

    async def __call__(self, request: Any) -> Any:
        return self.classifier({"image": await request.json()})["digit"].tolist()


serve.run(serve.deployment(Service).bind(), name="digits")
sample = test.take_batch(10)
body = json.dumps(sample["image"].tolist()).encode()
with urllib.request.urlopen("http://127.0.0.1:8000/", body) as response:
    print(f"served {json.load(response)} for {sample['label'].tolist()}")
print(f"distorted {augmenter.count.remote().get()} images in C++")
troupe.kill(augmenter)
