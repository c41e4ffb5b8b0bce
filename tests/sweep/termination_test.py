"""The termination of trials: the time to save their work, their final states, and time limits."""

import json
import unittest

from support.waiting import wait_until

from sweep_case import SweepCase

# The pause gives a wrong termination the time to arrive.
SAVE = """
time.sleep(0.7)
(files / "model").write_text("weights")
"""


class Saving(SweepCase):
    def test_after_the_last_step_and_a_final_evaluation(self):
        script = 'for loss in (3, 2, 1, 0.9, 0.8): print(f"loss={loss}")' + SAVE
        self.write(script, {"x": [1]}, {"stopping": {"type": "asha", "max": 3}})
        self.run_sweep()
        self.assertEqual(
            (self.column("state"), self.column("step"), self.saved(1)), (["complete"], [3], "weights")
        )

    def test_a_trial_that_trains_past_max_is_terminated(self):
        script = 'for epoch in range(1, 5): print(f"epoch={epoch} loss={1 / epoch}")\nwait_for("never")'
        self.write(script, {"x": [1]}, {"stopping": {"type": "asha", "max": 2}})
        self.assertIn("kept reporting after its last step", self.run_sweep())
        self.assertEqual((self.column("state"), self.column("best")), (["complete"], [0.5]))

    def test_a_crash_while_saving_is_a_failure(self):
        self.write(
            'print("loss=1")\nsys.exit("disk full")', {"x": [1]}, {"stopping": {"type": "asha", "max": 1}}
        )
        self.assertIn("disk full", self.run_sweep(status=1))
        self.assertEqual(self.column("state"), ["failed"])

    def test_after_reaching_the_target(self):
        script = 'for loss in (0.9, 0.1, 0.05): print(f"loss={loss}")' + SAVE
        self.write(script, {"x": [1, 2]}, {"concurrency": 1}, metric={"name": "loss", "target": 0.2})
        self.assertIn("reached its target", self.run_sweep())
        self.assertEqual(
            (self.column("state"), self.column("best"), self.saved(1)), (["complete"], [0.05], "weights")
        )

    def test_the_target_applies_to_the_last_value_if_that_ranks_trials(self):
        script = 'print("loss=0.1")\nprint("loss:", {1: 0.9, 2: 0.15, 3: 0.01}[given["x"]])'
        self.write(
            script,
            {"x": [1, 2, 3]},
            {"concurrency": 1, "rank_by": "last"},
            metric={"name": "loss", "target": 0.2},
        )
        self.assertIn("reached its target", self.run_sweep())
        self.assertEqual(self.column("value"), [0.9, 0.15])

    def test_a_run_that_wandb_marks_as_failed_is_not_the_best(self):
        script = """
            import wandb
            wandb.init().define_metric("loss", summary="mean")
            wandb.log({"loss": given["x"]})
            wandb.finish(exit_code=int(given["x"] == 1))
        """
        self.write(script, {"x": [1, 2]})
        self.assertIn('ignoring define_metric("loss", summary="mean")', self.run_sweep())
        self.assertEqual(self.column("state"), ["failed", "complete"])

    def test_when_a_band_is_its_last_epoch(self):
        script = 'for epoch in range(3): print("loss:", given["x"])' + SAVE
        self.write(
            script, {"x": [1, 2]}, {"concurrency": 1}, early_terminate={"type": "hyperband", "min_iter": 3}
        )
        self.run_sweep()
        self.assertEqual((self.column("state"), self.saved(2)), (["complete", "complete"], "weights"))

    def test_a_checkpoint_after_the_report_that_pauses_it(self):
        script = """
            done = int((files / "epoch").read_text()) if (files / "epoch").exists() else 0
            for epoch in range(done, until):
                print("loss:", given["x"] + 1 / (epoch + 1))
            time.sleep(0.7)
            (files / "epoch").write_text(str(until))
        """
        stopping = {"type": "asha", "max": 3, "promote": True}
        self.write(script, {"x": [1, 2, 3]}, {"stopping": stopping})
        self.run_sweep()
        self.assertEqual(self.column("state"), ["complete", "paused", "paused"])
        self.assertEqual([self.saved(trial, "epoch") for trial in (1, 2, 3)], ["3", "1", "1"])
        self.assertEqual(self.column("step"), [3, 1, 1])

    def test_finish_timeout(self):
        troupe = {"stopping": {"type": "asha", "max": 1}, "finish_timeout": "1s"}
        self.write('print("loss=1")\nwait_for("never")', {"x": [1]}, troupe)
        self.assertIn("did not exit within 1s", self.run_sweep())


