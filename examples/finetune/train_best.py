"""Runs `troupe train` with the best hyperparameters of a sweep, and kills one rank to show the recovery.

Usage: train_best.py TRAINING_FILE BEST_TRIAL_JSON"""

import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

METRICS = Path("out/run/metrics.jsonl")
KILL_AFTER_STEP = 13


def listed(kind: str) -> Any:
    return json.loads(
        subprocess.run(["troupe", "list", kind, "--json"], check=True, stdout=subprocess.PIPE).stdout
    )


def kill_one_rank(training_file: str) -> None:
    drivers = {job["job"] for job in listed("jobs") if f"troupe-train {training_file}" in job["command"]}
    rank = next(
        actor
        for actor in listed("actors")
        if actor["job"] in drivers and actor["class"] == "troupe::train::Rank" and actor["phase"] == "alive"
    )
    print(f"killing the rank {rank['actor']}", flush=True)
    subprocess.run(["troupe", "kill", rank["actor"]], check=True)


def main(training_file: str, best_trial: str) -> int:
    training_file = str(Path(training_file).resolve())
    best = json.loads(Path(best_trial).read_text())["parameters"]
    overrides = [f"optimizer.lr={best['optimizer']['lr']}", f"lora.rank={best['lora']['rank']}"]
    with subprocess.Popen(["troupe", "train", training_file, *overrides]) as training:
        is_resumed = METRICS.exists()
        while training.poll() is None and not is_resumed:
            if METRICS.exists() and METRICS.read_text().count("\n") >= KILL_AFTER_STEP:
                kill_one_rank(training_file)
                break
            time.sleep(0.2)
        return training.wait()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
