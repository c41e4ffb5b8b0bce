"""`troupe eval`, compared with the command of lm-evaluation-harness."""

import json
import re
import shutil
import signal
import sys
from pathlib import Path

import peft
import torch

from support.ecosystem import needs_model, read_lines, slow, start_s3_server
from support.packages import install_requirements
from support.waiting import wait_until

from .finetune_case import FineTuningCase
from .language_models import ModelCase, load, make_tokenizer
from .results_test import SMOL_BASE, chat

HERE = Path(__file__).parent
CAPITALS = {
    "France": "Paris",
    "Italy": "Rome",
    "Japan": "Tokyo",
    "Spain": "Madrid",
    "Peru": "Lima",
    "Kenya": "Nairobi",
    "Australia": "Canberra",
    "Bhutan": "Thimphu",
    "Palau": "Ngerulmud",
    "Egypt": "Cairo",
    "Cuba": "Havana",
}
TASK = {
    "dataset_path": "json",
    "dataset_kwargs": {"data_files": {"test": "test.jsonl", "train": "shots.jsonl"}},
    "test_split": "test",
    "fewshot_split": "train",
    "doc_to_text": "The capital of {{country}} is",
    "doc_to_target": "{{capital}}",
}
TASKS = {
    "choice": {
        "output_type": "multiple_choice",
        "doc_to_choice": "choices",
        "metric_list": [{"metric": "acc"}, {"metric": "acc_norm"}],
    },
    "answer": {
        "output_type": "generate_until",
        "generation_kwargs": {"until": ["\n", "."], "max_gen_toks": 12},
        "metric_list": [{"metric": "exact_match"}],
        "filter_list": [
            {"name": "trimmed", "filter": [{"function": "remove_whitespace"}, {"function": "take_first"}]}
        ],
    },
    "likelihood": {
        "output_type": "loglikelihood_rolling",
        "doc_to_text": "",
        "metric_list": [{"metric": "bits_per_byte"}],
    },
}
# An engine that returns the log probabilities of prompts, as vLLM does.
ECHO_ENGINE = """
import http.server, json, sys, torch, transformers
model, tokenizer = (kind.from_pretrained(sys.argv[1]) for kind in (transformers.AutoModelForCausalLM, transformers.AutoTokenizer))
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self, body=b"{}"):
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def do_POST(self):
        prompt = json.loads(self.rfile.read(int(self.headers["Content-Length"]))).get("prompt", "a")
        ids = torch.tensor(tokenizer.encode(prompt) if isinstance(prompt, str) else prompt).flatten()
        rows = model(ids[None]).logits[0].log_softmax(1).tolist()
        logprobs = {"token_logprobs": [None, *(row[token] for row, token in zip(rows, ids[1:])), max(rows[-1])], "top_logprobs": [None, *({"a": max(row)} for row in rows)]}
        self.do_GET(json.dumps({"choices": [{"index": 0, "text": "", "logprobs": logprobs}]}).encode())
http.server.HTTPServer(("127.0.0.1", int(sys.argv[2])), Handler).serve_forever()
"""


class HarnessCase(ModelCase):
    def setUp(self):
        super().setUp()
        self.env["PYTHONPATH"] = (
            f"{Path(shutil.which('troupe')).parents[1] / 'python'}:{install_requirements(HERE / 'requirements.txt')}"
        )
        self.env |= {
            "HF_DATASETS_CACHE": str(self.directory / "datasets"),
            "HF_DATASETS_OFFLINE": "1",
            "HF_HUB_OFFLINE": "1",
        }

    def start_cluster(self):
        self.start_head("--port", "0", "--dashboard-port", "-1", "--heartbeat-timeout", "60s")
        self.start_node("--cpus", "3", "--object-memory", "64MiB")


