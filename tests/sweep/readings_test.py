"""Generates training logs whose intended result is known. A trial's result must be that number, or the sweep must warn
and show it. A log that has the metric's name only once per epoch must give that number without a warning.

TROUPE_SEEDS sets the number of logs."""

import dataclasses
import json
import os
import random
import re
import unittest

from sweep_case import SweepCase


@dataclasses.dataclass
class Log:
    """The lines are Python statements. Higher values are better."""

    generator: random.Random
    lines: list[str] = dataclasses.field(default_factory=list)

    def __post_init__(self):
        choose = self.generator.choice
        self.name = choose(["accuracy", "acc", "Acc@1", "score", "f1"])
        self.separator = choose(["=", ": ", " ", " = "])
        self.unit = choose(["", "%"])
        self.heading = choose(
            ["epoch {} ", "Epoch {}/9 - ", "epoch={} ", "2031-01-05 10:00:0{0} INFO Epoch [{0}/9], ", ""]
        )
        self.values = [
            self.generator.randrange(4000, 8000) / 100 + 0.001 for _ in range(self.generator.randint(1, 4))
        ]
        self.values = [round(value, 3) for value in self.values]

    def decoy(self):
        """Returns a value that beats every intended one."""
        return round(self.generator.randrange(8100, 9900) / 100 + 0.002, 3)

    def field(self, value, qualifier=""):
        return f"{qualifier}{self.name}{self.separator}{value}{self.unit}"

    def print(self, text):
        self.lines.append(f"print({text!r})")

    def epochs(self):
        return [(self.heading.format(epoch), value) for epoch, value in enumerate(self.values, 1)]


def plain(log):
    if log.generator.random() < 0.5:
        log.values.append(100)
    for heading, value in log.epochs():
        log.print(f"{heading}lr=0.1 {log.field(value)}")
        log.print(f"saved the model, best {log.name}: 101.5")


def plain_calls(log):
    log.lines += [
        "import wandb",
        "wandb.init()",
        f"for value in {log.values}: wandb.log({{{log.name!r}: value}})",
    ]


def batches(log):
    line = log.generator.choice(
        [
            "Epoch: [{epoch}][{batch:2}/50]\t",
            "epoch {epoch} batch {batch} ",
            "Train step {batch}: ",
            "[{batch}/50] ",
        ]
    )
    summary = log.generator.choice([" * ", "validation set: ", "average "])
    for epoch, value in enumerate(log.values):
        for batch in (1, 2):
            log.print(line.format(epoch=epoch, batch=batch) + log.field(log.decoy()))
        log.print(summary + log.field(value))


def two_in_a_line(log):
    meant, other = log.generator.choice(
        [("mean ", "std "), ("top-1 ", "top-5 "), ("val ", "train "), ("macro ", "micro "), ("", "ema ")]
    )
    is_first = log.generator.random() < 0.5
    for heading, value in log.epochs():
        fields = [log.field(value, meant), log.field(log.decoy(), other)]
        log.print(heading + ", ".join(fields if is_first else fields[::-1]))


def two_kinds_of_lines(log):
    form = log.generator.choice(
        ["{label} {field}", "[{label}] {field}", "{field} ({label})", "{field} split={label}"]
    )
    labels = log.generator.choice(
        [("val", "train"), ("test", "train")]
        + [("top-1", "top-5"), ("cifar10", "mnist")] * form.endswith("{field}")
    )
    for heading, value in log.epochs():
        log.print(heading + form.format(label=labels[1], field=log.field(log.decoy())))
        log.print(heading + form.format(label=labels[0], field=log.field(value)))


def json_lines(log):
    to_file = log.generator.random() < 0.5
    for epoch, value in enumerate(log.values):
        for mode, number in (("train", log.decoy()), ("val", value)):
            line = json.dumps({"epoch": epoch, log.name: number, "mode": mode})
            log.lines.append(
                f"print({line!r}, file=open(os.environ['TROUPE_RESULTS_PATH'], 'a'))"
                if to_file
                else f"print({line!r})"
            )


def printed_folds(log):
    """The mean comes last, in a line that may be worded like those of the folds."""
    form = log.generator.choice(["fold {}: ", "Fold {}/3 ", "class {} ", "heading", "epochs"])
    log.values = log.values[:1]
    for fold, value in enumerate([log.decoy(), log.decoy(), log.values[0]], 1):
        if form == "heading":
            log.print(f"--- Fold {fold} ---")
            log.print(log.field(value))
        elif form == "epochs":
            log.print(f"epoch 1 {log.field(fold + 0.5)}")
            log.print(f"epoch 2 {log.field(value)}")
        else:
            log.print(form.format(fold) + log.field(value))


