import argparse

import lightning as L
import record
import torch
from lightning.pytorch.callbacks import ModelCheckpoint, TQDMProgressBar
from lightning.pytorch.loggers import TensorBoardLogger, WandbLogger
from torch.utils.data import DataLoader, TensorDataset


class Regression(L.LightningModule):
    def __init__(self, lr, bar_only=False):
        super().__init__()
        self.save_hyperparameters()
        self.layer = torch.nn.Linear(4, 1)

    def training_step(self, batch, batch_idx):
        loss = torch.nn.functional.mse_loss(self.layer(batch[0]), batch[1])
        self.log("train_loss", loss, prog_bar=True)
        return loss

    def validation_step(self, batch, batch_idx):
        loss = torch.nn.functional.mse_loss(self.layer(batch[0]), batch[1])
        if not self.trainer.sanity_checking:
            record.write(value=loss.item(), weights=record.weights_of(self.state_dict()))
        self.log("val_loss", loss, prog_bar=True, logger=False if self.hparams.bar_only else None)

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=self.hparams.lr)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--lr", type=float, default=0.01)
    parser.add_argument("--logger", choices=["wandb", "tensorboard", "none"])
    parser.add_argument("--bar", choices=["default", "tqdm"], default="default")
    args = parser.parse_args()
    record.write(parameters=vars(args))

    L.seed_everything(0)
    inputs = torch.randn(32, 4)
    data = TensorDataset(inputs, inputs.sum(dim=1, keepdim=True))
    logger = False
    if args.logger == "wandb":
        logger = WandbLogger(project="example")
    elif args.logger == "tensorboard":
        logger = TensorBoardLogger("logs")
    callbacks = [ModelCheckpoint("checkpoints", monitor="val_loss")]
    if args.bar == "tqdm":
        callbacks.append(TQDMProgressBar())
    trainer = L.Trainer(
        max_epochs=round(0.2 / args.lr), logger=logger, log_every_n_steps=1, callbacks=callbacks
    )
    model = Regression(args.lr, bar_only=args.bar == "tqdm")
    trainer.fit(model, DataLoader(data, batch_size=16), DataLoader(data, batch_size=32))
