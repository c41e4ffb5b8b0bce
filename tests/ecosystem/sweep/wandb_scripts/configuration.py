"""Prints what a script sees of its configuration."""

import argparse
import copy
import json
import pathlib

import wandb

seen = {}
defaults = {
    "lr": 0.01,
    "model.depth": 1,
    "optimizer": {"rate": 1, "momentum": 0.9},
    "shape": (3, 4),
    "batch": 64,
}
with wandb.init(config=defaults) as run:
    seen["initial"] = copy.deepcopy(dict(run.config))
    seen["defaults"] = defaults
    wandb.config.lr = 0.5
    wandb.config["model.depth"] = 99
    wandb.config.update({"whole": 7, "added": 1})
    wandb.config.update({"added": 2, "optimizer": None}, allow_val_change=True)
    wandb.config.update(argparse.Namespace(lr=0.25, data=pathlib.Path("data/train")))
    wandb.config.setdefaults({"batch": 1, "seed": 5})
    wandb.config.later = "value"
    seen["changed"] = run.config.as_dict()
    seen["access"] = [
        run.config.lr,
        run.config["model.depth"],
        run.config.optimizer["rate"],
        run.config.values,
    ]
    seen["missing"] = [run.config.get("absent", 3), "absent" in run.config, hasattr(run.config, "absent")]
    seen["keys"] = sorted(run.config.keys())
    seen["items"] = dict(run.config.items())
    seen["unpacked"] = {**wandb.config}

for fold in range(2):
    run = wandb.init(config=argparse.Namespace(lr=0.01, fold=fold), reinit="finish_previous")
    seen[f"fold {fold}"] = dict(wandb.config)
seen["same run"] = wandb.init() is run
print("seen", json.dumps(seen))
