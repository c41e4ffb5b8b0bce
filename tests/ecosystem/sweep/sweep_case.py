"""Runs sweeps with the `troupe` command, and compares their results with the records of the scripts."""

import json
import math
import shutil

import yaml

from support.ecosystem import read_lines

from .trials import HERE, WandbCase


def grid(program, metric, parameters, **more):
    """Returns a sweep file. A list gives the values of a parameter, and a dictionary is taken as it is."""
    space = {
        name: {"values": values} if isinstance(values, list) else values
        for name, values in parameters.items()
    }
    return {"program": program, "method": "grid", "metric": {"name": metric}, "parameters": space, **more}


def flatten(values, prefix=""):
    flat = {}
    for name, value in values.items():
        flat.update(flatten(value, f"{prefix}{name}.") if isinstance(value, dict) else {prefix + name: value})
    return flat


class SweepCase(WandbCase):
    def setUp(self):
        super().setUp()
        shutil.copytree(HERE / "scripts", self.work, dirs_exist_ok=True)
        self.out = self.work / "out"

    def write_sweep(self, definition):
        (self.work / "sweep.yaml").write_text(yaml.safe_dump(definition, sort_keys=False))

    def sweep(self, definition, **variables):
        """Returns the trials. Each has a `record`, the lines that its script wrote, and `files`, its directory."""
        shutil.rmtree(self.out, ignore_errors=True)
        for path in self.work.glob("record-*.jsonl"):
            path.unlink()
        # Two trials run at a time on any machine.
        self.write_sweep(
            {**definition, "troupe": {"cpus": 0.5, "concurrency": 2, **definition.get("troupe", {})}}
        )
        self.output = self.call("troupe", "sweep", "run", "sweep.yaml", "--out", "out", **variables)
        trials = read_lines(self.out / "trials.jsonl")
        records = [read_lines(path) for path in self.work.glob("record-*.jsonl")]
        for trial in trials:
            directory = self.out / "trials" / f"{trial['trial']:04}"
            self.assertIn(
                trial["state"], ("complete", "stopped"), f"{trial}\n{(directory / 'log').read_text()[-4000:]}"
            )
            matches = [record for record in records if self.has_parameters(record, trial)]
            self.assertEqual(
                len(matches), 1, f"{trial['parameters']} among {[record[0] for record in records]}"
            )
            trial["record"] = matches[0]
            trial["files"] = directory / "files"
        self.assertEqual(len(trials), len(records))
        return trials

    @staticmethod
    def has_parameters(record, trial):
        """The script may have more parameters. Comparing JSON tells 1 from 1.0."""
        seen = flatten(record[0]["parameters"])
        expected = flatten(trial["parameters"])
        return json.dumps({name: seen.get(name, "missing") for name in expected}) == json.dumps(expected)

    def assert_metric(self, trials, metric, states, tolerance=1e-12):
        """Each value of the script is one step. A stopped script may have continued briefly after its last step."""
        self.assertEqual([trial["state"] for trial in trials], states)
        for trial in trials:
            values = [line["value"] for line in trial["record"] if "value" in line]
            message = f"{ ({name: trial[name] for name in ('trial', 'state', 'step', 'best', 'metrics')}) }, {values[:20]}"
            if trial["state"] == "stopped":
                values = values[: trial["step"]]
            self.assertEqual(trial["step"], len(values), message)
            self.assertTrue(math.isclose(trial["best"], min(values), rel_tol=tolerance), message)
            self.assertTrue(math.isclose(trial["metrics"][metric], values[-1], rel_tol=tolerance), message)

    def best(self, trials):
        best = json.loads(self.call("troupe", "sweep", "best", "out", "--json"))
        expected = min(trials, key=lambda trial: trial["best"])
        self.assertEqual(best["trial"], expected["trial"])
        return expected
