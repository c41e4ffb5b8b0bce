"""The stand-in for `wandb` and the real package give the same results on the same scripts."""

import json
import re
import sys

from support.ecosystem import slow

from .trials import HERE, TrialCase, files_in

PARAMETERS = {
    "lr": 1e-05,
    "large": 1e22,
    "whole": 1.0,
    "count": 1,
    "flag": True,
    "nothing": None,
    "layers": [1, 2.0, "3", 1e-07],
    "texts": ["1e-5", "no", "2024-01-01", "größe 尺寸 😀"],
    "values": 4,
    "model.depth": 3,
    "optimizer": {"rate": 0.1, "schedule": {"kind": "cosine"}},
}
DEFAULTS_FILE = """\
# Defaults
wandb_version: 1
epochs:
  desc: Number of epochs
  value: 3  # A comment
lr:
  value: 0.5
batch:
  value: 32
decay:
  value: 1.0e-4
decay_as_text:
  value: 1e-4
sizes:
  value: [1, 2.5, "a, #b", 'it''s', plain text, null, off]
"""


def seen_by(trial):
    return json.loads(re.search(r"^seen (.*)", trial.output(), re.MULTILINE)[1])


class StandIn(TrialCase):
    def compare(self, script, parameters=None, with_other_packages=False, **variables):
        """Returns the trial of the real package."""
        real = self.start_trial(script, parameters, **variables)
        stand_in = self.start_trial(
            script, parameters, self.python_without_wandb(with_other_packages), **variables
        )
        self.finish(real)
        self.finish(stand_in)
        self.assert_same_json(seen_by(stand_in), seen_by(real))
        # The IDs of runs are random.
        self.assert_same_json(
            *([{**line, "_run": "_run" in line} for line in one.lines()] for one in (stand_in, real))
        )
        self.assertEqual(files_in(stand_in.files), files_in(real.files))
        return real

    def test_configuration(self):
        (self.work / "config-defaults.yaml").write_text(DEFAULTS_FILE)
        trial = self.compare(HERE / "wandb_scripts/configuration.py", PARAMETERS)
        seen = seen_by(trial)
        merged = {**PARAMETERS, "optimizer": {**PARAMETERS["optimizer"], "momentum": 0.9}}
        for moment, expected in [
            ("initial", merged),
            ("changed", merged),
            ("fold 0", PARAMETERS),
            ("fold 1", PARAMETERS),
        ]:
            self.assert_same_json({name: seen[moment][name] for name in PARAMETERS}, expected)
        self.assertEqual((seen["initial"]["epochs"], seen["initial"]["batch"]), (3, 64))
        self.assertEqual(trial.notices(), [])

    def test_logging_and_attributes(self):
        (self.work / "wandb").mkdir()  # The logs of earlier runs are not the package.
        trial = self.compare(
            HERE / "wandb_scripts/logging_calls.py", TROUPE_TRIAL="7", PYTHONPATH=f"{self.hooks}:{self.work}"
        )
        expected = [
            {"_logger": "wandb"},
            {"loss": 0.5, "epoch": 1.0, "_source": "wandb.log() at logging_calls.py:15"},
            {
                "validation.loss": 0.25,
                "validation.top.5": 1.0,
                "_source": "wandb.log() at logging_calls.py:16",
            },
            {"loss": 0.75, "_step": 500, "_source": "wandb.log() at logging_calls.py:17"},
            {
                "loss": "nan",
                "up": "inf",
                "down": "-inf",
                "_step": 501,
                "_source": "wandb.log() at logging_calls.py:19",
            },
            {"best": 0.125, "_source": "wandb.summary at logging_calls.py:21"},
            {"test.accuracy": 0.5, "_source": "wandb.summary at logging_calls.py:22"},
            {"test.f1": 0.25, "_source": "wandb.summary at logging_calls.py:23"},
            {"final": 2.0, "_source": "wandb.summary at logging_calls.py:24"},
        ]
        self.assert_same_json(trial.lines(), expected)
        self.assertEqual(files_in(trial.files), ["model.txt"])
        self.assertEqual(files_in(self.work), [])

    def test_agent_with_disabled_run_on_second_rank(self):
        script = """
            import json, wandb
            calls = []
            def train():
                wandb.init(mode="disabled", config={"x": 0})
                wandb.config.x = 0
                calls.append(wandb.config.x)
                wandb.log({"loss": wandb.config.x})
            wandb.agent(wandb.sweep({"method": "random"}, project="demo"), train, count=5)
            print("seen", json.dumps([calls, wandb.run]))
        """
        trial = self.compare(script, {"x": 2}, WANDB_MODE="disabled", RANK="1")
        self.assertEqual(seen_by(trial), [[2], None])
        self.assertEqual(trial.lines()[1:], [{"loss": 2, "_rank": 1, "_source": "wandb.log() at train.py:7"}])

    @slow
    def test_tensors_and_numpy_values(self):
        script = """
            import json, numpy, torch, wandb
            wandb.init(config={"a": numpy.float32(0.5), "b": numpy.arange(2), "device": torch.device("cpu")})
            loss = torch.ones((), requires_grad=True) / 4
            wandb.log({"loss": loss, "one": numpy.array([2.0]), "int": numpy.int64(3), "many": torch.ones(3)})
            print("seen", json.dumps(dict(wandb.config)))
        """
        trial = self.compare(script, with_other_packages=True)
        self.assertEqual(
            trial.lines()[1], {"loss": 0.25, "one": 2, "int": 3, "_source": "wandb.log() at train.py:4"}
        )

    @slow
    def test_folds_that_clear_the_environment(self):
        script = """
            import json, multiprocessing, os, wandb
            def fold():
                for name in [name for name in os.environ if name.startswith("WANDB_SWEEP")]:
                    del os.environ[name]
                with wandb.init(config={"x": 0}) as run:
                    run.log({"loss": run.config.x})
            for _ in range(2):
                child = multiprocessing.get_context("fork").Process(target=fold)
                child.start()
                child.join()
            print("seen", json.dumps(child.exitcode))
        """
        trial = self.compare(script, {"x": 2})
        self.assertEqual([line["loss"] for line in trial.lines() if "loss" in line], [2, 2])

    @slow
    def test_notice_about_a_replaced_config(self):
        script = """
            import wandb
            wandb.init()
            wandb.config = {"x": 0}
            wandb.log({"loss": wandb.config["x"]})
            print("seen 0")
        """
        self.assertIn("replaces the sweep's values of x", self.compare(script, {"x": 2}).notices()[0])

    def test_what_only_the_stand_in_accepts(self):
        script = """
            import copy, importlib.metadata, json, pickle, wandb
            from wandb import config
            from wandb.integration.xgboost import WandbCallback
            class Callback(WandbCallback):
                pass
            Callback(log_model=True)
            assert config.x == 2 and importlib.metadata.version("wandb") == wandb.__version__
            wandb.log({"loss": 1})
            run = wandb.init(config={"y": 1})
            config.update(y=3)
            assert json.loads(json.dumps(config)) == copy.deepcopy(config) == {"x": 2, "y": 3}
            assert pickle.loads(pickle.dumps(run)).config.x == 2
            run.log_artifact(wandb.Artifact("model", type="model")).wait()
            wandb.log({"loss": 2, "image": wandb.Image(None), "other": object()})
        """
        trial = self.trial(script, {"x": 2}, self.python_without_wandb())
        self.assertEqual([line.get("loss") for line in trial.lines()], [1, None, 2])
        self.assertIn("wandb.Artifact has no effect in a Troupe sweep", trial.output())

    def test_defaults_that_need_pyyaml(self):
        (self.work / "config-defaults.yaml").write_text("model:\n  value:\n    depth: 3\n")
        script = "import wandb; assert wandb.init().config.model == {'depth': 3}"
        trial = self.trial(script, python=self.python_without_wandb(), status=1)
        self.assertIn("config-defaults.yaml:2: reading this line requires PyYAML", trial.output())
        self.trial(script, python=self.python_without_wandb(with_other_packages=True))


