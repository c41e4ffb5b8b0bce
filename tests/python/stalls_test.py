"""A program's own cluster waits for a stalled head or agent, and notices a dead agent."""

import contextlib
import os
import signal
import sys
import time
import unittest
from pathlib import Path

from python_case import TIMEOUT
from support.cluster import ClusterCase
from support.processes import wait_for_output
from support.waiting import wait_until

STALL_SECONDS = (
    17  # More than the longest heartbeat timeout of such a cluster, and the limits that derive from it.
)

PROGRAM = """
import os, numpy, troupe

@troupe.remote
class Counter:
    count = 0
    def add(self):
        self.count += 1
        return self.count

troupe.init("local", num_cpus=2)
counter, stored = Counter.remote(), troupe.put(numpy.ones(100_000))
counter.add.remote().get()
input("ready\\n")
print("result", troupe.remote(lambda array: int(array.sum())).remote(stored).get(), counter.add.remote().get())
"""


def descendants(pid):
    children = [
        int(child)
        for task in Path(f"/proc/{pid}/task").iterdir()
        for child in (task / "children").read_text().split()
    ]
    return [one for child in children for one in (child, *descendants(child))]


def with_command(pids, command):
    return next(pid for pid in pids if Path(f"/proc/{pid}/cmdline").read_text().split("\0")[1:2] == [command])


def send_signal(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Stalls(ClusterCase):
    timeout = TIMEOUT

    def start_program(self):
        (self.work / "program.py").write_text(PROGRAM)
        program = self.start(sys.executable, "-u", "program.py")
        wait_for_output(program, "ready\n", TIMEOUT)
        return program, descendants(program.pid)

    def test_the_program_continues_after_a_stall(self):
        choices = {
            "agent": lambda program, pids: [with_command(pids, "node")],
            "head": lambda program, pids: [with_command(pids, "head")],
            "machine": lambda program, pids: [program.pid, *pids],
        }
        programs = {name: self.start_program() for name in choices}
        stalled = [pid for name, choose in choices.items() for pid in choose(*programs[name])]
        self.addCleanup(send_signal, stalled, signal.SIGCONT)
        send_signal(stalled, signal.SIGSTOP)
        for program, _ in programs.values():
            program.stdin.write(b"\n")
            program.stdin.flush()
        time.sleep(STALL_SECONDS)
        send_signal(stalled, signal.SIGCONT)
        for name, (program, _) in programs.items():
            with self.subTest(name):
                self.assertIn("result 100000 2", self.finish(program))

    def test_a_dead_agent_ends_the_cluster(self):
        program, pids = self.start_program()
        head = with_command(pids, "head")
        os.kill(with_command(pids, "node"), signal.SIGKILL)
        wait_for_output(program, "the local node-1 ", TIMEOUT)
        wait_until(lambda: not Path(f"/proc/{head}").exists())


if __name__ == "__main__":
    unittest.main()
