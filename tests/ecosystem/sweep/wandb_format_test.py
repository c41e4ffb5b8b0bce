"""Sweep files mean what they mean in W&B: its command macros, and every key of its published schema."""

import importlib.metadata
import json

from wandb.sdk.launch.sweeps.utils import create_sweep_command, create_sweep_command_args

from .sweep_case import SweepCase, grid

SCALARS = {
    "count": 3,
    "negative": -2,
    "whole": 1.0,
    "fraction": 0.1,
    "small": 1e-05,
    "smallest_in_full": 0.0001,
    "large": 1e16,
    "largest_in_full": 1e15,
    "on": True,
    "off": False,
    "nothing": None,
    "text": "two words",
    "numeric_text": "1.50",
    "dotted.name": 2,
    "with-hyphen": "a=b",
    "list": [True, None, 1.0, 1e-05, "it's", "a\\b\n", [2], {"key": False}],
}
# A value for each key of a distribution that has no `enum`.
DISTRIBUTION_VALUES = {
    "a": 2,
    "b": 3,
    "max": 4,
    "min": 1,
    "mu": 0.5,
    "parameters": {"inner": {"value": 1}},
    "probabilities": [0.25, 0.75],
    "q": 0.5,
    "sigma": 2,
    "value": "text",
    "values": [1, 2],
}
BASE = {
    "program": "print_arguments.py",
    "method": "random",
    "metric": {"name": "loss"},
    "parameters": {"x": {"min": 0, "max": 9}},
}
# Changes to BASE. None removes a key.
VARIANTS = [
    {
        "apiVersion": "v1",
        "kind": "sweep",
        "name": "name",
        "description": "text",
        "entity": "team",
        "project": "project",
    },
    {
        "job": "team/project/job:latest",
        "image_uri": "image:latest",
        "run_cap": 3,
        "command": ["${env}", "${program}"],
    },
    {"method": "grid", "controller": {"type": "local"}},
    {"method": "bayes", "controller": {"type": "cloud"}},
    {"metric": {"name": "loss", "goal": "minimize", "target": 0.5, "impute_while_running": "false"}},
    *(
        {"metric": {"name": "loss", "impute": word, "impute_while_running": word}}
        for word in ("latest", "best", "worst")
    ),
    {"metric": None, "metrics": [{"name": "loss"}, {"name": "accuracy", "goal": "maximize"}]},
    {"early_terminate": {"type": "hyperband", "min_iter": 3, "eta": 1.5, "strict": False}},
    {"early_terminate": {"type": "hyperband", "max_iter": 27, "s": 2}},
    *({"method": "custom", "scheduler": {"engine": engine}} for engine in ("optuna", "ax", "wandb")),
]
OWN_SCHEDULER = {
    "method": "custom",
    "scheduler": {"engine": "optuna", "source": "a.py", "optimizer": "f", "search_space": "g"},
}


def read_schema():
    return json.loads(
        importlib.metadata.distribution("sweeps").locate_file("sweeps/config/schema.json").read_text()
    )


def example_value(key, rule):
    if "enum" in rule:
        return rule["enum"][0]
    return DISTRIBUTION_VALUES[key] + 0.5 if rule.get("format") == "float" else DISTRIBUTION_VALUES[key]


class Macros(SweepCase):
    def arguments(self, arguments, **variables):
        command = ["${env}", "${interpreter}", "${program}", *arguments, "${args_json_file}"]
        parameters = {name: {"value": value} for name, value in SCALARS.items()}
        (trial,) = self.sweep(grid("print_arguments.py", "loss", parameters, command=command), **variables)
        self.assert_same_json(trial["record"][0]["parameters"], SCALARS)
        return trial["record"][0]["arguments"]

    def test_arguments(self):
        expected = create_sweep_command_args(
            {"args": {name: {"value": value} for name, value in SCALARS.items()}}
        )
        del expected["args_dict"]  # It is not a list of arguments.
        words = [word for macro in expected for word in ("|", "${" + macro + "}")]
        groups = "\0".join(self.arguments(words)).split("|\0")[1:]
        for (macro, arguments), group in zip(expected.items(), groups, strict=True):
            with self.subTest(macro):
                actual = group.rstrip("\0").split("\0")
                if macro == "args_json":
                    self.assert_same_json([json.loads(word) for word in actual], [json.loads(arguments[0])])
                else:
                    self.assertEqual(actual, arguments)

    def test_environment_variables(self):
        """A variable that is not set is an error in Troupe, whereas W&B substitutes its name."""
        arguments = ["${envvar:HOME}", "--data=${envvar:HOME}/a:${envvar:HOME}/b", 7]
        self.assertEqual(
            self.arguments(arguments), [str(word) for word in create_sweep_command(list(arguments))]
        )


class Schema(SweepCase):
    def preview(self, changes, status=0):
        self.write_sweep({name: value for name, value in {**BASE, **changes}.items() if value is not None})
        return self.call("troupe", "sweep", "preview", "sweep.yaml", status=status)

    def test_every_distribution(self):
        definitions = read_schema()["definitions"]
        for reference in definitions["parameter"]["anyOf"]:
            definition = definitions[reference["$ref"].rpartition("/")[2]]
            for form in definition.get("anyOf", [definition]):
                full = {key: example_value(key, rule) for key, rule in form["properties"].items()}
                for parameter in (full, {key: full[key] for key in form["required"]}):
                    with self.subTest(parameter):
                        self.preview({"parameters": {"x": parameter}})

    def test_every_other_key(self):
        for changes in VARIANTS:
            with self.subTest(changes):
                self.preview(changes)

    def test_scheduler_source_is_refused(self):
        self.assertIn("scheduler.source is not supported", self.preview(OWN_SCHEDULER, status=1))

    def test_the_variants_cover_the_schema(self):
        schema = read_schema()
        files = [BASE, *VARIANTS, OWN_SCHEDULER]
        sections = {
            None: schema,
            "controller": schema["properties"]["controller"],
            "metric": schema["definitions"]["metric"],
            "scheduler": schema["definitions"]["scheduler"],
            "early_terminate": schema["definitions"]["hyperband_stopping"],
        }
        for section, definition in sections.items():
            parts = [(file.get(section) or {}) if section else file for file in files]
            if section == "metric":
                parts += [metric for file in files for metric in file.get("metrics", [])]
            for key, rule in definition["properties"].items():
                used = [part[key] for part in parts if key in part]
                self.assertTrue(used, f"no variant has the key {key}")
                self.assertEqual([word for word in rule.get("enum", []) if word not in used], [], key)