class EvaluationCase(HarnessCase):
    def setUp(self):
        super().setUp()
        documents = [
            json.dumps(
                {
                    "country": country,
                    "capital": capital,
                    "choices": sorted({capital, "Sydney", "Lima", "Rome"}),
                }
            )
            for country, capital in CAPITALS.items()
        ]
        (self.work / "test.jsonl").write_text("\n".join([*documents[:9], ""]))
        (self.work / "shots.jsonl").write_text("\n".join(documents[9:]))
        for name, task in TASKS.items():
            (self.work / f"{name}.yaml").write_text(json.dumps(TASK | task | {"task": name}))

    def evaluate(self, *arguments):
        self.call("troupe", "eval", *arguments, "--output", "scores")
        self.assertEqual(list(self.work.glob(".troupe-eval*")), [])
        return json.loads((self.work / "scores/result.json").read_text())

    def responses(self, name="samples.jsonl"):
        return {
            (sample["task"], sample["doc_id"]): sample["filtered_resps"]
            for sample in read_lines(self.work / "scores" / name)
        }

    def likelihoods(self, name="samples.jsonl"):
        return [
            choice[0]
            for (task, _), choices in self.responses(name).items()
            if task == "choice"
            for choice in choices
        ]

    def assert_likelihoods_are_those_of(self, model, name="samples.jsonl"):
        tokenizer, expected = make_tokenizer(), []
        for document in read_lines(self.work / "test.jsonl"):
            prompt = tokenizer.encode(f"The capital of {document['country']} is")
            for choice in document["choices"]:
                ids = torch.tensor([prompt + tokenizer.encode(f" {choice}")])
                expected.append(
                    model(ids)
                    .logits[0, :-1]
                    .log_softmax(1)
                    .gather(1, ids[0, 1:, None])[len(prompt) - 1 :]
                    .sum()
                    .item()
                )
        torch.testing.assert_close(self.likelihoods(name), expected, rtol=0, atol=1e-3)


