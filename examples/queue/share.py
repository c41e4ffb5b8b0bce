"""Submits two sweeps, a training job and a Python script at the same time, and checks that they share the cluster in
proportion to the weights of their queues. See README.md."""

import json
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).parent


def troupe(*args: str) -> str:
    return subprocess.run(["troupe", *args], check=True, capture_output=True, text=True).stdout


def submit(name: str, queue: str, *args: str) -> int:
    line = troupe("job", "submit", "--json", "--name", name, "--queue", queue, "--workdir", str(HERE), *args)
    return int(json.loads(line)["job"])


def main() -> int:
    digits = shutil.which("digits")
    if digits is None:
        sys.exit("digits was not found: add build/release/bin to PATH")
    troupe("queue", "set", str(HERE / "queues.yaml"))
    sweep = ("troupe", "sweep", "run", "sweep.yaml", "--out")
    results = Path(tempfile.mkdtemp(prefix="troupe-queue-"))
    submitted = {
        submit("wide", "research", "--", *sweep, str(results / "wide")): "sweep",
        submit("narrow", "students", "--", *sweep, str(results / "narrow")): "sweep",
        submit("train", "research", "--nodes", "2", "--", digits, "--steps", "300"): "training, --nodes 2",
        submit("script", "students", "--", sys.executable, "-c", "print(sum(range(10**7)))"): "script",
    }
    samples: dict[str, list[float]] = {"research": [], "students": []}
    while True:
        jobs = {job["job"]: job for job in map(json.loads, troupe("job", "list", "--json").splitlines())}
        if all(jobs[number]["ended"] for number in submitted):
            break
        queues = {
            view["queue"]: view for view in map(json.loads, troupe("queue", "list", "--json").splitlines())
        }
        # The weights apply only while both queues have pending work.
        if all(queues[name]["waiting"] for name in samples):
            for name, shares in samples.items():
                shares.append(queues[name]["share"])
        time.sleep(0.1)
    for number, kind in submitted.items():
        job = jobs[number]
        print(f"{job['name']:8} {kind:24} {job['state']}")
    shutil.rmtree(results)
    # The sweep that starts first fills the cluster until its first trials end. The median ignores that phase.
    used = {name: statistics.median(shares or [0.0]) for name, shares in samples.items()}
    total = sum(used.values())
    for name, share in used.items():
        print(
            f"queue {name}: {share / total:.0%} while both queues had pending work"
            if total
            else f"queue {name}: never busy"
        )
    good = all(jobs[number]["state"] == "succeeded" for number in submitted)
    good = good and 0.6 * total < used["research"] < 0.9 * total
    print("queue: ok" if good else "queue: failed")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
