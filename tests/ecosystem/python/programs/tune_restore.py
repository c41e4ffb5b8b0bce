"""After "How to Enable Fault Tolerance in Ray Tune". The test kills the first run while the second trial waits for the file `hold` to go."""

import json
import os
import tempfile
import time
from pathlib import Path

import ray
from ray import tune

HERE = Path.cwd()


def train(config):
    first = 1
    if checkpoint := tune.get_checkpoint():
        with checkpoint.as_directory() as directory:
            first = json.loads(Path(directory, "state.json").read_text())["epoch"] + 1
    for epoch in range(first, 5):
        while (config["x"], epoch) == (2, 3) and (HERE / "hold").exists():
            (HERE / "held").touch()
            time.sleep(0.05)
        with open(HERE / "epochs", "a") as log:
            print(config["x"], epoch, file=log)
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "state.json").write_text(json.dumps({"epoch": epoch}))
            tune.report({"score": config["x"] * epoch}, checkpoint=tune.Checkpoint.from_directory(directory))


ray.init(num_cpus=1, include_dashboard=False)
path = os.path.join(HERE, "results", "experiment")
if tune.Tuner.can_restore(path):
    tuner = tune.Tuner.restore(path, trainable=train, resume_errored=True)
else:
    tuner = tune.Tuner(
        train,
        param_space={"x": tune.grid_search([1, 2, 3])},
        tune_config=tune.TuneConfig(metric="score", mode="max"),
        run_config=tune.RunConfig(name="experiment", storage_path=str(HERE / "results")),
    )
results = tuner.fit()
print(
    "result",
    json.dumps(
        {
            "trials": sorted(
                [result.config["x"], result.metrics["score"], result.metrics["training_iteration"]]
                for result in results
            ),
            "best": results.get_best_result().config,
            "epochs": sorted((HERE / "epochs").read_text().splitlines()),
        }
    ),
)
