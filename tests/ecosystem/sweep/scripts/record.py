"""Writes down what a script itself saw, for comparison with the sweep's results. It knows nothing about Troupe."""

import glob
import json
import os
import time
import uuid

_path = os.path.abspath(f"record-{uuid.uuid4().hex}.jsonl")


def write(**fields):
    with open(_path, "a", encoding="utf-8") as file:
        print(json.dumps(fields), file=file)


def weights_of(state):
    return sum(float(tensor.double().abs().sum()) for tensor in state.values())


def wait_for_other_trials():
    """Keeps a trial running until RECORD_TOGETHER trials have written a record."""
    deadline = time.monotonic() + 300
    while len(glob.glob("record-*.jsonl")) < int(os.environ.get("RECORD_TOGETHER", "1")):
        if time.monotonic() > deadline:
            raise TimeoutError("the other trials did not start")
        time.sleep(0.05)
