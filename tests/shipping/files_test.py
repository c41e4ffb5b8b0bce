"""The files of sweeps, jobs and models reach nodes that have an empty directory in place of the user's project."""

import csv
import hashlib
import os
import subprocess
import unittest
from pathlib import Path

from support import serving, skip_script
from support.cluster import ClusterCase
from support.namespaces import bind_mount, can_create_namespace, in_namespace
from support.processes import troupe
from support.waiting import TIMEOUT_SECONDS, wait_until

# This trial resumes from its checkpoint. It saves late, as programs with large models do.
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


class Files(ClusterCase):
    head_defaults = node_defaults = {}

    def setUp(self):
        super().setUp()
        self.disk, self.work = self.directory / "disk", "/"
        (self.disk / "project" / "data").mkdir(parents=True)
        os.chdir(self.disk / "project")
        self.env["TROUPE_BLOBS"] = str(self.disk / "blobs")
        self.export_environment()
        self.start_head("--port", "0")
        self.addCleanup(troupe, "down", status=None)

    def add_node(self, name, cpus, disk):
        """The node sees `disk` at the path `self.disk`."""
        disk.mkdir(exist_ok=True)
        prefix = in_namespace("mount", bind_mount(disk, self.disk), map_root=True)
        self.start_node("--name", name, "--cpus", cpus, "--object-memory", "64M", prefix=prefix)
        self.addCleanup(troupe, "down", status=None)

    def test_trials_get_their_program_and_return_their_files(self) -> None:
        self.add_node("far", 2, self.directory / "far")
        for name, text in {
            "train.py": TRIAL,
            "s.yaml": SWEEP,
            "data/letter": "e",
            "ignored": "",
            ".gitignore": "ignored",
        }.items():
            Path(name).write_text(text)
        self.assertIn("troupe node --cpus 0", troupe("sweep", "run", "s.yaml", status=None).stderr)
        self.add_node("near", 0, self.disk)
        troupe("sweep", "resume")
        trials = list(csv.DictReader(Path("sweeps/s/trials.csv").read_text().splitlines()))
        self.assertEqual(sorted(trial["best_loss"] for trial in trials), ["1", "2", "3", "4"])
        self.assertEqual(max(trial["step"] for trial in trials), "4")
        for trial in trials:
            own, steps = Path(f"sweeps/s/trials/{trial['trial']:0>4}"), int(trial["step"])
            self.assertEqual((own / "files" / "last").read_text(), "e" * steps)
            self.assertEqual((own / "log").read_text().count("epoch="), steps)

    def test_a_trial_keeps_its_files_when_its_node_is_drained(self) -> None:
        self.add_node("near", 0, self.disk)
        self.add_node("far", 1, self.directory / "far")
        Path("trial").write_text(
            f'cd "$TROUPE_TRIAL_DIR"; [ -d saved ] || {{ mkdir saved; touch {self.directory}/runs; sleep 1000; }}; echo loss=1'
        )
        sweep = subprocess.Popen(
            ["troupe", "sweep", "run", "sh", "x=1", "--metric", "loss", "--set", "command=[sh, trial]"]
        )
        self.addCleanup(sweep.kill)
        wait_until((self.directory / "runs").exists)
        troupe("drain", "far", "--in", "60s")
        troupe("kill", "node:far")
        self.add_node("next", 1, self.directory / "next")
        self.assertEqual(sweep.wait(TIMEOUT_SECONDS), 0)

    def test_an_uploaded_job_needs_nothing_on_its_node(self) -> None:
        self.add_node("far", 1, self.directory / "far")
        Path("data/letter").write_text("e")
        troupe("job", "submit", "--upload-workdir", "--wait", "--", "grep", "e", "data/letter")

    def test_a_program_may_change_its_directory_before_it_joins(self) -> None:
        for node, disk, directory in (
            ("far", self.directory / "far", str(self.directory)),
            ("near", self.disk, "data"),
        ):
            self.add_node(node, 1, disk)
            subprocess.run(
                ["watched"], input=b"", env=os.environ | {"WATCHED_FOLDER": directory}, check=True, timeout=60
            )
            troupe("kill", "node:" + node)

    def test_large_files_are_fetched_from_other_nodes_and_verified(self) -> None:
        weights = "w" * 3_000_000
        blob = hashlib.sha256(weights.encode()).hexdigest()

        def write(disk: Path, text: str) -> None:
            file = next(disk.glob(f"blobs/files/*/*{blob[8:]}"))
            file.unlink()
            file.write_text(text)

        def serve_on(node: str) -> None:
            self.add_node(node, 1, self.directory / node)
            address = serving.deploy(serving.python_config("count", f"node: {node}"), "--port", "0")
            self.assertEqual(serving.fetch(address.replace("/v2/models", "")), (200, "3000000"))

        serving.push(
            "count",
            {
                "model.py": "def handle(model, request): return open('weights').read().count('w')",
                "weights": weights,
            },
        )
        serve_on("first")
        write(self.directory / "first", weights.upper())
        serve_on("second")  # This node gets the file from the head.
        write(self.disk, weights.upper())
        serve_on("third")  # This node gets the file from the second node.


if __name__ == "__main__":
    if not can_create_namespace("mount", map_root=True):
        skip_script("this user cannot create mount namespaces")
    unittest.main()
