"""What the tests of submitted commands share: the `troupe` command, and waiting."""

import json
import subprocess
import time
from collections.abc import Callable


def troupe(*words: str, status: int = 0) -> str:
    done = subprocess.run(["troupe", *words], capture_output=True, text=True, check=False, timeout=300)
    if done.returncode != status:
        raise AssertionError(f"troupe {' '.join(words)}: {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def submit(*words: str) -> str:
    return str(json.loads(troupe("job", "submit", "--json", *words).splitlines()[0])["job"])


def logs(number: str) -> bytes:
    return subprocess.run(["troupe", "job", "logs", number], stdout=subprocess.PIPE, check=True, timeout=300).stdout


def job(number: str) -> dict[str, object]:
    lines = troupe("job", "list", "--json").splitlines()
    return next(found for found in map(json.loads, lines) if str(found["job"]) == number)


def eventually(condition: Callable[[], bool]) -> bool:
    end = time.monotonic() + 120
    while time.monotonic() < end:
        if condition():
            return True
        time.sleep(0.05)
    return False
