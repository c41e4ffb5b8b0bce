"""Trainings in the style of Ray Train's guides to PyTorch, Lightning and transformers, and to data, failures and sweeps."""

import json
import os
import tempfile
from pathlib import Path

import lightning.pytorch as pl
import ray
import ray.data
import ray.train.huggingface.transformers
import ray.train.lightning
import ray.train.torch
import torch
import transformers
from ray import tune
from ray.train import Checkpoint, CheckpointConfig, FailureConfig, RunConfig, ScalingConfig
from ray.train.torch import TorchTrainer
from ray.tune.integration.ray_train import TuneReportCallback
from torch.utils.data import DataLoader, TensorDataset

STORAGE = os.path.abspath("runs")


def make_data():
    inputs = torch.randn(50, 4, generator=torch.Generator().manual_seed(1))
    return TensorDataset(inputs, inputs.sum(1, keepdim=True))


def rounded(tensors):
    return [round(tensor.double().abs().sum().item(), 4) for tensor in tensors]


def torch_loop(config):
    torch.manual_seed(0)
    model = ray.train.torch.prepare_model(torch.nn.Linear(4, 1))
    optimizer = torch.optim.SGD(model.parameters(), lr=config["lr"])
    loader = ray.train.torch.prepare_data_loader(DataLoader(make_data(), batch_size=8, shuffle=True))
    first_epoch = 0
    if checkpoint := ray.train.get_checkpoint():
        with checkpoint.as_directory() as directory:
            state = torch.load(os.path.join(directory, "model.pt"))
        model.load_state_dict(state["model"])
        first_epoch = state["epoch"] + 1
    for epoch in range(first_epoch, 4):
        loader.sampler.set_epoch(epoch)
        for x, y in loader:
            loss = torch.nn.functional.mse_loss(model(x), y)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
        if config.get("fails") and epoch == 2 and not checkpoint:
            raise ValueError("a failure for the test")
        with tempfile.TemporaryDirectory() as directory:
            torch.save({"model": model.state_dict(), "epoch": epoch}, os.path.join(directory, "model.pt"))
            is_first = ray.train.get_context().get_world_rank() == 0
            ray.train.report(
                {"loss": round(loss.item(), 4), "epoch": epoch, "resumed": bool(checkpoint)},
                checkpoint=Checkpoint.from_directory(directory) if is_first else None,
            )


class Regression(pl.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)

    def training_step(self, batch, index):
        self.log("loss", loss := torch.nn.functional.mse_loss(self.layer(batch[0]), batch[1]))
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.05)


def lightning_loop():
    pl.seed_everything(0)
    trainer = pl.Trainer(
        max_epochs=2,
        devices="auto",
        accelerator="auto",
        strategy=ray.train.lightning.RayDDPStrategy(),
        logger=False,
        enable_checkpointing=False,
        plugins=[ray.train.lightning.RayLightningEnvironment()],
        callbacks=[ray.train.lightning.RayTrainReportCallback()],
        enable_progress_bar=False,
    )
    ray.train.lightning.prepare_trainer(trainer).fit(
        Regression(), train_dataloaders=DataLoader(make_data(), batch_size=8, shuffle=True)
    )


def transformers_loop():
    torch.manual_seed(0)
    model = transformers.GPT2LMHeadModel(
        transformers.GPT2Config(vocab_size=16, n_embd=8, n_layer=1, n_head=1, n_positions=8)
    )
    arguments = transformers.TrainingArguments(
        tempfile.mkdtemp(),
        max_steps=4,
        save_steps=2,
        logging_steps=1,
        use_cpu=True,
        report_to=[],
        disable_tqdm=True,
        learning_rate=0.01,
    )
    batches = ray.train.get_dataset_shard("train").iter_torch_batches(batch_size=4)
    trainer = transformers.Trainer(model, arguments, train_dataset=batches)
    trainer.add_callback(ray.train.huggingface.transformers.RayTrainReportCallback())
    ray.train.huggingface.transformers.prepare_trainer(trainer).train()


def fit(name, loop, config=None, datasets=None, **settings):
    scaling = ScalingConfig(num_workers=2, resources_per_worker={"CPU": 0.5})
    return TorchTrainer(
        loop,
        train_loop_config=config,
        datasets=datasets,
        scaling_config=scaling,
        run_config=RunConfig(name=name, storage_path=STORAGE, **settings),
    ).fit()


def trial(config):
    fit(f"trial-{tune.get_context().get_trial_id()}", torch_loop, config, callbacks=[TuneReportCallback()])


ray.init(num_cpus=3, include_dashboard=False, _node_ip_address="127.0.0.1")
plain = fit(
    "torch",
    torch_loop,
    {"lr": 0.05, "fails": True},
    failure_config=FailureConfig(max_failures=1),
    checkpoint_config=CheckpointConfig(
        num_to_keep=2, checkpoint_score_attribute="loss", checkpoint_score_order="min"
    ),
)
lightning = fit("lightning", lightning_loop)
# All rows are equal, because Ray does not promise which rank gets which.
language = fit(
    "transformers",
    transformers_loop,
    datasets={
        "train": ray.data.range(32).map(
            lambda row: dict.fromkeys(("input_ids", "labels"), torch.arange(8).numpy())
        )
    },
)
sweep = tune.Tuner(
    trial,
    param_space={"lr": tune.grid_search([0.001, 0.05])},
    tune_config=tune.TuneConfig(max_concurrent_trials=1),
    run_config=tune.RunConfig(storage_path=STORAGE),
).fit()
best = sweep.get_best_result("loss", "min")
print(
    "result",
    json.dumps(
        {
            "torch": [
                plain.metrics,
                [metrics for _, metrics in plain.best_checkpoints],
                rounded(torch.load(Path(plain.checkpoint.path, "model.pt"))["model"].values()),
            ],
            "lightning": [
                sorted(lightning.metrics),
                lightning.metrics["step"],
                rounded(
                    torch.load(Path(lightning.checkpoint.path, "checkpoint.ckpt"))["state_dict"].values()
                ),
            ],
            "transformers": [
                language.metrics["step"],
                rounded(
                    transformers.GPT2LMHeadModel.from_pretrained(
                        Path(language.checkpoint.path, "checkpoint")
                    ).parameters()
                ),
            ],
            "sweep": [
                best.config["lr"],
                best.metrics["loss"],
                os.path.isdir(best.metrics["checkpoint_path"]),
            ],
        }
    ),
)
