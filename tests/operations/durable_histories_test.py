"""What a durable actor has acknowledged never changes and never disappears.

A seed generates a history of calls, transfers, crashing calls, kills, upgrades and rollbacks for three accounts. Each reply
and each state is compared with a plain object that ran the same calls. The histories of a round share a cluster, whose head
and one of whose nodes are killed meanwhile.
"""

import collections
import concurrent.futures
import contextlib
import random
import time
import unittest
from dataclasses import dataclass, field

from bank import Client
from rounds import STEPS, TIMEOUT_SECONDS, RoundsCase, Violation

FEES = {1: 1, 2: 5}
BAD_BUILD = 3
TRANSFERS = ("send", "send_unless_replaying", "send_and_wait")
CRASHES = ("crash", "crash_reading")


@dataclass
class Account:
    """The plain object, and how the actor is spawned."""

    settings: tuple
    owner: int = 0
    id: int = 0
    build: int = 1
    balance: int = 1000
    log: list = field(default_factory=list)
    received: dict = field(default_factory=dict)

    def pay(self, call, fee):
        self.log.append((call.id, fee))
        self.balance -= call.amount + fee
        if call.method in TRANSFERS:
            call.receiver.received[call.id] = call.amount
        return self.balance

    @property
    def has_restart_limit(self):
        return self.settings[-1] >= 0


Call = collections.namedtuple("Call", "method id amount receiver")
State = collections.namedtuple("State", "balance log received")


