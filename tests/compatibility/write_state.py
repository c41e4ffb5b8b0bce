#!/usr/bin/env python3
"""Lets the release in PATH write every stored format, and packs the files for stored_test.py.

Usage: write_state.py ARCHIVE. README.md has the steps. The programs run in namespaces that hide this machine's host name
and boot ID, which the head would otherwise store."""

import json
import os
import re
import shutil
import socket
import sys
import tarfile
import unittest
from pathlib import Path

from support import TOP, python_command
from support.waiting import wait_until

import bucket
from upgrading import (
    DETACHED_ACTORS,
    GATEWAY_PORT,
    ROOT,
    SHARED_CLUSTER,
    SHARED_NODE,
    SPARSE_RECORDS,
    Upgrading,
    built_programs,
    with_descendants,
)

STORED = """expected.json home n2 notes.state attempts.log shared cluster.backup restored
    sweep trial trials.log tuner epochs.log flow tuning running observed
    records.jsonl records.yaml shards.yaml shards hub sparse arrays
    checkpoints divided base finetune.yaml run separate loop scores""".split()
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
WORKFLOW = """untracked: [../hold]
steps:
  count: {command: "echo count >>steps.log; seq 3 >numbers", outputs: [numbers]}
  rate:
    command: echo rate >>steps.log; printf '{"n":%s}' "$(wc -l <numbers)" >score.json
    inputs: [numbers]
    outputs: [score.json]
  enough: {gate: {file: score.json, condition: n == 3}}
  publish: {command: "echo publish >>steps.log; test ! -e ../hold", after: [enough]}
"""
TUNING_WORKFLOW = """parameters: {rate: 1}
untracked: [arguments.log, fits.log, sweep]
steps:
  fit: {command: "echo $rate >>fits.log; echo $rate >model", outputs: [model]}
  search: {command: troupe sweep run sweep.json --out sweep, inputs: [model], cpus: 0.5}
"""
TUNING_SWEEP = {
    "command": ["/bin/sh", "-c", 'echo "$1" >>arguments.log; echo loss=1', "trial", "${args}"],
    "method": "random",
    "metric": {"name": "loss"},
    "run_cap": 1,
    "parameters": {"flags": {"value": [True, None]}, "x": {"min": 0.0, "max": 1.0}},
}
RUNNING_WORKFLOW = """untracked: [../hold]
steps:
  append:
    command: echo attempt >>lines; if [ -e ../hold ]; then exec sleep 600; fi
    outputs: [lines]
    node: n2
    cpus: 0.5
"""
# Only the observation of its job shows that the step reads `source`.
OBSERVED_WORKFLOW = """untracked: [copies.log]
steps:
  copy: {command: 'echo copy >>copies.log; cat "$(echo SOURCE | tr A-Z a-z)" >result', outputs: [result]}
"""
GREETING = """class Shouter:
    def __call__(self, text):
        return text.upper()


class Greeter:
    def __init__(self, word, shouter):
        self.word, self.shouter = word, shouter

    async def __call__(self, name):
        return f"{self.word}, {await self.shouter.remote(name)}"
"""
PIPELINE = "{name: notes, input: records.jsonl, tokenize: {tokenizer: base, length: 16, packing: best_fit, keep: [number]}}"
ARCHITECTURE = {"model_type": "llama", "vocab_size": 257, "hidden_size": 4, "intermediate_size": 4}
ARCHITECTURE |= {"num_hidden_layers": 1, "num_attention_heads": 1}
FINE_TUNING = """{model: base, initialize: random, data: {prepared: notes}, output: run, steps: 8, batch_size: 4, peak_tflops: 1,
 optimizer: {lr: 0.03}, parallel: {ranks: 2, zero: 1, cpus: 0.5}}"""


def remove_stored_programs(home: Path) -> None:
    """Removes the head's copies of the detached actors' executables and libraries, which are large. The model stays."""
    shutil.rmtree(home / "blobs" / "names" / "programs")
    model = (built_programs() / "compatibility_model").read_bytes()
    for file in (home / "blobs" / "files").glob("*/*"):
        if (content := file.read_bytes()).startswith(b"\x7fELF") and content != model:
            file.unlink()


