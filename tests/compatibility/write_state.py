#!/usr/bin/env python3
"""Lets the programs of each release write every format that the release has, and packs the files for stored_test.py.

Usage: write_state.py [--anonymous] DIRECTORY RELEASE... This writes DIRECTORY/RELEASE.tar.gz. With --anonymous, the
programs run in namespaces that hide this machine's host name and boot ID, which the head would otherwise store."""

import json
import os
import sys
import tarfile
import unittest
from pathlib import Path

from upgrading import GATEWAY_PORT, ROOT, Upgrading

STORED = ("expected.json", "home", "n2", "sweep", "trial", "trials.log", "attempts.log", "checkpoints")
# Secrets of the cluster, and files that only describe running processes.
OMITTED = {"token", "cluster", "redis.conf", "redis.log", "sockets", "objects"}
HIDE_MACHINE = """set -e
hostname sample
id=$(mktemp)
echo 00000000-0000-0000-0000-000000000000 >"$id"
mount --bind "$id" /proc/sys/kernel/random/boot_id
rm "$id"
exec "$@"
"""
TRIAL = """#!/bin/sh
x=${1#*=}
echo "$x" >>trials.log
if [ "$x" = 3 ] && [ -e hold ]; then exec sleep 600; fi
echo "loss=$(( (x - 2) * (x - 2) + 10 ))"
"""


def without_machine_details(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
    if Path(member.name).name in OMITTED:
        return None
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


class Writer(Upgrading):
    def __init__(self, release: str, directory: Path) -> None:
        super().__init__("write")
        self.release = release
        self.archive = directory / f"{release}.tar.gz"
        self.expected = {}  # What the release itself reports about its state.

    def write(self) -> None:
        self.install(self.release)
        head = self.head()
        nodes = [self.node("--name", "n1"), self.node("--name", "n2", "--state", ROOT / "n2")]
        self.write_journals()
        if self.release != "f7f83ad":
            self.write_jobs()
            self.write_sweep()
            self.write_checkpoint()
            self.write_prepared_data()
            self.write_deployment()
            self.start_long_job()
        self.expected["actors"] = [actor for actor in self.listed("actors") if actor["class"] in ("account", "notes")]
        self.crash(head, *nodes)
        (ROOT / "expected.json").write_text(json.dumps(self.expected, indent=1))
        self.archive.parent.mkdir(exist_ok=True)
        with tarfile.open(self.archive, "w:gz", format=tarfile.GNU_FORMAT) as archive:
            for name in STORED:
                if (ROOT / name).exists():
                    archive.add(ROOT / name, name, filter=without_machine_details)

    def write_journals(self) -> None:
        self.assertEqual(self.result("accounts", "write-to-store", "in_store", "n2"), "abcde..")
        self.assertEqual(self.result("accounts", "write", "without_state", "n1"), "abcde..")
        self.assertEqual(self.result("accounts", "write", "with_state", "n2"), "abcde..")
        self.assertEqual(self.result("accounts", "open", "account", "n2"), "1050")
        self.soon(lambda: len(list(ROOT.rglob("snapshot"))) == 2)

    def write_jobs(self) -> None:
        self.done("troupe", "job", "submit", "--name", "greets", "--node", "n1", "--wait", "--", "echo", "hello")
        self.done("troupe", "job", "submit", "--name", "fails", "--retries", "1", "--wait", "--", "sh", "-c", "exit 3", status=3)
        self.expected["jobs"] = self.records("job", "list")

    def start_long_job(self) -> None:
        """The job still runs when the cluster is killed. Its next attempt finishes, because `hold` is not packed."""
        (ROOT / "hold").touch()
        script = "echo ran >>attempts.log; if [ -e hold ]; then exec sleep 600; fi"
        self.done("troupe", "job", "submit", "--name", "interrupted", "--retries", "1", "--", "sh", "-c", script)
        self.soon(lambda: (ROOT / "attempts.log").exists() and (ROOT / "attempts.log").read_text())
        self.soon(lambda: any(job["state"] == "running" for job in self.records("job", "list")))

    def write_sweep(self) -> None:
        """Interrupts a sweep of four trials during the third."""
        (ROOT / "trial").write_text(TRIAL)
        (ROOT / "trial").chmod(0o755)
        (ROOT / "hold").touch()
        (ROOT / "trials.log").touch()
        options = ["--metric", "loss", "--goal", "minimize", "--searcher", "grid", "--concurrency", "1", "--out", "sweep"]
        sweep = self.start("troupe", "sweep", "run", "./trial", "x=1,2,3,4", *options)
        self.soon(lambda: (ROOT / "trials.log").read_text().split() == ["1", "2", "3"], sweep.said)
        self.done("troupe", "sweep", "stop", "sweep")
        sweep.wait(60)

    def write_checkpoint(self) -> None:
        self.expected["slope"] = self.result("artifacts", "train", ROOT / "uninterrupted", "40")
        self.assertIn("steps: 10 20\n", self.done("artifacts", "train", ROOT / "checkpoints", "20"))

    def write_prepared_data(self) -> None:
        (ROOT / "texts").mkdir()
        (ROOT / "texts" / "fox.txt").write_text("The quick brown fox jumps over the lazy dog, and the dog sleeps on.\n")
        self.expected["prepared"] = self.result("artifacts", "prepare", "texts")
        self.expected["rows"] = self.result("artifacts", "rows", self.expected["prepared"])

    def write_deployment(self) -> None:
        for version, factor, label in ((1, "2", "stable"), (2, "5", "canary")):
            self.done("artifacts", "model", "line.model", factor)
            self.done("troupe", "model", "push", "line", "line.model", "--label", label, "--fact", f"factor={factor}")
            self.done("troupe", "serve", "deploy", f"line@{version}", "--port", GATEWAY_PORT)
        self.expected["models"] = self.records("model", "list")


def main() -> int:
    if sys.argv[1] == "--anonymous":
        unshare = ["unshare", "--map-root-user", "--uts", "--mount", "sh", "-c", HIDE_MACHINE, "sh"]
        os.execvp("unshare", [*unshare, sys.executable, __file__, *sys.argv[2:]])
    writers = unittest.TestSuite(Writer(release, Path(sys.argv[1]).resolve()) for release in sys.argv[2:])
    return 0 if unittest.TextTestRunner().run(writers).wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
