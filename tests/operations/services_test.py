"""Durable services of several actors: evolving types, options, children, keys, timers, drains and exits."""

import json
import os
import shutil
import signal
import unittest

from bank import Client
from support.cluster import ClusterCase
from support.waiting import wait_until


def settings(name, journal="node", isolation="process", partitions=0, opening=0, cpus=0):
    return name, journal, isolation, partitions, opening, cpus


class WalletCase(ClusterCase):
    def setUp(self):
        super().setUp()
        self.start_head()
        self.node = self.start_node("--name", "n1")
        self.old, self.new = Client(self, 1, "wallets_1"), Client(self, 2, "wallets_2")

    def reply(self, client, *words):
        return client.send(*words).result(self.timeout)[0]

    def values(self, client, *words):
        reply = self.reply(client, *words)
        self.assertIsNotNone(reply.values, reply.message)
        return reply.values

    def open(self, *words, client=None, **options):
        return self.values(client or self.old, "open", *settings(*words, **options))[0], "-"

    def ask(self, wallet, method, number=1, amount=10, to=(0, "-"), client=None):
        return self.values(client or self.old, "calls", *wallet, method, number, amount, *to)[0]

    def received(self, wallet):
        _, _, count, *rest = self.values(self.old, "state", *wallet)
        return dict(zip(rest[2 * count :: 2], rest[2 * count + 1 :: 2], strict=True))

    def wait_for_receipts(self, wallet, receipts):
        wait_until(lambda: self.received(wallet) == receipts, lambda: str(self.received(wallet)))

    def build_of(self, wallet):
        return self.values(self.old, "process", *wallet)[0]

    def crash(self, wallet):
        os.kill(self.values(self.old, "process", *wallet)[1], signal.SIGKILL)

    def listing(self):
        return json.loads(self.call("troupe", "durable", "list", "--json"))

    def row(self, name):
        return next(row for row in self.listing() if row["name"] == name)

    def journals(self, node):
        return list((self.directory / "home" / "journals" / node).glob("*/journal"))


class EvolvingTypes(WalletCase):
    def test_a_message_that_the_receiver_would_shorten_waits_for_its_upgrade(self):
        payer, payee = self.open("payer", client=self.new), self.open("payee")
        self.ask(payer, "transfer", 1, 10, payee)  # Its new field has the default value.
        self.ask(payer, "transfer", 2, 11, payee)
        self.ask(payer, "transfer", 3, 12, payee)
        wait_until(lambda: self.row("payer")["kept_messages"] == 2)
        self.assertIn("memo", self.row("payer")["why_kept"])
        self.assertIn("keeps 2 undelivered messages", self.call("troupe", "status"))
        self.assertEqual(self.received(payee), {1: 10})
        self.crash(payer)
        self.values(self.new, "take_over", *settings("payee"))
        self.wait_for_receipts(payee, {1: 10, 2: 11, 3: 12})
        wait_until(lambda: self.row("payer")["kept_messages"] == 0)

    def test_a_message_to_a_deleted_actor_is_kept_until_it_is_discarded(self):
        payer, payee = self.open("payer"), self.open("payee")
        self.ask(payer, "transfer", 1, 10, payee)
        self.wait_for_receipts(payee, {1: 10})
        self.values(self.old, "kill", *payee)
        self.ask(payer, "transfer", 2, 10, payee)
        for event in (
            lambda: None,
            lambda: self.crash(payer),
            lambda: self.call("troupe", "durable", "retry", "payer"),
        ):
            event()
            self.received(payer)
            wait_until(lambda: self.row("payer")["kept_messages"] == 1)
        self.call("troupe", "durable", "discard", "payer")
        wait_until(lambda: self.row("payer")["kept_messages"] == 0)

    def test_a_stored_callback_follows_the_types_of_its_method(self):
        payer, payee = self.open("payer"), self.open("payee")
        self.ask(payer, "subscribe", to=payee)
        for name in ("payer", "payee"):
            self.values(self.new, "take_over", *settings(name))
        self.ask(payer, "publish", 1, 11)
        self.values(self.old, "restart", *payer)
        self.ask(payer, "publish", 2, 13)
        self.wait_for_receipts(payee, {1: 11, 2: 13})

    def test_a_rollback_drops_fields_only_with_consent(self):
        wallet = self.open("wallet", opening=500, client=self.new)
        self.ask(wallet, "transfer", 1, 10, wallet)
        self.assertRegex(
            self.reply(self.old, "take_over", *settings("wallet", opening=500)).message,
            "audits.*discard_unread_state",
        )
        self.assertEqual(self.build_of(wallet), 2)
        self.values(self.old, "roll_back", *settings("wallet", opening=500))
        self.crash(wallet)
        self.assertEqual((self.build_of(wallet), self.values(self.old, "state", *wallet)[:2]), (1, [500, 10]))

    def test_arguments_are_replaced_only_on_request(self):
        wallet = self.open("wallet", opening=500)
        self.values(self.new, "take_over", *settings("wallet", opening=600))
        self.assertEqual(self.values(self.old, "state", *wallet)[0], 500)
        self.assertIn("keeps the constructor arguments", self.new.process.output())
        self.values(self.new, "replace_arguments", *settings("wallet", opening=600))
        self.assertEqual(self.values(self.old, "state", *wallet)[0], 600)


