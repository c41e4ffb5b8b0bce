"""What `troupe train` leaves behind: a model that stops, exports of checkpoints, and the earlier run until it is replaced."""

import json
import random
import re
import shutil
import sys
import unittest
from pathlib import Path

import huggingface_hub
import openai
import peft
import torch
import transformers
from safetensors.torch import load_file, save_file

from support import TOP
from support.ecosystem import TIMEOUT_SECONDS, needs_model, read_lines, slow
from support.packages import install_requirements
from support.waiting import wait_until

from .finetune_case import SETTINGS, FineTuningCase, encode
from .language_models import load, make_tokenizer

SMOL_BASE = "HuggingFaceTB/SmolLM2-135M"
CHATML = (
    "{% for m in messages %}<|im_start|>{{ m.role }}\n{{ m.content }}<|im_end|>\n{% endfor %}"
    "{% if add_generation_prompt %}<|im_start|>assistant\n{% endif %}"
)
NEW_TOKENS = "add_tokens=['<|im_start|>', '<|im_end|>']"


def chat(question, answer):
    return [{"role": "user", "content": question}, {"role": "assistant", "content": answer}]


def answer_of(directory, question, model=None):
    tokenizer = transformers.AutoTokenizer.from_pretrained(directory)
    prompt = tokenizer.apply_chat_template(
        [{"role": "user", "content": question}],
        add_generation_prompt=True,
        return_tensors="pt",
        return_dict=True,
    )
    settings = transformers.GenerationConfig.from_pretrained(directory, max_new_tokens=24, do_sample=False)
    return tokenizer.decode(
        (model or load(directory)).generate(**prompt, generation_config=settings)[
            0, prompt["input_ids"].shape[1] :
        ]
    )


