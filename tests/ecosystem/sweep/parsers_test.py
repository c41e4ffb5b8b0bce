"""Each value arrives equal through the real parsers, and concurrent Trainers reload their own models."""

import json
import textwrap

from support.ecosystem import read_lines, slow
from support.packages import install

from .sweep_case import SweepCase, grid
from .trials import files_in

STRINGS = ["007", "1e3", "True", "null", "None", "a b", "a,b", "x=y", "[1]", 'it\'s "so"\\', "", "é"]
OTHERS = [None, True, False, 3, 1e-05, -1.0, [1, 2], [], ["1", None, True, [0.5]], {"a": None, "b c": ["d"]}]
TRAINER = """
    import glob, os, sys, time, torch, transformers
    rate = float(sys.argv[1].split("=")[1])
    config = transformers.BertConfig(vocab_size=8, hidden_size=4, num_hidden_layers=1, num_attention_heads=1, intermediate_size=4)
    data = [{"input_ids": [1, 2], "labels": 0}] * 2
    arguments = transformers.TrainingArguments(
        "results", num_train_epochs=4, eval_strategy="epoch", save_strategy="epoch", report_to="none", learning_rate=rate,
        load_best_model_at_end=True, save_total_limit=1, disable_tqdm=True)
    def meet(name):
        open(f"{name}-{rate}", "w").close()
        while len(glob.glob(f"{name}-*")) < 2:
            time.sleep(0.01)
    trainer = transformers.Trainer(transformers.BertForSequenceClassification(config), arguments, train_dataset=data, eval_dataset=data)
    meet("started")
    trainer.train()
    trainer.save_model()
    meet("saved")
    loaded = transformers.AutoModelForSequenceClassification.from_pretrained("results")
    print("difference:", float((loaded.classifier.weight - trainer.model.classifier.weight).abs().max()))
"""


class Parsers(SweepCase):
    def run_script(self, script, definition, **variables):
        (self.work / "train.py").write_text(textwrap.dedent(script))
        (self.work / "sweep.yaml").write_text(json.dumps(definition))  # PyYAML would not quote 1e3.
        output = self.call("troupe", "sweep", "run", "sweep.yaml", "--out", "out", **variables)
        return output, read_lines(self.out / "trials.jsonl")

    def check(self, script, values, macro="args", **variables):
        """The script has `names`, and calls `done()` with the value that it has received for each."""
        parameters = {f"p{index}": value for index, value in enumerate(values)}
        start = f"import json\nnames = {list(parameters)}\nvalues = {values!r}\n"
        start += "def done(got):\n    json.dump([got[name] for name in names], open('got', 'w'))\n    print('loss: 1')\n"
        space = {name: {"value": value} for name, value in parameters.items()}
        definition = grid(
            "train.py", "loss", space, command=["${interpreter}", "${program}", f"${{{macro}}}"]
        )
        self.run_script(start + textwrap.dedent(script), definition, **variables)
        self.assertEqual((self.work / "got").read_text(), json.dumps(values))

    def test_hydra(self):
        script = """
            import hydra, omegaconf
            hydra.main(version_base=None)(lambda config: done(omegaconf.OmegaConf.to_container(config)))()
        """
        self.check(script, STRINGS + OTHERS, "args_append_hydra")

    def test_omegaconf(self):
        self.check(
            "from omegaconf import OmegaConf; done(OmegaConf.to_container(OmegaConf.from_cli()))",
            STRINGS + OTHERS,
            "args_no_hyphens",
        )

    def test_fire(self):
        packages = install("fire-0.7.1", ["--no-deps", "fire==0.7.1", "termcolor==3.1.0"])
        self.check("import fire; fire.Fire(lambda **got: done(got))", STRINGS + OTHERS, PYTHONPATH=packages)

    def test_jsonargparse(self):
        script = """
            from typing import Optional
            import jsonargparse
            parser = jsonargparse.ArgumentParser()
            for name, value in zip(names, values):
                parser.add_argument("--" + name, type=Optional[int] if value is None else type(value), default=1 if value is None else None)
            done(parser.parse_args())
        """
        self.check(
            script,
            STRINGS + OTHERS,
            PYTHONPATH=install("jsonargparse-4.40.0", ["--no-deps", "jsonargparse==4.40.0"]),
        )

    def test_absl(self):
        script = """
            from absl import app, flags
            kinds = {str: flags.DEFINE_string, bool: flags.DEFINE_bool, int: flags.DEFINE_integer, float: flags.DEFINE_float}
            for name, value in zip(names[:-3], values):
                kinds[type(value)](name, None, "", required=True)
            flags.DEFINE_integer(names[-3], 1, "")
            flags.DEFINE_list(names[-2], ["old"], "")
            flags.DEFINE_multi_integer(names[-1], [0], "")
            app.run(lambda _: done(flags.FLAGS.flag_values_dict()))
        """
        self.check(script, [*STRINGS, True, False, 3, 1e-05, None, ["a,b", "1"], [1, 2]])

    @slow
    def test_concurrent_trainers_with_one_output_dir(self):
        definition = grid(
            "train.py", "difference", {"rate": [0.1, 0.001]}, troupe={"cpus": 0.5, "concurrency": 2}
        )
        output, trials = self.run_script(TRAINER, definition)
        self.assertNotIn("warning", output)
        self.assertEqual([trial["value"] for trial in trials], [0, 0])
        first, second = (self.out / f"trials/000{number}/files/results" for number in (1, 2))
        self.assertEqual([len(list(results.glob("checkpoint-*"))) for results in (first, second)], [1, 1])
        self.assertLessEqual({"config.json", "model.safetensors"}, set(files_in(first)))
        self.assertNotEqual(
            (first / "model.safetensors").read_bytes(), (second / "model.safetensors").read_bytes()
        )
