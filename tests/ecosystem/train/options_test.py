"""The options of the trainer and of the data pipeline in a training file, and what an export takes over from its base model."""

import json
import random
import re
import shutil
import urllib.request

import peft
import torch
import transformers
from safetensors.torch import load as load_tensors
from safetensors.torch import load_file, save_model
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from support.ecosystem import read_lines, slow, start_s3_server
from support.waiting import wait_until

from .finetune_case import SETTINGS, FineTuningCase, encode
from .language_models import ARCHITECTURES, SIZES, load, make_tokenizer
from .results_test import CHATML, chat


class OptionsCase(FineTuningCase):
    def setUp(self):
        super().setUp()
        self.base = self.save_model("llama3")
        (self.work / "finetune.yaml").write_text(f"{SETTINGS}model: llama3\nsamples: 0\n")

    def metric(self, name):
        return [line[name] for line in read_lines(self.work / "run/metrics.jsonl")]


class TrainerOptions(OptionsCase):
    def test_schedule_epochs_and_curves(self):
        self.train(
            "steps=",
            "epochs=3.5",
            "batch_size=2",
            "optimizer={lr: 0.01, warmup_ratio: 0.2, min_lr: 0.001, schedule: cosine}",
            "lora.targets=all-linear",
        )
        optimizer = torch.optim.SGD([torch.zeros(1)], lr=0.01)
        schedule = transformers.get_scheduler("cosine_with_min_lr", optimizer, 3, 11, {"min_lr": 0.001})
        torch.testing.assert_close(
            self.metric("lr"), [0.01 * schedule.lr_lambdas[0](step) for step in range(11)]
        )
        expected = peft.get_peft_model_state_dict(
            peft.get_peft_model(load(self.base), peft.LoraConfig(target_modules="all-linear"))
        )
        self.assertEqual(
            load_file(self.work / "run/adapter/adapter_model.safetensors").keys(), expected.keys()
        )
        events = EventAccumulator(str(self.work / "run/tensorboard")).Reload()
        torch.testing.assert_close([event.value for event in events.Scalars("train/loss")], self.losses())
        self.assertEqual([event.step for event in events.Scalars("eval/val_loss")], [0, 3, 6, 9, 11])

    @slow
    def test_sgd_with_a_parameter_group_equals_pytorch(self):
        groups = "[{patterns: ['*.mlp.*'], lr_scale: 0.5}]"
        self.train(
            f"optimizer={{name: sgd, momentum: 0.5, lr: 0.1, schedule: constant, max_grad_norm: 0, parameter_groups: {groups}}}",
            "steps=4",
            "tensorboard=false",
        )
        model, batch, losses = load(self.base), encode(make_tokenizer(), self.chats), []
        optimizer = torch.optim.SGD(
            [
                {"params": [value], "lr": 0.05 if ".mlp." in name else 0.1}
                for name, value in model.named_parameters()
            ],
            momentum=0.5,
        )
        for _ in range(4):
            optimizer.zero_grad()
            loss = model(**batch).loss
            loss.backward()
            optimizer.step()
            losses.append(loss.item())
        torch.testing.assert_close(self.losses(), losses, rtol=0, atol=1e-4)
        self.assertFalse((self.work / "run/tensorboard").exists())

    @slow
    def test_hybrid_sharding_and_fp16_follow_the_plain_run(self):
        self.train("output=plain")
        self.train(
            "output=hybrid",
            "parallel={ranks: 4, zero: 3, hybrid_sharding: 2, bucket_size: 1KiB}",
            "checkpoint_every=1s",
            "step_timeout=5m",
        )
        torch.testing.assert_close(self.losses("hybrid"), self.losses("plain"), rtol=0, atol=1e-4)
        self.train("precision=fp16")
        torch.testing.assert_close(self.losses(), self.losses("plain"), rtol=0, atol=0.02)
        self.assertEqual(load(self.work / "run/model", "auto").dtype, torch.float16)

    @slow
    def test_a_run_resumes_from_its_checkpoint_dir_alone(self):
        self.train("output=whole")
        self.call("troupe", "train", "finetune.yaml", "checkpoint_dir=store", TROUPE_UNTIL="10")
        self.assertIn("checkpoint_dir differs", self.train(status=1))
        self.assertIn(
            "must be empty for a new run", self.train("checkpoint_dir=store", "--overwrite", status=1)
        )
        shutil.rmtree(self.work / "run")
        self.assertIn("resumes from step 10", self.train("checkpoint_dir=store"))
        self.call("troupe", "checkpoint", "export", "run", "again", "--as", "model")
        for output in ("run/model", "again"):
            torch.testing.assert_close(
                load_file(self.work / output / "model.safetensors"),
                load_file(self.work / "whole/model/model.safetensors"),
            )
        self.assertIn(
            "whose seed differs", self.train("checkpoint_dir=store", "output=other", "seed=2", status=1)
        )

    @slow
    def test_a_run_in_s3_resumes_on_another_machine(self):
        variables, port = start_s3_server(self)
        self.env = {
            name: value
            for name, value in self.env.items()
            if not name.startswith(("AWS_", "TROUPE_S3_")) and not name.lower().endswith("_proxy")
        } | variables

        def request(name):
            headers = {
                "Authorization": "AWS4-HMAC-SHA256 Credential=test/20260101/us-east-1/s3/aws4_request, SignedHeaders=host, Signature=0"
            }
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(
                urllib.request.Request(f"http://127.0.0.1:{port}/runs/a/{name}", headers=headers),
                timeout=self.timeout,
            ) as response:
                return response.read()

        large = random.Random(0).randbytes(17 << 20)  # It needs a multipart upload.
        (self.base / "large.dat").write_bytes(large)
        self.train("output=whole")
        self.call("troupe", "train", "finetune.yaml", "output=s3://runs/a/", TROUPE_UNTIL="10")
        self.assertIn(
            "resumes from step 10",
            self.call(
                "troupe",
                "train",
                "finetune.yaml",
                "output=s3://runs/a",
                TROUPE_HOME=str(self.directory / "second"),
            ),
        )
        torch.testing.assert_close(
            load_tensors(request("model/model.safetensors")),
            load_file(self.work / "whole/model/model.safetensors"),
        )
        self.assertTrue(request("model/large.dat") == large)
        self.assertEqual(json.loads(request("result.json"))["step"], 20)
        torch.testing.assert_close(
            [json.loads(line)["loss"] for line in request("metrics.jsonl").splitlines()], self.losses("whole")
        )
        self.assertIn(
            "already finished",
            self.call(
                "troupe",
                "train",
                "finetune.yaml",
                "output=s3://runs/a",
                TROUPE_HOME=str(self.directory / "second"),
            ),
        )
        self.assertIn(
            "uploading the results", self.train("output=s3://runs/a")
        )  # Its working directory is at step 10.
        self.assertEqual(len(request("metrics.jsonl").splitlines()), 20)
        self.assertIn(
            "must be empty for a new run", self.train("output=s3://runs/a", "--overwrite", status=1)
        )

    @slow
    def test_a_job_starts_one_rank_for_each_gpu(self):
        # The GPUs do not exist, so only the start of the training is judged.
        def start(*overrides):
            command = [
                "troupe",
                "run",
                "--local",
                "--cpus",
                "4",
                "--gpus",
                "4",
                "troupe",
                "job",
                "submit",
                "--wait",
                "--cpus",
                "4",
                "--gpus",
                "4",
                "--",
                "troupe",
                "train",
                "finetune.yaml",
            ]
            process = self.start(*command, *overrides)
            wait_until(
                lambda: "ranks: " in process.output() or process.poll() is not None,
                "the start of the training",
                self.timeout,
            )
            self.stop_process(process)
            return process.output()

        self.assertIn("ranks: 4,", start())
        self.assertIn("the ranks use 2 of the 4 reserved GPUs", start("batch_size=2", "output=small"))

    @slow
    def test_elastic_ranks_join(self):
        settings = ("optimizer={lr: 1.0e-5, schedule: constant}", "evaluate_every=50")
        process = self.start(
            "troupe",
            "run",
            "--local",
            "--cpus",
            "3",
            "troupe",
            "train",
            "finetune.yaml",
            *settings,
            "steps=100000",
            "parallel.max_ranks=3",
        )
        wait_until(
            lambda: "ranks is now 3" in process.output() or process.poll() is not None,
            "three ranks",
            self.timeout,
        )
        steps = len(read_lines(self.work / "run/metrics.jsonl")) + 60
        wait_until(
            lambda: len(read_lines(self.work / "run/metrics.jsonl")) > steps or process.poll() is not None,
            "further steps",
            self.timeout,
        )
        self.stop_process(process)
        self.train(*settings, f"steps={steps}", "output=plain")
        torch.testing.assert_close(self.losses()[:steps], self.losses("plain"), rtol=0, atol=1e-3)

    def test_the_loss_covers_the_last_turn_of_other_fields(self):
        turns = chat("Hi", "A long first answer.") + chat("Bye", "No.")
        (self.work / "turns.jsonl").write_text(f"{json.dumps({'turns': turns})}\n" * 3)
        self.train(
            "data={files: turns.jsonl, messages: turns, loss: last_turn}",
            "batch_size=2",
            "steps=",
            "epochs=2",
            "drop_last=true",
        )
        self.assertEqual(self.metric("loss_tokens"), [2 * len(make_tokenizer().encode("No.</s>"))] * 2)

    def test_records_are_read_and_changed_as_in_a_pipeline(self):
        project = self.work / "project"
        project.mkdir()
        (project / "rows.csv").write_text("a,keep\nbb,keep\nccc,skip\n")
        (project / "steps.py").write_text("def double(record):\n    return {'text': 2 * record['word']}\n")
        (project / "finetune.yaml").write_text(
            "model: ../llama3\noutput: ../run\nepochs: 1\nsamples: 0\n"
            "data: {files: rows.csv, read: {column_names: [word, use]}, steps: [{filter: {field: use, one_of: keep}}, {map: 'steps.py:double'}]}\n"
        )
        self.call("troupe", "train", "project/finetune.yaml")
        self.assertEqual(self.metric("tokens"), [len(make_tokenizer().encode("aa</s>bbbb</s>"))])
        (project / "steps.py").write_text(
            "def double(record):\n    return {'text': {'a': 'x'}[record['word']]}\n"
        )
        self.assertIn(
            "KeyError", self.call("troupe", "train", "project/finetune.yaml", "--overwrite", status=1)
        )

    def test_inputs_are_mixed_and_decontaminated_as_in_a_pipeline(self):
        project = self.work / "project"
        project.mkdir()
        texts = {
            "long": [f"entry {n} of the {n * n} long texts {n + 7}" for n in range(40)],
            "short": [f"short {n % 10}" for n in range(20)],
        }
        for name, lines in (texts | {"secret": texts["long"][:15]}).items():
            (project / f"{name}.jsonl").write_text(
                "".join(json.dumps({"text": line}) + "\n" for line in lines)
            )
        source = {
            "mix": {
                "inputs": [
                    {"input": "long.jsonl", "weight": 3},
                    {"input": "short.jsonl", "steps": ["deduplicate"]},
                ]
            },
            "validation": {"fraction": 0.3, "seed": 5},
            "decontaminate": {"against": ["secret.jsonl", "validation"]},
        }
        (project / "pipeline.yaml").write_text(
            json.dumps(source | {"tokenize": {"tokenizer": "../llama3", "length": 64}})
        )
        (project / "finetune.yaml").write_text(
            json.dumps(
                {
                    "model": "../llama3",
                    "output": "../run",
                    "steps": 2,
                    "samples": 0,
                    "data": source | {"max_length": 64},
                }
            )
        )
        self.call("troupe", "data", "prepare", "project/pipeline.yaml")
        self.train("data={prepared: pipeline}", "steps=2", "output=prepared")
        self.call("troupe", "train", "project/finetune.yaml")
        found, expected = (
            {
                split: (data["rows"], data["sha256_of_rows"])
                for split, data in json.loads((self.work / run / "model/lineage.json").read_text())[
                    "data"
                ].items()
            }
            for run in ("run", "prepared")
        )
        self.assertEqual(found, expected)
        self.assertLess(found["train"][0] + found["validation"][0], 35)
        self.call("troupe", "checkpoint", "export", "run", "again", "--as", "model")

    @slow
    def test_a_scaled_learning_rate_and_the_log_interval(self):
        output = self.train(
            "steps=6", "optimizer={lr: 0.001, schedule: constant, scale_lr_from_batch: 3}", "log_every=2"
        )
        self.assertEqual(re.findall(r"step (\d)\b.*grad", output), ["2", "4", "6"], output)
        torch.testing.assert_close(self.metric("lr"), [0.002] * 6)