def without_machine_details(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """Also omits the release's code that it gives to trials and steps, except to the step that was interrupted."""
    is_preloaded = ".troupe-preload-" in member.name and not member.name.startswith("running/")
    if Path(member.name).name in OMITTED or is_preloaded or "sweep/python-" in member.name:
        return None
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


class Writer(Upgrading):
    def __init__(self, archive: Path) -> None:
        super().__init__("write")
        self.archive = archive
        self.local_paths = {TOP, built_programs().parent, Path.home()}  # The sample must not name them.
        self.expected = {}  # What the release itself reports about its state.

    def write(self) -> None:
        self.install()
        self.install_python_package()
        self.install_private_libraries()
        head = self.start_head()
        nodes = [self.start_node("--name", "n1"), self.start_node("--name", "n2", "--state", ROOT / "n2")]
        self.write_journals()
        self.write_layout_and_outbox()
        self.call("troupe", "durable", "export", "with_state", "notes.state")
        self.write_tuning_workflow()
        self.write_observed_workflow()
        self.write_data_cache()
        self.write_queues()
        self.write_held_job()
        self.write_workflow()
        self.write_record_dataset()
        self.write_hub_list()
        self.write_parquet()
        self.write_sharded_checkpoints()
        self.write_fine_tuning_run()
        self.write_users_and_certificates()
        self.write_jobs()
        self.write_sweep()
        self.write_tuner()
        self.write_checkpoint()
        self.write_python_training()
        self.write_prepared_data()
        self.write_evaluation()
        self.write_deployments()
        self.start_long_job()
        self.write_usage()
        self.start_long_workflow()
        self.expected["actors"] = [
            actor for actor in self.listed("actors") if actor["name"] in DETACHED_ACTORS
        ]
        self.write_diaries()
        self.crash(head, *nodes, survivors=with_descendants([node.pid for node in nodes]))
        (ROOT / "expected.json").write_text(json.dumps(self.expected, indent=1))
        remove_stored_programs(ROOT / "home")
        self.pack()

    def install_private_libraries(self) -> None:
        """The head stores the path of each library that is not the system's, such as the compiler's libstdc++."""
        (ROOT / "lib").mkdir(exist_ok=True)
        programs = [ROOT / "bin" / name for name in ("troupe", "training")]
        for library in re.findall(r"=> (?!/lib/|/usr/lib/)(/\S+)", self.call("ldd", *programs)):
            shutil.copy(library, ROOT / "lib")
            self.local_paths.add(Path(library).parent)
        self.env["LD_LIBRARY_PATH"] = f"{ROOT}/lib"

    def pack(self) -> None:
        packed = ROOT / "sample.tar.gz"
        with tarfile.open(packed, "w:gz", format=tarfile.GNU_FORMAT) as archive:
            for name in STORED:
                archive.add(ROOT / name, name, filter=without_machine_details)
        with tarfile.open(packed) as archive:
            for member in archive:
                content = archive.extractfile(member).read() if member.isfile() else member.linkname.encode()
                for path in self.local_paths:
                    # The head's packed records interrupt a text after its first eight bytes.
                    self.assertFalse(f"{path}/".encode()[:8] in content, f"{member.name} names {path}")
        shutil.copy(packed, self.archive)

    def write_journals(self) -> None:
        self.assertEqual(self.result("accounts", "write-to-store", "in_store", "n2"), "abcde..")
        self.assertEqual(self.result("accounts", "write", "without_state", "n1"), "abcde..")
        self.assertEqual(self.result("accounts", "write", "with_state", "n2"), "abcde..")
        self.assertEqual(self.result("accounts", "open", "account", "n2"), "1050")
        wait_until(lambda: len(list(ROOT.rglob("snapshot"))) == 2)

    def write_layout_and_outbox(self) -> None:
        """The payee is stopped, so the payer's snapshot and its journal each keep an undelivered call."""
        self.assertEqual(self.result("accounts", "open-payer", "payer", "n2"), "1000")
        wait_until(lambda: "stopped" in self.call("troupe", "durable", "list"))
        self.call("accounts", "pay", "payer")
        wait_until(lambda: len(list(ROOT.rglob("snapshot"))) == 3)

    def write_diaries(self) -> None:
        """This comes last, because the timers must not ring before the cluster is killed."""
        self.call("accounts", "open-diaries", "diary", "n2")
        self.call("accounts", "pay-deleted-account", "diary", "n2")
        wait_until(lambda: self.kept_messages("diary")[0] == 1)
        self.expected["why_parked"] = self.kept_messages("diary")[1]
        wait_until(lambda: self.result("accounts", "has-loaded-keys", "diary") == "no")
        self.call("accounts", "continue-diaries", "diary")
        wait_until(
            lambda: sum(b"saved" in path.read_bytes() for path in (ROOT / "n2").rglob("snapshot")) == 2
        )
        self.expected["diaries"] = self.result("accounts", "read-diaries", "diary")
        self.assertEqual(self.result("accounts", "rung-timers", "diary"), ";;")

    def write_jobs(self) -> None:
        self.call(
            "troupe", "job", "submit", "--name", "greets", "--node", "n1", "--wait", "--", "echo", "hello"
        )
        self.call(
            "troupe",
            "job",
            "submit",
            "--name",
            "fails",
            "--retries",
            "1",
            "--wait",
            "--",
            "sh",
            "-c",
            "exit 3",
            status=3,
        )
        self.expected["jobs"] = self.records("job", "list")

    def start_long_job(self) -> None:
        """The job still runs when the cluster is killed. Its next attempt finishes, because `hold` is not packed."""
        (ROOT / "hold").touch()
        script = "echo ran >>attempts.log; if [ -e hold ]; then exec sleep 600; fi"
        self.call(
            "troupe",
            "job",
            "submit",
            "--name",
            "interrupted",
            "--node",
            "n2",
            "--retries",
            "1",
            "--",
            "sh",
            "-c",
            script,
        )
        wait_until(lambda: (ROOT / "attempts.log").exists() and (ROOT / "attempts.log").read_text())
        wait_until(lambda: any(job["state"] == "running" for job in self.records("job", "list")))

    def write_usage(self) -> None:
        self.call(
            "troupe", "job", "submit", "--name", "measured", "--queue", "research", "--wait", "--", "true"
        )
        (job,) = [job["job"] for job in self.records("job", "list") if job["name"] == "measured"]
        (self.expected["job_status"],) = self.records("job", "status", job)
        (self.expected["usage"],) = [
            row for row in self.records("job", "usage") if row["queue"] == "research"
        ]

    def write_sweep(self) -> None:
        """Interrupts a sweep of four trials during the third."""
        (ROOT / "trial").write_text(TRIAL)
        (ROOT / "trial").chmod(0o755)
        (ROOT / "hold").touch()
        (ROOT / "trials.log").touch()
        options = [
            "--metric",
            "loss",
            "--goal",
            "minimize",
            "--searcher",
            "grid",
            "--concurrency",
            "1",
            "--out",
            "sweep",
        ]
        sweep = self.start("troupe", "sweep", "run", "./trial", "x=1,2,3,4", *options)
        wait_until(lambda: (ROOT / "trials.log").read_text().split() == ["1", "2", "3"], sweep.output)
        self.call("troupe", "sweep", "stop", "sweep")
        sweep.wait(60)

    def write_tuner(self) -> None:
        """Interrupts the sweep of libraries.py during its third trial."""
        tuner = self.start("python3", "libraries.py", "start_tuner")
        wait_until((ROOT / "trial_waits").exists, tuner.output)
        self.call("troupe", "sweep", "stop", "tuner")
        self.expected["tuner"] = json.loads(re.search(r"(?m)^result: (.*)$", self.finish(tuner))[1])

    def write_python_training(self) -> None:
        said = self.call("python3", "libraries.py", "run_training", status=1)
        self.assertIn("RuntimeError: interrupted", said)

    def write_checkpoint(self) -> None:
        self.expected["slope"] = self.result("artifacts", "train", ROOT / "uninterrupted", "40")
        self.assertIn("steps: 10 20\n", self.call("artifacts", "train", ROOT / "checkpoints", "20"))

    def write_prepared_data(self) -> None:
        (ROOT / "texts").mkdir()
        (ROOT / "texts" / "fox.txt").write_text(
            "The quick brown fox jumps over the lazy dog, and the dog sleeps on.\n"
        )
        self.expected["prepared"] = self.result("artifacts", "prepare", "texts")
        self.expected["rows"] = self.result("artifacts", "rows", self.expected["prepared"])

    def write_data_cache(self) -> None:
        with bucket.serving() as variables:
            self.expected["cached"] = self.result("artifacts", "prepare", bucket.URL, **variables)
        self.expected["cached_rows"] = self.result("artifacts", "rows", self.expected["cached"])

    def write_evaluation(self) -> None:
        metadata = ROOT / "python_modules" / "lm_eval-0.dist-info" / "METADATA"
        metadata.parent.mkdir()
        metadata.write_text("Name: lm_eval\nVersion: 0\n")
        self.call("troupe", "model", "push", "tuned", "uninterrupted_run/model")
        self.call("troupe", "eval", "tuned", "sums", "--against", "./base", "--output", "scores")

    def write_deployments(self) -> None:
        for version, factor, label in ((1, "2", "stable"), (2, "5", "canary")):
            self.call("artifacts", "model", "line.model", factor)
            options = ("--label", label, "--metadata", f"factor={factor}")
            self.call("troupe", "model", "push", "line", "line.model", *options)
            self.call("troupe", "serve", "deploy", f"line@{version}", "--port", GATEWAY_PORT)
        self.call("troupe", "model", "push", "scale", built_programs() / "compatibility_model")
        self.call("troupe", "serve", "deploy", "scale")
        # Only the application has this module's source, because the file is not packed.
        (ROOT / "greeting.py").write_text(GREETING)
        self.assertEqual(self.library_result("push_application", TMPDIR=str(ROOT)), "hello, RELEASE")
        self.expected["models"] = self.records("model", "list")

    def write_queues(self) -> None:
        (ROOT / "queues.yaml").write_text("queues: {default: {}, research: {weight: 3, max_time_limit: 2h}}")
        self.call("troupe", "queue", "set", "queues.yaml")

    def write_held_job(self) -> None:
        """Only the head has the job's working directory, because `upload` is not packed."""
        (ROOT / "upload").mkdir(exist_ok=True)
        (ROOT / "upload" / "note").write_text("uploaded\n")
        options = ("--name", "held", "--hold", "--workdir", "upload", "--upload-workdir")
        self.call("troupe", "job", "submit", *options, "--", "sh", "-c", f"cp note {ROOT}/copied")

    def write_workflow(self) -> None:
        """The last step fails. It succeeds later, because `hold` is not packed."""
        (ROOT / "flow").mkdir()
        (ROOT / "flow" / "workflow.yaml").write_text(WORKFLOW)
        (ROOT / "hold").touch()
        self.call("troupe", "workflow", "run", "flow/workflow.yaml", status=1)
        self.expected["workflow"] = self.records("workflow", "status", "flow/workflow.yaml")

    def write_tuning_workflow(self) -> None:
        """The second run saves the model of the first, and runs a sweep as a step."""
        (ROOT / "tuning").mkdir()
        (ROOT / "tuning" / "workflow.yaml").write_text(TUNING_WORKFLOW)
        (ROOT / "tuning" / "sweep.json").write_text(json.dumps(TUNING_SWEEP))
        self.call("troupe", "workflow", "run", "tuning/workflow.yaml", "fit", "--set", "rate=2")
        self.call("troupe", "workflow", "run", "tuning/workflow.yaml", "--set", "rate=3")

    def write_observed_workflow(self) -> None:
        (ROOT / "observed").mkdir()
        (ROOT / "observed" / "workflow.yaml").write_text(OBSERVED_WORKFLOW)
        (ROOT / "observed" / "source").write_text("first")
        self.call("troupe", "workflow", "run", "observed/workflow.yaml")

    def start_long_workflow(self) -> None:
        """Its controller and its step still run when the cluster is killed."""
        (ROOT / "running").mkdir()
        (ROOT / "running" / "workflow.yaml").write_text(RUNNING_WORKFLOW)
        self.call("troupe", "workflow", "run", "running/workflow.yaml", "--detach")
        wait_until((ROOT / "running" / "lines").read_text)

    def write_record_dataset(self) -> None:
        (ROOT / "base").mkdir()
        (ROOT / "base" / "config.json").write_text(json.dumps(ARCHITECTURE))
        (ROOT / "base" / "tokenizer_config.json").write_text("{}")
        (ROOT / "records.jsonl").write_text(
            "".join(json.dumps({"text": f"note {number}", "number": number}) + "\n" for number in range(8))
        )
        (ROOT / "records.yaml").write_text(PIPELINE)
        self.call("troupe", "data", "prepare", "records.yaml")
        self.expected["dataset"] = self.records("data", "show", "notes")
        self.expected["dataset_row"] = self.records("data", "show", "notes", "--row", "1")
        (ROOT / "shards.yaml").write_text(
            "{input: records.jsonl, output: {directory: shards, format: jsonl}}"
        )
        self.call("troupe", "data", "prepare", "shards.yaml")

    def write_hub_list(self) -> None:
        self.prepare("{input: hf://datasets/acme/words, output: {directory: words, format: jsonl}}")

    def write_parquet(self) -> None:
        (ROOT / "sparse.jsonl").write_text("".join(json.dumps(record) + "\n" for record in SPARSE_RECORDS))
        self.prepare("{input: sparse.jsonl, output: {directory: sparse, format: parquet}}")
        self.library_result("write_arrays")

    def write_sharded_checkpoints(self) -> None:
        self.expected["divided_loss"] = self.result(
            "training", "divided", ROOT / "uninterrupted_divided", "8", "2"
        )
        self.assertIn("steps: 2 4\n", self.call("training", "divided", ROOT / "divided", "4", "2"))
        self.expected["exports"] = {"divided": self.exported_tensors("divided")}

    def write_fine_tuning_run(self) -> None:
        """Pauses the run halfway, as a sweep would."""
        (ROOT / "finetune.yaml").write_text(FINE_TUNING)
        self.expected["fine_tuning_loss"] = self.result(
            "training", "finetune", "finetune.yaml", "output=uninterrupted_run"
        )
        self.call("training", "finetune", "finetune.yaml", TROUPE_UNTIL="4")
        self.expected["exports"]["run/checkpoints"] = self.exported_tensors("run/checkpoints")
        # Only the checkpoints of this run are packed.
        options = ("output=lost_run", "checkpoint_dir=separate")
        self.call("training", "finetune", "finetune.yaml", *options, TROUPE_UNTIL="4")

    def add_user(self, name: str, role: str) -> str:
        """Returns the user's token, which is the only line of the output that has no space."""
        (token,) = [
            line
            for line in self.call("troupe", "user", "add", name, "--role", role).splitlines()
            if " " not in line
        ]
        return token

    def write_users_and_certificates(self) -> None:
        ordinary = self.env
        self.env = ordinary | SHARED_CLUSTER
        cluster = [self.start_head("--tls"), self.start_node(*SHARED_NODE)]
        roles = {"alice": "user", "bob": "viewer", "carol": "user"}
        self.expected["tokens"] = {name: self.add_user(name, role) for name, role in roles.items()}
        self.call("troupe", "user", "revoke", "carol")
        self.call("troupe", "drain", "n3", status=1, TROUPE_TOKEN=self.expected["tokens"]["bob"])
        self.expected["users"] = self.records("user", "list")
        self.expected["audit"] = self.records("audit")
        self.write_backup()
        self.crash(*cluster)
        self.env = ordinary

    def write_backup(self) -> None:
        """Backs up the cluster with users. It also restores the backup to `restored`, where no head starts."""
        self.assertEqual(self.result("accounts", "write-to-store", "in_store", "n3"), "abcde..")
        self.write_held_job()
        self.call("troupe", "drain", "n3", "--reason", "repair")
        remove_stored_programs(ROOT / "shared")
        self.call("troupe", "backup", "cluster.backup")
        self.call("troupe", "restore", "cluster.backup", TROUPE_HOME=f"{ROOT}/restored")


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if socket.gethostname() != "sample":
        unshare = ["unshare", "--map-root-user", "--uts", "--mount", "sh", "-c", HIDE_MACHINE, "sh"]
        os.execvp("unshare", [*unshare, *python_command(__file__, sys.argv[1])])
    writer = Writer(Path(sys.argv[1]).resolve())
    return 0 if unittest.TextTestRunner().run(writer).wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