class Options(WalletCase):
    def test_an_upgrade_makes_an_actor_durable_and_moves_its_journal(self):
        wallet = self.open("wallet", "none")
        self.assertEqual(self.build_of(wallet), 1)
        for number, (journal, shown) in enumerate(
            [
                ("node", "node:n1"),
                ("store", "store"),
                (self.directory, f"shared:{self.directory}"),
                ("node", "node:n1"),
            ]
        ):
            self.values(self.new, "take_over", *settings("wallet", journal, cpus=0.5))
            self.ask(wallet, "credit", number)
            self.crash(wallet)
            self.assertEqual((len(self.received(wallet)), self.row("wallet")["journal"]), (number + 1, shown))
        wait_until(lambda: not list(self.directory.glob("*-*/journal")))

    def test_options_that_cannot_apply_leave_the_actor_running(self):
        wallet = self.open("wallet")
        self.ask(wallet, "credit")
        for options, cause in [
            ({"journal": "none"}, "it is durable"),
            ({"partitions": 2}, "by_key(2)"),
            ({"cpus": 64}, "cpu"),
            ({"journal": "/absent"}, "/absent"),
        ]:
            self.assertIn(cause, self.reply(self.new, "take_over", *settings("wallet", **options)).message)
            self.assertEqual(
                (self.build_of(wallet), self.received(wallet), self.row("wallet")["journal"]),
                (1, {1: 10}, "node:n1"),
            )


class Children(WalletCase):
    def test_children_stop_resume_and_are_deleted_with_their_parent(self):
        owner = Client(self, 1, "wallets_1")
        parent = self.open("parent", isolation="owned", client=owner)
        child = self.ask(parent, "open_child", to=["-"]), "-"
        self.ask(parent, "transfer_and_wait", 2, 10, child)
        owner.process.stdin.close()
        self.finish(owner.process)
        wait_until(lambda: [row["state"] for row in self.listing()] == ["stopped", "stopped"])
        self.assertEqual(self.open("parent", isolation="owned", client=self.new), parent)
        self.assertEqual(self.ask(parent, "transfer_and_wait", 3, 10, child, self.new), 20)
        wait_until(lambda: self.values(self.new, "process", *child)[0] == 2)
        self.call("troupe", "durable", "delete", "parent")
        self.assertEqual(self.listing(), [])

    def export_parent_and_child(self):
        parent = self.open("parent", "default")
        child = self.ask(parent, "open_child", to=["-"]), "-"
        self.ask(parent, "transfer_and_wait", 2, 10, child)
        self.call("troupe", "durable", "export", "parent", "saved")
        return parent, child

    def test_a_restore_brings_back_deleted_children_and_deletes_later_ones(self):
        parent, child = self.export_parent_and_child()
        later = self.ask(parent, "open_child", 3, to=["-"])
        self.values(self.old, "kill", *child)
        self.assertIn("were deleted: 1", self.call("troupe", "durable", "restore", "parent", "saved"))
        self.old = Client(self, 1, "wallets_1")  # A program remembers that an actor is dead.
        self.assertEqual(self.received(child), {2: 10})
        self.assertIn("killed", self.reply(self.old, "state", later, "-").message)

    def test_an_export_with_children_outlives_its_cluster(self):
        _, child = self.export_parent_and_child()
        self.call("troupe", "down")
        self.start_head("--state", self.directory / "empty")
        self.start_node("--name", "n2")
        self.old = Client(self, 1, "wallets_1")
        parent = self.open("parent", "default")
        self.assertIn("another cluster", self.call("troupe", "durable", "restore", "parent", "saved"))
        self.assertEqual(self.ask(parent, "transfer_and_wait", 3, 5, child), 15)
        self.assertEqual(self.received(child), {2: 10, 3: 5})

    def test_the_constructors_of_a_recreated_service_find_their_restored_children(self):
        def descendants(wallet):
            children = [(child, "-") for child in self.values(self.old, "process", *wallet)[3:]]
            return children + [one for child in children for one in descendants(child)]

        family = descendants(self.open("parent", "default", opening=-2))
        for number, wallet in enumerate(family):
            self.ask(wallet, "credit", number)
        self.call("troupe", "durable", "export", "parent", "saved")
        self.call("troupe", "durable", "delete", "parent")
        parent = self.open("parent", "default", opening=-2)
        for _ in range(2):
            self.call("troupe", "durable", "restore", "parent", "saved")
            self.old = Client(self, 1, "wallets_1")  # A program remembers that an actor is dead.
            self.assertEqual([self.received(one) for one in descendants(parent)], [{i: 10} for i in range(6)])
            self.assertEqual(len(self.listing()), 7)

    def test_a_restore_that_one_actor_cannot_load_changes_none(self):
        parent = self.open("parent", "default", client=self.new)
        child = self.ask(parent, "open_child", to=["-"]), "-"
        self.call("troupe", "durable", "export", "parent", "saved")
        self.values(self.old, "roll_back", *settings("parent", "default"))
        self.ask(parent, "transfer_and_wait", 2, 10, child)
        self.call("troupe", "durable", "restore", "parent", "saved", status=1)
        self.assertEqual((self.values(self.old, "state", *parent)[1], self.received(child)), (10, {2: 10}))

    def test_an_export_pauses_a_child_that_keeps_waiting_for_its_parent(self):
        parent, child = self.export_parent_and_child()
        calls = [word for number in range(3, 3000) for word in ("transfer_and_wait", number, 1, *parent)]
        replies = self.old.send("calls", *child, *calls)
        wait_until(lambda: self.received(parent))
        self.call("troupe", "durable", "export", "parent", "saved")
        replies.result(self.timeout)
        self.call("troupe", "durable", "restore", "parent", "saved")
        self.assertEqual(self.values(self.old, "state", *child)[1], len(self.received(parent)))

    def test_a_replay_gets_the_same_child(self):
        parent = self.open("parent", client=self.new)
        child = self.ask(parent, "open_child", to=["-"]), "-"
        self.crash(parent)
        self.assertEqual(self.values(self.old, "state", *parent)[4], child[0])
        self.assertEqual(len(self.listing()), 2)


