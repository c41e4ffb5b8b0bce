"""Under the default options, no acknowledged change is lost, and every export and backup conserves money.

A seed generates the transfers within one service, which is a wallet with children or a service with keys, and the times at
which it is exported and restored. The histories of a round share a cluster, which is permanent, autoscaled or a program's
own. While their calls are in flight, nodes are destroyed with their disks, join another head or are scaled down, programs
exit or are killed, and a backup is restored to an empty machine.

TROUPE_TEST_SEEDS=FIRST..LAST selects the seeds. A seed determines the history, but not the timing of the processes.
"""

import collections
import concurrent.futures
import os
import random
import shutil
import subprocess
import sys
import time
import unittest

from bank import Client
from rounds import TIMEOUT_SECONDS, Violation
from support.cluster import Cluster
from support.waiting import wait_until

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..18").split(".."))
ROUND = int(os.environ.get("TROUPE_TEST_ROUND", "6"))

Transfer = collections.namedtuple("Transfer", "amount receiver")
# A copy must have the calls that were acknowledged before it began, and none that was sent after it ended.
Bounds = collections.namedtuple("Bounds", "required allowed")


class History:
    def __init__(self, site, seed):
        self.site, self.seed, self.random = site, seed, random.Random(seed)
        self.name, self.has_keys = f"service{seed}", self.random.random() < 0.4
        self.isolation = self.random.choice(site.isolations)
        self.transfers, self.sent, self.acknowledged = {}, set(), set()
        self.wallets, self.pending, self.export = [], [], None
        self.steps, self.violation, self.call_count = [], None, 0

    def ask(self, *words):
        """Repeats a request that changes nothing, because a program learns of a restart a moment after the head."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not (reply := self.site.client.send(*words).result(TIMEOUT_SECONDS)[0]).values:
            if time.monotonic() > deadline:
                raise Violation(f"{words} keeps failing: {reply.message}")
            time.sleep(0.05)
        return reply.values

    def open(self):
        found = self.ask("open", self.name, "default", self.isolation, 2 * self.has_keys, 0, 0)[0]
        if not self.wallets:
            self.wallets = [(self.name, key) for key in "abc"] if self.has_keys else [(found, "-")]
        elif not self.has_keys and found != self.wallets[0][0]:
            raise Violation("the name leads to a new actor")

    def send_calls(self):
        """A wallet waits only for its children, so that no calls wait for each other."""
        for _ in range(self.random.randint(2, 6)):
            self.call_count += 1
            number, wallet = self.call_count, self.random.choice(self.wallets)
            if not self.has_keys and len(self.wallets) < 4 and self.random.random() < 0.3:
                wallet, words = self.wallets[0], ("open_child", number, 0, "-")
            else:
                self.transfers[number] = Transfer(self.random.randint(1, 9), self.random.choice(self.wallets))
                methods = ["transfer", "transfer_later"]
                if not self.has_keys and wallet == self.wallets[0] != self.transfers[number].receiver:
                    methods.append("transfer_and_wait")
                amount, receiver = self.transfers[number]
                words = self.random.choice(methods), number, amount, *receiver
            self.sent.add(number)
            self.pending.append((number, self.site.client.send("calls", *wallet, *words)))

    def collect_replies(self, waits=True):
        for number, future in self.pending:
            if waits or future.done():
                reply = future.result(TIMEOUT_SECONDS)[0]
                if not reply.values:
                    raise Violation(f"call {number} has failed: {reply.message}")
                self.acknowledged.add(number)
        self.pending = []

    def read_service(self):
        """Returns the wallets, the IDs of the calls that they have applied, and the receipts."""
        wallets, applied, receipts = self.wallets[: 3 if self.has_keys else 1], set(), {}
        for wallet in wallets:
            _, _, count, *rest = self.ask("state", *wallet)
            pairs = list(zip(rest[::2], rest[1::2], strict=True))
            applied.update(number for number, _ in pairs[:count])
            wallets += [(child, "-") for number, child in pairs[:count] if number not in self.transfers]
            receipts |= {number: Transfer(amount, wallet) for number, amount in pairs[count:]}
        return wallets, applied, receipts

    def check(self, bounds=None):
        """Calls without a reply may still be running, and transfers arrive after they are acknowledged."""
        required, allowed = bounds or Bounds(self.acknowledged, self.sent)
        self.open()
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            wallets, applied, receipts = self.read_service()
            if not required <= applied:
                raise Violation(f"the acknowledged calls {required - applied} are missing")
            if not applied | receipts.keys() <= allowed:
                raise Violation(
                    f"the later calls {(applied | receipts.keys()) - allowed} are still in effect"
                )
            debits = {number: self.transfers[number] for number in applied & self.transfers.keys()}
            if receipts == debits:
                break
            if time.monotonic() > deadline:
                raise Violation(
                    f"money is not conserved: the debits are {debits}, and the credits {receipts}"
                )
            time.sleep(0.02)
        self.wallets, self.acknowledged, self.sent = wallets, applied, set(allowed if not bounds else applied)

    def export_or_restore(self):
        if self.random.random() > 0.5:
            return
        self.send_calls()
        if self.export is None:
            path = self.site.directory / f"{self.name}-{self.call_count}"
            self.export = path, Bounds(set(self.acknowledged), set(self.sent))
            self.steps.append("export")
            self.site.call("troupe", "durable", "export", self.name, path)
            return self.collect_replies()
        (path, bounds), self.export = self.export, None
        self.steps.append("restore the export")
        self.collect_replies()
        self.site.call("troupe", "durable", "restore", self.name, path)
        self.check(bounds)


class Site(Cluster):
    """A cluster of one kind. Its `events` run while calls are in flight."""

    isolations = ("light", "light", "light", "process", "owned")
    has_commands = True

    def __init__(self, seeds):
        super().__init__()
        self.random = random.Random(seeds[0])
        self.histories = [History(self, seed) for seed in seeds]
        self.pool = self.cleanups.enter_context(concurrent.futures.ThreadPoolExecutor(8))

    def for_each(self, action):
        def run(history):
            try:
                action(history)
            except (Violation, AssertionError, TimeoutError) as violation:
                history.violation = repr(violation)

        list(self.pool.map(run, [history for history in self.histories if not history.violation]))

    def start_program(self):
        self.client = Client(self, 1, "wallets_1")

    def end_program(self, is_killed):
        process = self.client.process
        if not is_killed:
            self.for_each(History.collect_replies)
        process.kill() if is_killed else process.stdin.close()
        process.wait(self.timeout)
        self.for_each(lambda history: history.collect_replies(waits=False))

    def stay_calm(self):
        pass

    def restart_program(self):
        self.end_program(is_killed=False)
        self.start_program()

    def kill_program(self):
        self.end_program(is_killed=True)
        self.start_program()

    def run(self):
        self.start_cluster()
        self.start_program()
        self.for_each(History.open)
        for event in ["stay_calm"] * 3 + self.random.sample(self.events, len(self.events)):
            self.for_each(lambda history, event=event: (history.steps.append(event), history.send_calls()))
            getattr(self, event)()
            self.for_each(lambda history: (history.collect_replies(), history.check()))
            if self.has_commands:
                self.for_each(History.export_or_restore)
        return [history for history in self.histories if history.violation]


class OwnSite(Site):
    events = ("restart_program", "kill_program") * 2
    has_commands = False

    def start_cluster(self):
        pass


class AutoscaledSite(Site):
    events = ("scale_down", "kill_program", "scale_down")
    isolations = ("owned",)

    def start_cluster(self):
        fleet = self.directory / "fleet.yaml"
        fleet.write_text("{idle_timeout: 1s, types: {small: {provider: local, cpus: 1, max: 1}}}")
        self.start_head("--autoscale", fleet)

    def scale_down(self):
        self.end_program(is_killed=False)
        wait_until(lambda: not any(node["alive"] for node in self.listed("nodes")))
        for journal in list(self.directory.glob("home/head/nodes/**/journals")):
            shutil.rmtree(journal, ignore_errors=True)
        self.start_program()


class PermanentSite(Site):
    events = ("destroy_node", "join_another_head", "kill_program", "restore_backup")
    head_defaults = Site.head_defaults | {"--grace": "1s"}

    def start_cluster(self):
        self.start_head()
        self.nodes, self.machines = {}, 0
        for _ in range(2):
            self.add_machine()

    def start_machine(self, name, head):
        token = (self.directory / "home" / "token").read_text()
        variables = {"TROUPE_HOME": str(self.directory / name), "TROUPE_TOKEN": token}
        self.nodes[name] = self.start_node("--name", name, "--head", head.address, **variables)

    def add_machine(self):
        self.machines += 1
        self.start_machine(f"machine{self.machines}", self.head)

    def destroy(self, name):
        self.nodes[name].kill()
        self.nodes.pop(name).wait()
        shutil.rmtree(self.directory / name, ignore_errors=True)

    def destroy_node(self):
        self.destroy(self.random.choice(list(self.nodes)))
        self.add_machine()

    def join_another_head(self):
        name, own = self.random.choice(list(self.nodes)), self.head
        self.stop_process(self.nodes[name])
        other = self.start_head("--state", self.directory / "empty")
        self.head = own
        self.start_machine(name, other)
        # That cluster gives out the same IDs, and deletes the actors that have them.
        self.call("wallets_1", TROUPE_HEAD=other.address)
        self.call("troupe", "down", "--forget", "--head", other.address)
        self.nodes[name].wait(self.timeout)
        self.start_machine(name, own)

    def restore_backup(self):
        backup = self.directory / "backup"
        bounds = {one: Bounds(set(one.acknowledged), set(one.sent)) for one in self.histories}
        self.call("troupe", "backup", backup)
        self.for_each(lambda history: (history.collect_replies(), history.send_calls()))
        self.end_program(is_killed=False)
        self.kill_head()
        for name in list(self.nodes):
            self.destroy(name)
        subprocess.run(["rm", "-rf", self.directory / "home"], check=True)
        self.call("troupe", "restore", backup)
        self.start_head()
        for _ in range(2):
            self.add_machine()
        # The program of the backup cannot return, and its actors are stopped when the head has given up on it.
        wait_until(lambda: all(job["ended"] for job in self.listed("jobs")))
        self.start_program()
        self.for_each(lambda history: history.check(bounds[history]))


class Histories(unittest.TestCase):
    def test_nothing_acknowledged_is_lost_and_copies_conserve_money(self):
        failed = []
        for first in range(FIRST_SEED, LAST_SEED + 1, ROUND):
            seeds = range(first, min(first + ROUND, LAST_SEED + 1))
            with (PermanentSite, AutoscaledSite, OwnSite)[(first - 1) // ROUND % 3](seeds) as site:
                for history in site.run():
                    failed.append(history.seed)
                    print(
                        f"seed {history.seed}:",
                        *history.steps,
                        history.violation,
                        sep="\n  ",
                        file=sys.stderr,
                    )
            print(f"{seeds[-1] - FIRST_SEED + 1} seeds, {len(failed)} failed", file=sys.stderr)
        self.assertEqual(failed, [])


if __name__ == "__main__":
    unittest.main()
