#!/usr/bin/env python3
"""Continues sweeps that release 0.3 began, whose journals are in samples/0.3-sweeps.

`sweeps_test.py --write TROUPE` lets the `troupe` of that release write the journals again."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from support.processes import run
from support.waiting import wait_until

JOURNALS = Path(__file__).resolve().parent / "samples" / "0.3-sweeps"
TRIALS, INTERRUPTED = 16, 13
# Every fourth trial fails. The release is stopped while one trial waits.
SCRIPT = f"""echo "$TROUPE_TRIAL $2" >> "$RAN"
[ "$TROUPE_TRIAL" != "$HOLD" ] || sleep 600
[ $((TROUPE_TRIAL % 4)) != 0 ] || exit 1
for epoch in 1 2 3; do echo "epoch=$epoch loss=$(echo "$1" | cut -d= -f2) size=$(({TRIALS} - TROUPE_TRIAL))"; done"""
COMMON = {
    "command": ["/bin/sh", "-c", SCRIPT, "trial", "${args}"],
    "run_cap": TRIALS,
    "parameters": {"x": {"min": 0.0, "max": 1.0}, "flags": {"value": [True, None]}},
}
SWEEPS = {
    "bayes": {"metric": {"name": "loss"}, "troupe": {"searcher": "bayes", "concurrency": 1}},
    "pareto": {
        "metrics": [{"name": "loss"}, {"name": "size"}],
        "troupe": {"searcher": "bayes", "concurrency": 1},
    },
    "asha": {
        "metric": {"name": "loss"},
        "troupe": {"searcher": "tpe", "concurrency": 1, "stopping": {"type": "asha", "max": 3}},
    },
}


def write_samples(troupe: str) -> None:
    for name, settings in SWEEPS.items():
        with tempfile.TemporaryDirectory() as temporary:
            file, out, ran = (Path(temporary, part) for part in ("sweep.json", "out", "ran"))
            file.write_text(json.dumps(COMMON | settings))
            ran.touch()
            environment = os.environ | {"TROUPE_HOME": temporary, "RAN": str(ran), "HOLD": str(INTERRUPTED)}
            # The journal stores the working directory, which must exist on every machine.
            with subprocess.Popen([troupe, "sweep", "run", file, "--out", out], cwd="/", env=environment):
                wait_until(lambda ran=ran: f"\n{INTERRUPTED} " in ran.read_text())
                subprocess.run([troupe, "sweep", "stop", out], env=environment, check=True)
            (JOURNALS / name).mkdir(parents=True, exist_ok=True)
            for kept in ("journal", "trials.jsonl"):
                shutil.copy(out / kept, JOURNALS / name)


class Sweeps(unittest.TestCase):
    def test_only_the_unfinished_trials_run(self) -> None:
        for name in SWEEPS:
            with self.subTest(name), tempfile.TemporaryDirectory() as temporary:
                out, ran = Path(temporary, "out"), Path(temporary, "ran")
                shutil.copytree(JOURNALS / name, out)
                output = run("troupe", "sweep", "resume", str(out), env=os.environ | {"RAN": str(ran)}).output
                self.assertNotIn("changed", output)
                self.assertIn("may have read loss differently", output)
                # The list keeps the format that the sweep's earlier trials got.
                self.assertEqual(
                    ran.read_text().splitlines(),
                    [f"{number} --flags=[true,null]" for number in range(INTERRUPTED, TRIALS + 1)],
                )
                old, new = (
                    [json.loads(line) for line in (path / "trials.jsonl").read_text().splitlines()]
                    for path in (JOURNALS / name, out)
                )
                for before, after in zip(old[:-1], new):
                    after["pareto"] = before.get("pareto")  # Later trials change the front.
                    self.assertEqual({key: after[key] for key in before}, before)
                self.assertEqual(new[INTERRUPTED - 1]["parameters"], old[-1]["parameters"])


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write_samples(sys.argv[2])
    else:
        unittest.main()
