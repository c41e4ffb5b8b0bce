"""troupe.tune. tests/ecosystem/python/tune_test.py compares it with Ray Tune."""

import collections
import contextlib
import io
import itertools
import json
import os
import random
import signal
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

import numpy
from python_case import TIMEOUT
from support.cluster import ClusterCase
from support.namespaces import can_create_namespace, in_namespace
from support.processes import troupe as command
from support.waiting import wait_until

import troupe
from troupe import tune
from troupe.tune import schedulers, search


def count_epochs(config):
    """Continues from its checkpoint, and writes down each epoch that it runs."""
    checkpoint = tune.get_checkpoint()
    for epoch in range(checkpoint.get_metadata()["epoch"] + 1 if checkpoint else 1, config["epochs"] + 1):
        while epoch == 3 and Path(config["directory"], "hold").exists():
            Path(config["directory"], "held").touch()
            time.sleep(0.01)
        if epoch == 3 and Path(config["directory"], f"fail{config['x']}").exists():
            raise KeyError("broken")
        with Path(config["directory"], "epochs").open("a") as log:
            print(tune.get_context().get_trial_id(), epoch, file=log)
        with tempfile.TemporaryDirectory() as directory:
            (saved := tune.Checkpoint(directory)).set_metadata({"epoch": epoch})
            tune.report({"loss": config["x"] + 1 / epoch, "epoch": epoch}, checkpoint=saved)


