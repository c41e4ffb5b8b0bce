"""Durable services of several actors lose no money, and reply as plain objects do.

A seed generates a history for two named wallets, their children and the keys of a service. They transfer money at once, on
timers and in awaited calls, while they are restarted, killed, upgraded and rolled back. The builds differ in their messages,
constructor arguments, state and options. Meanwhile the head restarts, and nodes are killed, cut off, and drained and wiped.

A reply is the sum of all that its wallet has spent, so a key that was active twice would give a wrong one.
"""

import collections
import concurrent.futures
import json
import random
import shutil
import signal
import time
import unittest
from dataclasses import dataclass, field

from bank import Client
from rounds import STEPS, TIMEOUT_SECONDS, RoundsCase, Violation
from support.waiting import wait_until

TRANSFERS = ("transfer", "transfer_later", "transfer_and_wait")

Call = collections.namedtuple("Call", "method id amount receiver")
State = collections.namedtuple("State", "opening spent replies received")


@dataclass
class Service:
    settings: dict  # The words of the command `open` for each build.
    id: int = 0
    build: int = 1


@dataclass(eq=False)
class Wallet:
    """The plain object."""

    address: tuple
    service: Service = field(repr=False)
    opening: int = 0
    spent: int = 0
    replies: dict = field(default_factory=dict)
    received: dict = field(default_factory=dict)
    children: list = field(default_factory=list, repr=False)

    @property
    def state(self):
        return State(self.opening, self.spent, self.replies, self.received)


