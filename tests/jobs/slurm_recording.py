"""Runs the scripts in slurm_scripts, which follow the patterns in the guides of computing centers, and describes their results.

recorded.json has the results on a real Slurm. `real_slurm_test.py --record` writes it."""

import json
import re
import shutil
from pathlib import Path

SCRIPTS = Path(__file__).with_name("slurm_scripts")
RECORDING = SCRIPTS / "recorded.json"
ARGUMENTS = ("first", "--second")


def script_names():
    return sorted(path.name for path in SCRIPTS.glob("*.sh"))


def recorded(name):
    return json.loads(RECORDING.read_text())[name]


def prepare(directory, name):
    for file in (name, "report"):
        shutil.copy(SCRIPTS / file, directory)
    (directory / "logs").mkdir()
    (directory / "failure.log").write_text("an earlier run\n")


def describe(directory, name, job, status):
    """Tasks write in any order, so the lines are sorted. The messages of srun itself are left out."""
    files = {}
    for path in sorted(directory.rglob("*")):
        if (
            path.is_file()
            and path.name not in (name, "report")
            and (path.name != "failure.log" or name == "failure.sh")
        ):
            file = re.sub(rf"(?<=[-._]){job}(?=[-._])", "JOB", str(path.relative_to(directory)), count=1)
            files[file] = sorted(
                line for line in path.read_text().splitlines() if not line.startswith("srun: ")
            )
    return {"status": status, "files": files}