class Keys(WalletCase):
    def test_the_first_use_starts_the_service(self):
        self.ask(("wallets", "ada"), "credit")
        self.assertEqual(
            (self.received(("wallets", "ada")), self.received(("wallets", "bob"))), ({1: 10}, {})
        )
        self.assertEqual({row["service"] for row in self.listing()}, {"wallets"})

    def test_a_timer_survives_unloading_a_crash_and_an_upgrade(self):
        self.open("wallets", partitions=2)
        ada = "wallets", "ada"
        self.ask(ada, "repeat", 7, 100)
        wait_until(lambda: self.values(self.old, "process", *ada)[2] == 1 and self.received(ada))
        for event in (
            lambda: self.crash(ada),
            lambda: self.values(self.new, "take_over", *settings("wallets", partitions=2)),
        ):
            event()
            ticks = self.received(ada)[7]
            wait_until(lambda ticks=ticks: self.received(ada)[7] > ticks)
        self.assertEqual([self.ask(ada, "repeat", 7, 0) for _ in range(2)], [1, 0])

    def test_a_deleted_key_starts_anew(self):
        self.open("wallets", partitions=2, client=self.new)
        ada = "wallets", "ada"
        self.ask(ada, "credit")
        self.ask(ada, "repeat", 7, 10)
        self.ask(ada, "forget")
        self.crash(ada)
        self.assertEqual((self.received(ada), self.ask(ada, "repeat", 7, 0)), ({}, 0))

    def test_a_stopped_service_is_not_started_with_other_options(self):
        owner = Client(self, 1, "wallets_1")
        self.open("wallets", isolation="owned", partitions=2, client=owner)
        self.ask(("wallets", "ada"), "credit", client=owner)
        owner.process.stdin.close()
        self.finish(owner.process)
        self.assertIn("it is stopped", self.reply(self.old, "state", "wallets", "ada").message)
        self.open("wallets", partitions=2)
        self.assertEqual(self.received(("wallets", "ada")), {1: 10})

    def test_misuse_is_explained(self):
        service, plain = self.open("wallets", partitions=2), self.open("plain")
        for words, cause in [
            (("state", *service), "needs a key"),
            (("state", "plain", "ada"), "without Durable::by_key()"),
            (("state", "wallets", "k" * 1025), "from 1 to 1024 bytes, got 1025"),
            (("kill", "wallets", "ada"), "delete_key()"),
            (("kill", service[0] + 1, "-"), "only as a whole"),
            (("calls", "wallets", "ada", "transfer_and_wait", 1, 1, "wallets", "bob"), "use tell()"),
            (("calls", *plain, "forget", 1, 1, 0, "-"), "keyed actor"),
        ]:
            self.assertIn(cause, self.reply(self.old, *words).message)

    def test_a_service_is_exported_and_restored_as_a_whole(self):
        self.open("wallets", partitions=3)
        keys = [("wallets", f"key{i}") for i in range(9)]
        for key in keys:
            self.ask(key, "credit", 1)
        self.call("troupe", "durable", "export", "wallets", "saved")
        for key in keys:
            self.ask(key, "credit", 2)
        self.call("troupe", "durable", "restore", "wallets", "saved")
        self.assertEqual([self.received(key) for key in keys], [{1: 10}] * 9)

    def test_the_bank_of_the_examples(self):
        self.assertIn(
            "2000 accounts that were opened with 100 each hold 200000",
            self.call(shutil.which("bank"), "2000"),
        )


