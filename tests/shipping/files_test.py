"""Nodes with disks of their own: each has an empty folder where the user's machine has the project."""

import csv
import hashlib
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import support

APART = ["unshare", "--mount"] + ["--map-root-user"] * (os.getuid() != 0)
# Goes on where it was; saves late, as programs with large models do.
TRIAL = """
import os, pathlib, signal, sys, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
saved = pathlib.Path(os.environ["TROUPE_TRIAL_DIR"], "epochs")
done = saved.read_text() if saved.exists() else ""
assert not os.path.exists("sweeps") and not os.path.exists("ignored")
for epoch in range(len(done) + 1, int(os.environ["TROUPE_UNTIL"]) + 1):
    done += open("data/letter").read()
    print(f"epoch={epoch} loss={sys.argv[1][4:]}")
time.sleep(0.2)
saved.write_text(done)
if len(done) == 1: saved.with_name("last").symlink_to(saved)
"""
SWEEP = """
program: train.py
method: grid
metric: {name: loss}
parameters: {x: {values: [4, 3, 2, 1]}}
troupe: {stopping: {type: asha, min: 1, max: 4, eta: 2, promote: true}}
"""


class Folders(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.disk = self.top / "disk"
        (self.disk / "project" / "data").mkdir(parents=True)
        os.chdir(self.disk / "project")
        for name in ("TROUPE_HEAD", "TROUPE_TOKEN"):
            os.environ.pop(name, None)
        os.environ.update(TROUPE_HOME=str(self.top / "home"), TROUPE_BLOBS=str(self.disk / "blobs"))
        self.start("troupe", "head", "--port", "0")
        self.assertTrue(support.eventually(lambda: support.run("status", check=False).returncode == 0))

    def start(self, *words: str) -> None:
        self.addCleanup(subprocess.Popen(words, cwd="/", stdout=subprocess.DEVNULL).wait, 60)
        self.addCleanup(support.run, "down", check=False)

    def node(self, name: str, cpus: int, disk: Path) -> None:
        disk.mkdir(exist_ok=True)
        mount = shlex.join(["mount", "--bind", str(disk), str(self.disk)])
        self.start(*APART, "sh", "-c", f"{mount} && exec troupe node --name {name} --cpus {cpus} --object-memory 64M")
        self.assertTrue(support.eventually(lambda: name in support.run("list", "nodes").stdout))

    def test_trials_get_their_program_and_their_files_come_home(self) -> None:
        self.node("far", 2, self.top / "far")
        for name, text in {"train.py": TRIAL, "s.yaml": SWEEP, "data/letter": "e", "ignored": "", ".gitignore": "ignored"}.items():
            Path(name).write_text(text)
        self.assertIn("troupe node --cpus 0", support.run("sweep", "run", "s.yaml", check=False).stderr)
        self.node("near", 0, self.disk)
        support.run("sweep", "resume")
        trials = list(csv.DictReader(Path("sweeps/s/trials.csv").read_text().splitlines()))
        self.assertEqual(sorted(trial["best_loss"] for trial in trials), ["1", "2", "3", "4"])
        self.assertEqual(max(trial["step"] for trial in trials), "4")
        for trial in trials:
            own, steps = Path(f"sweeps/s/trials/{trial['trial']:0>4}"), int(trial["step"])
            self.assertEqual((own / "files" / "last").read_text(), "e" * steps)
            self.assertEqual((own / "log").read_text().count("epoch="), steps)

    def test_a_trial_takes_its_files_along_from_a_node_that_is_drained(self) -> None:
        self.node("near", 0, self.disk)
        self.node("far", 1, self.top / "far")
        Path("trial").write_text(f'cd "$TROUPE_TRIAL_DIR"; [ -d saved ] || {{ mkdir saved; touch {self.top}/runs; sleep 1000; }}; echo loss=1')
        sweep = subprocess.Popen(["troupe", "sweep", "run", "sh", "x=1", "--metric", "loss", "--set", "command=[sh, trial]"])
        self.addCleanup(sweep.kill)
        self.assertTrue(support.eventually((self.top / "runs").exists))
        support.run("drain", "far", "--in", "60s")
        support.run("kill", "node:far")
        self.node("next", 1, self.top / "next")
        self.assertEqual(sweep.wait(90), 0)

    def test_a_shipped_job_needs_nothing_on_its_node(self) -> None:
        self.node("far", 1, self.top / "far")
        Path("data/letter").write_text("e")
        support.run("job", "submit", "--ship", "--wait", "--", "grep", "e", "data/letter")

    def test_a_program_may_change_its_folder_before_it_joins(self) -> None:
        for node, disk, folder in (("far", self.top / "far", str(self.top)), ("near", self.disk, "data")):
            self.node(node, 1, disk)
            subprocess.run(["watched"], input=b"", env=os.environ | {"WATCHED_FOLDER": folder}, check=True, timeout=60)
            support.run("kill", "node:" + node)

    def test_large_files_come_from_other_nodes_and_never_damaged(self) -> None:
        weights = "w" * 3_000_000
        blob = hashlib.sha256(weights.encode()).hexdigest()

        def write(disk: Path, text: str) -> None:
            file = next(disk.glob(f"blobs/files/*/*{blob[8:]}"))
            file.unlink()
            file.write_text(text)

        def serve_on(node: str) -> None:
            self.node(node, 1, self.top / node)
            address = support.deploy(support.python_plan("count", f"node: {node}"), "--port", "0")
            self.assertEqual(support.ask(address.replace("/v2/models", "")), (200, "3000000"))

        support.push("count", {"model.py": "def handle(model, request): return open('weights').read().count('w')", "weights": weights})
        serve_on("first")
        write(self.top / "first", weights.upper())
        serve_on("second")  # from the head
        write(self.disk, weights.upper())
        serve_on("third")  # from the second


if __name__ == "__main__":
    if subprocess.run([*APART, "true"], check=False).returncode != 0:
        print("skipped: this user cannot make mount namespaces")
        sys.exit(support.SKIPPED)
    unittest.main()
