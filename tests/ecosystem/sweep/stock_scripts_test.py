"""Scripts that know nothing about Troupe are swept, and the sweep records what the scripts themselves saw."""

import os
import re

from support.ecosystem import needs_model, slow

from .sweep_case import SweepCase, grid
from .trials import files_in

COMPLETE = "complete"
HYPERBAND = {"type": "hyperband", "min_iter": 2}


class ModelCase(SweepCase):
    def assert_weights(self, trial, code, path):
        """`code` loads `path` into `state`, which must be the trial's weights at its best value."""
        script = f"import record, sys\npath = sys.argv[1]\n{code}\nprint('weights', record.weights_of(state))"
        loaded = float(re.search(r"^weights (.*)", self.call("python", "-c", script, path), re.MULTILINE)[1])
        best = min((line for line in trial["record"] if "value" in line), key=lambda line: line["value"])
        self.assertAlmostEqual(loaded, best["weights"], places=9)

    def assert_last_is_stopped(self, trials, metric):
        """The scripts train longer at a lower learning rate, so the last trial runs until it is stopped."""
        self.assertEqual(trials[-1]["state"], "stopped")
        self.assert_metric(trials, metric, [COMPLETE, *(trial["state"] for trial in trials[1:])])

    def path_without_wandb(self):
        return f"{self.python_without_wandb(with_other_packages=True).parent}:{os.environ['PATH']}"


class PlainWandb(SweepCase):
    def test_init_and_log(self):
        nested = {"parameters": {"name": {"value": "sgd"}}}
        parameters = {"lr": [1e-05, 0.1], "scale": [1.0], "model.depth": [2], "optimizer": nested}
        definition = grid("plain_wandb.py", "loss", parameters)
        self.assert_metric(self.sweep(definition), "loss", [COMPLETE] * 2)
        self.assertIn("wandb.log() at plain_wandb.py:14", self.output)
        self.assertFalse((self.work / "wandb").exists())

    def test_agent_with_a_function(self):
        trials = self.sweep(grid("wandb_agent.py", "score", {"x": [0.5, 2.0], "y": [1]}))
        self.assert_metric(trials, "score", [COMPLETE] * 2)


class Lightning(ModelCase):
    LOAD = (
        "from lightning_train import Regression\nstate = Regression.load_from_checkpoint(path).state_dict()"
    )

    def check_wandb_logger(self, **variables):
        parameters = {"lr": [0.05, 0.04, 1e-7], "logger": ["wandb"]}
        trials = self.sweep(
            grid("lightning_train.py", "val_loss", parameters, early_terminate=HYPERBAND), **variables
        )
        self.assert_last_is_stopped(trials, "val_loss")
        best = self.best(trials)
        (checkpoint,) = files_in(best["files"])
        self.assert_weights(best, self.LOAD, best["files"] / checkpoint)

    def test_wandb_logger(self):
        self.check_wandb_logger()

    @slow
    def test_wandb_logger_with_the_stand_in(self):
        self.check_wandb_logger(PATH=self.path_without_wandb())

    @slow
    def test_tensorboard_logger(self):
        trials = self.sweep(
            grid("lightning_train.py", "val_loss", {"lr": [0.05, 0.04], "logger": ["tensorboard"]})
        )
        self.assert_metric(trials, "val_loss", [COMPLETE] * 2, tolerance=1e-6)  # Events hold 32-bit numbers.

    @slow
    def test_default_progress_bar(self):
        trials = self.sweep(grid("lightning_train.py", "val_loss", {"lr": [0.05, 0.04], "logger": ["none"]}))
        self.assert_metric(trials, "val_loss", [COMPLETE] * 2)

    @slow
    def test_metric_only_in_the_tqdm_bar(self):
        trials = self.sweep(
            grid("lightning_train.py", "val_loss", {"lr": [0.05, 0.04], "logger": ["none"], "bar": ["tqdm"]})
        )
        self.assert_metric(trials, "val_loss", [COMPLETE] * 2, tolerance=5e-3)  # The bar shows three digits.