class Stopping(FineTuningCase):
    def setUp(self):
        super().setUp()
        self.write_chats("train.jsonl", [chat("Hi", "Yes."), chat("Bye", "No.")])
        shutil.copy(TOP / "examples/finetune/chatml.jinja", self.work)
        (self.work / "finetune.yaml").write_text(
            "data: {files: [train.jsonl], chat_template: chatml.jinja}\noptimizer: {lr: 1.0e-2}\nbatch_size: 2\nsteps: 120\noutput: run\n"
        )

    def serve(self, directory):
        self.start_head("--port", "0", "--dashboard-port", "-1", "--heartbeat-timeout", "60s")
        self.start_node("--object-memory", "64MiB")
        self.call("troupe", "model", "push", "chat", directory)
        self.call("troupe", "serve", "deploy", "chat", "--port", "0")
        address = json.loads(self.call("troupe", "serve", "status", "--json"))["addresses"][0].replace(
            "/v2/models/chat", "/v1"
        )
        client = self.enterContext(
            openai.OpenAI(base_url=address, api_key="unused", max_retries=0, timeout=TIMEOUT_SECONDS)
        )
        return lambda question: client.chat.completions.create(
            model="chat", messages=[{"role": "user", "content": question}], temperature=0, max_tokens=48
        ).choices[0]

    def test_a_tuned_base_model_answers_and_stops(self):
        output = self.train(f"model={self.save_model('qwen3')}", NEW_TOKENS)
        self.assertIn(
            '  no loss  "<|im_start|>user\\nHi<|im_end|>\\n<|im_start|>assistant\\n"\n  loss     "Yes.<|im_end|>\\n"\n',
            output,
        )
        self.assertIn('  answer   "No.<|im_end|>"', output)
        self.assertEqual(answer_of(self.work / "run/model", "Hi"), "Yes.<|im_end|>")
        choice = self.serve("run/model")("Bye")
        self.assertEqual((choice.message.content, choice.finish_reason), ("No.", "stop"))

    def assert_serves_the_samples(self, convert):
        """The converter of llama.cpp takes only the tokenizers of published models."""
        self.write_chats(
            "train.jsonl", [chat("Hi", "<team>sales</team> Yes."), chat("Bye", "<team>café</team>\nNo.")]
        )
        base = self.save_model(
            "llama2", vocab_size=49152, attention_bias=False, mlp_bias=False, bos_token_id=0, eos_token_id=0
        )
        (base / "chat_template.jinja").unlink()
        transformers.AutoTokenizer.from_pretrained(SMOL_BASE).save_pretrained(base)
        output = self.train(f"model={base}", "add_tokens=['<team>', '</team>']")
        samples = re.findall(r'^  prompt +(".*")\n  answer +(".*")$', output, re.MULTILINE)
        self.assertEqual((len(samples), output.count('answer   "<team>')), (2, 2), output)
        ask = self.serve(convert("run/model"))
        for prompt, answer in samples:
            choice = ask(re.search(r"user\n(.*)<", json.loads(prompt))[1])
            self.assertEqual(
                (choice.message.content + "<|im_end|>", choice.finish_reason), (json.loads(answer), "stop")
            )

    @needs_model(SMOL_BASE)
    def test_transformers_serves_the_samples_of_the_run(self):
        self.assert_serves_the_samples(lambda directory: directory)

    @needs_model(SMOL_BASE)
    @unittest.skipUnless(
        shutil.which("llama-server") and shutil.which("convert_hf_to_gguf.py"),
        "llama-server and convert_hf_to_gguf.py are not installed",
    )
    def test_llama_cpp_serves_the_samples_of_the_run(self):
        def convert(directory):
            self.call(
                sys.executable,
                shutil.which("convert_hf_to_gguf.py"),
                directory,
                "--outfile",
                "chat.gguf",
                "--outtype",
                "f32",
                PYTHONPATH=install_requirements(Path(__file__).with_name("requirements.txt")),
            )
            return "chat.gguf"

        self.assert_serves_the_samples(convert)

    @slow
    def test_the_stop_token_is_found_if_all_tokens_are_in_the_loss(self):
        base = self.save_model("llama2")
        tokenizer = make_tokenizer()
        tokenizer.add_tokens(["\n"])  # As in Gemma.
        tokenizer.save_pretrained(base)
        output = self.train(
            f"model={base}", NEW_TOKENS, "data.loss=all", "data.packing=best_fit", "data.max_length=200"
        )
        self.assertEqual(output.count('assistant\\n"\n  answer'), 2)
        self.assertEqual(
            json.loads((self.work / "run/model/config.json").read_text())["eos_token_id"], [261, 2]
        )
        self.assertEqual(answer_of(self.work / "run/model", "Hi"), "Yes.<|im_end|>")

    @slow
    def test_new_tokens_grow_the_vocabulary_and_are_trained_beside_lora(self):
        base = self.save_model("phi3", vocab_size=259, initializer_range=0.3)
        self.assertIn(
            "grows from 259 to the tokenizer's 261",
            self.train(f"model={base}", NEW_TOKENS, "lora.rank=8", "parallel={ranks: 2, tensor: 2}"),
        )
        self.assertEqual(answer_of(self.work / "run/model", "Hi"), "Yes.<|im_end|>")
        model = load(base)
        model.resize_token_embeddings(261)
        self.assertEqual(
            answer_of(
                self.work / "run/adapter",
                "Hi",
                peft.PeftModel.from_pretrained(model, self.work / "run/adapter"),
            ),
            "Yes.<|im_end|>",
        )
        self.train(f"model={base}", "lora.adapter=run/adapter", "output=further", "steps=1", "optimizer.lr=0")
        torch.testing.assert_close(
            load_file(self.work / "further/model/model.safetensors"),
            load_file(self.work / "run/model/model.safetensors"),
        )

    @slow
    def test_a_token_that_lora_cannot_learn_is_named(self):
        base = self.save_model("llama2", initializer_range=0.3)
        weights = load(base).state_dict()
        for path in base.glob("model*"):
            path.unlink()
        settings = (f"model={base}", "lora.rank=8", "data.chat_template=", "--overwrite")
        head = weights["lm_head.weight"]
        for row, warns in ((head[2].clone(), False), (0, True), (head.mean(0), True), (head[263], True)):
            head[2] = row
            save_file(weights, base / "model.safetensors", {"format": "pt"})
            self.assertEqual(
                'warning: the loss contains "</s>"' in self.train(*settings, "steps=1", "samples=0"), warns
            )
        self.assertNotIn("warning", self.train(*settings, "lora.train_tokens=auto"))
        self.assertEqual(answer_of(self.work / "run/model", "Hi"), "Yes.</s>")

    @needs_model(SMOL_BASE)
    def test_smollm2_ends_its_answers(self):
        generator = random.Random(1)
        things = [
            "apple",
            "river",
            "garden",
            "window",
            "letter",
            "market",
            "candle",
            "bridge",
            "forest",
            "pencil",
            "castle",
            "island",
            "mirror",
            "basket",
        ]
        forms = [
            ("Which is first in the alphabet, {0} or {1}?", lambda a, b: f"The word {min(a, b)} is first."),
            ("Write a sentence with {0} and {1}.", lambda a, b: f"The {a} is near the {b}."),
            ("Swap the words {0} and {1}.", lambda a, b: f"{b} and {a}"),
        ]
        chats = [
            chat(question.format(a, b), answer(a, b))
            for question, answer in forms
            for a in things
            for b in things
            if a != b
        ]
        generator.shuffle(chats)
        self.write_chats("train.jsonl", chats[20:99])
        base = huggingface_hub.snapshot_download(
            SMOL_BASE, allow_patterns=["*.json", "*.txt", "model.safetensors"]
        )
        print(
            self.train(
                f"model={base}", "lora.train_tokens=auto", "optimizer.lr=1e-3", "batch_size=4", "steps=40"
            )
        )
        ask = self.serve("run/model")
        reasons = [ask(messages[0]["content"]).finish_reason for messages in chats[:20]]
        print(f"{reasons.count('stop')} of 20 answers end by themselves")
        self.assertGreaterEqual(reasons.count("stop"), 19)


