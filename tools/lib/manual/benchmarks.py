"""Measures the published benchmark cases, and writes their table and chart. tools/bench/table runs this module."""

import dataclasses
import html
import json
import math
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from manual import TOP, ManualError

Result = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Row:
    case: str
    measures: str
    baseline: str = ""
    runs: int = 3
    uses_tls: bool = False

    @property
    def name(self) -> str:
        return self.case + (" with TLS" if self.uses_tls else "")


ROWS = [
    Row("actor_sync", "Latency of a call to an actor in another process", "Unix socket round trip"),
    Row("actor_sync_sleeping", "The same without polling", "Unix socket round trip"),
    Row("actor_async", "Calls to one actor, 1,000 in flight"),
    Row("actor_remote_sync", "Latency of a call to another host, without polling", "TCP round trip"),
    Row("actor_remote_async", "Calls to another host, 1,000 in flight"),
    Row(
        "actor_fanout",
        "One call to each of 1,000 light actors on 8 hosts, and all replies",
        "1,000 calls to one remote actor",
    ),
    Row(
        "actor_fanout_shared",
        "The same with an argument of 64 KiB, stored with `put()`",
        "a copy in each call",
    ),
    Row("function_sync", "Latency of a remote function", "Unix socket round trip"),
    Row("function_async", "Remote functions, 1,000 in flight", "`actor_async`"),
    Row("python_sync", "Sequential calls to a Python actor", "Ray"),
    Row("python_async", "The same, 1,000 in flight", "Ray"),
    Row("python_array", "A 1 MiB array to a Python actor and back", "Ray"),
    Row("python_spawn", "Starting 8 actors that use PyTorch", "one `import torch`"),
    Row("python_functions", "Python functions, 1,000 in flight", "Ray"),
    Row("python_to_cpp", "Sequential calls from Python to C++", "from C++"),
    Row("python_start", "From the import to the first result", "Ray"),
    Row("spawn_light", "Light actors created"),
    Row("spawn_process", "Actors created, one process each", "fork and exec"),
    Row("worker_death", "Time until a caller detects a killed worker"),
    Row("idle_cpu", "Share of a core that a local cluster with 1,000 idle actors uses"),
    Row("durable_sync", "Latency of a durable call", "a synced write to Redis"),
    Row("durable_sync_node", "The same, with the journal on the node", "append and sync"),
    Row("durable_async", "Durable calls, 1,000 in flight", "the journal on the node"),
    Row("durable_keys", "Calls to 10,000 active keys in 4 partitions, 1,000 in flight", "`durable_async`"),
    Row("durable_activations", "Calls that create or load their key, 1,000 in flight"),
    Row("durable_transfer", "Transfers between two durable actors, 1,000 in flight", "`durable_async`"),
    Row(
        "durable_upgrade",
        "Longest call during an upgrade with 100 MB of state",
        "saving to a file and loading",
    ),
    Row("object_put", "Storing an 800 MB object", "memcpy"),
    Row("object_get", "Reading a 1 GiB object on its node"),
    Row("object_pull", "Fetching 1 GiB from another host", "TCP stream"),
    Row("object_pull", "The same, encrypted", "OpenSSL stream", uses_tls=True),
    Row("allreduce_64m", "All-reduce of 64 MiB on two ranks", "Gloo"),
    Row("shuffle_small", "Sorting 400 MiB in 200 × 200 blocks on three nodes", "Ray"),
    Row("placement_group", "Placement groups scheduled"),
    Row("schedule_gang", "p99 time to place 1,024 GPUs on 10,000 hosts"),
    Row("job_start", "Time until a submitted job starts"),
    Row("cluster_job", "Time of a job that runs `true` on 500 agents", "on 100 agents"),
    Row("workflow_observed", "A workflow step that imports PyTorch and reads 10,000 files", "not observed"),
    Row("train_ddp", "Training step, 100 M parameters on two ranks", "PyTorch DDP"),
    Row("train_recovery", "Time from a killed rank to the next step"),
    Row("train_python", "A DDP step of a Python loop with a report, on two ranks", "`torchrun`", runs=1),
    Row("train_python_start", "From `fit()` to the first step of four ranks", "Ray Train", runs=1),
    Row("train_python_recovery", "From a killed rank to the next step of that loop", "Ray Train", runs=1),
    Row("checkpoint_stall", "Pause for a 1 GiB checkpoint", "memcpy"),
    Row("finetune_lora", "LoRA fine-tuning of SmolLM2-135M in f32, tokens", "transformers with peft"),
    Row("data_tokenise", "Tokenizing on two threads"),
    Row("data_shuffle", "Shuffling 4 GB of text in Parquet, with 1 GiB of object memory", "Ray Data", runs=1),
    Row("data_images", "JPEG files decoded, resized and given to a trivial model", "Ray Data", runs=1),
    Row("data_batches", "`iter_torch_batches()` of embeddings in Parquet", "Ray Data", runs=1),
    Row("data_chat", "Conversations tokenized, with checked loss masks", "TRL", runs=1),
    Row("sweep_process", "Sweep trials that run `/bin/true`", "a spawn loop"),
    Row("sweep_hundred", "Sweep of 100 trivial trials with TPE", "Optuna"),
    Row("sweep_python", "200 trials of 10 ms in a program that uses PyTorch", "Ray Tune", runs=1),
    Row("serve_digits", "HTTP inference with a small network", "a fixed response from nginx"),
    Row("serve_latency", "Its latency on one connection", "a fixed response from nginx"),
    Row("serve_batching", "Inference with dynamic batching", "no batching"),
    Row("serve_asgi", "A trivial FastAPI route, 32 connections", "uvicorn with uvloop and httptools", runs=1),
    Row("serve_asgi_ray", "The same route", "Ray Serve", runs=1),
    Row("serve_composed", "Three Python deployments in a chain", "Ray Serve", runs=1),
]
# The README's chart has these cases, whose baselines are systems that do the same work.
HEADLINES = {
    "python_async": "Actor calls vs. Ray",
    "python_functions": "Functions vs. Ray",
    "python_array": "1 MiB arrays vs. Ray",
    "sweep_hundred": "Trivial trials vs. Optuna",
    "allreduce_64m": "All-reduce vs. Gloo",
    "train_ddp": "Training vs. PyTorch DDP",
    "finetune_lora": "LoRA vs. peft",
}
TIMEOUT_SECONDS = 3600


