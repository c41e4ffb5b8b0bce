"""The record from which a long check continues, and the estimate of the time that remains."""

import json
from pathlib import Path

VERSION = 1


class PassedTests:
    """The tests that have passed in one build directory for exactly one source tree and one set of `settings`.

    The file has a line of JSON that identifies these, and then a name on each line. Any other file counts as empty."""

    def __init__(self, path: Path, tree: str, settings: dict[str, str]) -> None:
        self.path = path
        heading = json.dumps({"version": VERSION, "tree": tree, "settings": settings}, sort_keys=True)
        # The text after the last newline is a name whose write was interrupted.
        lines = path.read_text(errors="replace").split("\n")[:-1] if path.exists() else []
        self.is_outdated = len(lines) > 1 and lines[0] != heading
        self.earlier = set(lines[1:]) if lines[:1] == [heading] else set()
        self.is_recording = True
        path.write_text("".join(f"{line}\n" for line in [heading, *sorted(self.earlier)]))

    def add(self, name: str) -> None:
        if self.is_recording:
            with open(self.path, "a", encoding="utf-8") as file:
                print(name, file=file)

    def discard(self) -> None:
        """Forgets every result, and records no further one."""
        self.is_recording = False
        self.path.unlink(missing_ok=True)


def remaining_seconds(done: float, remaining: float, elapsed: float, parallel: int) -> float:
    """`done` and `remaining` are sums of the expected durations of tests, of which `parallel` run at a time.

    The estimate starts from the expected pace, and follows the observed one as the tests that have finished gain weight."""
    prior = 0.1 * (done + remaining)
    return remaining * (elapsed + prior / parallel) / (done + prior) if remaining else 0


def describe_progress(passed: int, count: int, seconds_left: float) -> str:
    minutes = round(seconds_left / 60)
    return f"== progress: {passed} of {count} tests have passed; {f'about {minutes} min' if minutes else 'less than a minute'} left"
