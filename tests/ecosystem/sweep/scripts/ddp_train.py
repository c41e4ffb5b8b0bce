import argparse
import os

import record
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

parser = argparse.ArgumentParser()
parser.add_argument("--lr", type=float, default=0.01)
args = parser.parse_args()

dist.init_process_group("gloo")
rank = dist.get_rank()
if rank == 0:
    record.write(parameters=vars(args), port=os.environ["MASTER_PORT"], world_size=dist.get_world_size())
    record.wait_for_other_trials()
torch.manual_seed(rank)
inputs = torch.randn(16, 4)
model = DistributedDataParallel(torch.nn.Linear(4, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=args.lr)
for epoch in range(1, 4):
    loss = torch.nn.functional.mse_loss(model(inputs), inputs.sum(dim=1, keepdim=True))
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    total = loss.detach()
    dist.all_reduce(total)
    if rank == 0:
        record.write(value=total.item(), weights=record.weights_of(model.state_dict()))
        print(f"epoch={epoch} loss={total.item()}")
if rank == 0:
    torch.save(model.module.state_dict(), "model.pt")
dist.barrier()
dist.destroy_process_group()