def measure(row: Row) -> Result:
    command = [str(TOP / "build/release/bin/troupe"), "bench", row.case, "--json", "--runs", str(row.runs)]
    environment = os.environ | ({"TROUPE_TLS": "1"} if row.uses_tls else {})
    done = subprocess.run(
        command, env=environment, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_SECONDS, check=False
    )
    if done.returncode != 0:
        raise ManualError(f"{row.name} exited with status {done.returncode}")
    return {**json.loads(done.stdout.splitlines()[-1]), "case": row.name}


def read_results(path: Path) -> dict[str, Result]:
    results = {result["case"]: result for result in map(json.loads, path.read_text().splitlines())}
    for row in ROWS:
        if row.name not in results or (row.baseline and not results[row.name]["floor"]):
            raise ManualError(f"{path} lacks the value or the baseline of {row.name}")
    if len(machines := {result["machine"] for result in results.values()}) != 1:
        raise ManualError(f"{path} must come from one machine, got {sorted(machines)}")
    return results


def rounded(value: float, digits: int = 3) -> str:
    places = digits - 1 - math.floor(math.log10(value))
    return f"{round(value, places):,.{max(places, 0)}f}"


def amount(value: float, unit: str) -> str:
    return rounded(value) + ("/s" if unit == "1/s" else f" {unit}")


def speedup(result: Result) -> float:
    ratio = float(result["value"] / result["floor"])
    return ratio if result["unit"].endswith("/s") else 1 / ratio


