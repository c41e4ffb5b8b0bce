"""After "A Guide To Parallelism and Resources" and "Trial-level fault tolerance": trials use actors and tasks, and some fail."""

import json
import tempfile
from pathlib import Path

import ray
from ray import tune


@ray.remote
def square(number):
    return number * number


@ray.remote(num_cpus=1)
class Total:
    value = 0

    def add(self, number):
        self.value += number
        return self.value


def objective(config):
    if config["n"] == 0:
        raise ZeroDivisionError("n is 0")
    first = 0
    if checkpoint := tune.get_checkpoint():
        first = int(Path(checkpoint.to_directory(), "step").read_text()) + 1
    squares = sum(ray.get([square.remote(number) for number in range(config["n"])]))
    total = Total.remote()
    for step in range(first, 3):
        if step == 2 and first == 0 and config["n"] == 3:
            raise ConnectionError("a failure that passes")
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "step").write_text(str(step))
            tune.report(
                {"total": ray.get(total.add.remote(squares)), "first": first},
                checkpoint=tune.Checkpoint.from_directory(directory),
            )


ray.init(num_cpus=2, include_dashboard=False)
analysis = tune.run(
    objective,
    config={"n": tune.grid_search([0, 3, 4])},
    resources_per_trial=tune.PlacementGroupFactory([{"CPU": 1}, {"CPU": 1}]),
    metric="total",
    mode="max",
    max_failures=1,
    raise_on_failed_trial=False,
)
results = tune.Tuner(
    lambda config: 1 / config["n"],
    param_space={"n": tune.grid_search([0, 4])},
    tune_config=tune.TuneConfig(mode="max"),
).fit()
print(
    "result",
    json.dumps(
        {
            "trials": [
                [trial.status, *map(trial.last_result.get, ("total", "first", "training_iteration"))]
                for trial in sorted(analysis.trials, key=lambda trial: trial.config["n"])
            ],
            "best": [analysis.best_config, Path(analysis.best_checkpoint.path).name],
            "errors": [isinstance(error, ZeroDivisionError) for error in results.errors],
            "returned": results.get_best_result().metrics["_metric"],
        }
    ),
)
