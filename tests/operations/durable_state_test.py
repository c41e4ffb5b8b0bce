"""Upgrades of durable actors, the state of those that have died, and `troupe durable`."""

import json
import os
import shutil
import signal
import subprocess
import unittest

from bank import Client
from support.cluster import ClusterCase
from support.waiting import wait_until


class BankCase(ClusterCase):
    def setUp(self):
        super().setUp()
        self.start_cluster()
        self.start_clients()

    def start_clients(self):
        self.old, self.new = Client(self, 1), Client(self, 2)

    def start_cluster(self):
        self.start_head()
        self.node = self.start_node("--name", "n1")

    def reply(self, client, *words):
        return client.send(*words).result(self.timeout)[0]

    def value(self, client, *words):
        reply = self.reply(client, *words)
        self.assertIsNotNone(reply.values, reply.message)
        return reply.values[0]

    def open(self, name="account", journal="node", client=None, command="open", max_restarts=-1):
        return self.value(client or self.old, command, 0, name, journal, 0, max_restarts)

    def pay(self, account, client=None):
        return self.value(client or self.new, "calls", account, "pay", 1, 10, 0)

    def balance(self, account):
        return self.value(self.new, "state", account)

    def process(self, account):
        """Returns the build and the process ID."""
        return self.reply(self.new, "process", account).values

    def kill_process(self, account):
        os.kill(self.process(account)[1], signal.SIGKILL)

    def states(self):
        return {
            row["name"]: row["state"] for row in json.loads(self.call("troupe", "durable", "list", "--json"))
        }

    def wait_for_state(self, state, name="account"):
        wait_until(lambda: self.states().get(name) == state, lambda: str(self.states()))

    def wait_for_method(self, method):
        """`troupe stack` fails while the actor is starting."""
        wait_until(
            lambda: (
                f"Account::{method}"
                in self.start("troupe", "stack", "account", stdout=subprocess.PIPE, text=True).stdout.read()
            )
        )

    def journals(self):
        return list((self.directory / "home").glob("**/journals/*/*-*/journal"))


class Upgrades(BankCase):
    def test_the_same_build_is_left_running(self):
        account = self.open()
        before = self.process(account)
        self.value(Client(self, 1), "take_over", account)
        self.assertEqual(self.process(account), before)

    def test_a_failed_upgrade_names_its_cause(self):
        account = self.open(max_restarts=0)
        self.pay(account)
        reply = self.reply(Client(self, 3), "take_over", account)
        self.assertRegex(reply.message, "Account account keeps its previous build.*build 3 cannot load this")
        self.assertEqual(self.pay(account), 978)

    def test_the_old_build_returns_after_its_executable_was_replaced(self):
        program = self.work / "service"
        shutil.copy(shutil.which("bank_1", path=self.env["PATH"]), program)
        first = Client(self, 1, program)
        account = self.open(client=first)
        self.pay(account, first)
        first.process.stdin.close()
        first.process.wait(self.timeout)
        program.unlink()
        shutil.copy(shutil.which("bank_3", path=self.env["PATH"]), program)
        self.assertIn(
            "keeps its previous build", self.reply(Client(self, 3, program), "take_over", account).message
        )
        self.assertEqual(self.pay(account), 978)
        self.kill_process(account)
        self.assertEqual(self.pay(account), 967)

    def test_calls_are_replayed_by_another_build_only_with_consent(self):
        account = self.open()
        self.value(self.old, "calls", account, "pay", 1, 10, 0, "break_save", 0, 0, 0)
        before = self.process(account)
        self.assertRegex(
            self.reply(self.new, "take_over", account).message, "could not save.*build 1 cannot save this"
        )
        self.assertEqual((self.balance(account), self.process(account)), (989, before))
        self.value(self.new, "take_over_replaying", account)
        self.kill_process(account)
        self.assertEqual(self.balance(account), 985)

    def test_an_upgrade_behind_a_hanging_method_times_out(self):
        account = self.open()
        self.old.send("calls", account, "hang", 0, 0, 0)
        self.wait_for_method("hang")
        reply = self.reply(self.new, "take_over_briefly", account)
        self.assertEqual(reply.kind, "deadline exceeded")
        self.assertIn("a method or save() is still running", reply.message)

    def test_a_replay_that_diverges_fails_calls_until_it_is_accepted(self):
        account = self.open()
        self.value(self.old, "calls", account, "stamp", 1, 0, 0)
        self.kill_process(account)
        self.assertRegex(self.reply(self.new, "state", account).message, "to stamp, gives another result")
        self.assertIn("another build has run", self.reply(self.new, "take_over", account).message)
        self.value(self.old, "take_over_replaying", account)
        self.kill_process(account)
        self.assertEqual(self.balance(account), 999)