class Trainer(ModelCase):
    LOAD = (
        "import transformers\n"
        "assert transformers.AutoTokenizer.from_pretrained(path).tokenize('good') == ['good']\n"
        "state = transformers.AutoModelForSequenceClassification.from_pretrained(path).state_dict()"
    )

    def check_report_to_wandb(self, **variables):
        parameters = {"learning_rate": [0.02, 0.01, 1e-7], "report_to": ["wandb"]}
        trials = self.sweep(
            grid("trainer_train.py", "eval/loss", parameters, early_terminate=HYPERBAND), **variables
        )
        self.assert_last_is_stopped(trials, "eval/loss")
        best = self.best(trials)
        self.assert_weights(best, self.LOAD, best["files"] / "model")

    def test_report_to_wandb(self):
        self.check_report_to_wandb()

    @slow
    def test_report_to_wandb_with_the_stand_in(self):
        self.check_report_to_wandb(PATH=self.path_without_wandb())

    @slow
    def test_printed_dictionaries(self):
        trials = self.sweep(
            grid("trainer_train.py", "eval_loss", {"learning_rate": [0.02, 0.01], "report_to": ["none"]})
        )
        self.assert_metric(trials, "eval_loss", [COMPLETE] * 2, tolerance=5e-4)  # It prints four digits.

    @needs_model("sentence-transformers/all-MiniLM-L6-v2")
    def test_pretrained_model(self):
        parameters = {
            "learning_rate": [1e-4, 1e-6],
            "epochs": [2],
            "report_to": ["wandb"],
            "pretrained": ["sentence-transformers/all-MiniLM-L6-v2"],
        }
        trials = self.sweep(grid("trainer_train.py", "eval/loss", parameters))
        self.assert_metric(trials, "eval/loss", [COMPLETE] * 2)
        best = self.best(trials)
        self.assert_weights(best, self.LOAD, best["files"] / "model")


class Hydra(SweepCase):
    def check(self, macro, parameters):
        trials = self.sweep(
            grid("hydra_train.py", "loss", parameters, command=["${interpreter}", "${program}", macro])
        )
        self.assert_metric(trials, "loss", [COMPLETE] * 2)

    def test_args_no_hyphens(self):
        parameters = {"optimizer.lr": [1e-05, 0.1], "fraction": [1.0], "shuffle": [False], "layers": [[4, 2]]}
        self.check("${args_no_hyphens}", parameters)

    def test_each_trial_has_its_own_directory(self):
        self.check("${args_no_hyphens}", {"optimizer.lr": [0.1, 0.2]})
        for number, rate in enumerate((0.1, 0.2), 1):
            self.assertIn(
                f"optimizer.lr={rate}",
                (self.out / f"trials/000{number}/hydra/.hydra/overrides.yaml").read_text(),
            )
        self.assertFalse((self.work / "outputs").exists())

    def test_the_return_value_is_the_metric(self):
        for metric in ("error", "return_value"):
            trials = self.sweep(
                grid(
                    "hydra_train.py",
                    metric,
                    {"optimizer.lr": [0.1, 0.2]},
                    command=["${interpreter}", "${program}", "${args_no_hyphens}"],
                )
            )
            self.assertEqual(
                [trial["value"] for trial in trials], [trial["record"][-1]["value"] for trial in trials]
            )
            self.assertIn(f"reading {metric} from the return value", self.output)

    def test_args_append_hydra(self):
        self.check("${args_append_hydra}", {"decay": [0.0, 0.5], "model.depth": [2]})

    def test_args_override_hydra(self):
        self.check(
            "${args_override_hydra}",
            {"decay": [0.0, 0.5], "optimizer": {"parameters": {"name": {"value": "sgd"}}}},
        )


@slow
class Launchers(ModelCase):
    LOAD = "import torch\nstate = torch.load(path)"

    def check(self, program, launcher, world_size, troupe=None, **variables):
        command = [*launcher.split(), "${program}", "${args}"]
        trials = self.sweep(
            grid(program, "loss", {"lr": [0.1, 0.05]}, command=command, troupe=troupe or {}), **variables
        )
        self.assert_metric(trials, "loss", [COMPLETE] * 2)
        for trial in trials:
            self.assertEqual(trial["record"][0]["world_size"], world_size)
            self.assert_weights(trial, self.LOAD, trial["files"] / "model.pt")
        return {trial["record"][0]["port"] for trial in trials}

    def start_two_nodes(self):
        self.start_head("--heartbeat-timeout", "60s")
        for name in ("first", "second"):
            self.start_node("--name", name, "--cpus", "1")

    def test_torchrun_side_by_side(self):
        ports = self.check("ddp_train.py", "torchrun --nproc_per_node 2", 2, RECORD_TOGETHER="2")
        self.assertEqual(len(ports - {"29500"}), 2)

    def test_torchrun_on_two_nodes(self):
        self.start_two_nodes()
        self.check(
            "ddp_train.py", "torchrun --nproc_per_node 1", 2, {"nodes": 2, "cpus": 1, "concurrency": 1}
        )

    def test_accelerate_side_by_side(self):
        launcher = "accelerate launch --multi_gpu --num_processes 2"  # The script selects the CPU.
        ports = self.check("accelerate_train.py", launcher, 2, RECORD_TOGETHER="2")
        self.assertEqual(len(ports - {"29500"}), 2)

    def test_accelerate_on_two_nodes(self):
        self.start_two_nodes()
        launcher = "accelerate launch --multi_gpu --num_machines 2 --num_processes 2"
        self.check("accelerate_train.py", launcher, 2, {"nodes": 2, "cpus": 1, "concurrency": 1})
