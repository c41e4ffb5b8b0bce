"""`troupe backup` of a running cluster, and `troupe restore` on a host that has nothing else."""

import json
import os
import shutil
import signal
import stat
import threading
import unittest

from bank import Client
from support.cluster import ClusterCase
from support.ports import free_port
from support.processes import wait_for_output
from support.serving import fetch
from support.waiting import wait_until

MODEL = "def handle(model, request): return 'served'"


class BackupCase(ClusterCase):
    head_defaults = ClusterCase.head_defaults | {"--grace": "1s"}

    def setUp(self):
        super().setUp()
        self.directory.chmod(0o755)
        self.home, self.file = self.directory / "home", self.directory / "cluster.backup"

    def troupe(self, *arguments, **settings):
        return self.call("troupe", *arguments, **settings)

    def submit(self, *arguments, **settings):
        return json.loads(self.troupe("job", "submit", "--json", *arguments, **settings).splitlines()[-1])[
            "job"
        ]

    def jobs(self):
        return [json.loads(line)["job"] for line in self.troupe("job", "list", "--json").splitlines()]

    def move_to_empty_host(self, name="new"):
        """The old home is deleted, and the new one has another path."""
        shutil.rmtree(self.home)
        self.home = self.directory / name
        self.env["TROUPE_HOME"] = str(self.home)

    def value(self, client, *words):
        reply = client.send(*words).result(self.timeout)[0]
        self.assertIsNotNone(reply.values, reply.message)
        return reply.values[0]