class Scores(EvaluationCase):
    @needs_model(SMOL_BASE)
    def test_they_are_those_of_the_harness(self):
        del self.env["HF_HUB_OFFLINE"]
        self.start_cluster()
        result = self.evaluate(
            SMOL_BASE,
            "choice.yaml",
            "answer",
            "--include-path",
            ".",
            "--num-fewshot",
            "2",
            "--model-arg",
            "dtype=float32",
        )
        self.assertEqual(
            json.loads(self.call("troupe", "job", "status", result["job"], "--json"))["state"], "succeeded"
        )
        self.call(
            sys.executable,
            "-m",
            "lm_eval",
            "--model",
            "hf",
            "--model_args",
            f"pretrained={SMOL_BASE},dtype=float32",
            "--device",
            "cpu",
            "--tasks",
            "choice,answer",
            "--include_path",
            ".",
            "--num_fewshot",
            "2",
            "--output_path",
            "own",
            "--log_samples",
        )
        own = json.loads(next(self.work.glob("own/*/results_*.json")).read_text())["results"]
        keys = {
            "choice": {"acc": "acc{},none", "acc_norm": "acc_norm{},none"},
            "answer": {"exact_match,trimmed": "exact_match{},trimmed"},
        }
        self.assertEqual(
            result["scores"],
            {
                task: {
                    name: {
                        "value": own[task][key.format("")],
                        "stderr": own[task][key.format("_stderr")],
                        "higher_is_better": True,
                    }
                    for name, key in names.items()
                }
                for task, names in keys.items()
            },
        )
        self.assertTrue(0 < own["answer"]["exact_match,trimmed"] < 1, own)
        samples = {
            task: [
                sample["filtered_resps"]
                for sample in read_lines(next(self.work.glob(f"own/*/samples_{task}_*")))
            ]
            for task in keys
        }
        self.assertEqual(
            self.likelihoods(), [float(choice[0]) for choices in samples["choice"] for choice in choices]
        )
        self.assertEqual(
            [answer for (task, _), answer in self.responses().items() if task == "answer"], samples["answer"]
        )

    @slow
    def test_they_are_stored_with_the_version_and_a_gate_refuses_a_regression(self):
        self.call("troupe", "model", "push", "chat", self.save_model("llama2", initializer_range=0.02))
        self.call("troupe", "model", "push", "chat", self.save_model("qwen3", initializer_range=1.0))
        (self.work / "workflow.yaml").write_text(
            json.dumps(
                {
                    "parameters": {"new": 2, "old": 1},
                    "steps": {
                        "evaluate": {
                            "command": "troupe eval chat@$new likelihood.yaml --against chat@$old --output scores",
                            "outputs": ["scores"],
                        },
                        "good": {"gate": {"file": "scores/result.json", "condition": "regressions == 0"}},
                        "deploy": {"command": "touch deployed", "after": ["good"]},
                    },
                }
            )
        )
        self.call("troupe", "workflow", "run", "workflow.yaml")
        result, samples = json.loads((self.work / "scores/result.json").read_text()), self.responses()
        self.assertGreater(
            *(
                scores["likelihood"]["bits_per_byte"]["value"]
                for scores in (result["scores"], result["baseline"]["scores"])
            )
        )
        self.assertEqual((result["regressions"], (self.work / "deployed").exists()), (1, False))
        self.call("troupe", "workflow", "run", "workflow.yaml", "--set", "new=1", "--set", "old=2")
        self.assertTrue((self.work / "deployed").exists())
        first, second = map(
            json.loads,
            self.call("troupe", "eval", "chat@2", "--show", "--json", "--output", "scores").splitlines(),
        )
        self.assertEqual(
            (first, "baseline" in second, self.responses()),
            (result | {"samples": first["samples"]}, False, samples),
        )
        self.assertRegex(self.call("troupe", "eval", "chat@2", "--show"), r"likelihood +bits_per_byte .* yes")
        self.call("troupe", "model", "delete", "chat@2")
        self.assertEqual(
            {
                path.name
                for path in (self.directory / "blobs").rglob("evaluations/chat/*")
                if any(path.iterdir())
            },
            {"1"},
        )

    def test_mistakes_are_refused_and_leave_no_result(self):
        self.save_model("llama3")
        (self.work / "scores").mkdir()
        (self.work / "scores/result.json").write_text('{"troupe_evaluation": 1, "regressions": 0}')
        for arguments, status, message in (
            ("llama3", 2, "either a TASK or --show"),
            ("llama3 missing.yaml", 1, "missing.yaml does not exist"),
            ("chat choice.yaml", 1, "unknown model chat"),
            (". choice.yaml", 1, "must have the config.json"),
            ("llama3 choice.yaml --against base", 1, "pass --base"),
            ("llama3 choice.yaml --step 1", 2, "--step requires"),
            ("llama3 choice.yaml --model-arg dtype", 2, "KEY=VALUE"),
            ("llama3 choice.yaml --harness-arg use_cache=cache", 2, "use_cache is not allowed"),
            ("llama3 choice.yaml --model-arg pretrained=other", 2, "pretrained is not allowed"),
        ):
            with self.subTest(arguments):
                self.assertIn(
                    message,
                    self.call("troupe", "eval", *arguments.split(), "--output", "scores", status=status),
                )
        self.assertIn(
            "pip install", self.call("troupe", "eval", "llama3", "choice.yaml", status=1, PYTHONPATH="")
        )
        self.assertEqual(list((self.work / "scores").iterdir()), [])

    @slow
    def test_each_model_gets_only_its_own_options(self):
        old = self.save_model(
            "llama2", vocab_size=259
        )  # The harness resizes the embeddings of an adapter to its tokenizer.
        new = shutil.copytree(self.work / old, self.work / "new")
        torch.manual_seed(1)
        type(load(old))(load(old).config).save_pretrained(new)
        peft.get_peft_model(load(old), peft.LoraConfig(init_lora_weights=False)).save_pretrained(
            self.work / "adapter"
        )
        result = self.evaluate(
            "./adapter",
            "choice.yaml",
            "--base",
            "new",
            "--model-arg",
            "max_length=16",
            "--against",
            "./adapter",
            "--baseline-arg",
            "dtype=float32",
        )
        self.assertEqual(
            [one["settings"]["model_arguments"] for one in (result, result["baseline"])],
            [{"max_length": 16}, {"dtype": "float32"}],
        )
        self.assertNotEqual(self.likelihoods(), self.likelihoods("baseline_samples.jsonl"))
        self.assert_likelihoods_are_those_of(
            peft.PeftModel.from_pretrained(load(old), self.work / "adapter"), "baseline_samples.jsonl"
        )

    @slow
    def test_names_mean_the_registered_model_and_the_given_files(self):
        self.call("troupe", "model", "push", "chat", self.save_model("llama2"))
        (self.work / "chat").mkdir()
        (self.work / "rows.py").write_text(
            "import datasets\ndef load(rows=1, **_): return {'test': datasets.Dataset.from_dict({'text': ['a b'] * rows})}"
        )
        (self.work / "counted.yaml").write_text(
            "{task: counted, custom_dataset: !function rows.load, test_split: test, output_type: loglikelihood_rolling, "
            "doc_to_text: '', doc_to_target: text, metric_list: [{metric: bits_per_byte}]}"
        )
        (self.work / "old_suite.yaml").write_text("{group: suite, task: [choice]}")
        (self.work / "suite.yaml").write_text("{group: suite, task: [choice, counted]}")
        result = self.evaluate("chat", "suite.yaml", "--harness-arg", 'metadata={"rows":5}')
        self.assertEqual(
            (result["model"], {name: task["documents"] for name, task in result["tasks"].items()}),
            ("chat@1", {"choice": 9, "counted": 5}),
        )
        shutil.copy(self.work / "choice.yaml", self.work / "hard.yaml")
        self.assertIn(
            'both choice.yaml and hard.yaml have "choice"',
            self.call("troupe", "eval", "chat", "choice.yaml", "hard.yaml", status=1),
        )
        self.assertIn(
            '"choice" must have one definition', self.call("troupe", "eval", "chat", "suite.yaml", status=1)
        )

    def test_an_interruption_stops_the_job(self):
        self.start_cluster()
        self.call("troupe", "job", "submit", "--cpus", "3", "--", "sleep", "600")
        process = self.start("troupe", "eval", self.save_model("llama3"), "choice.yaml")
        wait_until(lambda: "is waiting" in process.output(), process.output, self.timeout)
        process.send_signal(signal.SIGINT)
        self.finish(process, 1)
        self.assertEqual(
            json.loads(
                self.call(
                    "troupe",
                    "job",
                    "status",
                    re.search(r"job (\d+) is waiting", process.output())[1],
                    "--json",
                )
            )["state"],
            "stopped",
        )
        self.assertEqual(list(self.work.glob(".troupe-eval*")), [])


