"""The import hooks of a trial: interpreter start, TensorBoard's event files, and the directories of loggers."""

import os
import pathlib

from support.ecosystem import slow
from support.waiting import wait_until

from .trials import TrialCase, files_in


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
        trial = self.trial(
            script, {"x": 2}, TROUPE_RESULTS_PATH=os.devnull, TMPDIR=str(self.directory / "tmp")
        )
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
        wait_until(
            lambda: (self.work / "written").exists() or trial.poll() is not None, "the events", self.timeout
        )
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
class OutputDirectories(TrialCase):
    def test_loggers_that_start_together_get_different_versions(self):
        script = """
            import lightning.fabric.loggers as fabric, lightning.pytorch.loggers as pytorch
            kinds = [fabric.CSVLogger, fabric.TensorBoardLogger, pytorch.CSVLogger, pytorch.TensorBoardLogger]
            versions = [kind("logs", name="run").version for kind in 2 * kinds]
            assert versions == list(range(8)), versions
        """
        self.assertEqual(self.trial(script).notices(), [])
