"""Usage: train_regression.py NAME ddp|fsdp2 MIN_RANKS MAX_RANKS [STORAGE]

Trains a small network with dropout, with a checkpoint every third step. Each rank writes its process to NAME.rank.N, and the result is NAME.json.
Before the step or the checkpoint that the file NAME.pause names, rank 0 creates NAME.paused and waits until the first changes."""

import json
import os
import sys
import tempfile
import time
from pathlib import Path

import torch
from torch.distributed import checkpoint as sharded
from torch.distributed.checkpoint.state_dict import (
    StateDictOptions,
    get_model_state_dict,
    get_state_dict,
    set_state_dict,
)
from torch.distributed.fsdp import fully_shard
from torch.utils.data import DataLoader, TensorDataset

import troupe
from troupe import train
from troupe.train.torch import prepare_data_loader, prepare_model

SAMPLES, EPOCHS = 83, 3
NAME, SCHEME, MIN_RANKS, MAX_RANKS, *STORAGE = sys.argv[1:]
PREFIX = os.path.abspath(NAME)


def pause_at(place, step):
    pause = Path(f"{PREFIX}.pause")
    if (
        train.get_context().get_world_rank() == 0
        and pause.exists()
        and pause.read_text() == f"{place} {step}"
    ):
        Path(f"{PREFIX}.paused").touch()
        while pause.read_text() == f"{place} {step}":
            time.sleep(0.01)


def loop():
    rank = train.get_context().get_world_rank()
    Path(f"{PREFIX}.rank.{rank}").write_text(str(os.getpid()))
    torch.manual_seed(0)
    inputs = torch.randn(SAMPLES, 4)
    loader = prepare_data_loader(
        DataLoader(
            TensorDataset(inputs, inputs.sum(1, keepdim=True), torch.arange(SAMPLES)),
            batch_size=4,
            shuffle=True,
        )
    )
    model = torch.nn.Sequential(
        torch.nn.Linear(4, 16), torch.nn.Dropout(0.1), torch.nn.ReLU(), torch.nn.Linear(16, 1)
    )
    model = prepare_model(model) if SCHEME == "ddp" else fully_shard(model)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    progress = {"step": 0, "loader": {"epoch": 0}, "used": []}
    if checkpoint := train.get_checkpoint():
        with checkpoint.as_directory() as directory:
            state = dict(zip(("model", "optimizer"), get_state_dict(model, optimizer), strict=True))
            sharded.load(state, checkpoint_id=directory)
            set_state_dict(
                model, optimizer, model_state_dict=state["model"], optim_state_dict=state["optimizer"]
            )
            progress = json.loads(Path(directory, "progress.json").read_text())
            loader.load_state_dict(progress["loader"])
    for epoch in range(progress["loader"]["epoch"], EPOCHS):
        loader.sampler.set_epoch(epoch)
        for x, y, numbers in loader:
            progress["step"] += 1
            pause_at("step", progress["step"])
            torch.manual_seed(progress["step"])
            optimizer.zero_grad()
            loss = torch.nn.functional.mse_loss(model(x), y)
            loss.backward()
            optimizer.step()
            of_ranks = [None] * train.get_context().get_world_size()
            torch.distributed.all_gather_object(of_ranks, numbers.tolist())
            progress["used"].append([epoch, of_ranks])
            if progress["step"] % 3:
                train.report({"loss": loss})
                continue
            with tempfile.TemporaryDirectory() as directory:
                sharded.save(
                    dict(zip(("model", "optimizer"), get_state_dict(model, optimizer), strict=True)),
                    checkpoint_id=directory,
                )
                Path(directory, "progress.json").write_text(
                    json.dumps(progress | {"loader": loader.state_dict()})
                )
                pause_at("checkpoint", progress["step"])
                train.report({"loss": loss}, train.Checkpoint(directory))
    weights = get_model_state_dict(model, options=StateDictOptions(full_state_dict=True))
    return {"weights": {name: tensor.tolist() for name, tensor in weights.items()}, "used": progress["used"]}


troupe.init()
run = train.RunConfig(
    NAME,
    STORAGE[0] if STORAGE else "runs",
    failure_config=train.FailureConfig(20),
    checkpoint_config=train.CheckpointConfig(2),
)
scaling = train.ScalingConfig((int(MIN_RANKS), int(MAX_RANKS)), placement_strategy="SPREAD")
result = train.TorchTrainer(
    loop,
    scaling_config=scaling,
    run_config=run,
    torch_config=train.TorchConfig(timeout_s=float(os.environ.get("HANG_SECONDS", "600"))),
).fit()
Path(f"{PREFIX}.json").write_text(json.dumps(result.return_value))