class WholeCluster(BackupCase):
    def as_user(self, name):
        return {
            "TROUPE_HOME": str(self.directory / name),
            "TROUPE_TOKEN": self.tokens[name],
            "TROUPE_HEAD": self.head.address,
        }

    def add_node(self, name):
        """The node shares no files with the head."""
        variables = {
            "TROUPE_HOME": str(self.directory / name),
            "TROUPE_TOKEN": (self.home / "token").read_text(),
            "TROUPE_HEAD": self.head.address,
        }
        return self.start_node("--name", "n1", "--users-dir", self.directory / f"{name}-users", **variables)

    def listings(self):
        commands = (("user", "list"), ("queue", "list"), ("model", "list"))
        queue_keys = ("queue", "weight", "limit")
        users, queues, models = (
            [json.loads(line) for line in self.troupe(*command, "--json").splitlines()]
            for command in commands
        )
        return users, [[queue.get(key) for key in queue_keys] for queue in queues], models, self.jobs()

    def test_nothing_is_missing(self):
        self.start_head("--tls")
        node = self.add_node("old-node")
        for name, text in {
            "model/model.py": MODEL,
            "code/job.sh": "echo the upload ran",
            "queues.yaml": "queues: {default: {}, lab: {weight: 3}}",
        }.items():
            (self.work / name).parent.mkdir(exist_ok=True)
            (self.work / name).write_text(text)
        (self.work / "model/weights").write_bytes(os.urandom(3_000_000))
        self.troupe("model", "push", "echo", "model")
        address = json.loads(self.troupe("serve", "deploy", "echo", "--port", "0", "--json"))[
            "address"
        ].replace("/v2/models", "")
        program = shutil.copy(shutil.which("bank_1"), self.directory / "bank")
        client = Client(self, 1, program)
        account = self.value(client, "open", 0, "account", "store", 0, -1)
        self.value(client, "calls", account, "pay", 1, 10, 0)
        balance = self.value(client, "state", account)
        # The second is stopped with its program, so its node reads the files.
        in_files = {
            "running": ("open", "node"),
            "stopped": ("own", "node"),
            "shared": ("own", self.directory),
        }
        for name, (command, journal) in in_files.items():
            self.value(
                client,
                "calls",
                self.value(client, command, 0, name, journal, 0, -1),
                "hoard",
                0,
                2_000_000,
                0,
            )
        self.stop_process(client.process)
        self.tokens = {
            name: self.troupe("user", "add", name, "--account", uid).splitlines()[0]
            for name, uid in (("alice", 61401), ("bob", 61402))
        }
        self.troupe("user", "revoke", "bob")
        self.troupe("queue", "set", "queues.yaml")
        finished = self.submit("--", "echo", "before the backup")
        self.troupe("job", "wait", finished)
        upload = ("--hold", "--upload-workdir", "--workdir", "code", "--queue", "lab", "--", "sh", "job.sh")
        queued = [self.submit(*upload), self.submit(*upload, **self.as_user("alice"))]
        before, audit = self.listings(), self.troupe("audit", "--json")

        self.assertIn(
            "permission denied", self.troupe("backup", self.file, status=1, **self.as_user("alice"))
        )
        output = self.troupe("backup", self.file)
        self.assertRegex(output, r"(?s)does not contain.*S3")
        self.assertEqual(stat.S_IMODE(self.file.stat().st_mode), 0o600)
        later = self.submit("--hold", "--", "true")
        old_node = self.listed("nodes")[0]["node"]
        self.troupe("down")
        for process in (self.head, node):
            process.wait(self.timeout)
        for name in ("old-node", "alice", "code", "model"):
            shutil.rmtree(self.directory / name)
        os.unlink(program)
        self.move_to_empty_host()

        self.assertIn("revoked since then", self.troupe("restore", self.file))
        self.start_head("--tls")
        for report in (self.head.output(), self.troupe("events"), self.troupe("status")):
            self.assertRegex(
                report, r"(?s)restored from a backup of \d{4}-.*revoked since then.*may run again"
            )
        self.assertEqual(self.listings(), before)
        self.assertTrue(self.troupe("audit", "--json").startswith(audit))
        self.troupe("status", status=1, **self.as_user("bob"))
        self.assertIn("before the backup", self.troupe("job", "logs", finished))
        self.add_node("new-node")
        self.assertGreater(
            next(node["node"] for node in self.listed("nodes") if node["alive"]), old_node + 1000
        )
        self.assertGreater(self.submit("--", "true", **self.as_user("alice")), later + 1000)
        self.troupe("job", "release", *queued)
        self.troupe("job", "wait", *queued)
        for job in queued:
            self.assertIn("the upload ran", self.troupe("job", "logs", job))
        wait_until(lambda: fetch(address) == (200, "served"), lambda: self.troupe("serve", "status"))
        client = Client(self, 1)
        self.assertEqual(self.value(client, "state", account), balance)
        for name, (command, journal) in in_files.items():
            restored = self.value(client, command, 0, name, journal, 0, -1)
            self.assertEqual(self.value(client, "calls", restored, "hoard", 0, 1, 0), 2_000_001)


