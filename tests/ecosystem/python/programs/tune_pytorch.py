"""After "How to use Tune with PyTorch": ASHA, checkpoints, resources, and data that all trials share."""

import json
import os
import tempfile

import ray
import torch
from ray import tune
from ray.tune import Checkpoint
from ray.tune.schedulers import ASHAScheduler

EPOCHS = 8


def network(config):
    torch.manual_seed(0)
    return torch.nn.Sequential(
        torch.nn.Linear(4, config["hidden"]), torch.nn.Tanh(), torch.nn.Linear(config["hidden"], 1)
    )


def train(config, data):
    model = network(config)
    optimizer = torch.optim.SGD(model.parameters(), lr=config["lr"])
    for _ in range(EPOCHS):
        for _ in range(5):
            optimizer.zero_grad()
            torch.nn.functional.mse_loss(model(data[0]), data[1]).backward()
            optimizer.step()
        with tempfile.TemporaryDirectory() as directory:
            torch.save(model.state_dict(), os.path.join(directory, "model.pt"))
            tune.report(
                {"loss": torch.nn.functional.mse_loss(model(data[0]), data[1]).item()},
                checkpoint=Checkpoint.from_directory(directory),
            )


ray.init(num_cpus=2, include_dashboard=False)
torch.manual_seed(1)
inputs = torch.randn(256, 4)
targets = inputs.sum(1, keepdim=True)
results = tune.Tuner(
    tune.with_resources(tune.with_parameters(train, data=(inputs, targets)), resources={"cpu": 2, "gpu": 0}),
    tune_config=tune.TuneConfig(
        metric="loss",
        mode="min",
        scheduler=ASHAScheduler(max_t=EPOCHS, grace_period=2, reduction_factor=2),
        max_concurrent_trials=1,
    ),
    run_config=tune.RunConfig(
        checkpoint_config=tune.CheckpointConfig(
            num_to_keep=2, checkpoint_score_attribute="loss", checkpoint_score_order="min"
        )
    ),
    param_space={"hidden": tune.choice([16]), "lr": tune.grid_search([0.01, 0.1, 0.0001])},
).fit()
best = results.get_best_result("loss", "min")
trained = network(best.config)
with best.checkpoint.as_directory() as checkpoint_directory:
    trained.load_state_dict(torch.load(os.path.join(checkpoint_directory, "model.pt")))
print(
    "result",
    json.dumps(
        {
            "config": best.config,
            "loss": round(best.metrics["loss"], 5),
            "reloaded": round(torch.nn.functional.mse_loss(trained(inputs), targets).item(), 5),
            "iterations": sorted(
                (result.config["lr"], result.metrics["training_iteration"]) for result in results
            ),
            "curve": best.metrics_dataframe["loss"].round(5).tolist(),
            "kept": [os.path.basename(checkpoint.path) for checkpoint, _ in best.best_checkpoints],
        }
    ),
)
