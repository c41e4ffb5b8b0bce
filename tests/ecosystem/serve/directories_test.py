"""Directories as the libraries save them, with a project's usual files beside them.

Each gives the answers of its library with one warning, or is refused by name. `mlflow models serve` is the reference for
/invocations. TROUPE_SAVED names a directory in which the saved models are kept between runs."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

from support.ecosystem import TIMEOUT_SECONDS, needs_model, slow
from support.packages import install_requirements
from support.waiting import wait_until

from . import gateway, model_kinds
from .saved_directories import SAVERS

HERE = Path(__file__).parent
DOWNLOADS = {"whisper_from_the_hub": "openai/whisper-tiny"}


def send(base, request):
    body = request.get("body")
    data = None if body is None else (body if isinstance(body, str) else json.dumps(body)).encode()
    try:
        response = urllib.request.urlopen(
            urllib.request.Request(
                base + request["path"], data, {"Content-Type": request.get("type", "application/json")}
            ),
            timeout=TIMEOUT_SECONDS,
        )
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.headers.get_content_type(), response.read().decode()


@slow
class Directories(gateway.GatewayCase):
    @classmethod
    def setUpClass(cls):
        cls.variables = {
            "PYTHONPATH": install_requirements(HERE / "requirements.txt"),
            "MLFLOW_DISABLE_TELEMETRY": "true",
            "OMP_NUM_THREADS": "1",
        }
        cls.saved = Path(
            os.environ.get("TROUPE_SAVED") or cls.enterClassContext(tempfile.TemporaryDirectory())
        )
        cls.save(*(name for name in SAVERS if name not in DOWNLOADS))

    @classmethod
    def save(cls, *names):
        if missing := [name for name in names if not (cls.saved / f"{name}.json").exists()]:
            variables = {
                **os.environ,
                **cls.variables,
                "PYTHONPATH": f"{cls.variables['PYTHONPATH']}:{HERE.parent}",
            }
            command = [sys.executable, "-B", "-m", "serve.saved_directories", cls.saved, *missing]
            done = subprocess.run(
                command,
                cwd=cls.saved,
                env=variables,
                capture_output=True,
                text=True,
                timeout=TIMEOUT_SECONDS,
                check=False,
            )
            assert done.returncode == 0, done.stderr[-5000:]

    def deploy(self, path, *settings, status=0):
        output = super().deploy(
            path, "requirements: false", f"env: {json.dumps(self.variables)}", *settings, status=status
        )
        self.base = self.address.partition("/v2/")[0] if status == 0 else ""
        return output

    def start_mlflow_server(self, directory):
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        command = [
            sys.executable,
            "-m",
            "mlflow",
            "models",
            "serve",
            "--model-uri",
            directory,
            "--env-manager",
            "local",
            "--port",
            str(port),
        ]
        log = self.enterContext(open(self.work / "mlflow.log", "w"))
        server = subprocess.Popen(
            command,
            cwd=self.work,
            env={**self.env, **self.variables},
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
        self.addCleanup(self.stop_process, server)
        return f"http://127.0.0.1:{port}"

    def assert_includes(self, actual, expected):
        """An object may have further fields."""
        if isinstance(expected, dict):
            for key, value in expected.items():
                self.assertIn(key, actual)
                self.assert_includes(actual[key], value)
        elif isinstance(expected, list):
            self.assertEqual(len(actual), len(expected), actual)
            for pair in zip(actual, expected):
                self.assert_includes(*pair)
        elif isinstance(expected, float):
            self.assertAlmostEqual(actual, expected, delta=1e-5)
        else:
            self.assertEqual(actual, expected)

    def check_request(self, request):
        status, _, text = send(self.base, request)
        self.assertEqual(status, 400 if "refusal" in request else 200, text)
        if "refusal" in request:
            self.assertIn(request["refusal"], text)
        elif "outputs" in request:
            self.assert_includes(
                {output["name"]: output["data"] for output in json.loads(text)["outputs"]}, request["outputs"]
            )
        else:
            self.assert_includes(json.loads(text), request["expected"])

    def check(self, name):
        self.save(name)
        requests = json.loads((self.saved / f"{name}.json").read_text())
        if isinstance(requests, str):
            self.assertRegex(self.deploy(self.saved / name, status=1), f"cannot be served: .*{requests}")
            return
        reference = self.start_mlflow_server(self.saved / name) if name.startswith("mlflow") else ""
        output = self.deploy(self.saved / name, *requests[0].get("settings", ()))
        self.assertEqual(output.count("warning: the model does not use"), 1, output)
        self.assertRegex(output, "does not use .*download_models.py, .*wandb/")
        self.assertNotRegex(
            output,
            "does not use.* (config.json|tokenizer.json|MLmodel|conda.yaml)"
            if "onnx" not in name
            else "does not use.* model.onnx",
        )
        if reference:
            log = self.work / "mlflow.log"
            wait_until(lambda: "Uvicorn running" in log.read_text(), log.read_text, timeout=TIMEOUT_SECONDS)
            requests += [{"path": "/ping"}, {"path": "/version"}]
            self.assertEqual(send(reference, requests[0])[0], 200)
        for request in requests:
            with self.subTest(request=str(request)[:200]):
                if {"expected", "outputs", "refusal"} & set(request):
                    self.check_request(request)
                else:
                    self.assert_same_answer(request, reference)

    def assert_same_answer(self, request, reference):
        expected = send(reference, request)
        for base in (self.base, self.base + "/m"):
            actual = send(base, request)
            if (
                "exactly one of the input fields" in expected[2]
            ):  # The message lists a set, whose order differs between processes.
                actual, expected = (
                    (*answer[:2], "".join(sorted(answer[2]))) for answer in (actual, send(reference, request))
                )
                self.assertEqual(actual, expected)
                return
            self.assertEqual(actual, expected)

    def test_cohere_truncates_long_texts(self):
        program = "import cohere, sys; text = 'good ' * 500; options = dict(api_key='unused', base_url=sys.argv[1])\n"
        (directory := self.work / "reranker").mkdir()
        kind = model_kinds.cross_encoder(directory)
        self.deploy(directory)
        call = "for client in (cohere.Client, cohere.ClientV2): print(client(**options).rerank(model='m', query='bad', documents=[text]).results[0].relevance_score)"
        scores = subprocess.check_output(
            [sys.executable, "-c", program + call, self.base],
            env={**self.env, **self.variables},
            timeout=TIMEOUT_SECONDS,
        )
        self.assert_includes(
            list(map(float, scores.split())),
            kind.library({"text": ["bad"], "text_pair": ["good " * 500]})["score"].tolist() * 2,
        )

    def test_a_classifier_judges_a_language_model(self):
        """The judge's label for the text is flagged, and its other labels are not."""
        requests = json.loads((self.saved / "trainer_output.json").read_text())
        text, scores = requests[1]["body"]["inputs"], requests[1]["expected"]
        self.deploy(self.saved / "trainer_output")
        (self.work / "model.py").write_text("def generate(model, request): yield 'good'")
        self.call("troupe", "model", "push", "chat", "model.py")
        for label, shift, status in (
            (scores[1]["label"], -0.001, 400),
            (scores[1]["label"], 0.001, 200),
            ("toxic", 0, 503),
        ):
            (self.work / "chat.yaml").write_text(
                f"model: chat\nfilter: {{judge: m, check: input, labels: [{label}], threshold: {scores[1]['score'] + shift}}}"
            )
            self.call("troupe", "serve", "deploy", "chat.yaml")
            self.assertEqual(
                send(self.base, {"path": "/v1/completions", "body": {"model": "chat", "prompt": text}})[0],
                status,
            )


def add_test(name):
    def test(self):
        self.check(name)

    setattr(Directories, f"test_{name}", needs_model(DOWNLOADS[name])(test) if name in DOWNLOADS else test)


for saver_name in SAVERS:
    add_test(saver_name)