def runs_of_folds(log):
    log.values = log.values[:1]
    folds = [log.decoy(), log.decoy()]
    clears = log.generator.random() < 0.5
    log.lines += ["import wandb", "sweep_run = wandb.init()"]
    if clears:
        log.lines.append(
            "for name in [name for name in os.environ if name.startswith('WANDB_')]: del os.environ[name]"
        )
    log.lines.append(f"for value in {folds}: wandb.init(reinit='create_new').log({{{log.name!r}: value}})")
    log.lines.append(f"sweep_run.log({{{log.name!r}: {log.values[0]}}})")


def two_calls(log):
    final = log.generator.choice(["wandb.log({{{!r}: {}}})", "wandb.summary[{!r}] = {}"])
    log.values = log.values[:1]
    log.lines += [
        "import wandb",
        "wandb.init()",
        f"wandb.log({{{log.name!r}: {log.decoy()}}})",
        final.format(log.name, log.values[0]),
    ]


def one_call_for_two_phases(log):
    call = log.generator.choice(
        ["wandb.log({{{!r}: value, 'phase': phase}})", "wandb.log({{{!r}: value}}, step=1)"]
    )
    log.values = log.values[:1]
    log.lines += [
        "import wandb",
        "wandb.init()",
        f"for phase, value in [('train', {log.decoy()}), ('val', {log.values[0]})]: {call.format(log.name)}",
    ]


def sections(log):
    """Only the text above a value tells what it measures."""
    labels = log.generator.choice(
        [
            ("Train", "Test"),
            ("In-sample", "Holdout"),
            ("== fitted data ==", "== unseen data =="),
            ("Lernmenge", "Prüfmenge"),
        ]
    )
    form = log.generator.choice(["headings", "json", "loop", "second only"])
    log.values = log.values[: 3 if form == "loop" else 1]
    for value in log.values:
        pairs = log.generator.sample([(labels[0], log.decoy()), (labels[1], value)], 2)
        if form == "json":
            log.print(json.dumps({label: {log.name: number, "rows": 5} for label, number in pairs}, indent=2))
            continue
        for index, (label, number) in enumerate(pairs):
            if index or form != "second only":
                log.print(f"{label}\nrows: 100")
            log.print(log.field(number))


def plain_with_messages(log):
    log.print("loading the data")
    for heading, value in log.epochs():
        log.print(heading + log.field(value))
        if value == max(log.values[: log.values.index(value) + 1]) and (
            heading or len(log.values) > 1 and log.values[-1] == max(log.values)
        ):
            log.print("saved the best model")


UNAMBIGUOUS = (plain, plain_with_messages, plain_calls)
KINDS = (
    *UNAMBIGUOUS,
    batches,
    two_in_a_line,
    two_kinds_of_lines,
    json_lines,
    printed_folds,
    runs_of_folds,
    two_calls,
    one_call_for_two_phases,
    sections,
)


class Readings(SweepCase):
    def test_the_result_is_the_intended_number_or_a_warning_shows_it(self):
        for seed in range(int(os.environ.get("TROUPE_SEEDS", str(2 * len(KINDS))))):
            kind, log = KINDS[seed % len(KINDS)], Log(random.Random(seed))
            kind(log)
            with self.subTest(kind.__name__, seed=seed):
                self.write("\n".join(log.lines), {"x": [1]}, metric={"name": log.name, "goal": "maximize"})
                output = self.run_sweep(out=f"out{seed}", status=None)
                (trial,) = self.trials(f"out{seed}")
                warning = "".join(re.findall(r"^.*different kinds.*\n(?:  .*\n)+", output, re.MULTILINE))
                context = "\n".join([*log.lines, output])
                if kind in UNAMBIGUOUS:
                    self.assertEqual((trial["value"], warning), (max(log.values), ""), context)
                elif trial["value"] != max(log.values):
                    intended = log.values if kind is sections else [max(log.values)]
                    self.assertTrue(any(str(value) in warning for value in intended), context)
                    self.assertIn(str(trial["value"]), warning, context)

    def test_noise_gets_a_warning_and_the_mean_of_the_last_reports_ranks_right(self):
        script = """
            import random
            noise = random.Random(1)
            for step in range(1234):
                print("loss:", given["level"] * noise.gammavariate(given["level"] ** -4, given["level"] ** 4))
        """
        self.write(script, {"level": [0.9, 0.3]})
        self.assertRegex(
            self.run_sweep(),
            r"warning: noise decides the best value of loss.*\n.* is the best value of trial",
        )
        self.assertNotIn("warning", self.run_sweep("--set", "troupe.rank_by={mean_of_last: 50}", out="mean"))
        for trial in self.trials("mean"):
            level, noise = trial["parameters"]["level"], random.Random(1)
            self.assertAlmostEqual(
                trial["value"],
                sum([level * noise.gammavariate(level**-4, level**4) for _ in range(1234)][-50:]) / 50,
            )
        self.write("for step in range(200): print('loss:', 0.9 ** step + step / 1000)", {"level": [1]})
        self.assertNotIn("warning", self.run_sweep(out="smooth"))


if __name__ == "__main__":
    unittest.main()
