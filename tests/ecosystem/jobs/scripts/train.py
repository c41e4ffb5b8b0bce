"""Trains a small network with DistributedDataParallel, and resumes from its own checkpoint. It does not know Troupe."""

import json
import os

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

EPOCHS = 5

dist.init_process_group("gloo")
rank = dist.get_rank()
torch.manual_seed(0)
inputs = torch.randn(64, 4)
dataset = TensorDataset(inputs, inputs.sum(dim=1, keepdim=True))
sampler = DistributedSampler(dataset)
loader = DataLoader(dataset, batch_size=8, sampler=sampler)
network = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Tanh(), torch.nn.Linear(8, 1))
optimizer = torch.optim.SGD(network.parameters(), lr=0.05, momentum=0.9)

first_epoch = 1
if os.path.exists("checkpoint.pt"):
    checkpoint = torch.load("checkpoint.pt")
    network.load_state_dict(checkpoint["model"])
    optimizer.load_state_dict(checkpoint["optimizer"])
    first_epoch = checkpoint["epoch"] + 1

model = DistributedDataParallel(network)
for epoch in range(first_epoch, EPOCHS + 1):
    sampler.set_epoch(epoch)
    for batch, targets in loader:
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(model(batch), targets).backward()
        optimizer.step()
    if rank == 0:
        torch.save(
            {"model": network.state_dict(), "optimizer": optimizer.state_dict(), "epoch": epoch},
            f"epoch-{epoch}.tmp",
        )
        os.replace(f"epoch-{epoch}.tmp", "checkpoint.pt")
        print(f"saved epoch {epoch}", flush=True)

if rank == 0:
    weights = {name: value.tolist() for name, value in network.state_dict().items()}
    with open("result.json", "w", encoding="utf-8") as file:
        json.dump({"world_size": dist.get_world_size(), "weights": weights}, file)
dist.barrier()
del (
    model
)  # Its reducer would keep the threads of the process group running while Python exits, which can abort.
dist.destroy_process_group()