@slow
class Models(EvaluationCase, FineTuningCase):
    def test_adapters_and_checkpoints(self):
        base = self.save_model("llama2", vocab_size=259)
        self.call("troupe", "model", "push", "plain", base)
        self.train("model=plain", "lora={rank: 4, merge: false}", "checkpoint_every=10", "samples=0")
        result = self.evaluate("run", "choice.yaml", "--against", "base")
        self.assertEqual((result["model"], result["baseline"]["model"]), ("run/adapter", "plain@1"))
        self.assert_likelihoods_are_those_of(
            peft.PeftModel.from_pretrained(load(base), self.work / "run/adapter")
        )
        self.assert_likelihoods_are_those_of(load(base), "baseline_samples.jsonl")
        self.assertEqual(self.evaluate("run", "choice.yaml", "--step", "10")["model"], "run at step 10")
        self.call("troupe", "checkpoint", "export", "run", "earlier", "--as", "model", "--step", "10")
        self.assert_likelihoods_are_those_of(load(self.work / "earlier"))

    def test_a_model_in_s3_on_a_group_of_tasks(self):
        variables, _ = start_s3_server(self)
        self.env = {
            name: value
            for name, value in self.env.items()
            if not name.startswith(("AWS_", "TROUPE_S3_")) and not name.lower().endswith("_proxy")
        } | variables
        for output in ("s3://runs/a", "run"):
            self.train(f"model={self.save_model('llama2')}", f"output={output}", "samples=0")
        (self.work / "group.yaml").write_text(
            "{group: all, task: [choice], aggregate_metric_list: [{metric: acc}]}"
        )
        scores = self.evaluate("s3://runs/a/model", "group.yaml", "--against", "run")["scores"]
        self.assertEqual(
            (scores["all"]["acc"]["value"], scores["all"]["acc"]["regressed"]),
            (scores["choice"]["acc"]["value"], False),
        )
        self.assert_likelihoods_are_those_of(load(self.work / "run/model"))

    def test_deployments(self):
        self.write_chats(
            "train.jsonl",
            [
                chat(f"The capital of {country} is", capital)
                for country, capital in list(CAPITALS.items())[:4]
            ],
        )
        self.train(
            f"model={self.save_model('llama2')}",
            "batch_size=4",
            "steps=150",
            "optimizer.lr=0.01",
            "samples=0",
        )
        self.start_cluster()
        self.call("troupe", "model", "push", "chat", "run/model")
        (self.work / "service.yaml").write_text("{model: chat, name: service}")
        self.call("troupe", "serve", "deploy", "service.yaml", "--port", "0")
        result = self.evaluate(
            "deployment:service", "answer.yaml", "--apply-chat-template", "--against", "served:service"
        )
        self.assertEqual(self.responses(), self.responses("baseline_samples.jsonl"))
        self.assertEqual(
            (result["scores"]["answer"]["exact_match,trimmed"]["value"], result["regressions"]), (4 / 9, 0)
        )
        self.assertIn("deployment:service (chat@1)", self.call("troupe", "eval", "chat", "--show"))
        self.evaluate("deployment:service", "answer.yaml", "--against", "served:service", "--limit", "2")
        self.assertEqual(self.responses(), self.responses("baseline_samples.jsonl"))
        self.assertIn(
            "pass served:service", self.call("troupe", "eval", "deployment:service", "choice.yaml", status=1)
        )
        (self.work / "engine.py").write_text(ECHO_ENGINE)
        engine = {
            "command": [sys.executable, str(self.work / "engine.py"), "${model}", "${port}"],
            "health": "/ready",
        }
        (self.work / "service.yaml").write_text(
            json.dumps({"model": "chat", "name": "echo", "engine": engine})
        )
        self.call("troupe", "serve", "deploy", "service.yaml")
        self.evaluate("deployment:echo", "choice.yaml")
        self.assert_likelihoods_are_those_of(load(self.work / "run/model"))
