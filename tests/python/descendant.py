"""The project of inheritance_test.py. Each process of a chain reports its context, and starts the next one.

A chain is a list of steps, each with a kind, a node and further variables."""

import importlib.util
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import troupe


def observe():
    marker = Path("data/marker")
    command = subprocess.run(["python3", "-c", "import kit"], capture_output=True, check=False)
    return {
        "host": Path(os.environ["TEST_HOST_FILE"]).read_text(),
        "directory": marker.read_text() if marker.exists() else None,
        "variables": {name: value for name, value in os.environ.items() if name.startswith("CHAIN_")},
        "packages": [importlib.util.find_spec("kit") is not None, command.returncode == 0],
    }


def continue_chain(chain):
    return [observe(), *start_chain(chain)]


class Actor:
    def continue_chain(self, chain):
        return continue_chain(chain)


def run_trial(step, rest):
    out = Path(tempfile.mkdtemp(prefix="out-", dir=".")).resolve()
    sweep = {
        "command": ["python3", "main.py", "trial", json.dumps(rest)],
        "method": "grid",
        "metric": {"name": "loss"},
        "parameters": {"x": {"values": [1]}},
        "troupe": {"node": step["node"]},
    }
    file = Path(f"{out.name}.yaml")
    file.write_text(json.dumps(sweep))
    run = subprocess.run(
        ["troupe", "sweep", "run", file, "--out", out / "sweep"], capture_output=True, text=True, check=False
    )
    reports = list(out.glob("sweep/trials/*/files/report.json"))
    assert reports, (
        run.stdout + run.stderr + "".join(log.read_text() for log in out.glob("sweep/trials/*/log"))
    )
    return json.loads(reports[0].read_text())


def start_chain(chain):
    if not chain:
        if file := os.environ.get("TEST_PARKED"):
            with open(file, "a") as parked:
                print(os.getpid(), file=parked)
            signal.pause()
        return []
    step, *rest = chain
    if step["kind"] == "trial":
        return run_trial(step, rest)
    options = {
        "node": step["node"],
        "cpus": step.get("cpus", 0),
        "runtime_env": {"env_vars": step["variables"]},
    }
    if step["kind"] == "function":
        return troupe.remote(continue_chain, **options).remote(rest).get()
    actor = troupe.remote(Actor, **options).remote()
    return actor.continue_chain.remote(rest).get()


def main(role, chain, runtime_env="null"):
    if role == "trial":
        Path(os.environ["TROUPE_TRIAL_DIR"], "report.json").write_text(
            json.dumps(continue_chain(json.loads(chain)))
        )
        print("loss=1")
    else:
        troupe.init(runtime_env=json.loads(runtime_env))
        print("report", json.dumps(start_chain(json.loads(chain))))
    sys.stdout.flush()