class States(SweepCase):
    def test_the_best_trial_keeps_its_files(self):
        script = """
            (files / "model").write_text(given["kind"])
            print("loss:", 0.5 if given["kind"] == "good" else 0.1)
            if given["kind"] == "diverges":
                print("loss: nan")
            sys.exit(given["kind"] == "crashes")
        """
        self.write(script, {"kind": ["good", "diverges", "crashes"]}, {"keep": 1})
        self.assertIn("1 complete, 0 stopped early, 1 failed, 1 diverged", self.run_sweep())
        self.assertEqual(self.column("state"), ["complete", "diverged", "failed"])
        self.assertEqual([self.saved(trial) for trial in (1, 2, 3)], ["good", None, None])

    def test_rank_by(self):
        script = 'for loss in {1: (0.1, 0.9), 2: (0.5, 0.4)}[given["x"]]: print(f"loss={loss}")'
        for rank_by, expected in (("best", (1, 0.1)), ("last", (2, 0.4))):
            self.write(script, {"x": [1, 2]}, {"rank_by": rank_by})
            self.run_sweep(out=rank_by)
            best = json.loads(self.sweep("best", rank_by, "--json"))
            self.assertEqual((best["trial"], best["value"]), expected)

    def test_retry_failed(self):
        self.write(
            'print("loss:", given["x"])\nopen("data")', {"x": {"min": 1, "max": 7}}, {"concurrency": 1}
        )
        self.assertIn("the first 5 trials have all failed", self.run_sweep(status=1))
        (self.directory / "data").touch()
        self.sweep("resume", "out", "--retry-failed")
        self.assertEqual(
            (self.column("state"), self.column("best")), (["complete"] * 7, [1, 2, 3, 4, 5, 6, 7])
        )


class Limits(SweepCase):
    def test_silent_programs(self):
        for key, state, status in (("trial_time", "timed_out", 1), ("time", "stopped", 0)):
            # On a slow machine, the sweep's time can run out before its first trial starts.
            for seconds in (3, 10, 30):
                self.write('wait_for("never")', {"x": [1]}, {key: f"{seconds}s"})
                self.run_sweep(out=f"{key}{seconds}", status=status)
                if states := self.column("state", f"{key}{seconds}"):
                    break
            self.assertEqual(states, [state])

    def test_trial_time_of_functions(self):
        self.assertIn(
            "2 timed out, 2 failed",
            self.command("sweep_functions", "limits", "out", "troupe.trial_time", "3s"),
        )
        self.assertEqual(self.column("state"), ["complete", "timed_out", "timed_out"])
        self.assertEqual(self.column("best"), [1, 2, None])

    def test_time_of_functions(self):
        self.command("sweep_functions", "limits", "out", "troupe.time", "5s")
        self.assertEqual(self.column("state"), ["complete", "stopped", "stopped"])

    def test_the_table_of_an_interrupted_sweep_is_current(self):
        self.write('print("loss=1")\nwait_for("never")', {"x": [1]})
        with self.start("troupe", "sweep", "run", "sweep.json", "--out", "out") as running:
            wait_until(lambda: self.journal_has('"report"'))
            self.sweep("stop", "out")
            running.communicate()
        self.assertEqual((self.column("state"), self.column("best")), (["waiting"], [1]))

    def test_an_interrupted_trial_gets_its_grace_period(self):
        script = """
            import signal
            def save(*_):
                time.sleep(6)  # This is longer than the default grace period.
                (files / "model").write_text("saved")
                sys.exit(0)
            signal.signal(signal.SIGTERM, save)
            print("loss=1")
            if not (files / "model").exists():
                wait_for("never")
        """
        self.write(script, {"x": [1]}, {"grace_period": "1m"})
        with self.start("troupe", "sweep", "run", "sweep.json", "--out", "out") as running:
            wait_until(lambda: self.journal_has('"report"'))
            self.sweep("stop", "out")
            running.communicate()
        self.assertEqual(self.saved(1), "saved")
        self.sweep("resume", "out")
        self.assertEqual(self.column("state"), ["complete"])


if __name__ == "__main__":
    unittest.main()