class Exports(OptionsCase):
    def test_tokens_and_files(self):
        kept = ["LICENSE", "README.md", "docs/use.md"]
        for name in [*kept, "pytorch_model.bin", "onnx/model.onnx", ".cache/x"]:
            (self.base / name).parent.mkdir(exist_ok=True)
            (self.base / name).write_text(name)
        template = "{{ eos_token }}" + CHATML
        (self.work / "chatml.jinja").write_text(template)
        messages = chat("Hi", "<team>a</team>")
        self.write_chats("train.jsonl", [messages])
        self.train(
            "data.chat_template=chatml.jinja",
            "add_tokens=['<team>', '</team>', '<|im_start|>', '<|im_end|>']",
            "steps=1",
        )
        model = self.work / "run/model"
        tokenizer = transformers.AutoTokenizer.from_pretrained(model)
        ids = tokenizer.encode("<team>a</team><|im_end|></s>")
        self.assertEqual(
            (len(ids), tokenizer.decode(ids, skip_special_tokens=True), tokenizer.eos_token),
            (5, "<team>a</team>", "<|im_end|>"),
        )
        self.assertEqual(
            tokenizer.apply_chat_template(messages, tokenize=False),
            make_tokenizer().apply_chat_template(messages, chat_template=template, tokenize=False),
        )
        self.assertEqual([(model / name).read_text() for name in kept], kept)
        self.assertEqual(
            [path.name for pattern in ("*model*", "onnx", ".*") for path in model.glob(pattern)],
            ["model.safetensors"],
        )

    def test_tied_weights_under_the_name_of_the_output_layer(self):
        model = load(self.base)
        for path in self.base.glob("model*"):
            path.unlink()
        save_model(model, self.base / "model.safetensors", {"format": "pt"})
        self.assertNotIn("model.embed_tokens.weight", load_file(self.base / "model.safetensors"))
        self.train("lora.rank=2", "steps=2")
        batch = encode(make_tokenizer(), self.validation)
        self.assertAlmostEqual(self.result()["base_val_loss"], model(**batch).loss.item(), delta=1e-4)
        self.assertAlmostEqual(
            self.result()["val_loss"], load(self.work / "run/model")(**batch).loss.item(), delta=1e-4
        )

    @slow
    def test_an_adapter_is_not_applied_twice(self):
        self.train("lora.rank=2", "steps=2")
        self.assertIn(
            "would be applied twice",
            self.train("model=run/model", "lora.adapter=run/adapter", "output=again", status=1),
        )
        (self.work / "run/model/lineage.json").unlink()
        self.assertIn(
            "it is applied twice",
            self.train("model=run/model", "lora.adapter=run/adapter", "output=again", "steps=1"),
        )

    @slow
    def test_the_vision_layers_of_an_adapter_are_not_dropped_silently(self):
        vision = {
            "hidden_size": 16,
            "intermediate_size": 16,
            "num_hidden_layers": 1,
            "num_attention_heads": 2,
            "image_size": 28,
            "patch_size": 14,
        }
        config = transformers.Gemma3Config(
            text_config=SIZES | ARCHITECTURES["gemma3"][1], vision_config=vision, mm_tokens_per_image=4
        )
        transformers.Gemma3ForConditionalGeneration(config).save_pretrained(self.work / "gemma")
        make_tokenizer().save_pretrained(self.work / "gemma")
        peft.get_peft_model(
            load(self.work / "gemma"), peft.LoraConfig(target_modules=["q_proj", "fc1"])
        ).save_pretrained(self.work / "initial")
        output = self.train("model=gemma", "lora.adapter=initial", "steps=1")
        self.assertIn("also adapts the vision layers", output)
        self.assertNotIn("applied twice", output)