class Tune(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        troupe.init("local", num_cpus=2, resources={"license": 1})
        cls.addClassCleanup(troupe.shutdown)

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.directory))
        self.messages = self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def tuner(self, trainable, space, run=None, **settings):
        run_config = tune.RunConfig(**{"name": "test", "verbose": 0} | (run or {}))
        return tune.Tuner(
            trainable,
            param_space=space,
            tune_config=tune.TuneConfig(**{"metric": "loss", "mode": "min"} | settings),
            run_config=run_config,
        )

    def epochs_tuner(self, values, epochs=4, **settings):
        return self.tuner(
            count_epochs, {"x": values, "epochs": epochs, "directory": str(self.directory)}, **settings
        )

    def epochs(self):
        return collections.Counter((self.directory / "epochs").read_text().splitlines())

    def test_generated_spaces_arrive_equal_and_within_their_bounds(self):
        for seed in range(int(os.environ.get("TROUPE_SEEDS", "3"))):
            generator = random.Random(seed)
            awkward = [
                1,
                1.0,
                True,
                "1",
                None,
                1e16,
                2**70,
                float("inf"),
                "a\n\u2028\U0001f600",
                "",
                (1, 2),
                [1, 2],
                {"a": 1},
                int,
                numpy.float32(0.1),
                b"x",
            ]
            first, second = generator.sample(awkward, 3), generator.sample(awkward, 2)
            space = {
                "a.b": tune.grid_search(first),
                "nested": {3: (0, tune.grid_search(second))},
                "any": tune.choice(awkward),
                "int": tune.randint(-1, 1),
                "multiple": tune.qrandint(1, 10, 5),
                "log": tune.lograndint(1, 3),
                "float": tune.quniform(1, 2, 1),
                "rate": tune.loguniform(1e-4, 1e-3),
            } | (
                {
                    "sum": tune.sample_from(lambda spec: spec.config.int + spec["config"]["late"]),
                    "late": tune.sample_from(lambda: 1),
                }
                if seed % 2
                else {}
            )
            results = self.tuner(
                lambda config: {"loss": 0, "seen": repr(config)}, space, num_samples=2, reuse_actors=True
            ).fit()
            expected = [repr((one, other)) for _, other, one in itertools.product(range(2), second, first)]
            self.assertEqual(
                [repr((result.config["a.b"], result.config["nested"][3][1])) for result in results], expected
            )
            for result in results:
                config = result.config
                self.assertEqual(result.metrics["seen"], repr(config))
                self.assertIn(
                    repr([config[name] for name in ("int", "multiple", "log", "float")]),
                    map(repr, map(list, itertools.product((-1, 0), (5, 10), (1, 2), (1.0, 2.0)))),
                )
                self.assertTrue(1e-4 <= config["rate"] <= 1e-3)
                self.assertEqual(config.get("sum", config["int"] + 1), config["int"] + 1)

    def test_each_trial_has_a_new_process_its_main_thread_and_its_own_directory(self):
        def train(config):
            json.calls = getattr(json, "calls", 0) + 1
            return {
                "loss": json.calls,
                "is_main": threading.current_thread() is threading.main_thread(),
                "cwd": os.getcwd(),
                "random": numpy.random.rand(),
            }

        results = self.tuner(train, {}, num_samples=5).fit()
        self.assertEqual(
            [
                (result.metrics["loss"], result.metrics["is_main"], result.metrics["cwd"])
                for result in results
            ],
            [(1, True, result.path) for result in results],
        )
        self.assertEqual(len({result.metrics["random"] for result in results}), 5)

    def test_no_best_result_after_a_trial_has_read_the_file_of_another(self):
        def train(config):
            path, x = config["path"], config["x"]
            wait_until(lambda: x == 1 or path.with_suffix(".1").exists(), "the first trial to save")
            os.system(f"echo {x} > {path}") if path.name == "native" else path.write_text(str(x))
            path.with_suffix(f".{x}").touch()
            wait_until(path.with_suffix(".2").exists, "the second trial to save")
            return {"loss": int(path.read_text())}

        for name, shared in (("python", ()), ("native", ()), ("cache", ["cache"])):
            results = self.tuner(
                train, {"x": tune.grid_search([1, 2]), "path": self.directory / name}, shared=shared
            ).fit()
            self.assertEqual(results.get_best_result(allow_shared=not shared).metrics["loss"], 2)
            if not shared:
                self.assertRaisesRegex(tune.TuneError, f"read {name}, which trial", results.get_best_result)

    def test_a_best_result_that_has_failed_comes_with_a_warning(self):
        def train(config):
            tune.report({"loss": config["x"]})
            assert config["x"] == 2

        with self.assertWarnsRegex(UserWarning, "failed after it had reported loss"):
            self.assertEqual(
                self.tuner(train, {"x": tune.grid_search([1, 2])}).fit().get_best_result().config, {"x": 1}
            )

    def test_the_commands_see_the_sweep(self):
        results = self.epochs_tuner(
            tune.grid_search([2, 1, 3]),
            scheduler=schedulers.ASHAScheduler(max_t=3, reduction_factor=2),
            max_concurrent_trials=1,
        ).fit()
        self.assertEqual([result.metrics["epoch"] for result in results], [3, 3, 1])
        listed = json.loads(command("sweep", "list", "--json", "sweeps").output)
        self.assertEqual(
            listed,
            {
                "directory": "sweeps/test",
                "state": "finished",
                "trials": 3,
                "failed": 0,
                "metric": "loss",
                "best": 1 + 1 / 3,
            },
        )
        self.assertEqual(
            json.loads(command("sweep", "best", "--json").output)["parameters"],
            {"x": results.get_best_result().config["x"]},
        )
        command("sweep", "report")
        self.assertIn('"state":"stopped"', Path(results.experiment_path, "report.html").read_text())
        self.assertIn("Tuner.restore", command("sweep", "resume", status=1).output)

    def test_the_commands_show_lists_and_the_steps_of_a_sweep_without_a_metric(self):
        def train(_):
            yield from [{"loss": 1}] * 3

        values = [[8, 8], {"kind": "a", "sizes": [1.5, None]}]
        results = self.tuner(train, {"layers": tune.grid_search(values)}, metric=None, mode=None).fit()
        trials = [json.loads(line) for line in command("sweep", "trials", "--json").output.splitlines()]
        self.assertEqual(
            [(trial["parameters"]["layers"], trial["step"]) for trial in trials],
            [(value, 3) for value in values],
        )
        self.assertEqual(json.loads(Path(results[1].path, "params.json").read_text()), {"layers": values[1]})
        searcher = search.OptunaSearch(points_to_evaluate=[{"layers": value} for value in values])
        self.assertEqual(
            [
                result.config["layers"]
                for result in self.tuner(
                    train, {"layers": tune.choice(values)}, search_alg=searcher, num_samples=2
                ).fit()
            ],
            values,
        )

    def test_a_second_fit_starts_a_sweep_and_each_path_restores_its_own(self):
        tuner = self.epochs_tuner(1, epochs=1)
        paths = [tuner.fit().experiment_path for _ in range(2)]
        self.assertEqual((len(self.epochs()), [Path(path).name for path in paths]), (2, ["test", "test-2"]))
        for path in paths:
            restored = tune.Tuner.restore(path, count_epochs)
            self.assertEqual(
                (
                    restored.get_results().experiment_path,
                    restored.fit().experiment_path,
                    self.epochs().total(),
                ),
                (path, path, 2),
            )
        self.assertIn(f"the latest one is {paths[1]}", self.messages.getvalue())

    def test_the_median_rule_compares_trials_that_report_at_different_times(self):
        def train(config):
            for epoch in range(1, 9):
                tune.report({"loss": config["x"], "seconds": epoch * (300 + 7 * config["x"])})

        results = self.tuner(
            train,
            {"x": tune.grid_search([1, 2, 4, 5, 2])},
            scheduler=schedulers.MedianStoppingRule("seconds"),
            max_concurrent_trials=1,
            reuse_actors=True,
        ).fit()
        self.assertEqual([result.metrics["training_iteration"] for result in results], [8, 8, 8, 1, 8])

    def test_a_killed_trial_uses_its_retries_and_names_its_signal(self):
        def train(config):
            with config["log"].open("a") as log:
                log.write("x")
            os.kill(os.getpid(), signal.SIGKILL)

        for retries in (0, 1):
            log = self.directory / f"log{retries}"
            result = self.tuner(train, {"log": log}, {"failure_config": tune.FailureConfig(retries)}).fit()[0]
            self.assertEqual(log.read_text(), "x" * (retries + 1))
            self.assertRegex(str(result.error), "^worker process .*(SIGKILL|signal 9)")
            self.assertEqual(Path(result.path, "error.txt").read_text(), f"{result.error}\n")

    def test_the_best_config_of_a_repeater_has_the_best_mean_of_all_its_repeats(self):
        def train(config):
            return {
                "loss": {"lucky": [0, 10], "fragile": [1], "steady": [3, 2]}[config["kind"]][
                    config["__trial_index__"]
                ]
            }

        kinds = ["lucky", "fragile", "steady"]
        searcher = search.Repeater(
            search.OptunaSearch(points_to_evaluate=[{"kind": kind} for kind in kinds]), 2
        )
        best = (
            self.tuner(train, {"kind": tune.choice(kinds)}, search_alg=searcher, num_samples=6)
            .fit()
            .get_best_result()
        )
        self.assertEqual(
            (best.config["kind"], Path(best.path).parent),
            ("steady", Path(json.loads(command("sweep", "best", "--json").output)["directory"])),
        )

    def test_results_are_read_from_their_directories(self):
        space = {"x": tune.grid_search([2, 1]), "epochs": 2, "directory": str(self.directory)}
        path = tune.run(
            count_epochs, config=space, verbose=0, sync_config=tune.SyncConfig(sync_artifacts=True)
        ).experiment_path
        analysis = tune.ExperimentAnalysis(path, default_metric="loss", default_mode="min")
        best = analysis.best_trial
        self.assertEqual(
            (best.evaluated_params, analysis.get_all_configs(prefix=True)[best.trial_id]["config/x"]),
            ({"x": 1}, 1),
        )
        self.assertEqual(analysis.get_last_checkpoint(best).get_metadata(), {"epoch": 2})
        self.assertEqual(tune.Result.from_path(best.path), best.result)
        self.assertRaisesRegex(RuntimeError, "not the directory", tune.Result.from_path, path)

    def test_hyperband_repeats_no_epoch(self):
        results = self.epochs_tuner(
            tune.uniform(0, 1), 20, scheduler=schedulers.HyperBandScheduler(max_t=9), num_samples=9
        ).fit()
        self.assertEqual(
            sorted(result.metrics["training_iteration"] for result in results), [1] * 6 + [3, 3, 9]
        )
        self.assertEqual(
            (set(self.epochs().values()), results.get_best_result().metrics["epoch"], results.num_terminated),
            ({1}, 9, 9),
        )

    def test_an_interrupted_sweep_continues_from_its_checkpoints(self):
        hints = []
        for interrupt, error in (
            (lambda: os.kill(os.getpid(), signal.SIGINT), KeyboardInterrupt),
            (lambda: hints.append(command("sweep", "stop").output), tune.TuneError),
        ):
            for name in ("held", "epochs"):
                (self.directory / name).unlink(missing_ok=True)
            (self.directory / "hold").touch()
            thread = threading.Thread(
                target=lambda interrupt=interrupt: (
                    wait_until((self.directory / "held").exists, timeout=TIMEOUT),
                    interrupt(),
                )
            )
            thread.start()
            self.assertRaises(
                error, self.epochs_tuner(tune.grid_search([1, 2, 3]), max_concurrent_trials=1).fit
            )
            thread.join()
            (self.directory / "hold").unlink()
            results = tune.Tuner.restore("sweeps/test", count_epochs).fit()
            self.assertEqual(
                [[row["training_iteration"] for row in result.metrics_history] for result in results],
                [[1, 2, 3, 4]] * 3,
            )
            self.assertEqual(list(self.epochs().values()), [1] * 12)
        self.assertIn('resume with: tune.Tuner.restore("sweeps/test-2", trainable).fit()', hints[0])
        self.assertIn(
            f"continuing {results.experiment_path}, which was given the same name", self.messages.getvalue()
        )

    def test_failed_trials_are_resumed_or_restarted_on_request(self):
        for policy, runs_of_first_epoch in (("resume_errored", 1), ("restart_errored", 2)):
            (self.directory / "fail2").touch()
            results = self.epochs_tuner(tune.grid_search([1, 2])).fit()
            self.assertIsInstance(results[1].error, KeyError)
            self.assertIn(
                'raise KeyError("broken")', (error_file := Path(results[1].path, "error.txt")).read_text()
            )
            (self.directory / "fail2").unlink()
            self.assertEqual(tune.Tuner.restore(results.experiment_path, count_epochs).fit().num_errors, 1)
            results = tune.Tuner.restore(results.experiment_path, count_epochs, **{policy: True}).fit()
            self.assertEqual(
                (results.errors, self.epochs()[f"{results[1].metrics['trial_id']} 1"]),
                ([], runs_of_first_epoch),
            )
            self.assertFalse(error_file.exists())

    def test_all_samples_run_although_the_first_ones_fail(self):
        def train(config):
            if config["x"] == 0:
                os._exit(3)
            return {"other": 1} if config["x"] == 1 else {"loss": 1 / (config["x"] // 7)}

        results = self.tuner(train, {"x": tune.grid_search(range(8))}, max_concurrent_trials=1).fit()
        self.assertEqual((results.num_errors, results.get_best_result().config), (7, {"x": 7}))
        self.assertIn("without reporting loss", str(results[1].error))
        self.assertIn("ZeroDivisionError", self.messages.getvalue())
        self.assertLess(
            len(
                self.tuner(
                    lambda _: 1 / 0,
                    {},
                    {"failure_config": tune.FailureConfig(fail_fast=True)},
                    num_samples=1000,
                ).fit()
            ),
            1000,
        )

    def test_trials_that_fill_the_cluster_use_actors_and_functions(self):
        def train(config, table):
            actor = troupe.remote(collections.Counter, cpus=1).remote()
            actor.update.remote(troupe.get([troupe.remote(abs).remote(-number) for number in range(3)]))
            return {
                "loss": actor.total.remote().get() + config["shared"].__len__.remote().get() + table.sum()
            }

        class Shared(list):
            def __len__(self):
                return 10

        space = {"shared": troupe.remote(Shared).remote()}
        results = self.tuner(
            tune.with_parameters(train, table=numpy.ones(100_000)), space, num_samples=4
        ).fit()
        self.assertEqual([result.metrics["loss"] for result in results], [100_013] * 4)
        self.assertRaisesRegex(
            ValueError, "pass it to Tuner.restore", tune.Tuner.restore("sweeps/test", train).fit
        )
        self.assertEqual(len(tune.Tuner.restore("sweeps/test", train, param_space=space).fit()), 4)

    def test_resources(self):
        def train(_):
            return {"loss": 0, "has": troupe.get_runtime_context().get_assigned_resources()}

        results = self.tuner(tune.with_resources(train, {"cpu": 0.5, "license": 1}), {}, num_samples=2).fit()
        self.assertEqual(results[1].metrics["has"], {"CPU": 0.5, "license": 1})
        self.assertRaises(
            troupe.exceptions.InfeasibleError, self.tuner(tune.with_resources(train, {"gpu": 1}), {}).fit
        )

    def test_searchers(self):
        def train(config):
            return {
                "loss": (config["x"] - 0.3) ** 2
                + (config["kind"] is not int)
                + config.get("__trial_index__", 0),
                "size": config["x"],
            }

        space = {"x": tune.uniform(0, 1), "kind": tune.choice([str, int])}
        searcher = search.ConcurrencyLimiter(
            search.BayesOptSearch(points_to_evaluate=[{"x": 1, "kind": str}]), 1
        )
        results = self.tuner(train, space, search_alg=searcher, num_samples=20, reuse_actors=True).fit()
        self.assertEqual(results[0].config, {"x": 1.0, "kind": str})
        self.assertLess(results.get_best_result().metrics["loss"], 1e-3)
        results = self.tuner(
            train, space, search_alg=search.Repeater(search.OptunaSearch(), 2), num_samples=4
        ).fit()
        self.assertEqual(
            [(result.config["__trial_index__"], result.config["x"]) for result in results],
            [(index % 2, results[index // 2 * 2].config["x"]) for index in range(4)],
        )
        results = self.tuner(
            train,
            space,
            metric=None,
            mode=None,
            search_alg=search.OptunaSearch(metric=["loss", "size"], mode=["min", "max"]),
            num_samples=3,
        ).fit()
        self.assertEqual(
            results.get_best_result("size").config["x"], max(result.config["x"] for result in results)
        )

    def test_a_time_budget_ends_an_unlimited_sweep(self):
        def train(_):
            while True:
                yield {"loss": 1}
                time.sleep(0.01)

        self.assertEqual(
            self.tuner(train, {"x": tune.uniform(0, 1)}, num_samples=-1, time_budget_s=1).fit().errors, []
        )
        self.assertIn("the time limit was reached", self.messages.getvalue())

    def test_other_arguments_are_refused_by_name(self):
        space = {"x": tune.grid_search([1])}
        for name, attempt in {
            "callbacks": lambda: tune.RunConfig(callbacks=[print]),
            "storage_path": lambda: tune.RunConfig(storage_path="s3://bucket"),
            "brackets": self.tuner(print, space, scheduler=schedulers.ASHAScheduler(brackets=2)).fit,
            "sampler": lambda: search.OptunaSearch(sampler=1),
            "grid_search": self.tuner(print, space, search_alg="bayes").fit,
            "export_formats": lambda: tune.run(print, export_formats=[1]),
            "mode": self.tuner(print, space, mode="minimum").fit,
            "search_alg": self.tuner(print, space, search_alg="ax").fit,
            r"named n\.a": self.tuner(print, {"n": {"a": tune.uniform(0, 1)}, "n.a": tune.randint(0, 3)}).fit,
        }.items():
            self.assertRaisesRegex((TypeError, ValueError), name, attempt)
        self.assertFalse((self.directory / "sweeps").exists())


@unittest.skipUnless(os.geteuid() == 0 and can_create_namespace("mount"), "needs root and mount namespaces")
class WithoutSharedFiles(ClusterCase):
    def test_checkpoints_and_reports_follow_paused_trials(self):
        self.start_head()
        (results := self.work / "results").mkdir()
        self.start_node("--name", "near", "--cpus", "0")
        self.start_node(
            "--name", "far", "--cpus", "2", prefix=in_namespace("mount", f"mount -t tmpfs none {results}")
        )
        program = f"""if True:
            from troupe import tune

            class Counter(tune.Trainable):
                count = 0
                def step(self):
                    self.count += 1
                    return {{"score": self.count * self.config["x"], "count": self.count}}
                def save_checkpoint(self, _): return {{"count": self.count}}
                def load_checkpoint(self, state): self.count = state["count"]

            analysis = tune.run(Counter, config={{"x": tune.grid_search([1, 3, 2])}}, metric="score", mode="max", storage_path="{results}",
                                scheduler=tune.schedulers.HyperBandScheduler(max_t=3))
            print("counts", [trial.last_result["count"] for trial in analysis.trials], analysis.best_checkpoint.path)
        """
        self.assertIn(
            f"counts [1, 3, 1] {results}/Counter/trials/0002/files/checkpoint_000001",
            self.call(sys.executable, "-c", program),
        )


if __name__ == "__main__":
    unittest.main()
