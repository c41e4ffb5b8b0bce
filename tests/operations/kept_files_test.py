"""The files and logs that jobs, programs and applications leave on nodes, which may be removed."""

import json
import os
import runpy
import shutil
import signal
import unittest
from pathlib import Path

from support.cluster import ClusterCase
from support.serving import fetch
from support.waiting import wait_until

JOB = "mkdir out; head -c 3000000 /dev/zero >out/model; : >empty; echo : >run; chmod +x run; ln -s out/model best; seq 300000"

APPLICATION = """
async def app(scope, receive, send):
    if scope["type"] != "http":
        return
    with open("notes.txt", "a") as notes:
        notes.write("note")
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": open("notes.txt", "rb").read()})
"""


class FilesCase(ClusterCase):
    def troupe(self, *arguments, **settings):
        return self.call("troupe", *arguments, **settings)

    def kept(self):
        return json.loads(self.troupe("files", "list", "--json"))

    def fetch_only_directory(self):
        (kept,) = self.kept()
        self.troupe("files", "fetch", kept["name"], "fetched")
        return self.work / "fetched"


class Jobs(FilesCase):
    def run_job(self):
        (self.work / "code").mkdir()
        (self.work / "code" / "input").write_text("uploaded")
        submit = ("job", "submit", "--json", "--upload-workdir", "--workdir", "code", "--", "sh", "-c", JOB)
        job = json.loads(self.troupe(*submit).splitlines()[-1])["job"]
        self.troupe("job", "wait", job)
        return job

    def check_files(self):
        fetched = self.fetch_only_directory()
        self.assertEqual(sorted(path.name for path in fetched.iterdir()), ["best", "empty", "out", "run"])
        self.assertEqual(
            ((fetched / "best").read_bytes(), os.readlink(fetched / "best")), (bytes(3_000_000), "out/model")
        )
        self.assertEqual([os.access(fetched / name, os.X_OK) for name in ("run", "empty")], [True, False])

    def test_files_are_fetched_from_a_node(self):
        self.start_head()
        self.start_node("--name", "n1", TROUPE_KEPT_FILES=str(self.directory / "disk"))
        job = self.run_job()
        (kept,) = self.kept()
        self.assertEqual(kept["node"], "n1")
        self.assertIn(f"troupe files fetch {kept['name']}", self.troupe("job", "logs", job))
        self.check_files()
        (self.work / "existing").mkdir()
        self.troupe("files", "fetch", kept["name"], "existing/.")
        self.assertEqual(sorted(os.listdir(self.work / "existing")), ["best", "empty", "out", "run"])
        self.assertIn("new or empty", self.troupe("files", "fetch", kept["name"], "fetched", status=1))
        self.assertIn("troupe files list", self.troupe("files", "fetch", "absent", status=1))

    def start_fleet(self):
        # The node keeps a user's files in a directory that the head does not read.
        self.directory.chmod(0o755)
        disk = self.directory / "disk"
        node = {"provider": "local", "cpus": 1, "max": 1, "options": ["--users-dir", str(disk)]}
        (self.work / "fleet.yaml").write_text(json.dumps({"idle_timeout": "3s", "types": {"small": node}}))
        self.start_head("--autoscale", "fleet.yaml")
        token = self.troupe("user", "add", "alice", "--account", 61401).splitlines()[0]
        return disk, dict(self.env), self.env | {"TROUPE_TOKEN": token}

    def test_the_files_of_a_running_job_outlive_a_shutdown(self):
        disk, operator, self.env = self.start_fleet()
        (self.work / "code").mkdir()
        script = "echo weights >model; sleep 600"
        self.troupe("job", "submit", "--upload-workdir", "--workdir", "code", "--", "sh", "-c", script)
        wait_until(lambda: list(disk.rglob("model")))
        self.env = operator
        self.troupe("down")
        self.assertEqual(len(list(self.directory.glob("home/kept/.users/alice/*/model"))), 1)

    def test_files_and_logs_outlive_an_autoscaled_node(self):
        disk, operator, user = self.start_fleet()
        self.call("watched", "talker", 7)
        (program,) = self.listed("jobs")
        self.env = user
        job = self.run_job()
        self.env = operator
        wait_until(lambda: not any(node["alive"] for node in self.listed("nodes")))
        for directory in (disk, self.directory / "home" / "head" / "nodes"):
            shutil.rmtree(directory, ignore_errors=True)
        self.assertEqual(self.kept(), [])
        self.assertIn("said 7", self.troupe("logs", f"job:{program['job']}"))
        self.env = user
        self.check_files()
        lines = self.troupe("job", "logs", job, "--all").splitlines()
        self.assertTrue([int(line) for line in lines if line.isdigit()] == list(range(1, 300_001)))


class Applications(FilesCase):
    def setUp(self):
        super().setUp()
        self.start_head()
        self.node = self.start_node(TMPDIR=str(self.directory))
        (self.work / "shop").mkdir()

    def deploy(self, *options, status=0, settings=""):
        with (self.work / "shop" / "main.py").open("a") as source:
            source.write(APPLICATION)
        (self.work / "shop" / "shop.yaml").write_text(f"name: shop\napplication: main:app\n{settings}")
        return self.troupe("serve", "deploy", "shop/shop.yaml", "--port", "0", *options, status=status)

    def check_update(self, settings):
        address = json.loads(self.deploy("--json", settings=settings).splitlines()[-1])["address"]
        self.deploy(settings=settings)
        self.assertEqual(fetch(address), (200, "note"))
        self.assertRegex(
            self.deploy(settings=settings, status=1), "was not updated.*notes.txt.*--leave-files"
        )
        self.assertIn("notes.txt", self.troupe("serve", "rollback", "shop", status=1))
        self.assertEqual(fetch(address), (200, "notenote"))
        self.deploy("--leave-files", settings=settings)
        wait_until(self.kept)
        self.assertEqual((self.fetch_only_directory() / "notes.txt").read_text(), "notenote")

    def test_an_update_leaves_written_files_only_on_request(self):
        self.check_update("")

    def test_the_same_holds_for_replicas_with_reservations(self):
        self.check_update("cpus: 0.5")

    def test_the_files_of_a_killed_gateway_are_kept(self):
        fetch(json.loads(self.deploy("--json").splitlines()[-1])["address"])
        (gateway,) = [actor for actor in self.listed("actors") if actor["class"].endswith("Gateway")]
        os.kill(gateway["pid"], signal.SIGKILL)
        wait_until(self.kept)
        self.assertEqual((self.fetch_only_directory() / "notes.txt").read_text(), "note")


class Environments(FilesCase):
    def test_only_old_and_unused_environments_are_evicted(self):
        module = runpy.run_path(
            str(Path(__file__).parents[2] / "runtime/supervisor/python/troupe_requirements.py")
        )
        for number in range(20):
            (directory := self.work / f"environment-{number:02}").mkdir()
            directory.with_suffix(".lock").touch()
            (directory / "complete").touch()
            os.utime(directory / "complete", (number, number))
        self.start("cat", VIRTUAL_ENV=str(self.work / "environment-01"))
        module["evict"](self.work)
        left = sorted(int(mark.parent.name[-2:]) for mark in self.work.glob("*/complete"))
        self.assertEqual(left, [1, *range(4, 20)])


if __name__ == "__main__":
    unittest.main()
