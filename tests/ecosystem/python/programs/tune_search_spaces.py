"""After "Working with Tune Search Spaces" and "Analyzing Tune Experiment Results"."""

import itertools
import json

import ray
from ray import tune

counter = itertools.count()
calls = []


def objective(config):
    calls.append(config)
    for step in range(3):
        yield {
            "score": config["model"]["width"] * (2 - abs(step - 1)) + config["serial"],
            "calls": len(calls),
            "details": {"step": step, "kind": config["kind"].__name__},
        }


ray.init(num_cpus=2, include_dashboard=False)
space = {
    "kind": tune.grid_search([int, float]),
    "model": {
        "width": tune.grid_search([1, 4]),
        "sizes": [tune.randint(3, 4), 7],
        "shape": tune.choice([(1, 2)]),
    },
    "double": tune.sample_from(lambda config: 2 * config["model"]["width"]),
    "serial": tune.sample_from(lambda _: next(counter)),
    "lr": tune.loguniform(1e-4, 1e-2),
    "dropout": tune.quniform(0.2, 0.4, 0.1),
    "constant": "text",
}
results = tune.Tuner(objective, param_space=space, tune_config=tune.TuneConfig(num_samples=2)).fit()
assert all(
    1e-4 <= result.config["lr"] <= 1e-2 and round(result.config["dropout"], 9) in (0.2, 0.3, 0.4)
    for result in results
)
columns = [
    "score",
    "calls",
    "details/step",
    "details/kind",
    "training_iteration",
    "config/model/width",
    "config/double",
    "config/serial",
    "config/constant",
]
print(
    "result",
    json.dumps(
        {
            "last": results.get_dataframe()[columns].sort_values("config/serial").to_dict("list"),
            "best": results.get_dataframe(filter_metric="score", filter_mode="max")[columns]
            .sort_values("config/serial")
            .to_dict("list"),
            "model": repr(sorted(results.get_best_result("score", "min").config["model"].items())),
            "winners": [
                results.get_best_result("score", "min", scope).config["serial"]
                for scope in ("last", "all", "avg", "last-5-avg")
            ],
            "counts": [len(results), results.num_terminated, results.num_errors],
        }
    ),
)
