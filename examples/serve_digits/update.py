"""Performs rolling updates between two versions of the digits model under load, and checks that no request fails.

troupe run --cpus 4 python3 examples/serve_digits/update.py
"""

import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from load import Load

UPDATES = 20


def troupe(*args: str) -> str:
    return subprocess.run(["troupe", *args], check=True, stdout=subprocess.PIPE, text=True).stdout


def push(steps: int) -> str:
    """Trains for `steps` steps, pushes the model, and returns its version number."""
    with tempfile.TemporaryDirectory() as directory:
        file = str(Path(directory) / "digits.model")
        subprocess.run(
            ["digits", "--steps", str(steps), "--save", file], check=True, stdout=subprocess.DEVNULL
        )
        return str(json.loads(troupe("model", "push", "digits-update", file, "--json"))["version"])


def main() -> int:
    versions = [push(steps) for steps in (100, 400)]
    address = json.loads(troupe("serve", "deploy", f"digits-update@{versions[0]}", "--port", "0", "--json"))[
        "address"
    ]
    with Load(address) as load:
        for update in range(1, UPDATES + 1):
            troupe("serve", "deploy", f"digits-update@{versions[update % 2]}")
            time.sleep(0.05)
    seen = ", ".join(f"version {version}: {count}" for version, count in sorted(load.seen.items()))
    print(f"updates = {UPDATES}, responses = {load.seen.total()} ({seen})")
    print(f"failures = {len(load.failures)}", *load.failures[:5], sep="\n  ")
    return 1 if load.failures or len(load.seen) < len(versions) else 0


if __name__ == "__main__":
    sys.exit(main())
