import argparse
import os

import record
import torch
from accelerate import Accelerator

parser = argparse.ArgumentParser()
parser.add_argument("--lr", type=float, default=0.01)
args = parser.parse_args()

accelerator = Accelerator(cpu=True, log_with="wandb")
accelerator.init_trackers("example", config=vars(args))
if accelerator.is_main_process:
    record.write(parameters=vars(args), port=os.environ["MASTER_PORT"], world_size=accelerator.num_processes)
    record.wait_for_other_trials()
torch.manual_seed(accelerator.process_index)
inputs = torch.randn(16, 4)
model = torch.nn.Linear(4, 1)
model, optimizer = accelerator.prepare(model, torch.optim.SGD(model.parameters(), lr=args.lr))
for epoch in range(1, 4):
    loss = torch.nn.functional.mse_loss(model(inputs), inputs.sum(dim=1, keepdim=True))
    optimizer.zero_grad()
    accelerator.backward(loss)
    optimizer.step()
    mean = accelerator.reduce(loss.detach(), "mean").item()
    if accelerator.is_main_process:
        record.write(value=mean, weights=record.weights_of(model.state_dict()))
    accelerator.log({"loss": mean}, step=epoch)
accelerator.save(accelerator.unwrap_model(model).state_dict(), "model.pt")
accelerator.wait_for_everyone()
accelerator.end_training()