def cells(row: Row, result: Result) -> list[str]:
    value = amount(result["value"], result["unit"])
    if not row.baseline:
        return [row.measures, value, "", ""]
    return [
        row.measures,
        value,
        f"{amount(result['floor'], result['unit'])}, {row.baseline}",
        rounded(speedup(result), 2) + "×",
    ]


def table(rows: list[list[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in rows]
    return "\n".join([lines[0], "|---" * len(rows[0]) + "|", *lines[1:]])


def chart(speedups: dict[str, float]) -> str:
    """Returns an SVG with one bar for each case, on a logarithmic axis."""
    left, width, step = 190, 520, 22
    low = math.floor(math.log10(min(*speedups.values(), 1)))
    high = math.ceil(math.log10(max(*speedups.values(), 10)))
    height = step * len(speedups) + 56

    def x_of(value: float) -> float:
        return left + width * (math.log10(value) - low) / (high - low)

    parts = [f'<rect width="{left + width + 50}" height="{height}" rx="6" fill="white"/>']
    for power in range(low, high + 1):
        x = x_of(10.0**power)
        parts.append(f'<path d="M{x:.0f} 8V{height - 44}" stroke="{"#444" if power == 0 else "#ddd"}"/>')
        parts.append(f'<text x="{x:.0f}" y="{height - 29}" text-anchor="middle">{10.0**power:g}×</text>')
    for index, (name, value) in enumerate(sorted(speedups.items(), key=lambda item: -item[1])):
        y = 12 + step * index
        begin, end = sorted((x_of(1), x_of(value)))
        parts.append(f'<text x="{left - 10}" y="{y + 12}" text-anchor="end">{html.escape(name)}</text>')
        parts.append(
            f'<rect x="{begin:.0f}" y="{y}" width="{max(end - begin, 1):.0f}" height="15" fill="{"#3f51b5" if value >= 1 else "#e08a1e"}"/>'
        )
        parts.append(f'<text x="{end + 5:.0f}" y="{y + 12}">{rounded(value, 2)}×</text>')
    parts.append(
        f'<text x="{left + width // 2}" y="{height - 10}" text-anchor="middle">Speed relative to the baseline (higher is better)</text>'
    )
    size = f'width="{left + width + 50}" height="{height}" viewBox="0 0 {left + width + 50} {height}"'
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13" fill="#222">',
            *parts,
            "</svg>\n",
        ]
    )


def replace_figures(page: Path, text: str) -> None:
    before, after = re.split(r"(?s)(?<=<!-- figures -->\n).*(?=<!-- end -->)", page.read_text())
    page.write_text(f"{before}\n{text}\n\n{after}")


def write(results: dict[str, Result]) -> None:
    heading = ["Measures", "Troupe", "Baseline", "Relative speed"]
    rows = [[row.name.replace(row.case, f"`{row.case}`"), *cells(row, results[row.name])] for row in ROWS]
    machine = re.sub(r"(Linux \d+\.\d+).*", r"\1", results[ROWS[0].name]["machine"])
    replace_figures(
        TOP / "docs/benchmarks.md", f"Machine: {machine}.\n\n{table([['Case', *heading], *rows])}"
    )
    (TOP / "docs/pictures/comparison.svg").write_text(
        chart({label: speedup(results[name]) for name, label in HEADLINES.items()})
    )
    (TOP / "docs/pictures/benchmarks.svg").write_text(
        chart({row.name: speedup(results[row.name]) for row in ROWS if row.baseline})
    )


def main(action: str, path: Path) -> None:
    if action == "write":
        write(read_results(path))
        return
    with path.open("w") as results:
        for row in ROWS:
            print(f"== measuring {row.name}", flush=True)
            print(json.dumps(measure(row)), file=results, flush=True)


if __name__ == "__main__":
    try:
        main(sys.argv[1], Path(sys.argv[2]))
    except (ManualError, OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"table: {error}")
