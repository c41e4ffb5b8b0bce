"""After "A Guide to Population Based Training with Tune" and "Class API": bad members continue from the checkpoints of good ones."""

import json

import ray
from ray import tune
from ray.tune.schedulers import PopulationBasedTraining


class Climber(tune.Trainable):
    def setup(self, config):
        self.rates = []

    def step(self):
        self.rates.append(self.config["rate"])
        return {"height": sum(self.rates), "steps": len(self.rates), "first": self.rates[0]}

    def save_checkpoint(self, checkpoint_dir):
        return {"rates": self.rates}

    def load_checkpoint(self, checkpoint):
        self.rates = checkpoint["rates"]


ray.init(num_cpus=2, include_dashboard=False)
scheduler = PopulationBasedTraining(
    time_attr="training_iteration",
    perturbation_interval=3,
    quantile_fraction=0.5,
    synch=True,
    hyperparam_mutations={"rate": tune.uniform(0.5, 1.5)},
)
results = tune.Tuner(
    Climber,
    param_space={"rate": tune.grid_search([0.001, 1.0])},
    tune_config=tune.TuneConfig(metric="height", mode="max", scheduler=scheduler),
    run_config=tune.RunConfig(stop={"training_iteration": 6}),
).fit()
print(
    "result",
    json.dumps(
        {
            "members": [
                {name: result.metrics[name] for name in ("steps", "first", "training_iteration")}
                for result in results
            ],
            "mutated": sorted(result.config["rate"] != 1.0 for result in results),
            "high": [result.metrics["height"] >= 4.5 for result in results],
            "checkpoints": [result.checkpoint is not None for result in results],
        }
    ),
)
