"""`troupe train`, compared with a training loop of transformers and peft."""

import hashlib
import json
import shutil
import signal
from pathlib import Path

import peft
import torch
import transformers
from safetensors.torch import load_file

from support.ecosystem import needs_model, read_lines, slow
from support.waiting import wait_until

from .finetune_case import SETTINGS, FineTuningCase, encode, reference_losses
from .language_models import SMOL, load


class GpuCheck(FineTuningCase):
    @slow
    def test_all_checks_pass_on_the_emulator(self):
        programs = Path(shutil.which("troupe")).parent
        if not (programs / "gpu_emulator").exists():
            self.skipTest("the GPU emulator needs the CUDA headers")
        output = self.call("troupe", "gpu-check", "--emulate", "2")
        self.assertEqual(output.splitlines()[-1], "gpu-check: ok on the emulator")


class Parity(FineTuningCase):
    """Each batch has all records, so their order does not matter."""

    def assert_parity(self, base, *overrides, lora=False, lr=3e-3, tolerance=1e-3):
        overrides = (
            f"model={base}",
            f"optimizer.lr={lr}",
            "--overwrite",
            *overrides,
            *(["lora={rank: 4, alpha: 12}"] if lora else []),
        )
        self.train(*overrides)
        model = load(base)
        tokenizer = self.tokenizer = transformers.AutoTokenizer.from_pretrained(self.work / "run/model")
        validation = encode(tokenizer, self.validation)

        def assert_validation_loss(candidate, key="val_loss"):
            with torch.no_grad():
                self.assertAlmostEqual(
                    candidate.eval()(**validation).loss.item(), self.result()[key], delta=tolerance
                )

        assert_validation_loss(model, "base_val_loss")
        if lora:
            # The learning rate of the first step is 0, so this adapter has the initial values.
            self.train(
                *overrides,
                "steps=1",
                "output=initial",
                "data.validation_files=",
                "data.validation_fraction=0",
            )
            model = peft.PeftModel.from_pretrained(model, self.work / "initial/adapter", is_trainable=True)
        expected = reference_losses(model, encode(tokenizer, self.chats), lr)
        print(
            f"{base} {'LoRA' if lora else 'full'}: largest difference {max(abs(a - b) for a, b in zip(self.losses(), expected, strict=True)):.1e}"
        )
        torch.testing.assert_close(self.losses(), expected, rtol=0, atol=tolerance)
        self.assertLess(expected[-1], expected[0] - 0.05)
        assert_validation_loss(load(self.work / "run/model"))
        if lora:
            assert_validation_loss(peft.PeftModel.from_pretrained(load(base), self.work / "run/adapter"))

    def test_all_weights_of_a_mixture_of_experts_on_sharded_ranks(self):
        self.assert_parity(
            self.save_model("mixtral"), "parallel={ranks: 2, zero: 3}", "activation_checkpointing=true"
        )

    def test_lora(self):
        self.assert_parity(
            self.save_model("llama3"), "parallel={ranks: 2, zero: 3}", "gradient_accumulation=2", lora=True
        )

    def test_tensor_and_pipeline_parallelism(self):
        self.assert_parity(
            self.save_model("llama3"), "parallel={ranks: 4, tensor: 2, pipeline: 2}", tolerance=1e-5
        )

    @slow
    def test_context_and_expert_parallelism(self):
        base = self.save_model("mixtral")
        self.assert_parity(
            base, "parallel={ranks: 4, context: 2, attention: ring, expert: 4, zero: 3}", tolerance=1e-4
        )
        self.assert_parity(
            base, "parallel={ranks: 4, context: flexible, pipeline: 2}", lora=True, tolerance=1e-4
        )
        tokens = sum(
            len(self.tokenizer.apply_chat_template(chat, return_dict=True)["input_ids"])
            for chat in self.chats
        )
        self.assertEqual({line["tokens"] for line in read_lines(self.work / "run/metrics.jsonl")}, {tokens})

    @slow
    def test_bf16(self):
        base = self.save_model("llama2")
        self.assert_parity(base, "precision=bf16", "parallel={ranks: 2, zero: 2}", tolerance=5e-2)
        self.assert_parity(base, "precision=bf16", lora=True, tolerance=5e-2)

    @slow
    def test_packed_records_do_not_see_each_other(self):
        self.write_chats("train.jsonl", self.chats[:2])
        self.chats = self.chats[:2]
        self.assert_parity(
            self.save_model("mistral"), "data.packing=best_fit", "data.max_length=256", "batch_size=1"
        )

    @needs_model(SMOL)
    def test_smollm2(self):
        self.use_chats(2)
        self.assert_parity(SMOL, "batch_size=2", "evaluate_every=20", "checkpoint_every=20", lr=2e-5)
        self.assert_parity(
            SMOL, "batch_size=2", "evaluate_every=20", "checkpoint_every=20", lr=2e-4, lora=True
        )


