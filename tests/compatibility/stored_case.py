"""The base class of the tests that open the sample of a release."""

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path


from upgrading import (
    DETACHED_ACTORS,
    HERE,
    ROOT,
    Upgrading,
)

SAMPLES = Path(os.environ.get("TROUPE_SAMPLES", HERE / "samples"))
# The snapshot holds "abcd", and two calls of different methods follow it in the journal.
NOTES = "[abcd]e.."
# The releases had their `troupe` in ROOT/bin.
OTHER_PREFIX = ROOT / "upgraded"
OLD_ORDER = "account=deposit,withdraw,balance"


def with_troupe_at_another_path(test: Callable) -> Callable:
    """Marks a test in which nothing is left at the path of the release's `troupe`."""
    test.prefix = OTHER_PREFIX
    return test


class Stored(Upgrading):
    release = ""

    def setUp(self) -> None:
        super().setUp()
        subprocess.run(
            ["tar", "-xpf", SAMPLES / f"{self.release}.tar.gz", "--no-same-owner", "-C", ROOT], check=True
        )
        self.expected = json.loads((ROOT / "expected.json").read_text())
        self.prefix = getattr(getattr(self, self._testMethodName), "prefix", ROOT)
        self.install(self.prefix)

    def run_checks(self, *checks: Callable[[], None]) -> None:
        for check in checks:
            with self.subTest(check.__name__):
                check()

    def start_cluster(self, *head_options: str, **node_variables: str) -> list:
        head = self.start_head("--grace", "1", *head_options)
        return [
            head,
            self.start_node("--name", "n1"),
            self.start_node("--name", "n2", "--state", ROOT / "n2", **node_variables),
        ]

    def check_head_store(self) -> None:
        self.assertEqual({actor["name"] for actor in self.expected["actors"]}, DETACHED_ACTORS)
        for old in self.expected["actors"]:
            now = self.actor(old["name"])
            for field in ("actor", "class", "job", "isolation"):
                self.assertEqual(now[field], old[field], now)
        self.assertEqual(self.result("accounts", "open", "new", "n1"), "1050")
        self.assertGreater(self.actor("new")["job"], max(actor["job"] for actor in self.expected["actors"]))

    def check_notes(self) -> None:
        for name in ("with_state", "without_state", "in_store"):
            with self.subTest(name):
                self.assertEqual(self.result("accounts", "read", name), NOTES)