class OwnWandb(TrialCase):
    SCRIPT = """
        import wandb
        run = wandb.init(config={"x": 0, "nested": {"kept": 1}})
        run.config.x = 0
        wandb.log({"loss": run.config.x + run.config.nested["kept"], "disabled": run.disabled})
        run.summary["best"] = 1
    """

    def test_no_stand_in(self):
        trial = self.trial(self.SCRIPT, python=self.python_without_wandb(), status=1, TROUPE_WANDB="own")
        self.assertIn("No module named 'wandb'", trial.output())

    @slow
    def test_mode_is_left_alone(self):
        quiet = {"TROUPE_WANDB": "own", "WANDB__DISABLE_STATS": "true", "WANDB__DISABLE_META": "true"}
        for mode in ("disabled", "offline"):
            with self.subTest(mode):
                trial = self.trial(
                    self.SCRIPT, {"x": 2, "nested": {"set": 1}}, sys.executable, WANDB_MODE=mode, **quiet
                )
                expected = [
                    {"_logger": "wandb"},
                    {"loss": 3, "disabled": mode == "disabled", "_source": "wandb.log() at train.py:4"},
                    {"best": 1, "_source": "wandb.summary at train.py:5"},
                ]
                self.assertEqual(trial.lines(), expected)
                self.assertEqual((self.work / "wandb").exists(), mode == "offline")
