"""Usage: torchrun --nproc-per-node 2 peer.py ddp|fsdp WIDTH. Prints the median seconds per step of main.cpp's network."""

import sys
import time

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

LAYERS, WARMUP_STEPS, MEASURED_STEPS, BATCH_SIZE = 24, 3, 8, 64


class Perceptron(nn.Module):  # type: ignore[misc]
    def __init__(self, width: int) -> None:
        super().__init__()
        self.layers = nn.ModuleList(nn.Linear(width, width) for _ in range(LAYERS))

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        for layer in self.layers:
            x = x + torch.relu(layer(x))
        return x.square().mean()


def main() -> None:
    kind, width = sys.argv[1], int(sys.argv[2])
    torch.set_num_threads(1)
    dist.init_process_group("gloo")
    model = Perceptron(width)
    if kind == "fsdp":
        mesh = init_device_mesh("cpu", (dist.get_world_size(),))
        for module in (*model.layers, model):
            fully_shard(module, mesh=mesh)
    else:
        model = nn.parallel.DistributedDataParallel(model, gradient_as_bucket_view=True)
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-4, fused=True)
    seconds = []
    for _ in range(WARMUP_STEPS + MEASURED_STEPS):
        start = time.perf_counter()
        optimizer.zero_grad()
        model(torch.randn(BATCH_SIZE // dist.get_world_size(), width)).backward()
        optimizer.step()
        seconds.append(time.perf_counter() - start)
    if dist.get_rank() == 0:
        print(sorted(seconds[WARMUP_STEPS:])[MEASURED_STEPS // 2])
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