class CrashingCalls(BankCase):
    def test_the_caller_gets_the_crash_and_three_restarts_suffice(self):
        account, receiver = self.open(max_restarts=3), self.open("receiver")
        words = ("pay", 1, 10, 0, "crash", 2, 10, receiver, "pay", 3, 10, 0)
        first, crashed, last, _ = self.old.send("calls", account, *words).result(self.timeout)
        self.assertEqual((first.values, last.values), ([989], [978]))
        self.assertRegex(crashed.message, "set aside.*signal 6")
        self.assertEqual(self.reply(self.old, "state", receiver).values, [1000, 0])

    def test_a_call_is_not_blamed_while_it_waits_for_its_receiver(self):
        account, receiver = self.open(), self.open("receiver", max_restarts=0)
        self.kill_process(receiver)
        self.wait_for_state("stopped", "receiver")
        reply = self.old.send("calls", account, "send_and_wait", 1, 10, receiver)
        for _ in range(7):
            self.wait_for_method("send_and_wait")
            self.call("troupe", "kill", "account")
        self.call("troupe", "durable", "resume", "receiver")
        self.assertEqual(reply.result(self.timeout)[0].values, [989])


class StoppedActors(BankCase):
    def test_the_state_outlives_its_restarts_and_the_head(self):
        account = self.open(journal="store", max_restarts=0)
        self.pay(account)
        self.kill_process(account)
        self.wait_for_state("stopped")
        self.assertEqual(self.reply(self.new, "state", account).kind, "actor died")
        self.kill_head()
        self.start_head("--port", self.head.address.rpartition(":")[2])
        self.assertIn(
            "troupe durable resume", self.call("troupe", "durable", "export", "account", "file", status=1)
        )
        self.call("troupe", "durable", "resume", "account")
        self.assertEqual(self.balance(account), 989)

    def test_a_rebuilt_owner_gets_the_state_without_replaying_it(self):
        account = self.open(command="own")
        self.pay(account, self.old)
        self.old.process.stdin.close()
        self.wait_for_state("stopped")
        self.assertEqual(self.open(client=self.new, command="own"), account)
        self.assertEqual(self.pay(account), 974)
        self.new.process.kill()
        self.wait_for_state("stopped")

    def test_killing_a_job_keeps_the_state_and_deleting_removes_it(self):
        self.pay(self.open())
        self.call("troupe", "kill", f"job:{self.listed('actors')[0]['job']}")
        self.wait_for_state("stopped")
        self.assertEqual(len(self.journals()), 1)
        self.call("troupe", "durable", "delete", "account")
        self.assertEqual(self.states(), {})
        wait_until(lambda: not self.journals())
        self.assertEqual(self.balance(self.open(client=self.new)), 1000)


class AnotherHead(BankCase):
    def start_clients(self):
        """The ID of an actor depends on the order in which the programs have connected, so there is only one."""
        self.old = self.new = Client(self, 1)

    def test_another_head_deletes_no_journal(self):
        account = self.open()
        self.pay(account)
        (journal,) = self.journals()
        for path in (journal, journal.parent):
            os.utime(path, (0, 0))
        self.call("troupe", "down")
        self.finish(self.node)

        # The first actor of the other cluster has the same ID, and its deletion shows that the node has asked.
        self.start_head("--state", self.directory / "empty")
        self.node = self.start_node("--name", "n1")
        self.assertEqual(self.open(client=Client(self, 1)), account)
        self.call("troupe", "durable", "delete", "account")
        wait_until(lambda: set(self.journals()) <= {journal})
        kept = f"keeping the journal {journal.parent}"
        wait_until(lambda: kept in self.node.output() or not journal.exists())
        self.assertEqual(self.journals(), [journal])
        self.call("troupe", "down")
        self.finish(self.node)

        self.start_cluster()
        self.new = Client(self, 1)
        self.assertEqual(self.balance(self.open(client=self.new)), 989)


class LargeValues(BankCase):
    def hoard(self, account, size):
        return self.value(self.new, "calls", account, "hoard", 0, size, 0)

    def blob_bytes(self):
        """The programs of the actors are blobs too."""
        blobs = self.directory / "home" / "blobs"
        hashes = [name.read_text() for name in blobs.glob("names/journals/*/*/*")]
        return sum((blobs / "files" / digits[:2] / digits[2:]).stat().st_size for digits in hashes)

    def test_large_arguments_and_states_are_blobs_until_they_are_replaced(self):
        account, size = self.open(journal="default"), 30_000_000
        for count in (1, 2):
            self.assertEqual(self.hoard(account, size), count * size)
            self.kill_process(account)
        self.kill_head()
        self.start_head("--port", self.head.address.rpartition(":")[2])
        self.assertEqual(self.hoard(account, 1), 2 * size + 1)
        self.call("troupe", "kill", "account")
        self.assertEqual(self.hoard(account, 1), 2 * size + 2)
        redis = sum(path.stat().st_size for path in self.directory.glob("home/head/redis/**/*.aof"))
        self.assertLess(redis, size / 10)
        self.assertLess(self.blob_bytes(), 2.1 * size)
        self.call("troupe", "durable", "delete", "account")
        wait_until(lambda: not list(self.directory.glob("home/blobs/names/journals/*/*/*")))