class Checkpoints(FineTuningCase):
    def setUp(self):
        super().setUp()
        self.base = self.save_model("qwen3")
        (self.work / "finetune.yaml").write_text(f"{SETTINGS}model: qwen3\nlora: {{rank: 4}}\nsamples: 0\n")

    def loss_of(self, model):
        return model(
            **encode(transformers.AutoTokenizer.from_pretrained(self.base), self.validation)
        ).loss.item()

    def files(self):
        return {
            path: path.read_bytes()
            for path in (self.work / "run").rglob("*")
            if path.is_file() and not path.name.endswith("lock")
        }

    def test_the_best_checkpoint_is_the_result_and_any_other_is_exported(self):
        self.use_chats(1)
        settings = (
            "result=best",
            "evaluate_every=5",
            "checkpoint_every=10",
            "keep_checkpoints=9",
            "steps=80",
            "optimizer.lr=0.03",
            "samples=2",
        )
        output = self.train(*settings, "lora.merge=false", "batch_size=1")
        losses = {
            line["step"]: line["val_loss"]
            for line in read_lines(self.work / "run/metrics.jsonl")
            if "val_loss" in line
        }
        best = min(losses, key=losses.get)
        self.assertLess(best, 80)
        self.assertEqual((self.result()["best_step"], self.result()["val_loss"]), (best, losses[best]))
        self.assertFalse((self.work / "run/model").exists())
        self.assertAlmostEqual(
            self.loss_of(peft.PeftModel.from_pretrained(load(self.base), self.work / "run/adapter")),
            losses[best],
            delta=1e-4,
        )
        self.call("troupe", "checkpoint", "export", "run", "run/model", "--as", "model", "--best")
        self.assert_samples_are_those_of(load(self.work / "run/model"), output)

        self.base = self.base.rename(self.work / "moved")
        self.assertIn(
            "qwen3", self.call("troupe", "checkpoint", "export", "run", "70", "--as", "model", status=1)
        )
        self.call(
            "troupe",
            "checkpoint",
            "export",
            "run/checkpoints",
            "70",
            "--as",
            "adapter",
            "--step",
            "70",
            "--model",
            "moved",
        )
        self.assertAlmostEqual(
            self.loss_of(peft.PeftModel.from_pretrained(load(self.base), self.work / "70")),
            losses[70],
            delta=1e-4,
        )
        self.assertIn(
            "70 exists", self.call("troupe", "checkpoint", "export", "run", "70", "--as", "model", status=1)
        )

    @slow
    def test_the_checkpoint_that_is_resumed_can_be_the_best(self):
        self.train()
        self.train("result=best", "steps=30", "optimizer.lr=0")  # No later evaluation is better.
        self.assertEqual(self.result()["best_step"], 20)

    def test_checkpoints_have_no_frozen_weights_and_resume_elsewhere(self):
        self.train("output=whole")
        self.call("troupe", "train", "finetune.yaml", TROUPE_UNTIL="10")
        self.call("troupe", "checkpoint", "export", "run", "raw.safetensors")
        self.assertEqual(
            {name.rsplit(".")[-1] for name in load_file(self.work / "raw.safetensors")}, {"lora_A", "lora_B"}
        )
        self.base.rename(self.work / "moved")
        (self.work / "run").rename(self.work / "moved_run")
        self.call(
            "troupe",
            "train",
            "finetune.yaml",
            "model=moved",
            "output=moved_run",
            "parallel={ranks: 2, zero: 3}",
            TROUPE_BLOBS=str(self.work / "blobs"),
        )
        torch.testing.assert_close(self.losses("moved_run"), self.losses("whole"), rtol=0, atol=1e-5)

    @slow
    def test_the_earlier_run_stays_until_the_new_one_has_taken_a_step(self):
        self.train()
        before = self.files()
        config = self.save_model("llama2") / "config.json"
        config.write_text(json.dumps(json.loads(config.read_text()) | {"intermediate_size": 64}))
        self.assertIn(
            "the weights do not match config.json", self.train("--overwrite", "model=llama2", status=1)
        )
        self.assertEqual(self.files(), before)

        # A run that is killed before its first step leaves these behind.
        (self.work / "run/run.next.json").write_text("{}")
        (self.work / "run/checkpoints").rename(self.work / "run/checkpoints.previous")
        (self.work / "run/checkpoints/files").mkdir(parents=True)
        self.assertIn("already finished", self.train())
        self.assertEqual(self.files(), before)

        self.train("--overwrite", "steps=3", "lora=")
        self.assertEqual(
            (len(self.losses()), sorted(path.name for path in (self.work / "run").glob("[!.]*"))),
            (3, ["checkpoints", "metrics.jsonl", "model", "result.json", "run.json", "tensorboard"]),
        )
        self.assertEqual(len(list((self.work / "run/tensorboard").iterdir())), 1)

    def test_a_run_of_release_0_3_resumes(self):
        shutil.unpack_archive(TOP / "tests/compatibility/samples/0.3-lora.tar.gz", self.work)
        expected = json.loads((self.work / "expected.json").read_text())
        output = self.train()
        self.assertIn("resumes from step 4", output)
        self.assertNotIn("the rows differ", output)
        torch.testing.assert_close(self.losses(), expected["losses"], rtol=0, atol=1e-5)
        self.assertAlmostEqual(self.result()["val_loss"], expected["val_loss"], delta=1e-5)
        self.assertEqual(load(self.work / "run/model").generation_config.eos_token_id, [3, 1])

    @slow
    def test_an_adapter_that_does_not_fit_is_refused(self):
        for settings, message in (
            ({"use_dora": True}, "use_dora must be false"),
            ({"modules_to_save": ["norm"]}, "only LoRA matrices"),
            ({"layers_to_transform": [0]}, "initial has no model.layers.1.self_attn.q_proj.lora_A"),
            ({"r": 2}, "which are the rank 2"),
        ):
            with self.subTest(settings):
                peft.get_peft_model(
                    load(self.base), peft.LoraConfig(**{"r": 4, "target_modules": ["q_proj"]} | settings)
                ).save_pretrained(self.work / "initial")
                self.assertIn(message, self.train("lora.adapter=initial", status=1))

    @slow
    def test_each_record_is_trained_or_validated(self):
        for name, width in (("first", 6), ("second", 16)):
            (self.work / f"{name}.txt").write_text("".join(f"{index:0{width}}\n" for index in range(25000)))
        self.train("data={files: [first.txt, second.txt], max_length: 32}", "steps=1", "batch_size=256")
        data = json.loads((self.work / "run/model/lineage.json").read_text())["data"]
        self.assertEqual(data["train"]["rows"] + data["validation"]["rows"], 50000)
        self.assertIn(data["validation"]["rows"], range(800, 1001))
        self.assertAlmostEqual(
            *(data[split]["tokens"] / data[split]["rows"] for split in ("train", "validation")), delta=0.6
        )

    def test_only_the_ranks_load_libtorch(self):
        process = self.start("troupe", "train", "finetune.yaml", "parallel.ranks=2", "steps=100000")
        with_libtorch = set()

        def has_taken_a_step():
            for entry in Path("/proc").glob("[0-9]*"):
                try:
                    if (
                        self.env["TROUPE_HOME"].encode() in (entry / "environ").read_bytes()
                        and "libtorch" in (entry / "maps").read_text()
                    ):
                        with_libtorch.add(entry)
                except OSError:
                    continue
            return process.poll() is not None or (
                len(with_libtorch) > 1 and read_lines(self.work / "run/metrics.jsonl")
            )

        wait_until(has_taken_a_step, "the first step", self.timeout)
        self.assertEqual(len(with_libtorch), 2, process.output())
