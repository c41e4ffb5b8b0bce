"""What a sweep's results stand for: repeats, the best step, W&B's runs, and the version of the code."""

import csv
import json
import statistics
import unittest

from support.waiting import TIMEOUT_SECONDS, wait_until

from sweep_case import SweepCase

# The model "erratic" has the best single result, and "fragile" has the best mean of its successful repeats.
REPEATED = """
    (files / "model").write_text(given["model"])
    loss = {"erratic": [0.1, 0.9, 0.8], "steady": [0.4, 0.5, 0.3], "fragile": [0.2, 0.2, None]}[given["model"]][given["seed"] - 7]
    print("loss:", loss or (0.2 if Path("mended").exists() else sys.exit(1)))
"""


class Results(SweepCase):
    def rows(self):
        with open(self.directory / "out/trials.csv") as file:
            return list(csv.DictReader(file))

    def best(self):
        return json.loads(self.sweep("best", "out", "--json"))

    def test_points_are_ranked_by_the_mean_of_their_repeats(self):
        self.write(REPEATED, {"model": ["erratic", "steady", "fragile"]}, {"keep": 1})
        self.assertIn(
            "mean of trials 4 to 6, with a standard error of 0.0577", self.run_sweep("--repeat", "seed=7,8,9")
        )
        best = self.best()
        self.assertEqual((best["point"], best["parameters"]), (2, {"model": "steady", "seed": 7}))
        self.assertAlmostEqual(best["value"], 0.4)
        self.assertAlmostEqual(best["standard_error"], statistics.stdev([0.4, 0.5, 0.3]) / 3**0.5)
        self.assertEqual(
            [(row["seed"], row["point"], row["mean_loss"]) for row in self.rows()[6:]],
            [(seed, "3", "") for seed in "789"],
        )
        self.assertEqual(
            [self.saved(trial) for trial in range(1, 10)],
            [None] * 3 + ["steady"] * 3 + ["fragile"] * 2 + [None],
        )
        (self.directory / "mended").touch()
        self.sweep("resume", "out", "--retry-failed")
        self.assertEqual(self.best()["point"], 3)
        self.assertEqual([self.saved(trial) for trial in range(1, 10)], [None] * 6 + ["fragile"] * 3)

    def test_a_sweep_without_a_complete_point_fails(self):
        self.write(REPEATED, {"model": ["fragile"]}, {"repeats": {"seed": [7, 8, 9]}})
        self.assertIn("no point has completed all of its 3 repeats", self.run_sweep(status=1))

    def test_early_stopping_rejects_a_point_only_if_most_of_its_repeats_are_bad(self):
        """Fold 2 is harder for all models, and "unlucky" is the best one although it starts badly on fold 0."""
        script = """
            level = {"first": 1, "bad": 2, "unlucky": 0.5}[given["model"]] + 10 * (given["fold"] == 2)
            for epoch in range(1, 5):
                print(f"epoch={epoch} loss={level + 9 * (given['model'] == 'unlucky' and given['fold'] == 0 and epoch == 1)}")
            (files / "model").write_text("saved")
        """
        self.write(
            script,
            {"model": ["first", "bad", "unlucky"]},
            {
                "repeats": {"fold": [0, 1, 2]},
                "stopping": {"type": "asha", "max": 4},
                "concurrency": 1,
                "keep": 1,
            },
        )
        self.assertIn("mean of trials 7 to 9", self.run_sweep())
        self.assertEqual(
            list(zip(self.column("state"), self.column("step"))),
            [("complete", 4)] * 3 + [("stopped", 1)] * 3 + [("complete", 4)] * 3,
        )
        self.assertEqual([self.saved(trial) for trial in (7, 8, 9)], ["saved"] * 3)
        self.assertEqual(
            [json.loads(line)["state"] for line in self.sweep("trials", "out", "--json").splitlines()],
            self.column("state"),
        )

    def test_a_searcher_repeats_its_points_within_the_constraints(self):
        troupe = {"repeats": {"fold": [0, 1]}, "constraints": "low < high"}
        parameters = {"low": {"min": 0.0, "max": 1.0}, "high": {"min": 0.0, "max": 1.0}}
        self.write(
            'print("loss:", given["high"] - given["low"] + given["fold"])',
            parameters,
            troupe,
            method="bayes",
            run_cap=16,
        )
        self.assertIn("must be a multiple of 2, got 3", self.run_sweep("--trials", "3", status=1))
        self.run_sweep()
        tried = self.column("parameters")
        self.assertEqual([{**point, "fold": 1} for point in tried[::2]], tried[1::2])
        self.assertEqual(
            len({(point["low"], point["high"]) for point in tried if point["low"] < point["high"]}), 8
        )

    def test_other_metrics_are_those_of_the_best_step(self):
        script = """
            for epoch, loss in enumerate([3, 1, 2], 1):
                print(f"before={epoch}\\nloss={loss} beside={epoch}\\nafter={epoch}")
        """
        self.write(script, {"x": [1]})
        self.assertIn("at step 2: before=2 beside=2 after=2", self.run_sweep())
        self.assertEqual(self.best()["metrics_at_best"], {"before": 2, "beside": 2, "after": 2})
        self.assertEqual(
            [self.rows()[0][name] for name in ("after", "best_step", "after_at_best")], ["3", "2", "2"]
        )

    def test_only_the_run_of_the_sweep_counts(self):
        script = """
            import multiprocessing, wandb
            def fold(loss):
                for name in [name for name in os.environ if name.startswith("WANDB_")]:
                    del os.environ[name]
                wandb.init(group="folds").log({"loss": loss})
            if __name__ == "__main__":
                run = wandb.init()
                for loss in (1, 3):
                    worker = multiprocessing.get_context("spawn").Process(target=fold, args=(loss,))
                    worker.start()
                    worker.join()
                run.log({"loss": 2})
        """
        self.write(script, {"x": [1]})
        self.assertNotIn("warning", self.run_sweep())
        self.assertEqual(self.column("value"), [2])

    def test_a_changed_module_is_reported_and_kept(self):
        (self.directory / "network").mkdir()
        module, unrelated = self.directory / "network/layers.py", self.directory / "plot.py"
        module.write_text("LOSS = 1")
        unrelated.write_text("")
        self.write('from network.layers import LOSS\nprint("loss:", LOSS)', {"x": [1, 2, 3]})
        self.run_sweep("--trials", "1")
        unrelated.write_text("import matplotlib")
        self.assertNotIn("changed", self.sweep("resume", "out", "--trials", "2"))
        module.write_text("LOSS = 0.5")
        self.assertIn("network/layers.py has changed", self.sweep("resume", "out", "--trials", "3"))
        self.assertEqual([row["code"] for row in self.rows()], ["1", "1", "2"])
        copies = [
            (self.directory / f"out/code/{version}/network/layers.py").read_text() for version in (1, 2)
        ]
        self.assertEqual(copies, ["LOSS = 1", "LOSS = 0.5"])

    def test_a_second_change_of_a_file_is_refused_too(self):
        self.write('print("loss: 1")', {"x": [1, 2]})
        self.run_sweep("--trials", "1")
        (self.directory / "train.py").write_text("print('loss: 2')")
        self.sweep("resume", "out", "--trials", "2")
        (self.directory / "train.py").write_text("print('loss: 3')")
        self.assertIn("train.py has changed", self.run_sweep("--trials", "1", status=1))

    def test_continuing_without_recorded_code_gets_a_warning(self):
        self.write("", {"x": [1]}, program=None, command=["echo", "loss: 1"])
        self.assertNotIn("no record of its code", self.run_sweep())
        self.assertIn("no record of its code", self.run_sweep())

    def test_private_files_are_not_copied(self):
        outside = self.directory
        self.directory = outside / "project"
        self.directory.mkdir()
        for name in ("tokenizer.py", "hf_token.yaml", "secrets.py", "../site.yaml", "../neighbor.yaml"):
            (self.directory / name).write_text("")
        (self.directory / "linked.yaml").symlink_to(outside / "site.yaml")
        script = 'print("loss: 1")\nfor name in "tokenizer.py hf_token.yaml secrets.py linked.yaml".split(): open(name).close()'
        self.write(script, {"x": [1]}, command=["${env}", "${interpreter}", "${program}", "../site.yaml"])
        self.run_sweep()
        code = self.directory / "out/code"
        self.assertEqual(sorted(path.name for path in code.rglob("*")), ["1", "tokenizer.py", "train.py"])
        self.assertEqual(code.stat().st_mode & 0o777, 0o700)
        self.assertEqual(
            [self.journal_has(f"{name}.yaml") for name in ("hf_token", "linked", "neighbor")],
            [True, True, False],
        )

    def test_the_same_command_continues_its_sweep(self):
        self.write(
            'open("ran", "a").write(str(given["x"]))\ngiven["x"] == 1 or wait_for("go")\nprint("loss: 1")',
            {"x": [1, 2]},
            {"concurrency": 1},
        )
        with self.start("troupe", "sweep", "run", "sweep.json", "--out", "out") as first:
            ran = self.directory / "ran"
            wait_until(lambda: ran.exists() and ran.read_text() == "12")
            self.sweep("stop", "out")
            first.communicate(timeout=TIMEOUT_SECONDS)
        (self.directory / "go").touch()
        self.assertIn("2 complete", self.run_sweep())
        self.assertIn("2 complete", self.run_sweep())
        self.assertEqual(ran.read_text(), "122")
        self.assertIn(
            "already contains a sweep, which has other settings", self.run_sweep("--seed", "1", status=1)
        )
        (self.directory / "train.py").write_text("print('loss: 0')")
        self.assertIn("train.py has changed", self.run_sweep(status=1))


if __name__ == "__main__":
    unittest.main()