class Nodes(WalletCase):
    def test_a_drain_moves_journals_to_another_node_or_else_to_the_store(self):
        wallet = self.open("wallet")
        self.ask(wallet, "credit")
        self.start_node("--name", "n2")
        self.assertIn("is empty", self.call("troupe", "drain", "n1", "--in", "1s"))
        self.assertEqual((self.received(wallet), self.row("wallet")["journal"]), ({1: 10}, "node:n2"))
        wait_until(lambda: not self.journals("n1"))
        self.assertIn("is empty", self.call("troupe", "drain", "n2", "--in", "1s"))
        self.call("troupe", "drain", "n1", "--undo")
        self.assertEqual((self.received(wallet), self.row("wallet")["journal"]), ({1: 10}, "store"))

    def test_an_existing_journal_stays_where_it_is_under_the_default_options(self):
        for name, isolation in (("detached", "process"), ("resumed", "owned")):
            first = Client(self, 1, "wallets_1")
            wallet = self.open(name, "node", isolation, client=first)
            self.ask(wallet, "credit")
            first.process.stdin.close()
            self.finish(first.process)
            self.values(self.new, "take_over", *settings(name, "default", isolation))
            self.assertEqual((self.build_of(wallet), self.received(wallet)), (2, {1: 10}))
            self.assertEqual(self.row(name)["journal"], "node:n1")

    def test_an_export_replaces_the_journal_of_a_lost_node(self):
        wallet = self.open("wallet")
        self.ask(wallet, "credit")
        self.call("troupe", "durable", "export", "wallet", "saved")
        self.start_node("--name", "n2")
        self.node.kill()
        wait_until(lambda: self.row("wallet")["state"] == "restarting")
        self.assertIn("node n1 is gone", self.call("troupe", "durable", "restore", "wallet", "saved"))
        self.assertEqual((self.received(wallet), self.row("wallet")["journal"]), ({1: 10}, "node:n2"))


class Endings(WalletCase):
    def test_a_crash_replays_the_clock_and_a_restart_takes_a_snapshot(self):
        for journal in ("node", "store"):
            wallet = self.open(journal, journal, client=self.new)
            drawn = self.ask(wallet, "draw")
            for event, was_loaded in [
                (self.crash, 0),
                (lambda wallet: self.values(self.old, "restart", *wallet), 1),
            ]:
                event(wallet)
                self.assertEqual(
                    (
                        self.values(self.old, "state", *wallet)[4],
                        self.values(self.old, "process", *wallet)[2],
                    ),
                    (drawn, was_loaded),
                )

    def test_a_journal_that_was_cut_short_is_reported(self):
        wallet = self.open("wallet", client=self.new)
        self.ask(wallet, "credit", 1)
        (journal,) = self.journals("n1")
        earlier = journal.read_bytes()
        self.ask(wallet, "credit", 2)
        journal.write_bytes(earlier)
        self.crash(wallet)
        self.assertIn("were acknowledged", self.reply(self.old, "state", *wallet).message)

    def check_that_a_message_fails_its_program(self, wallet):
        self.env["TROUPE_TEST_FLUSH_SECONDS"] = "1"
        program = Client(self, 1, "wallets_1")
        self.values(program, "credit_from_function", *wallet)
        program.process.stdin.close()
        self.assertIn("lost", self.finish(program.process, status=1))

    def test_a_program_fails_if_a_message_of_its_function_is_still_unsent(self):
        wallet = self.open("wallet")
        pid = self.values(self.old, "process", *wallet)[1]
        os.kill(pid, signal.SIGSTOP)
        self.addCleanup(os.kill, pid, signal.SIGCONT)
        self.check_that_a_message_fails_its_program(wallet)

    def test_a_program_fails_if_its_function_has_lost_a_message(self):
        self.check_that_a_message_fails_its_program(self.open("wallet", cpus=64))


if __name__ == "__main__":
    unittest.main()
