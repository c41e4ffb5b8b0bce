"""The examples with TRL in examples/finetune, on tiny random models, and the refusals of `troupe train` that point to them."""

import copy
import gzip
import json
import math
import re
import shutil
import sys

import peft
import torch
import transformers

from support import TOP
from support.ecosystem import slow
from support.packages import import_file

from .eval_test import HarnessCase
from .finetune_case import FineTuningCase, encode
from .language_models import SIZES, load, make_chats, make_tokenizer

# bitsandbytes quantizes blocks of 64 values.
LARGER = SIZES | {
    "vocab_size": 259,
    "hidden_size": 64,
    "intermediate_size": 64,
    "head_dim": 16,
    "pad_token_id": 0,
    "initializer_range": 0.2,
}
FAMILIES = {
    "qwen3_5_text": {
        "layer_types": ["linear_attention", "full_attention"],
        "linear_num_key_heads": 2,
        "linear_num_value_heads": 4,
        "linear_key_head_dim": 16,
        "linear_value_head_dim": 16,
    },
    "gemma4_text": {
        "layer_types": ["sliding_attention", "full_attention"],
        "global_head_dim": 16,
        "vocab_size_per_layer_input": 259,
        "hidden_size_per_layer_input": 64,
    },
    "gpt_oss": {"num_local_experts": 4, "num_experts_per_tok": 2},
    "olmo3": {},
    "ministral3": {},
    "qwen3_moe": {"num_experts": 4, "num_experts_per_tok": 2, "moe_intermediate_size": 64},
}


class ExampleCase(HarnessCase):
    def setUp(self):
        super().setUp()
        shutil.copytree(
            TOP / "examples/finetune",
            self.work,
            dirs_exist_ok=True,
            ignore=shutil.ignore_patterns("out", ".*"),
        )

    def save_family(self, name):
        torch.manual_seed(0)
        config = transformers.AutoConfig.for_model(name, **copy.deepcopy(LARGER | FAMILIES[name]))
        transformers.AutoModelForCausalLM.from_config(config).save_pretrained(self.work / name)
        make_tokenizer().save_pretrained(self.work / name)
        return self.work / name

    def last_checkpoint(self, output):
        return sorted(self.work.glob(f"{output}/run/checkpoint_*/checkpoint"))[-1]

    def logged_losses(self, output):
        return [
            line["loss"]
            for line in json.loads((self.last_checkpoint(output) / "trainer_state.json").read_text())[
                "log_history"
            ]
        ]


@slow
class Workflows(ExampleCase):
    def run_workflow(self, method, model, options):
        """Returns the scores of the model and of its deployment. The last word of an entry gives its subject away."""
        subjects = import_file("examples/finetune/prepare.py").SUBJECTS
        entries = "".join(
            f"w{number}\n\n   <{subject}> {subject[0] * 4}\n\n"
            for subject in subjects
            for number in range(88)
        )
        (self.work / "dictionary.gz").write_bytes(gzip.compress(entries.encode()))
        self.start_cluster()
        settings = {"method": method, "model": model, "options": options, "dictionary": "dictionary.gz"}
        self.call(
            "troupe",
            "workflow",
            "run",
            "trl.yaml",
            *(f"--set={name}={value}" for name, value in settings.items()),
        )
        result, served = (
            json.loads((self.work / f"out/trl/{method}-{kind}/result.json").read_text())
            for kind in ("scores", "served")
        )
        self.assertLess(result["baseline"]["scores"]["subject_choice"]["acc"]["value"], 0.4)
        self.assertEqual(served["tasks"]["subject_answer"]["documents"], 100)
        return result["scores"]["subject_choice"]["acc"]["value"], served["scores"]["subject_answer"][
            "exact_match"
        ]["value"]

    def test_preference_tuning(self):
        base = self.save_model("llama2", vocab_size=259)
        accuracy, _ = self.run_workflow("dpo", base, "--steps 100 --lr 5e-3 --beta 0.03 --sft-weight 0")
        losses = self.logged_losses("out/trl/dpo")
        self.assertAlmostEqual(losses[0], math.log(2), delta=1e-4)
        self.assertGreater(accuracy, 0.5)
        # The run stands for its last adapter, which the registered model has merged.
        self.call(
            "troupe",
            "eval",
            "out/trl/dpo/run",
            "subject_choice.yaml",
            "--apply-chat-template",
            "--output",
            "adapter",
        )
        self.assertEqual(
            json.loads((self.work / "adapter/result.json").read_text())["scores"]["subject_choice"]["acc"][
                "value"
            ],
            accuracy,
        )

    def test_another_family_in_4_bits(self):
        self.assertGreater(
            min(self.run_workflow("qlora", self.save_family("olmo3"), "--steps 100 --lr 1e-2")), 0.8
        )


@slow
class Families(ExampleCase):
    def test_each_learns_in_4_bits_and_experts_get_adapters(self):
        chats = make_chats(4)
        self.write_chats("train.jsonl", chats)
        batch = encode(make_tokenizer(), chats)
        for name in sorted(FAMILIES.keys() - {"olmo3"}):
            with self.subTest(name):
                base = load(self.save_family(name))
                output = self.call(
                    sys.executable,
                    "qlora.py",
                    name,
                    "train.jsonl",
                    f"out/{name}",
                    "--steps",
                    "10",
                    "--lr",
                    "1e-2",
                    "--ranks",
                    2 if name == "qwen3_moe" else 1,
                )
                self.assertLess(
                    int(re.search(r"take (\d+) bytes", output)[1]), 0.9 * base.get_memory_footprint()
                )
                merged, before = load(self.work / f"out/{name}/model"), copy.deepcopy(base.state_dict())
                self.assertLess(merged(**batch).loss, base(**batch).loss - 1)
                experts = [key for key, value in before.items() if "experts" in key and value.dim() == 3]
                self.assertEqual(
                    [torch.equal(merged.state_dict()[key], before[key]) for key in experts],
                    [False] * (4 if name in ("gpt_oss", "qwen3_moe") else 0),
                )
                torch.testing.assert_close(
                    merged(**batch).logits,
                    peft.PeftModel.from_pretrained(base, self.last_checkpoint(f"out/{name}"))(**batch).logits,
                    rtol=0,
                    atol=1e-2,
                )


class Refusals(ExampleCase, FineTuningCase):
    def test_each_names_its_example(self):
        (self.work / "finetune.yaml").write_text(
            "{model: llama3, data: {files: train.jsonl}, lora: {rank: 8}, steps: 1, output: run}"
        )
        self.save_model("llama3")
        (self.work / "pairs.jsonl").write_text(
            json.dumps({"prompt": "Hi", "chosen": "Yes.", "rejected": "No."})
        )
        self.assertIn("examples/finetune/dpo.py", self.train("data.files=pairs.jsonl", status=1))
        (self.work / "cluster.yaml").write_text("{gpus_per_node: 1, gpu_memory: 24GiB, tflops: 165}")
        transformers.Qwen3Config(
            hidden_size=5120, intermediate_size=17408, num_hidden_layers=40
        ).save_pretrained(self.work / "large")
        for overrides in (
            [f"model={self.save_family('olmo3')}"],
            [f"model={self.save_family('qwen3_moe')}", "lora.targets=[up_proj]"],
            ["model=large"],
        ):
            process = self.start(
                "troupe", "plan", "train", "finetune.yaml", *overrides, "--cluster", "cluster.yaml"
            )
            process.wait(self.timeout)
            self.assertIn("examples/finetune/qlora.py", process.output())
