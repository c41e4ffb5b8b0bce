"""The import hooks of a trial: interpreter start, TensorBoard's event files, and the copies of saved models."""

import os
import pathlib

from support.ecosystem import slow
from support.waiting import wait_until

from .trials import TrialCase, files_in

TINY_TRAINER = """
    import os, pathlib, time, torch, transformers
    config = transformers.BertConfig(
        vocab_size=8, hidden_size=4, num_hidden_layers=1, num_attention_heads=1, intermediate_size=4)
    data = [{"input_ids": [1, 2], "labels": 0}] * 2
    arguments = transformers.TrainingArguments(
        "model", num_train_epochs=4, eval_strategy="epoch", save_strategy="epoch", report_to="none", learning_rate=0.01,
        load_best_model_at_end=True, metric_for_best_model="loss", greater_is_better=True)
    pathlib.Path(os.environ["TROUPE_TRIAL_DIR"], "started").write_text(arguments.output_dir)
    while not os.path.exists("continue"):
        time.sleep(0.05)
    trainer = transformers.Trainer(
        transformers.BertForSequenceClassification(config), arguments, train_dataset=data, eval_dataset=data)
    trainer.train(resume_from_checkpoint="RESUME" in os.environ)
    trainer.save_model()
    transformers.BertTokenizer(vocab={"[UNK]": 0}).save_pretrained(arguments.output_dir)
"""


class Start(TrialCase):
    def test_imports_only_the_finder(self):
        script = "import sys; print(*sorted(sys.modules))"
        python = self.python_without_wandb()
        plain = self.trial(script, python=python, PYTHONPATH="").output().split()
        added = set(self.trial(script, python=python).output().split()) - set(plain) - {"sitecustomize"}
        self.assertEqual(added, {"_troupe_trial", "_troupe_trial.import_hooks"})

    def test_runs_the_next_sitecustomize(self):
        (self.work / "sitecustomize.py").write_text("import sys\nsys.path.append('added')\nmark = 1\n")
        script = "import sitecustomize, sys, wandb; assert sitecustomize.mark == 1 and 'added' in sys.path"
        self.trial(script, python=self.python_without_wandb(), PYTHONPATH=f"{self.hooks}:{self.work}")

    def test_a_library_that_has_changed_gives_a_notice(self):
        (self.work / "tensorboardX").mkdir()
        (self.work / "tensorboardX/__init__.py").touch()
        (self.work / "tensorboardX/event_file_writer.py").touch()
        trial = self.trial("import tensorboardX.event_file_writer", PYTHONPATH=f"{self.hooks}:{self.work}")
        self.assertIn("cannot connect tensorboardX.event_file_writer to the sweep", trial.notices()[0])

    @slow
    def test_secondary_node(self):
        script = "import wandb; assert wandb.init().config.x == 2; wandb.log({'loss': 1})"
        (self.directory / "tmp").mkdir()
        trial = self.trial(script, {"x": 2}, TROUPE_RESULTS_PATH=os.devnull, TMPDIR=str(self.directory / "tmp"))
        self.assertEqual(files_in(trial.files) + files_in(self.work), [])
        self.assertEqual(list((self.directory / "tmp").glob("troupe-*")), [])


@slow
class EventFiles(TrialCase):
    def check(self, module):
        script = f"""
            import os, time
            from {module} import SummaryWriter
            writer = SummaryWriter("logs")
            writer.add_scalar("first", 1, 0)
            writer.add_scalar("second", 1, 0)
            os.environ["RANK"] = "1"
            other_rank = SummaryWriter("other")
            open("written", "w").close()
            while not os.path.exists("continue"):
                time.sleep(0.05)
        """
        trial = self.start_trial(script)
        wait_until(lambda: (self.work / "written").exists() or trial.poll() is not None, "the events", self.timeout)
        (path,) = [pathlib.Path(line["_tensorboard"]) for line in trial.lines()]
        self.assertEqual(path.parent, self.work / "logs")
        wait_until(lambda: b"second" in path.read_bytes(), "the flush", self.timeout)
        (self.work / "continue").touch()
        self.finish(trial)

    def test_torch(self):
        self.check("torch.utils.tensorboard")

    def test_tensorboardx(self):
        self.check("tensorboardX")