class Restores(BackupCase):
    def back_up_one_job(self, *head_options):
        self.start_head(*head_options)
        job = self.submit("--hold", "--", "true")
        self.troupe("backup", self.file)
        return job

    def test_a_damaged_file_changes_nothing(self):
        self.back_up_one_job()
        self.stop_head(self.head)
        self.move_to_empty_host()
        whole = self.file.read_bytes()
        positions = [*range(0, len(whole), len(whole) // 15), len(whole) - 73, len(whole) - 1]
        damaged = [whole[:end] for end in positions] + [
            whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :] for at in positions
        ]
        for content in (*damaged, whole + b"x", whole.replace(b"backup 1", b"backup 2", 1)):
            self.file.write_bytes(content)
            self.assertRegex(
                self.troupe("restore", self.file, status=1),
                "is damaged|is not a file of|other than version 1",
            )
        self.assertEqual([path.name for path in self.home.rglob("*") if path.is_file()], ["lock"])

    def test_state_is_replaced_only_on_request_and_ids_are_never_reused(self):
        kept = self.back_up_one_job()
        latest = self.submit("--hold", "--", "true")
        self.assertIn("another head is using", self.troupe("restore", "--force", self.file, status=1))
        for _ in range(2):
            self.stop_head(self.head)
            self.assertIn("--force", self.troupe("restore", self.file, status=1))
            self.assertIn("previous token and state files", self.troupe("restore", "--force", self.file))
            self.start_head()
            self.assertEqual(self.jobs(), [kept])
            self.assertGreater(job := self.submit("--hold", "--", "true"), latest)
            latest = job

    def test_no_head_starts_after_a_failed_restore(self):
        self.back_up_one_job()
        self.stop_head(self.head)
        self.troupe("restore", "--force", self.file, status=1, TROUPE_REDIS_SERVER="/bin/false")
        self.assertIn("did not finish", self.troupe("head", status=1))

    def test_a_failed_backup_keeps_the_previous_one(self):
        self.back_up_one_job()
        whole = self.file.read_bytes()
        self.call("sh", "-c", f"trap '' XFSZ; ulimit -f 1; exec troupe backup {self.file}", status=1)
        self.assertEqual((self.file.read_bytes(), list(self.directory.glob("*.partial*"))), (whole, []))

    def test_a_backup_that_would_lack_a_journal_fails_and_names_it(self):
        self.start_head()
        node, client = self.start_node("--name", "n1"), Client(self, 1)
        self.value(client, "state", self.value(client, "open", 0, "savings", "node", 0, -1))
        self.stop_process(node)
        self.assertRegex(
            self.troupe("backup", self.file, status=1), "lack the journal of actor savings.*node n1"
        )
        self.assertFalse(self.file.exists())

    def test_an_external_redis_has_every_table_restored(self):
        def start_redis():
            port = free_port()
            wait_for_output(
                self.start("redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", LC_ALL="C"),
                "Ready to accept",
            )
            return f"redis://127.0.0.1:{port}/2"

        old, new = start_redis(), start_redis()
        self.call("redis-cli", "-u", old, "hset", "troupe:later_table", "key", "value")
        self.call("redis-cli", "-u", new, "set", "unrelated", "kept")
        job = self.back_up_one_job("--redis", old)
        other = {"TROUPE_HOME": str(self.directory / "other")}
        self.assertIn(
            "a head is using", self.troupe("restore", "--force", "--redis", old, self.file, status=1, **other)
        )
        self.stop_head(self.head)
        self.move_to_empty_host()
        self.troupe("restore", "--redis", new, self.file)
        self.assertIn("--force", self.troupe("restore", "--redis", new, self.file, status=1, **other))
        self.start_head("--redis", new)
        self.assertEqual(self.jobs(), [job])
        self.assertEqual(self.call("redis-cli", "-u", new, "hget", "troupe:later_table", "key"), "value\n")
        self.assertEqual(self.call("redis-cli", "-u", new, "get", "unrelated"), "kept\n")

    def test_a_busy_actor_that_outlives_the_head_returns_to_a_sound_journal(self):
        self.head_defaults = ClusterCase.head_defaults
        port = free_port()
        self.start_head("--port", port)
        self.start_node("--name", "n1")
        client = Client(self, 1)
        account = self.value(client, "open", 0, "account", "store", 0, -1)
        balances, is_done = [self.value(client, "state", account)], threading.Event()

        def pay(number):
            self.value(client, "calls", account, "pay", number, 10, 0)
            balances.append(self.value(client, "state", account))

        def keep_paying():
            while not is_done.is_set():
                pay(len(balances))

        payer = threading.Thread(target=keep_paying)
        payer.start()
        self.troupe("backup", self.file)
        is_done.set()
        payer.join()
        pay(len(balances))
        self.stop_process(client.process)
        self.kill_head()
        self.troupe("restore", "--force", self.file)
        self.start_head("--port", port)
        client = Client(self, 1)
        self.assertIn(self.value(client, "state", account), balances[:-1])
        pay(len(balances))
        os.kill(client.send("process", account).result(self.timeout)[0].values[1], signal.SIGKILL)
        wait_until(lambda: client.send("state", account).result(self.timeout)[0].values is not None)
        self.assertEqual(self.value(client, "state", account), balances[-1])


if __name__ == "__main__":
    unittest.main()
