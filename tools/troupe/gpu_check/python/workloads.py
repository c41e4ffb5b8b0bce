"""The part of `troupe gpu-check` that uses a cluster as users do: a job on two nodes, a training and an engine.

Usage: workloads.py TROUPE GPUS. GPUS has the GPUs' entries for CUDA_VISIBLE_DEVICES, separated by commas. The exit status is
1 if a check has failed, and otherwise 4 if one was skipped.
"""

import importlib.metadata
import json
import math
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from pathlib import Path

from cluster import TIMEOUT_SECONDS, CheckError, Cluster, wait_until
from losses import compare_losses

STEPS, WARMUP_STEPS, KILLED_AFTER, LR, RECORDS_PER_RANK = 50, 10, 20, 2e-5, 8
REFERENCE = str(Path(__file__).resolve().with_name("reference.py"))
IS_EMULATED = "TROUPE_EMULATOR_GPUS" in os.environ


class SkippedError(Exception):
    """A check cannot run on this machine."""


def read_metrics(path: Path) -> list[dict[str, float]]:
    return [json.loads(line) for line in (path.read_text() if path.exists() else "").split("\n")[:-1]]


class Workloads:
    """Each public method is a check. It returns its details, and raises an exception if it fails."""

    def __init__(self, cluster: Cluster, gpus: list[str]) -> None:
        self._cluster = cluster
        self._nodes = min(len(gpus), 2)
        self._per_node = len(gpus) // self._nodes
        if len(gpus) % self._nodes != 0:
            print(f"  GPU {gpus[-1]} is left out, because the nodes need equally many")
        cluster.start("listening", "head")
        for index in range(self._nodes):
            cluster.environment["CUDA_VISIBLE_DEVICES"] = ",".join(
                gpus[index * self._per_node : (index + 1) * self._per_node]
            )
            cpus = max((os.cpu_count() or 1) // self._nodes, self._per_node)
            cluster.start(
                "joined", "node", "--name", f"node{index}", "--cpus", str(cpus), "--object-memory", "256MiB"
            )
        del cluster.environment["CUDA_VISIBLE_DEVICES"]

    def _submit(self, gpus: int, *arguments: str) -> str:
        resources = ["--nodes", str(self._nodes), "--gpus", str(gpus), "--cpus", str(max(gpus, 1))]
        return self._cluster.run("job", "submit", "--wait", "--estimate", "5min", *resources, *arguments)

    def job(self) -> str:
        output = self._submit(self._per_node, "--", self._cluster.troupe, "gpu-check", "--actors", "--job")
        bandwidth = [
            " ".join(line.split()[1:])
            for line in output.splitlines()
            if re.match(r"gpu: +all_reduce.*busbw", line)
        ]
        return f"{self._nodes} x {self._per_node} GPUs" + "".join(f"; {line}" for line in bandwidth[-1:])

    def training(self) -> str:
        trainer = os.environ.get("TROUPE_TRAINER") or shutil.which(
            "troupe-train", path=self._cluster.environment["PATH"]
        )
        if trainer is None:
            raise SkippedError(
                "troupe-train is missing; install Troupe's wheel with its extra, troupe-cluster[train]"
            )
        try:
            print(
                "  "
                + ", ".join(
                    f"{name} {importlib.metadata.version(name)}" for name in ("torch", "transformers")
                )
            )
        except importlib.metadata.PackageNotFoundError as error:
            raise SkippedError(
                f"{sys.executable} lacks {error.name}; activate the trainer's environment"
            ) from error
        self._cluster.environment["TROUPE_TRAINER"] = trainer
        # The emulator runs no kernels, so both trainings then use CPUs.
        device, gpus = ("cpu", 0) if IS_EMULATED else ("cuda", self._per_node)
        ranks, home = self._nodes * max(gpus, 1), self._cluster.home
        self._cluster.output_of(sys.executable, REFERENCE, "create", device, str(ranks * RECORDS_PER_RANK))
        torchrun = [sys.executable, "-m", "torch.distributed.run"]
        self._submit(
            gpus,
            "--launch",
            "node",
            "--",
            *torchrun,
            REFERENCE,
            "train",
            device,
            str(STEPS),
            str(WARMUP_STEPS),
            str(LR),
        )
        expected = json.loads((home / "reference.json").read_text())
        actual = self._train_and_kill_a_rank(ranks, min(gpus, 1))
        print("  step   loss: Troupe  PyTorch   seconds: Troupe  PyTorch")
        for ours, theirs in zip(actual, expected, strict=True):
            print(
                f"  {ours['step']:4} {ours['loss'] or math.nan:14.4f} {theirs['loss']:8.4f} {ours['seconds']:17.3f} {theirs['seconds']:8.3f}"
            )
        own_losses, reference_losses = (
            [step["loss"] or math.nan for step in steps] for steps in (actual, expected)
        )
        agreement = compare_losses(own_losses, reference_losses, KILLED_AFTER, is_f32=IS_EMULATED)
        own, floor = (statistics.median(step["seconds"] for step in steps) for steps in (actual, expected))
        return f"{ranks} ranks on {device}; {agreement}; {own:.3f} s per step, {own / floor:.2f} x PyTorch's time"

    def _train_and_kill_a_rank(self, ranks: int, gpus: int) -> list[dict[str, float]]:
        home = self._cluster.home
        settings = {
            "model": "base",
            "data": {"files": ["train.jsonl"], "format": "chat", "loss": "all", "validation_fraction": 0},
            "optimizer": {"lr": LR, "schedule": "constant", "warmup_steps": WARMUP_STEPS},
            "parallel": {"ranks": ranks, "gpus": gpus, "zero": 3},
            "batch_size": ranks * RECORDS_PER_RANK,
            "steps": STEPS,
            "checkpoint_every": KILLED_AFTER - 5,
            "output": "run",
        }
        (home / "training.yaml").write_text(json.dumps(settings))
        process = self._cluster.start("", "train", "training.yaml")
        metrics = home / "run/metrics.jsonl"
        wait_until(
            lambda: process.poll() is not None or len(read_metrics(metrics)) >= KILLED_AFTER,
            f"{KILLED_AFTER} steps",
        )
        actors = json.loads(self._cluster.run("list", "actors", "--json"))
        for actor in [
            actor for actor in actors if actor["class"].endswith("Rank") and actor["phase"] == "alive"
        ][-1:]:
            os.kill(actor["pid"], signal.SIGKILL)
        if process.wait(TIMEOUT_SECONDS) != 0 or "training is recovering" not in self._cluster.logs():
            raise CheckError(
                f"troupe train did not recover from a killed rank; its status is {process.returncode}"
            )
        return read_metrics(metrics)

    def engine(self) -> str:
        model = self._cluster.home / "run/model"
        if not model.exists():
            raise SkippedError("it serves the result of the training")
        self._cluster.run("model", "push", "check", str(model))
        (self._cluster.home / "deployment.yaml").write_text(
            f"model: check\ngpus: {0 if IS_EMULATED else 1}\n"
        )
        address = json.loads(
            self._cluster.run("serve", "deploy", "deployment.yaml", "--port", "0", "--json")
        )["address"]
        body = json.dumps(
            {"model": "check", "messages": [{"role": "user", "content": "red blue"}], "max_tokens": 8}
        ).encode()
        request = urllib.request.Request(
            urllib.parse.urljoin(address, "/v1/chat/completions"), body, {"Content-Type": "application/json"}
        )
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            request, timeout=TIMEOUT_SECONDS
        ) as response:
            return f"a chat completion of {json.load(response)['usage']['completion_tokens']} tokens"


def run_check(name: str, check: Callable[[], str]) -> str:
    try:
        result, details = "ok", check()
    except SkippedError as error:
        result, details = "skipped", str(error)
    except urllib.error.HTTPError as error:
        result, details = "failed", f"{error}: {error.read().decode()}"
    except (CheckError, OSError, subprocess.SubprocessError, LookupError, ValueError) as error:
        result, details = "failed", str(error)
    print(f"  {name:<38} {result}: {details}", flush=True)
    return result


def main() -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    gpus = sys.argv[2].split(",")
    with Cluster(sys.argv[1]) as cluster:
        work = Workloads(cluster, gpus)
        checks = {
            "a job on all nodes": work.job,
            "training with a killed rank": work.training,
            "an engine": work.engine,
        }
        results = {run_check(name, check) for name, check in checks.items()}
        if len(gpus) == 1:
            print(f"  {'a second node':<38} skipped: it needs 2 GPUs")
            results.add("skipped")
        if "failed" in results:
            print(cluster.logs()[-20000:])
    return 1 if "failed" in results else 4 if "skipped" in results else 0


if __name__ == "__main__":
    sys.exit(main())
