"""Extending a sweep, starting from known results, conditional parameters and several objectives."""

import csv
import json
import unittest

from sweep_case import SweepCase

SQUARE = 'print("loss:", (given["x"] - 0.3) ** 2)'
RANGE = {"x": {"min": 0.0, "max": 1.0}}


class Search(SweepCase):
    def test_more_trials_equal_a_longer_sweep(self):
        self.write(SQUARE, RANGE, method="random")
        self.run_sweep("--trials", "3")
        self.assertIn("must be at least 3, got 2", self.sweep("resume", "out", "--trials", "2", status=1))
        self.sweep("resume", "out", "--trials", "6")
        self.run_sweep("--trials", "6", out="whole")
        self.assertEqual(self.column("parameters"), self.column("parameters", "whole"))

    def test_an_initial_trial_is_exact(self):
        parameters = {"x": {"distribution": "log_uniform_values", "min": 1e-5, "max": 1}, "n": [1, 2, 3]}
        self.write(SQUARE, parameters, method="bayes", run_cap=2)
        self.run_sweep("--initial-trial", "x=0.0003,n=3")
        self.assertEqual(self.trials()[0]["parameters"], {"x": 0.0003, "n": 3})
        self.assertIn(
            "x = 2 is outside the search space", self.run_sweep("--initial-trial", "x=2", out="bad", status=1)
        )

    def test_a_warm_start_skips_known_combinations(self):
        self.write(SQUARE, {"x": [1, 2, 3]})
        self.run_sweep(out="old")
        self.write(SQUARE, {"x": [2, 3, 4, 5]})
        output = self.run_sweep("--warm-start", "old")
        self.assertRegex(output, "starting from 2 results of old.*skipping 1 others .trial 1: x=1 is outside")
        self.assertEqual(self.column("parameters"), [{"x": 4}, {"x": 5}])
        self.write(SQUARE, {"x": [3, 5, 6]})
        self.run_sweep("--warm-start", "out", out="third")
        self.assertEqual(self.column("parameters", "third"), [{"x": 6}])
        self.write(SQUARE, {"x": [1], "epochs": 3})
        self.assertIn("no value for epochs", self.run_sweep("--warm-start", "old", out="bad", status=1))
        self.write(SQUARE, {"x": [1]}, metric={"name": "accuracy"})
        self.assertIn(
            'its objective is "minimize loss"', self.run_sweep("--warm-start", "old", out="bad", status=1)
        )

    def test_a_warm_start_informs_the_searcher(self):
        self.write(SQUARE, RANGE, {"searcher": "sobol"}, run_cap=12)
        self.run_sweep(out="old")
        self.write(SQUARE, RANGE, method="bayes", run_cap=1)
        self.run_sweep("--warm-start", "old")
        self.assertAlmostEqual(self.trials()[0]["parameters"]["x"], 0.3, delta=0.05)

    def test_conditional_parameters(self):
        parameters = {
            "momentum": {"values": [0.0, 0.9], "when": {"optimizer": "sgd"}},
            "optimizer": ["adam", "sgd"],
        }
        self.write('print("loss:", len(sys.argv) - 1)', parameters)
        self.assertIn("grid points: 3", self.sweep("preview", "sweep.json"))
        output = self.run_sweep("--initial-trial", "optimizer=adam,momentum=0.9", out="initial")
        self.assertIn("ignoring momentum = 0.9, because its condition does not hold", output)
        self.run_sweep()
        with open(self.directory / "out/trials.csv") as file:
            rows = [(row["optimizer"], row["momentum"], row["loss"]) for row in csv.DictReader(file)]
        self.assertEqual(rows, [("adam", "", "1"), ("sgd", "0.0", "2"), ("sgd", "0.9", "2")])

    def test_the_pareto_front_keeps_its_files(self):
        script = """
            (files / "model").write_text("weights")
            print("loss: %s, speed: %s" % {1: (1, 1), 2: (2, 5), 3: (3, 4), 4: (4, 9)}[given["x"]])
        """
        metrics = [{"name": "loss"}, {"name": "speed", "goal": "maximize"}]
        self.write(script, {"x": [1, 2, 3, 4]}, {"keep": 1}, metric=None, metrics=metrics)
        self.assertIn("Pareto front", self.run_sweep())
        front = [json.loads(line) for line in self.sweep("best", "out", "--json").splitlines()]
        self.assertEqual([trial["values"] for trial in front], [[1, 1], [2, 5], [4, 9]])
        self.assertEqual(self.column("pareto"), [True, True, False, True])
        self.assertEqual([bool(self.saved(trial)) for trial in (1, 2, 3, 4)], [True, True, False, True])

    def test_a_function_has_conditional_parameters_and_a_pareto_front(self):
        front = [
            line
            for line in self.command("sweep_functions", "pareto", "out").splitlines()
            if line.startswith("front: ")
        ]
        self.assertEqual(front, ["front: loss 0, speed 1", "front: loss 1, speed 5"])

    def test_a_warm_start_names_the_results_that_it_cannot_pass_on(self):
        script = 'print("loss: %s, speed: %s" % (given["x"], given["x"]))'
        metrics = [{"name": "loss"}, {"name": "speed", "goal": "maximize"}]
        self.write(script, {"x": [1, 2]}, metric=None, metrics=metrics)
        self.run_sweep(out="first")
        self.write(script, {"x": [1, 2, 3]}, metric=None, metrics=metrics)
        self.run_sweep("--warm-start", "first", out="second")
        self.assertIn("skipping the 2 results that it inherited", self.run_sweep("--warm-start", "second"))

    def test_a_second_run_warns_that_it_repeats_the_first(self):
        self.write(SQUARE, RANGE, method="random", run_cap=1)
        self.assertNotIn("warning", self.sweep("run", "sweep.json"))
        self.assertIn("same parameters as sweeps/sweep", self.sweep("run", "sweep.json"))

    def test_mistakes_on_the_command_line(self):
        script = self.directory / "train.sh"
        script.write_bytes(b"#!/bin/sh\r\necho accuracy=1\r\n")
        script.chmod(0o755)
        output = self.sweep(
            "run", "./train.sh", "layers=[64,64],[32]", "--metric", "accuracy", "--out", "out", status=1
        )
        self.assertIn("accuracy is minimized", output)
        self.assertIn("ends with a carriage return", output)
        self.assertEqual(self.column("parameters"), [{"layers": [64, 64]}, {"layers": [32]}])

    def test_preview_shows_the_command(self):
        self.write(
            "", {"x": [1.0], "tag": ["a b"]}, command=["python3", "${program}", "${args}", "dir=${now:%H}"]
        )
        self.assertIn(
            "python3 train.py --x=1.0 '--tag=a b' 'dir=${now:%H}'", self.sweep("preview", "sweep.json")
        )
        self.write("", {"x": [1]}, command=["python3", "${arg}"])
        self.assertIn("did you mean args?", self.sweep("preview", "sweep.json", status=1))


if __name__ == "__main__":
    unittest.main()