class History:
    def __init__(self, test, seed):
        self.test, self.seed, self.random = test, seed, random.Random(seed)
        self.steps, self.violations, self.call_count = [], [], 0
        self.accounts, self.reopening = [], []

    def wait(self, future):
        """Meanwhile it reopens the accounts that have stopped, as the program of a service would."""
        for _ in range(TIMEOUT_SECONDS):
            with contextlib.suppress(TimeoutError):
                return future.result(1)
            self.reopen()
        raise Violation("no reply")

    def reopen(self):
        if all(future.done() for future in self.reopening):
            self.reopening = [self.send_open(account) for account in self.accounts if account.id]
        return self.reopening

    def send_open(self, account):
        return self.test.clients[account.build].send("open", account.owner, *account.settings)

    def ask(self, *words, build=1):
        """Repeats a request that changes nothing until it succeeds."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not (reply := self.wait(self.test.clients[build].send(*words))[0]).values:
            if time.monotonic() > deadline:
                raise Violation(f"{words[0]} keeps failing: {reply.message}")
            concurrent.futures.wait(self.reopen(), 1)
            time.sleep(0.05)
        return reply.values

    def open(self, account):
        found = self.ask("open", account.owner, *account.settings, build=account.build)[0]
        if account.id not in (0, found):
            raise Violation(f"the state was deleted: the name leads to a new actor with {self.read(found)}")
        account.id = found

    def read(self, actor):
        balance, count, *rest = self.ask("state", actor)
        pairs = list(zip(rest[::2], rest[1::2], strict=True))
        return State(balance, pairs[:count], dict(pairs[count:]))

    def run(self):
        try:
            for name in "abc":
                journal = self.random.choice(["node", "store", self.test.directory])
                limits = self.random.choice([0, 0, 2, 9]), self.random.choice([-1, -1, 3])
                owner = self.ask("spawn_owner", 0)[0] if name == "c" else 0
                self.accounts.append(Account((f"{name}{self.seed}", journal, *limits), owner))
                self.open(self.accounts[-1])
            for _ in range(STEPS):
                self.step()
                self.test.finished_steps += 1
            for account in self.accounts:
                self.check_final_state(account)
        except Violation as violation:
            self.violations.append(str(violation))
        actors = [actor for account in self.accounts for actor in (account.id, account.owner) if actor]
        concurrent.futures.wait(
            [*self.reopening, *(self.test.clients[1].send("kill", actor) for actor in actors)], 10
        )
        return self

    def draw_call(self, account):
        self.call_count += 1
        method = self.random.choices(
            ["pay", "tell", "refuse", *TRANSFERS, *CRASHES], [12, 8, 2, 6, 6, 6, 0.5, 0.2]
        )[0]
        receivers = [other for other in self.accounts if other is not account or method != "send_and_wait"]
        return Call(method, self.call_count, self.random.randint(1, 20), self.random.choice(receivers))

    def step(self):
        """Sends some calls to one account, while something happens to it or to another."""
        account = self.random.choice(self.accounts)
        calls = [self.draw_call(account) for _ in range(self.random.randint(1, 8))]
        event = self.random.choice(
            ["nothing", "kill", "kill", "kill the owner", "upgrade", "upgrade", "bad upgrade"]
        )
        victim = self.random.choice(self.accounts[:2] if "upgrade" in event else self.accounts)
        victim = self.accounts[2] if event == "kill the owner" else victim
        client, delay = (
            self.test.clients[self.random.choice([1, 2])],
            self.random.choice([0, 0.002, 0.02, 0.1]),
        )
        self.steps.append(
            f"{account.settings}: {' '.join(call.method for call in calls)}; {event}: {victim.settings}"
        )

        epoch, builds = self.test.node_epoch, {account.build}
        self.open(account)
        pid = (
            self.ask("owner_process", victim.owner)[0]
            if event == "kill the owner"
            else self.ask("process", victim.id)[1]
        )
        words = [word for call in calls for word in (*call[:3], call.receiver.id)]
        replies = client.send("calls", account.id, *words)
        time.sleep(delay)
        if "kill" in event:
            self.test.kill_worker(pid)
        elif "upgrade" in event:
            crashes = victim is account and any(call.method in CRASHES for call in calls)
            build = BAD_BUILD if event == "bad upgrade" else 3 - victim.build
            self.upgrade(
                victim, build, lambda: victim.has_restart_limit or crashes or self.test.lost_node_since(epoch)
            )
        *replies, _ = self.wait(replies)
        if event == "kill the owner":
            self.test.wait_for_exit(pid)
            self.ask("owner_process", victim.owner)
        self.open(victim)
        may_fail = (
            account.has_restart_limit
            or self.test.lost_node_since(epoch)
            or (event, victim) == ("kill the owner", account)
        )
        self.check_calls(account, calls, replies, builds | {account.build}, may_fail)

    def upgrade(self, account, build, may_fail):
        reply = self.wait(self.test.clients[build].send("take_over", account.id))[0]
        if build == BAD_BUILD:
            if reply.values:
                self.violations.append("an upgrade to a build that cannot start has succeeded")
            self.wait(self.test.clients[account.build].send("take_over", account.id))  # A rollback.
            self.open(account)
        elif not reply.values and not may_fail():
            raise Violation(f"a good upgrade has failed: {reply.message}")
        serving = self.ask("process", account.id)[0]
        if serving not in FEES or (reply.values and serving != build):
            raise Violation(f"build {serving} serves after this upgrade to build {build}: {reply}")
        account.build = serving

    def check_calls(self, account, calls, replies, builds, may_fail):
        state = self.read(account.id)
        if state.log[: len(account.log)] != account.log:
            raise Violation(f"acknowledged state has changed: the log {account.log} has become {state.log}")
        fees, replies = dict(state.log), iter(replies)
        for call in calls:
            reply = None if call.method == "tell" else next(replies)
            is_acknowledged = reply is not None and (reply.values or reply.kind == "actor error")
            if call.method in CRASHES:
                if reply.values or call.id in fees:
                    raise Violation(f"a crashing call has taken effect: {reply}")
            elif call.id in fees:
                balance = account.pay(call, fees[call.id])
                is_equal = not is_acknowledged or reply.values == [balance] or f": {balance}" in reply.message
                if not is_equal or fees[call.id] not in map(FEES.get, builds):
                    raise Violation(
                        f"acknowledged state has changed: {call[:3]} gave {reply}, and now gives {balance}"
                    )
            elif is_acknowledged or not may_fail:
                raise Violation(f"{call[:3]} with the reply {reply} was lost")
            if reply is not None and not is_acknowledged and not may_fail and call.method not in CRASHES:
                raise Violation(f"{call[:3]} has failed: {reply.message}")
        if state[:2] != (account.balance, account.log):
            raise Violation(
                f"the state is {state}, and the plain object has {account.balance} and {account.log}"
            )

    def check_final_state(self, account):
        """Transfers arrive after they are acknowledged."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (state := self.read(account.id)) != (account.balance, account.log, account.received):
            if not state.received.items() <= account.received.items() or time.monotonic() > deadline:
                raise Violation(f"the final state is {state}, and the plain object is {account}")
            concurrent.futures.wait(self.reopen(), 1)
            time.sleep(0.05)


class Histories(RoundsCase):
    def test_replies_and_states_equal_those_of_a_plain_object(self):
        self.clients = {build: Client(self, build) for build in (*FEES, BAD_BUILD)}
        self.check_histories(History, [self.restart_head, self.restart_node])


if __name__ == "__main__":
    unittest.main()