class Runs(FineTuningCase):
    def setUp(self):
        super().setUp()
        self.use_chats(40)
        (self.work / "finetune.yaml").write_text(
            f"{SETTINGS}model: {self.save_model('llama3').name}\nlora: {{rank: 2, dropout: 0.1}}\n"
        )

    @slow
    def test_a_killed_run_resumes_with_the_same_result(self):
        settings = ("steps=300", "checkpoint_every=7", "parallel.cpus=1")
        self.train(*settings, "output=whole")
        process = self.start("troupe", "train", "finetune.yaml", *settings)
        wait_until(
            lambda: process.poll() is not None or len(read_lines(self.work / "run/metrics.jsonl")) > 30,
            "30 steps",
            self.timeout,
        )
        process.send_signal(signal.SIGKILL)
        self.finish(process, -signal.SIGKILL)
        self.assertIn("resumes from step", self.train(*settings))
        self.assertEqual(self.losses(), self.losses("whole"))
        self.assertEqual(self.result(), self.result("whole"))
        self.assertEqual(
            (self.work / "run/model/model.safetensors").read_bytes(),
            (self.work / "whole/model/model.safetensors").read_bytes(),
        )

    def test_a_second_run_continues_only_the_same_training_and_the_lineage_is_complete(self):
        self.assertRegex(
            self.train(),
            r"step 20/20  loss .* tokens/s  MFU \d+%  0s left\nstep 20: validation loss .* \(base model: validation loss",
        )
        (self.work / "run/model/README.md").touch()
        self.assertIn("already finished", self.train())
        self.assertTrue((self.work / "run/model/README.md").exists())
        self.assertIn("whose optimizer differs", self.train("optimizer.lr=0.1", status=1))
        self.assertIn("resumes from step 20", self.train("steps=25", "optimizer.lr=0.001"))
        self.assertEqual(len(self.losses()), 25)

        self.call("troupe", "model", "push", "tuned", "run/model")
        lineage = json.loads(self.call("troupe", "model", "show", "tuned", "--json"))["lineage"]
        self.assertEqual(
            (
                lineage["settings"]["optimizer"]["lr"],
                lineage["earlier_stages"][0]["settings"]["optimizer"]["lr"],
            ),
            (0.001, 0.003),
        )
        self.assertEqual(
            (lineage["settings"]["seed"], lineage["libraries"]["transformers"]), (1, transformers.__version__)
        )
        text = self.call("troupe", "model", "show", "tuned")
        for path in ("train.jsonl", "llama3/config.json", self.env["TROUPE_TRAINER"]):
            self.assertIn(hashlib.sha256((self.work / path).read_bytes()).hexdigest(), text)

        self.use_chats(41)
        self.assertIn("whose training data differs", self.train("steps=30", status=1))

    def test_files_that_would_be_lost_or_ignored_are_refused(self):
        (self.work / "model").mkdir()
        self.assertIn("is not from `troupe train`", self.train("output=.", "--overwrite", status=1))
        config = self.save_model("llama2") / "config.json"
        config.write_text(json.dumps(json.loads(config.read_text()) | {"tie_word_embeddings": True}))
        self.assertIn("lm_head.weight differs", self.train("model=llama2", status=1))

    @slow
    def test_the_planner_chooses_warns_and_refuses(self):
        cluster = "gpus_per_node: 2\ndevice: cpu\ntflops: 0.1\nintra_node_bandwidth: 2GB/s\nreserved_memory: 0\ngpu_memory: "
        (self.work / "large.yaml").write_text(cluster + "1GB")
        (self.work / "small.yaml").write_text(cluster + "1MB")
        self.assertIn("the planner chose data 1", self.train("parallel=auto"))
        self.assertIn("ranks: 2,", self.train("parallel=auto", "parallel.cluster=large.yaml", "steps=25"))
        settings = ("parallel.cluster=small.yaml", "batch_size=32", "steps=2", "--overwrite")
        self.assertIn("warning: each rank needs about", self.train(*settings))
        self.assertIn(
            "found no layout", self.train(*settings, "parallel.auto=true", "lora.rank=4096", status=1)
        )
        self.assertIn(
            "num_key_value_heads (2), got 4",
            self.train("parallel={ranks: 4, tensor: 4}", "--overwrite", status=1),
        )

    @slow
    def test_a_job_holds_a_mesh(self):
        self.call(
            "troupe",
            "run",
            "--local",
            "--cpus",
            "3",
            "troupe",
            "job",
            "submit",
            "--wait",
            "--cpus",
            "2",
            "--",
            "troupe",
            "train",
            "finetune.yaml",
            "parallel={ranks: 4, tensor: 2, pipeline: 2}",
        )
        self.assertEqual(self.result()["step"], 20)

    @slow
    def test_two_clusters_train_one_model(self):
        sites = [
            self.start(
                "troupe",
                "train",
                "finetune.yaml",
                f"local_sgd={{exchange_dir: shared, site: {site}, every: 6}}",
                f"output=site{site}",
                *layout,
                TROUPE_HOME=str(self.directory / f"home{site}"),
            )
            for site, layout in enumerate(([], ["parallel={ranks: 2, tensor: 2}"]))
        ]
        for process in sites:
            self.finish(process)
        self.assertNotEqual(self.losses("site0"), self.losses("site1"))
        first, second = (load_file(self.work / f"site{site}/model/model.safetensors") for site in range(2))
        torch.testing.assert_close(first, second, rtol=0, atol=0)
        self.assertLess(self.result("site0")["val_loss"], self.result("site0")["base_val_loss"])

    @slow
    def test_unsuitable_data_is_refused(self):
        self.write_chats(
            "roles.jsonl",
            self.chats[:2] + [[turn | {"role": "human"} for turn in chat] for chat in self.chats[2:]],
        )
        self.assertIn("95% of the records were dropped", self.train("data.files=roles.jsonl", status=1))
        self.assertIn("packing must be none or best_fit", self.train("data.packing=concatenate", status=1))
        tokenizer = json.loads((self.work / "llama3/tokenizer.json").read_text())
        vocabulary = tokenizer["model"]["vocab"]
        vocabulary["e"], vocabulary["o"] = vocabulary["o"], vocabulary["e"]
        shutil.copytree(self.work / "llama3", self.work / "other")
        (self.work / "other/tokenizer.json").write_text(json.dumps(tokenizer))
        for name in ("other", "llama3"):
            (self.work / f"{name}.yaml").write_text(
                f"input: train.jsonl\ntokenize: {{tokenizer: {name}, length: 200}}\n"
            )
            self.call("troupe", "data", "prepare", f"{name}.yaml")
        self.assertIn("gives other tokens", self.train("data={prepared: other}", status=1))
        self.assertNotIn("cannot confirm", self.train("data={prepared: llama3}"))

    @slow
    def test_a_version_of_the_registry_is_trained_further_as_a_job(self):
        self.train()
        self.call("troupe", "model", "push", "tuned", "run/model")
        self.call(
            "troupe",
            "run",
            "--local",
            "--cpus",
            "4",
            "troupe",
            "job",
            "submit",
            "--wait",
            "--cpus",
            "2",
            "--",
            "troupe",
            "train",
            "finetune.yaml",
            "model=tuned@1",
            "output=second",
            "parallel.ranks=2",
        )
        self.assertAlmostEqual(self.result("second")["base_val_loss"], self.result()["val_loss"], delta=1e-4)
        base = json.loads((self.work / "second/model/lineage.json").read_text())["base_model"]
        self.assertEqual((base["name"], base["lineage"]["results"]["step"]), ("tuned@1", 20))

    @slow
    def test_trials_of_a_sweep_fill_the_cluster_and_are_promoted(self):
        (self.work / "sweep.yaml").write_text(
            'command: [troupe, train, finetune.yaml, "${args}"]\nmethod: grid\nmetric: {name: val_loss, goal: minimize}\n'
            "parameters: {optimizer.lr: {values: [1.0e-2, 1.0e-5]}}\ntroupe: {stopping: {type: asha, min: 10, max: 20, eta: 2, promote: true}}\n"
        )
        self.call("troupe", "run", "--local", "--cpus", "2", "troupe", "sweep", "run", "sweep.yaml")
        best = json.loads(self.call("troupe", "sweep", "best", "--json"))
        self.assertEqual((best["parameters"], best["step"]), ({"optimizer": {"lr": 0.01}}, 20))
        self.assertFalse((self.work / "run").exists())

    @slow
    def test_pretraining_on_text_with_a_held_out_part(self):
        for path in (self.work / "llama3").glob("model*"):
            path.unlink()
        (self.work / "text.txt").write_text("".join(f"line {index} of the text\n" for index in range(300)))
        settings = (
            "lora=",
            "data={files: text.txt, format: text, packing: concatenate, max_length: 64}",
            "steps=",
            "epochs=2",
            "parallel={ranks: 2, zero: 3}",
        )
        self.assertIn("initialize: random", self.train(*settings, status=1))
        self.assertRegex(self.train(*settings, "initialize=random"), r"holding out \d+ records, about 5%")
        self.assertLess(self.result()["val_loss"], self.result()["base_val_loss"] - 1)
        self.assertEqual(
            load(self.work / "run/model").state_dict().keys()
            - load_file(self.work / "run/model/model.safetensors").keys(),
            {"lm_head.weight"},
        )
