"""Trains the networks with PyTorch's DistributedDataParallel on Gloo, with the settings of torch_trainee.

Usage: reference.py RANK DIRECTORY. DIRECTORY/runs.json lists the runs, and rank 0 writes DIRECTORY/expected.pt.
A run has the network's `model`, and a list of `steps`, each with its number of `ranks` and its `samples`.
"""

import contextlib
import json
import sys
from pathlib import Path

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from support.pytorch.networks import SAMPLES, make_network

WORLD_SIZE = 3


def make_optimizer(network, run):
    trainable = {name: value for name, value in network.named_parameters() if value.requires_grad}
    groups = [
        {
            "params": [value for name, value in trainable.items() if name.endswith(".bias")],
            "lr": 6e-3,
            "weight_decay": 0,
        },
        {"params": [value for name, value in trainable.items() if not name.endswith(".bias")]},
    ]
    if run.get("sgd"):
        return torch.optim.SGD(groups, lr=3e-3, momentum=0.9, weight_decay=0.1)
    return torch.optim.AdamW(groups, lr=3e-3, betas=(0.85, 0.95), eps=1e-5, weight_decay=0.1)


def backward(model, network, run, step, group):
    """Returns this rank's share of the mean loss."""
    ranks, samples, accumulate = step["ranks"], step["samples"], run.get("accumulate", 1)
    weight = (network.data(samples)[1] != -100).sum()
    total = 0
    for index in range(accumulate):
        piece, pieces = dist.get_rank(group) * accumulate + index, ranks * accumulate
        part = samples[piece * len(samples) // pieces : (piece + 1) * len(samples) // pieces]
        with contextlib.nullcontext() if index + 1 == accumulate else model.no_sync():
            with torch.autocast("cpu", enabled="precision" in run):
                loss = model(*network.data(part)) / weight
            (loss * ranks).backward()
        total += loss.detach()
    return total


def train(run, rank, groups):
    network = make_network(run["model"])
    optimizer = make_optimizer(network, run)
    schedule = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min(1, (step + 1) / 4))
    model, ranks, losses, norms = None, None, [], []
    for step in run["steps"]:
        if step["ranks"] != ranks:
            # This is what a resume on another number of ranks does.
            states = [network.state_dict(), optimizer.state_dict(), schedule.state_dict()]
            dist.broadcast_object_list(states, 0)
            network = make_network(run["model"])
            optimizer = make_optimizer(network, run)
            schedule = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min(1, (step + 1) / 4))
            for target, state in zip((network, optimizer, schedule), states, strict=True):
                target.load_state_dict(state)
            ranks = step["ranks"]
            model = (
                DistributedDataParallel(network, process_group=groups[ranks], find_unused_parameters=True)
                if rank < ranks
                else None
            )
        if model is None:
            continue
        optimizer.zero_grad(set_to_none=True)
        loss = backward(model, network, run, step, groups[ranks])
        dist.all_reduce(loss, group=groups[ranks])
        losses.append(loss.item())
        norms.append(torch.nn.utils.clip_grad_norm_(network.parameters(), 1).item())
        optimizer.step()
        schedule.step()
    with torch.no_grad():
        validation = network.eval()(*network.data(range(SAMPLES))).item() / SAMPLES
    return {"state": network.state_dict(), "losses": losses, "norms": norms, "val_loss": validation}


def main():
    rank, directory = int(sys.argv[1]), Path(sys.argv[2])
    torch.set_num_threads(1)
    dist.init_process_group("gloo", f"file://{directory}/store", world_size=WORLD_SIZE, rank=rank)
    groups = {size: dist.new_group(list(range(size))) for size in range(1, WORLD_SIZE + 1)}
    results = [train(run, rank, groups) for run in json.loads((directory / "runs.json").read_text())]
    if rank == 0:
        torch.save(results, directory / "expected.pt")
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
