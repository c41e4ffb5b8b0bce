"""Two ranks train until the signal before the time limit, at which Lightning saves a checkpoint and requeues the job."""

import json
import os
import time
from pathlib import Path

import lightning
import torch

import time_limit

RESTARTS = int(os.environ.get("SLURM_RESTART_COUNT", "0"))


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(1, 1)

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.01)

    def training_step(self, batch):
        return self.layer(batch).square().mean()

    def on_train_start(self):
        self.first_step = self.global_step

    def on_train_epoch_end(self):
        if RESTARTS == 0 and self.current_epoch == 2:
            if self.global_rank == 0:
                time_limit.approach()
            time.sleep(600)

    def on_save_checkpoint(self, checkpoint):
        if self.global_rank == 0:
            time_limit.restore()


lightning.seed_everything(1)
model = Model()
trainer = lightning.Trainer(
    accelerator="cpu",
    devices=1,
    num_nodes=2,
    strategy="ddp",
    max_epochs=5,
    logger=False,
    enable_checkpointing=False,
    enable_progress_bar=False,
)
trainer.fit(model, torch.utils.data.DataLoader(torch.arange(8.0).reshape(8, 1) / 8, batch_size=2))
if trainer.is_global_zero:
    result = {
        "restarts": RESTARTS,
        "ranks": trainer.world_size,
        "steps": [model.first_step, trainer.global_step],
        "weight": model.layer.weight.item(),
    }
    Path("result.json").write_text(json.dumps(result))