@slow
class SavedModels(TrialCase):
    def test_torch_save(self):
        script = """
            import io, os, pathlib, torch
            os.mkdir("models")
            torch.save(1, pathlib.Path("models/best.pt"))
            torch.save(2, f="../outside.pt")
            torch.save(3, os.path.join(os.environ["TROUPE_TRIAL_DIR"], "own.pt"))
            torch.save(4, io.BytesIO())
            torch.save(5, "last.tmp")
            os.replace("last.tmp", "last.pt")
            for epoch in range(30):
                torch.save(epoch, f"epoch-{epoch}.pt")
            try:
                torch.save(6, "missing/model.pt")
            except RuntimeError:
                pass
            else:
                raise AssertionError("the error of the save was lost")
            pathlib.Path(os.environ["TROUPE_TRIAL_DIR"], "blocked").touch()
            os.mkdir("blocked")
            torch.save(7, "blocked/model.pt")
            assert torch.load("last.pt") == 5
            pathlib.Path("last.pt").write_bytes(pathlib.Path("epoch-10.pt").read_bytes())
            torch.load("last.pt")
        """
        trial = self.trial(script)
        epochs = [f"epoch-{epoch}.pt" for epoch in range(10, 30)]
        self.assertEqual(files_in(trial.files), ["blocked", *epochs, "last.pt", "models/best.pt", "outside.pt", "own.pt"])
        self.assertEqual((trial.files / "models/best.pt").read_bytes(), (self.work / "models/best.pt").read_bytes())
        self.assertEqual(len(files_in(self.work)), 33)
        series, blocked, overwritten = trial.notices()
        self.assertIn("only the newest 20", series)
        self.assertIn("cannot keep a copy", blocked)
        self.assertIn("loaded last.pt after another process had overwritten it", overwritten)

    def test_a_checkpoint_that_an_earlier_trial_left(self):
        script = """
            import os, shutil, torch
            if os.path.exists("best.pt"):
                torch.load("best.pt")
            torch.save(1, "last.pt")
            shutil.copyfile("last.pt", "best.pt")
        """
        first = self.trial(script)
        self.assertEqual((files_in(first.files), first.notices()), (["best.pt", "last.pt"], []))
        self.assertIn("loaded best.pt, which another trial had saved", self.trial(script).notices()[0])

    def test_concurrent_trials_keep_their_own_weights(self):
        script = """
            import glob, os, time, torch
            number = int(os.environ["TROUPE_TRIAL"])
            open(f"ready-{number}", "w").close()
            while len(glob.glob("ready-*")) < 2:
                time.sleep(0.01)
            for step in range(100):
                torch.save(torch.full((100_000,), number * 1000 + step), "model.pt")
                kept = torch.load(os.path.join(os.environ["TROUPE_TRIAL_DIR"], "model.pt"))
                assert (kept == number * 1000 + step).all(), (step, kept)
        """
        for trial in [self.start_trial(script), self.start_trial(script)]:
            self.finish(trial)
            self.assertEqual(trial.notices(), [])

    def test_concurrent_trainers_with_one_output_dir(self):
        trials = [self.start_trial(TINY_TRAINER), self.start_trial(TINY_TRAINER)]
        for trial in trials:
            wait_until(lambda: (trial.files / "started").exists() or trial.poll() is not None, "the arguments", self.timeout)
        (self.work / "continue").touch()
        for trial in trials:
            self.finish(trial)
        owner, other = sorted(trials, key=lambda trial: len(trial.notices()))
        self.assertEqual(owner.notices(), [])
        self.assertIn("several running trials have the output_dir model", other.notices()[0])
        self.assertEqual((owner.files / "started").read_text(), "model")
        self.assertEqual((other.files / "started").read_text(), str(other.files / "model"))
        model = ["config.json", "model.safetensors", "training_args.bin"]
        best_and_newest = [f"checkpoint-{step}/{name}" for step in (1, 4) for name in model]
        expected = sorted([*best_and_newest, *model, "tokenizer.json", "tokenizer_config.json"])
        self.assertEqual(files_in(owner.files / "model"), expected)
        self.assertLess(set(expected), set(files_in(other.files / "model")))
        (notice,) = self.trial(TINY_TRAINER, RESUME="1").notices()  # The directory is free again.
        self.assertIn("resumes from a checkpoint in model, which another trial may have written", notice)


@slow
class OutputDirectories(TrialCase):
    def test_loggers_that_start_together_get_different_versions(self):
        script = """
            import lightning.fabric.loggers as fabric, lightning.pytorch.loggers as pytorch
            kinds = [fabric.CSVLogger, fabric.TensorBoardLogger, pytorch.CSVLogger, pytorch.TensorBoardLogger]
            versions = [kind("logs", name="run").version for kind in 2 * kinds]
            assert versions == list(range(8)), versions
        """
        self.assertEqual(self.trial(script).notices(), [])
