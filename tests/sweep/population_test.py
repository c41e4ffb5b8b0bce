"""Population-based training."""

import re
import textwrap
import unittest

from support.waiting import wait_until

from sweep_case import SweepCase

# The checkpoint is the list of values that trained it. It is saved before the report, which a kill can then lose.
SCRIPT = """
    path = files / "checkpoint"
    history = json.loads(path.read_text()) if path.exists() else []
    for epoch in range(len(history), until):
        history.append(given["x"])
        path.write_text(json.dumps(history))
        if Path("armed").exists() and epoch == int(Path("armed").read_text()):
            Path("reached").touch()
            wait_for("never")
        print(f"epoch={epoch} loss={-sum(history)}")
"""
PBT = {"pbt": {"population_size": 4, "perturbation_interval": 2, "max_steps": 6}, "keep": 100}


class Population(SweepCase):
    def outcome(self, out):
        keys = ("state", "parameters", "parent", "step", "value")
        return [
            ([trial.get(key) for key in keys], self.saved(trial["trial"], "checkpoint", out))
            for trial in self.trials(out)
        ]

    def test_it_resumes_identically_after_kills(self):
        self.write(SCRIPT, {"x": {"min": 0.0, "max": 1.0}}, PBT, method="random")
        self.run_sweep(out="whole")
        trials = self.trials("whole")
        self.assertEqual([trial["state"] for trial in trials].count("complete"), 4)
        child = trials[4]
        parent = trials[child["parent"] - 1]
        self.assertEqual(parent, max(trials[:4], key=lambda trial: trial["parameters"]["x"]))
        inherited = [parent["parameters"]["x"]] * 2 + [child["parameters"]["x"]] * (child["step"] - 2)
        self.assertEqual(self.saved(5, "checkpoint", "whole"), str(inherited))

        arguments = ["run", "sweep.json", "--out", "out"]
        self.environment = {
            name: value for name, value in self.environment.items() if not name.startswith("TROUPE_")
        }
        self.environment["TROUPE_HOME"] = str(self.directory / "home")
        for epoch in (1, 3, 4):
            (self.directory / "armed").write_text(str(epoch))
            with self.start("troupe", "sweep", *arguments) as running:
                wait_until((self.directory / "reached").exists)
                running.kill()
                running.communicate()
            (self.directory / "reached").unlink()
            arguments = ["resume", "out"]
        (self.directory / "armed").unlink()
        self.sweep(*arguments)
        self.assertEqual(self.outcome("out"), self.outcome("whole"))

    def test_it_warns_when_trials_save_nothing(self):
        self.write(
            "for epoch in range(until): print(f\"epoch={epoch} loss={given['x']}\")",
            {"x": [1, 2, 3, 4]},
            PBT,
            method="random",
        )
        self.assertIn("save no checkpoint", self.run_sweep())

    def test_a_failed_copy_leaves_the_sweep_resumable(self):
        self.write(
            'if not Path("fixed").exists(): os.mkfifo(files / "pipe")\n' + textwrap.dedent(SCRIPT),
            {"x": [1, 2, 3, 4]},
            PBT,
            method="random",
        )
        self.assertIn("cannot copy the checkpoint", self.run_sweep(status=1))
        (self.directory / "fixed").touch()
        for pipe in self.directory.glob("out/trials/*/files/pipe"):
            pipe.unlink()
        self.assertIn("4 complete", self.sweep("resume", "out"))

    def test_it_beats_random_search_on_the_digits(self):
        output = self.command("pbt_digits", "out", "20")
        epochs = re.findall(r"in (\d+) epochs, .* in (\d+) epochs", output)
        self.assertEqual(epochs, [("48", "48")] * 20)
        self.assertGreaterEqual(int(re.search(r"with (\d+) of 20 seeds", output)[1]), 15, output)


if __name__ == "__main__":
    unittest.main()
