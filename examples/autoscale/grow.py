"""Runs a sweep of 200 trials on a cluster that scales up from zero nodes and back to zero. See README.md."""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).parent
SCALE_DOWN_TIMEOUT = 120.0  # seconds to wait for the last node to shut down


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="troupe-grow-") as directory:
        # Use a separate cluster, so that one that is already running is not affected.
        env = {**os.environ, "TROUPE_HOME": f"{directory}/home"}
        for name in ("TROUPE_HEAD", "TROUPE_TOKEN"):
            env.pop(name, None)

        def nodes() -> int:
            done = subprocess.run(
                ["troupe", "list", "nodes", "--json"], env=env, check=True, capture_output=True, text=True
            )
            return sum(node["alive"] for node in json.loads(done.stdout))

        head = subprocess.Popen(
            ["troupe", "head", "--autoscale", str(HERE / "fleet.yaml")],
            env=env,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        )
        assert head.stdout is not None
        head.stdout.readline()  # wait until the head is listening
        seen = [nodes()]
        sweep = subprocess.Popen(
            ["troupe", "sweep", "run", str(HERE / "sweep.yaml"), "--out", f"{directory}/out"],
            env=env,
            stdout=subprocess.DEVNULL,
        )
        while sweep.poll() is None:
            seen.append(nodes())
            time.sleep(0.2)
        trials = (Path(directory) / "out" / "trials.csv").read_text().splitlines()
        end = time.monotonic() + SCALE_DOWN_TIMEOUT
        while nodes() > 0 and time.monotonic() < end:
            time.sleep(0.2)
        left = nodes()
        subprocess.run(["troupe", "down"], env=env, check=True, stdout=subprocess.DEVNULL)
        head.communicate()
    print(f"before the sweep: {seen[0]} nodes")
    print(f"{len(trials) - 1} trials on {max(seen)} nodes")
    print(f"after the sweep: {left} nodes")
    good = sweep.returncode == 0 and (seen[0], max(seen), left, len(trials)) == (0, 3, 0, 201)
    print("autoscale: ok" if good else "autoscale: failed")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
