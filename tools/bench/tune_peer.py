"""Usage: tune_peer.py troupe|ray. Runs `sweep_python` on this machine, and prints the trials per second.

Both frameworks have their defaults, so each trial has a new process. The time is that of fit()."""

import importlib
import os
import sys
import time
from typing import Any

import torch

TRIALS, TRIAL_SECONDS = 200, 0.01


def train(config: dict[str, Any]) -> dict[str, float]:
    end = time.perf_counter() + TRIAL_SECONDS
    weights = torch.ones(16)
    while time.perf_counter() < end:
        weights -= config["lr"] * weights
    return {"loss": weights.square().sum().item()}


def main(framework: str) -> None:
    api, tune = importlib.import_module(framework), importlib.import_module(f"{framework}.tune")
    options = (
        {"include_dashboard": False, "logging_level": "ERROR", "_node_ip_address": "127.0.0.1"}
        if framework == "ray"
        else {}
    )
    api.init(address="local", num_cpus=len(os.sched_getaffinity(0)), **options)
    tuner = tune.Tuner(
        train,
        param_space={"lr": tune.loguniform(1e-5, 0.1)},
        tune_config=tune.TuneConfig(metric="loss", mode="min", num_samples=TRIALS),
        run_config=tune.RunConfig(storage_path=os.environ["TROUPE_HOME"], verbose=0),
    )
    begin = time.perf_counter()
    results = tuner.fit()
    seconds = time.perf_counter() - begin
    if results.num_terminated != TRIALS:
        sys.exit(f"only {results.num_terminated} of {TRIALS} trials have succeeded")
    print("result", TRIALS / seconds)
    api.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