class History:
    def __init__(self, test, seed):
        self.test, self.seed, self.random = test, seed, random.Random(seed)
        self.steps, self.violations, self.call_count = [], [], 0
        self.services, self.wallets = [], []

    def send(self, *words, build=1):
        return self.test.clients[build].send(*words)

    def wait(self, future, what):
        try:
            return future.result(TIMEOUT_SECONDS)
        except TimeoutError:
            raise Violation(f"no reply to {what}") from None

    def ask(self, *words, build=1):
        """Repeats a request until it succeeds."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not (reply := self.wait(self.send(*words, build=build), words)[0]).values:
            if time.monotonic() > deadline:
                raise Violation(f"{words} keeps failing: {reply.message}")
            time.sleep(0.05)
        return reply.values

    def read(self, wallet):
        opening, spent, count, *rest = self.ask("state", *wallet.address)
        pairs = list(zip(rest[::2], rest[1::2], strict=True))
        return State(opening, spent, dict(pairs[:count]), dict(pairs[count:]))

    def open_service(self, name, partitions):
        opening = self.random.choice([0, 500])
        journals = ["node", "node", "store", self.test.directory]
        isolations = ["light", "light", "light", "process"]
        settings = {
            build: (
                name,
                self.random.choice(journals),
                self.random.choice(isolations),
                partitions,
                opening,
                0,
            )
            for build in (1, 2)
        }
        service = Service(settings)
        service.id = self.ask("open", *settings[1])[0]
        self.services.append(service)
        addresses = [(name, key) for key in ("ada", "bob", "cy")] if partitions else [(service.id, "-")]
        self.wallets += [Wallet(address, service, opening) for address in addresses]

    def run(self):
        try:
            for name, partitions in [("a", 0), ("b", 0), ("keys", 2)]:
                self.open_service(f"{name}{self.seed}", partitions)
            for _ in range(STEPS):
                self.step()
                self.test.finished_steps += 1
            self.check_final_states()
        except Violation as violation:
            self.violations.append(str(violation))
        children = [child.address[0] for wallet in self.wallets for child in wallet.children]
        concurrent.futures.wait(
            [self.send("kill", actor, "-") for actor in (*children, *(one.id for one in self.services))], 10
        )
        return self

    def draw_call(self, wallet):
        self.call_count += 1
        weights = {
            "credit": 2,
            "transfer": 6,
            "open_child": 1.5 * (len(self.wallets) < 8),
            "transfer_and_wait": 6 * bool(wallet.children),
            "transfer_later": 3,
            "draw": 2,
        }
        method = self.random.choices(list(weights), list(weights.values()))[0]
        receivers = wallet.children if method == "transfer_and_wait" else self.wallets
        return Call(method, self.call_count, self.random.randint(1, 20), self.random.choice(receivers))

    def words_of(self, call):
        if call.method == "open_child":
            return (*call[:3], f"child{self.seed}-{call.id}" if call.amount % 2 else "-")
        return (*call[:3], *call.receiver.address)

    def step(self):
        """Sends some calls to one wallet, while something happens to it or to another."""
        wallet = self.random.choice(self.wallets)
        calls = [self.draw_call(wallet) for _ in range(self.random.randint(1, 6))]
        event = self.random.choice(["nothing", "restart", "kill", "change the build", "change the build"])
        victim = self.random.choice([wallet, self.random.choice(self.wallets)])
        self.steps.append(
            f"{wallet.address}: {' '.join(call.method for call in calls)}; {event}: {victim.address} {victim.service}"
        )

        epoch = self.test.node_epoch
        has_own_process = (
            victim.service.settings[victim.service.build][2] == "process"
            and victim.address[0] == victim.service.id
        )
        pid = self.ask("process", *victim.address)[1] if event == "kill" and has_own_process else 0
        words = [word for call in calls for word in self.words_of(call)]
        replies = self.send("calls", *wallet.address, *words, build=self.random.choice([1, 2]))
        time.sleep(self.random.choice([0, 0.002, 0.02]))
        if pid:
            self.test.kill_worker(pid)
        elif event == "restart":
            self.wait(self.send("restart", victim.service.id, "-"), "a restart")
        elif event == "change the build":
            self.change_build(victim.service, 3 - victim.service.build)
        *replies, _ = self.wait(replies, [call[:3] for call in calls])
        self.check_calls(wallet, calls, replies, self.test.lost_node_since(epoch))

    def change_build(self, service, build):
        epoch = self.test.node_epoch
        words = "take_over" if build == 2 else "roll_back", *service.settings[build]
        reply = self.wait(self.send(*words, build=build), words)[0]
        if not reply.values and not self.test.lost_node_since(epoch):
            return self.violations.append(f"a good change to build {build} has failed: {reply.message}")
        if not reply.values:
            self.ask(*words, build=build)
        service.build = build
        for wallet in self.wallets:
            if wallet.service is service and self.ask("process", *wallet.address)[0] != build:
                self.violations.append(f"{wallet.address} has not followed its service to build {build}")

    def check_calls(self, wallet, calls, replies, may_fail):
        state = self.read(wallet)
        for call, reply in zip(calls, replies, strict=False):
            if not reply.values and not may_fail:
                self.violations.append(f"{call[:3]} has failed: {reply.message}")
            if call.id not in (state.received if call.method == "credit" else state.replies):
                if reply.values:
                    raise Violation(f"{call[:3]} with the reply {reply} was lost")
                continue
            expected = self.apply(wallet, call, state.replies.get(call.id))
            if reply.values and reply.values != [expected]:
                raise Violation(f"{call[:3]} gave {reply.values}, and the plain object gives {expected}")
        if state[:3] != wallet.state[:3]:
            raise Violation(f"the state is {state}, and the plain object is {wallet}")

    def apply(self, wallet, call, stored_reply):
        """The plain object cannot know a random number or the ID of a child, but these must never change."""
        if call.method == "credit":
            wallet.received[call.id] = call.amount
            return call.amount
        if call.method in TRANSFERS:
            wallet.spent += call.amount
            call.receiver.received[call.id] = call.amount
        elif call.method == "open_child":
            wallet.children.append(Wallet((stored_reply, "-"), wallet.service))
            self.wallets.append(wallet.children[-1])
        wallet.replies[call.id] = wallet.spent if call.method in TRANSFERS else stored_reply
        return wallet.replies[call.id]

    def check_final_states(self):
        """A message with a field that its receiver lacks waits until both have the same build."""
        build = self.random.choice([1, 2])
        for service in self.services:
            if service.build != build:
                self.change_build(service, build)
        deadline = time.monotonic() + TIMEOUT_SECONDS
        for wallet in self.wallets:
            while (state := self.read(wallet)) != wallet.state:
                if not state.received.items() <= wallet.received.items() or time.monotonic() > deadline:
                    raise Violation(
                        f"money is not conserved: the final state is {state}, and the plain object is {wallet}"
                    )
                time.sleep(0.05)


class Histories(RoundsCase):
    head_defaults = {"--heartbeat-timeout": "4000"}

    def kill_light_worker(self, _):
        actors = json.loads(self.call("troupe", "durable", "list", "--json"))
        for pid in [actor["pid"] for actor in actors if actor["isolation"] == "light" and actor["pid"]][:1]:
            self.kill_worker(pid)

    def cut_off_node(self, name):
        """Its workers keep running while the head starts their actors elsewhere."""
        self.node_epoch += 1
        self.nodes[name].send_signal(signal.SIGSTOP)
        self.wait_for_loss(name)
        steps = self.finished_steps
        wait_until(
            lambda deadline=time.monotonic() + 0.5: (
                self.finished_steps > steps + 10 or time.monotonic() > deadline
            )
        )
        self.node_epoch -= 1
        self.restart_node(name)

    def drain_and_wipe_node(self, name):
        self.node_epoch += 1
        self.assertIn("is empty", self.call("troupe", "drain", name, "--in", "0s"))
        shutil.rmtree(self.directory / "home" / "journals" / name, ignore_errors=True)
        self.call("troupe", "drain", name, "--undo")
        self.node_epoch += 1

    def test_money_is_conserved_and_replies_equal_those_of_plain_objects(self):
        self.clients = {build: Client(self, build, f"wallets_{build}") for build in (1, 2)}
        faults = [
            self.restart_head,
            self.restart_node,
            self.kill_light_worker,
            self.cut_off_node,
            self.drain_and_wipe_node,
        ]
        self.check_histories(History, faults)


if __name__ == "__main__":
    unittest.main()
