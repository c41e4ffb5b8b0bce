"""With the default settings, a pause is not a death, an exit is not a cancellation, and no output is dropped."""

import signal
import subprocess
import sys
import unittest

from python_case import TIMEOUT
from support.cluster import Cluster, ClusterCase
from support.processes import wait_for_output
from support.waiting import wait_until

PRELUDE = """
import asyncio, os, signal, sys, time, troupe

class Ledger:
    def __init__(self, start=0):
        time.sleep(start)
        self.rows = []
    def add(self, row):
        time.sleep(0.01)
        self.rows.append(row)
    def wait_for(self, path):
        while not os.path.exists(path):
            time.sleep(0.01)
    def pid(self):
        return os.getpid()
    def read(self):
        return self.rows

class AsyncLedger(Ledger):
    async def add(self, row):
        await asyncio.sleep(0.2)
        self.rows.append(row)

def ledger(name, *arguments, kind=Ledger, **options):
    options |= dict(name=name, lifetime="detached")
    return troupe.remote(kind).options(**options).remote(*arguments)
"""


class Defaults(ClusterCase):
    timeout = TIMEOUT
    head_defaults = {}  # noqa: RUF012

    def setUp(self):
        super().setUp()
        self.env["TROUPE_TEST_FLUSH_SECONDS"] = "2"
        self.start_head()
        self.node = self.start_node()

    def command(self, code):
        return sys.executable, "-u", "-c", PRELUDE + code

    def rows(self, name):
        code = f"print(sorted(troupe.get_actor({name!r}).read.remote().get()))"
        return self.call(*self.command(code)).strip()

    def test_calls_run_after_their_program_has_exited(self):
        calls = "[actor.add.remote(row) for row in range(30)]"
        for name, code in {
            "discarded": f"actor = ledger(NAME); actor.read.remote().get(); {calls}",
            "kept": f"actor = ledger(NAME); actor.read.remote().get(); refs = {calls}",
            "slow start": f"actor = ledger(NAME, 5); {calls}",
            "coroutines": f"actor = ledger(NAME, kind=AsyncLedger); {calls}",
            "busy": f"actor = ledger(NAME); actor.wait_for.remote(os.path.abspath('go')); {calls}",
            "pending arguments": "actor = ledger(NAME); same = troupe.remote(lambda row: row)\n"
            "for row in range(30): actor.add.remote(same.remote(row))",
            "from a function": "actor = ledger(NAME); actor.read.remote().get()\n"
            f"troupe.remote(lambda actor: len({calls})).remote(actor).get()",
            "from a function to a slow start": "actor = ledger(NAME, 5)\n"
            f"troupe.remote(lambda actor: len({calls})).remote(actor).get()",
            "from an actor": f"class Sender:\n  def send(self, actor): {calls}\n"
            "sender = troupe.remote(Sender).remote(); sender.send.remote(ledger(NAME)).get()",
            "slow arguments from an actor": "slow = troupe.remote(lambda row: time.sleep(0.2) or row)\n"
            "class Sender:\n  def send(self, actor): [actor.add.remote(slow.remote(row)) for row in range(30)]\n"
            "sender = troupe.remote(Sender).options(num_cpus=0).remote()\n"
            "sender.send.remote(ledger(NAME, kind=AsyncLedger)).get()",
            "slow arguments": "actor = ledger(NAME, kind=AsyncLedger)\n"
            "slow = troupe.remote(lambda row: time.sleep(0.2) or row)\n"
            "for row in range(30): actor.add.remote(slow.remote(row))",
        }.items():
            with self.subTest(name):
                (self.work / "go").unlink(missing_ok=True)
                self.call(*self.command(code.replace("NAME", repr(name))))
                (self.work / "go").touch()
                wait_until(lambda name=name: self.rows(name) == str(list(range(30))))

    def test_an_actor_that_keeps_calling_does_not_fail_the_program(self):
        code = """
slow = troupe.remote(lambda: time.sleep(0.05))
@troupe.remote(num_cpus=0)
class Sender:
    async def send(self, actor):
        calls = []
        while True:
            calls = [*calls[-1:], actor.add.remote(slow.remote())]
            await calls[0]
actor, sender = ledger('endless'), Sender.remote()
sending = sender.send.remote(actor)
while len(actor.read.remote().get()) < 3: time.sleep(0.01)"""
        self.assertNotIn("were lost", self.call(*self.command(code)))

    def test_a_call_that_cannot_be_sent_fails_its_program(self):
        code = "ledger('first', num_cpus=2).read.remote().get(); ledger('second', num_cpus=2).add.remote(1)"
        self.assertIn("were lost", self.call(*self.command(code), status=1))

    def test_a_reference_that_its_actor_has_not_received_fails_the_program(self):
        code = """
actor = ledger('stopped'); os.kill(actor.pid.remote().get(), signal.SIGSTOP)
actor.add.remote(troupe.put(bytes(1 << 20)))"""
        self.assertIn("were lost", self.call(*self.command(code), status=1))

    def test_the_exit_does_not_wait_for_an_actor_that_ends_with_the_program(self):
        code = """
@troupe.remote
class Manager:
    def spawn(self):
        self.children = [troupe.remote(Ledger).options(num_cpus=2).remote() for _ in range(2)]
        return self.children
manager = Manager.remote()
children = manager.spawn.remote().get()
for child in children: child.add.remote(1)"""
        self.assertNotIn("lost", self.call(*self.command(code)))

    def test_the_files_that_workers_write_to_their_copy_are_kept(self):
        (self.work / "code").mkdir()
        (self.work / "code/same").touch()
        code = """
troupe.init(sys.argv[1], runtime_env={"working_dir": "code"})
troupe.remote(lambda: open("model.pt", "w").write("weights")).remote().get()"""
        for count, address in enumerate(("auto", "local"), 1):
            said = self.call(*self.command(code), address)
            wait_until(lambda count=count: len(list(self.directory.glob("home/kept/**/model.pt"))) == count)
        self.assertIn("are kept in", said)
        self.assertEqual(list(self.directory.glob("home/kept/**/same")), [])

    def test_a_reader_that_has_exited_takes_no_item_from_a_queue(self):
        queue = (
            "queue = troupe.Queue(actor_options=dict(name='q', lifetime='detached', get_if_exists=True))\n"
        )
        reader = "loop = asyncio.new_event_loop(); task = loop.create_task(queue.get_async())\n"
        reader += "loop.run_until_complete(asyncio.sleep(0)); queue.qsize()"
        self.call(*self.command(queue + "queue.qsize(); " + reader))
        self.assertIn("item", self.call(*self.command(queue + "queue.put('item'); print(queue.get(False))")))

    def test_actors_survive_a_pause_of_their_node(self):
        code = "actor = ledger('paused'); actor.add.remote(1).get(); input('ready\\n')\n"
        program = self.start(*self.command(code + "print(actor.read.remote().get())"))
        wait_for_output(program, "ready\n")
        # The pause lasts until a head with a short timeout has given up on a node that paused later.
        impatient = self.enterContext(Cluster())
        impatient.start_head("--heartbeat-timeout", "4s")
        for node in (self.node, impatient.start_node()):
            self.addCleanup(node.send_signal, signal.SIGCONT)
            node.send_signal(signal.SIGSTOP)
        wait_until(lambda: not any(node["alive"] for node in impatient.listed("nodes")))
        self.node.send_signal(signal.SIGCONT)
        program.stdin.write(b"\n")
        program.stdin.flush()
        self.assertIn("[1]", self.finish(program))
        self.assertEqual([node["alive"] for node in self.listed("nodes")], [True])

    def test_printing_waits_for_a_slow_reader_and_delays_no_other_program(self):
        code = """
def rows():
    open("started", "w").close()
    for row in range(100_000):
        print(row, "." * 50)
    open("finished", "w").close()
troupe.remote(rows).remote().get()"""
        program = self.start(*self.command(code), stdout=subprocess.PIPE)
        wait_until((self.work / "started").exists)
        other = "troupe.remote(lambda: [print('row') for _ in range(50_000)] and None).remote().get()"
        self.assertEqual(self.call(*self.command(other)).count("row\n"), 50_000)
        self.assertFalse((self.work / "finished").exists())
        with program.stdout:
            self.assertEqual([int(line.split()[1]) for line in program.stdout], list(range(100_000)))
        self.finish(program)


if __name__ == "__main__":
    unittest.main()