class Autoscaling(BankCase):
    def start_cluster(self):
        (self.work / "fleet.yaml").write_text(
            "{idle_timeout: 1s, types: {small: {provider: local, max: 1, cpus: 1}}}"
        )
        self.start_head("--autoscale", "fleet.yaml")

    def test_a_journal_leaves_its_node_before_a_scale_down_and_a_shutdown(self):
        for name, command in (("stopped", "own"), ("running", "open")):
            owner = Client(self, 1)
            account = self.open(name, "node", owner, command)
            self.pay(account, owner)
            self.stop_process(owner.process)
            if command == "own":
                wait_until(lambda: not any(node["alive"] for node in self.listed("nodes")))
            else:
                self.call("troupe", "down")
                self.start_cluster()
            for journal in self.directory.glob("home/head/nodes/**/journal"):
                journal.unlink()
            self.new = Client(self, 1)
            self.assertEqual(self.balance(self.open(name, "node", self.new, command)), 989)
            self.call("troupe", "durable", "delete", name)


class OwnClusters(BankCase):
    def start_cluster(self):
        pass

    def start_clients(self):
        pass

    def test_a_second_program_is_refused_while_the_first_has_the_state(self):
        for journal in ("default", "node"):
            first = Client(self, 1)
            self.pay(self.open(journal, journal, first), first)
            second = Client(self, 1)
            self.assertRegex(
                self.reply(second, "open", 0, journal, journal, 0, -1).message,
                f"cannot keep the state.*process {first.process.pid} is using",
            )
            for command in (("backup", "saved"), ("durable", "list")):
                self.assertIn("is using", self.call("troupe", "run", "troupe", *command, status=1))
            first.process.kill()
            os.waitid(os.P_PID, first.process.pid, os.WEXITED | os.WNOWAIT)  # It remains as a zombie.
            self.new = Client(self, 1)
            self.assertEqual(self.balance(self.open(journal, journal, self.new)), 989)
            self.stop_process(self.new.process)

    def test_the_commands_reach_the_state_unless_it_is_forgotten(self):
        client = Client(self, 1)
        self.pay(self.open(journal="default", client=client), client)
        self.stop_process(client.process)
        self.assertNotIn("account", self.call("troupe", "run", "--forget", "troupe", "durable", "list"))
        self.assertIn("account", self.call("troupe", "run", "troupe", "durable", "list"))


class Exports(BankCase):
    def test_a_state_is_restored_in_each_location(self):
        source = self.open("source")
        self.pay(source)
        self.call("troupe", "durable", "export", "source", "saved")
        self.pay(source)
        for name, journal in {"source": "node", "stored": "store", "shared": self.directory}.items():
            account = self.open(name, journal)
            self.pay(account)
            self.call("troupe", "durable", "restore", name, "saved")
            self.assertEqual(self.pay(account), 978)
            self.kill_process(account)
            self.assertEqual(self.balance(account), 978)

    def test_a_restore_repairs_a_corrupt_journal(self):
        account = self.open()
        self.pay(account)
        self.call("troupe", "durable", "export", "account", "saved")
        self.journals()[0].write_bytes(b"damage")
        self.kill_process(account)
        self.assertIn("troupe durable restore", self.reply(self.new, "state", account).message)
        self.call("troupe", "durable", "restore", "account", "saved")
        self.assertEqual(self.balance(account), 989)

    def test_a_restore_resumes_an_actor_that_has_stopped_at_a_corrupt_journal(self):
        account = self.open(max_restarts=1)
        self.pay(account)
        self.call("troupe", "durable", "export", "account", "saved")
        self.journals()[0].write_bytes(b"damage")
        self.kill_process(account)
        self.wait_for_state("stopped")
        self.call("troupe", "durable", "restore", "account", "saved")
        self.assertEqual(self.balance(account), 989)

    def test_a_file_that_cannot_be_loaded_changes_nothing(self):
        self.open()
        self.call("troupe", "durable", "export", "account", "saved")
        saved = (self.work / "saved").read_bytes()
        for content, cause in {
            b"": "was not written by",
            saved[:-1]: "is truncated",
            saved[:-1] + b"x": "is corrupt",
        }.items():
            (self.work / "bad").write_bytes(content)
            self.assertIn(
                f"bad {cause}", self.call("troupe", "durable", "restore", "account", "bad", status=1)
            )
        other = self.open("other", client=Client(self, 3))
        said = self.call("troupe", "durable", "restore", "other", "saved", status=1)
        self.assertRegex(said, "keeps its previous state.*build 3 cannot load this")
        self.assertEqual(self.balance(other), 1000)


if __name__ == "__main__":
    unittest.main()
