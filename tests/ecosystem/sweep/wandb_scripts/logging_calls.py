"""Logs in every way that reaches a sweep, and prints the attributes of the run."""

import json
import os

import wandb
from wandb.sdk.lib import RunDisabled
from wandb.sdk.lib.config_util import ConfigError
from wandb.wandb_run import Run

seen = {"before": wandb.run, "login": wandb.login()}
run = wandb.init(project="demo", mode="online", group="a", job_type="train", tags=["x"], notes="text")
run.define_metric("loss", summary="min")
wandb.define_metric("*", step_metric="epoch")
wandb.log({"loss": 0.5, "epoch": 1, "text": "3", "table": wandb.Table(columns=["a"], data=[[1]])})
run.log({"validation": {"loss": 0.25, "top": {"5": 1}}}, commit=False)
run.log({"loss": 0.75}, step=500)
seen["step"] = run.step
run.log({"loss": float("nan"), "up": float("inf"), "down": float("-inf")}, 501, True)
run.summary["loss"] = 0.5
run.summary["best"] = 0.125
wandb.summary.update({"best": 0.125, "test": {"accuracy": 0.5}})
run.summary["test"]["f1"] = 0.25
run.summary.final = 2
seen["summary"] = [run.summary["epoch"], run.summary.get("best"), run.summary.get("absent")]
seen["types"] = [isinstance(run, Run), isinstance(run, RunDisabled), issubclass(ConfigError, wandb.Error)]
seen["lengths"] = [len(run.id), len(wandb.sdk.lib.runid.generate_id())]
for name in "name project entity group job_type tags notes sweep_id url offline disabled resumed".split():
    seen[name] = getattr(run, name)
with open(os.path.join(run.dir, "model.txt"), "w") as file:
    file.write("weights")
wandb.finish()
seen["after"] = wandb.run
print("seen", json.dumps(seen))
