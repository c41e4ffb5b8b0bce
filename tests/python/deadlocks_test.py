"""Deadlocks are reported and broken, and waits that merely look like them are left alone.

All programs run at once, each with a custom resource of its own, because each takes several rounds of the detector."""

import json
import re
import sys
import textwrap
import unittest

from python_case import TIMEOUT
from support.cluster import ClusterCase
from support.processes import wait_for_output
from support.waiting import wait_until

PROLOGUE = """
import concurrent.futures, os, subprocess, sys, threading, time, troupe

KEY = sys.argv[1]
ONE = {"resources": {KEY: 1}}

def pause():
    while not os.path.exists("go"):
        time.sleep(0.1)

@troupe.remote
class Actor:
    def ping(self): return 1
    def run(self, work, *arguments): return work(*arguments)

def holder(**options):
    actor = Actor.options(**ONE | options).remote()
    actor.ping.remote().get()
    return actor

def call_holder(): return Actor.options(**ONE).remote().ping.remote().get()
"""

# Each maps to the program, and to a part of its cycle.
DEADLOCKS = {
    "actor": (
        "kept = holder(); call_holder()",
        r"program \d+ \(actor.py\) waits for actor \S+ \(\S*Actor\), which needs actor 1 but is blocked by actor \S+ \(\S*Actor\), "
        r"which is kept for program \d+",
    ),
    "function": (
        "kept = holder(); troupe.get([troupe.remote(os.getpid, **ONE).remote() for _ in range(100)])",
        "needs function 1",
    ),
    "argument": (
        "kept = holder(); troupe.remote(str).remote(troupe.remote(os.getpid, **ONE).remote()).get()",
        "needs argument 1",
    ),
    "first": (
        "kept = holder(); troupe.wait([troupe.remote(os.getpid, **ONE).remote() for _ in range(2)])",
        "needs first 1",
    ),
    "child": ("holder().run.remote(call_holder).get()", r"deadlock: actor \S+ \S+ waits for actor"),
    "nested": ("troupe.remote(call_holder, **ONE).remote().get()", "needs nested 1"),
    "group": (
        "kept = holder(); troupe.get(troupe.placement_group([{KEY: 1}]).ready())",
        "waits for placement group",
    ),
    "pool": (
        "kept = holder(); concurrent.futures.ThreadPoolExecutor(2).submit(call_holder).result()",
        "needs pool 1",
    ),
    "constructor": (
        """
        @troupe.remote(**ONE)
        class Parent:
            def __init__(self): call_holder()
            def ping(self): pass
        Parent.remote().ping.remote().get()
    """,
        r"Parent\) waits for actor",
    ),
    "threaded": (
        """
        def descend(actor, depth): return depth and actor.run.remote(descend, actor, depth - 1).get()
        actor = Actor.options(max_concurrency=2).remote()
        descend(actor, 3)
    """,
        r"Actor\) waits for actor",
    ),
    "joined": (
        """
        def in_thread(actor): return concurrent.futures.ThreadPoolExecutor().submit(lambda: actor.ping.remote().get()).result()
        actor = Actor.remote()
        actor.run.remote(in_thread, actor).get()
    """,
        r"Actor\) waits for actor",
    ),
    "job": (
        """
        from troupe import jobs
        kept = holder()
        client = jobs.Client()
        sys.exit(client.wait(client.submit(["true"], cpus=0, **ONE)).message)
    """,
        r"waits for job \d+ \(true\), which needs job 1",
    ),
}

# Each holds its resource until the file `go` exists.
LOOKALIKES = {
    "busy": "Actor.options(**ONE).remote().run.remote(pause); call_holder()",
    "timer": """
        kept = holder()
        threading.Thread(target=lambda: (pause(), troupe.kill(kept))).start()
        call_holder()
    """,
    "sibling": """
        kept, manager = holder(), Actor.remote()
        manager.run.remote(lambda actor: (pause(), troupe.kill(actor)), kept)
        call_holder()
    """,
    "timeout": """
        kept, waiting = holder(), Actor.options(**ONE).remote()
        reply = waiting.ping.remote()
        while not os.path.exists("go"):
            troupe.wait([reply], timeout=15)
        troupe.kill(kept)
        reply.get()
    """,
    "coordinator": """
        @troupe.remote(max_concurrency=4)
        class Coordinator:
            def __init__(self): self.has_data = threading.Event()
            def run(self, own): return Actor.remote().run.remote(lambda: own.take.remote().get()).get()
            def take(self): return self.has_data.wait()
            def put(self): self.has_data.set()
        coordinator = Coordinator.remote()
        result = coordinator.run.remote(coordinator)
        pause()
        coordinator.put.remote()
        result.get()
    """,
    "background": """
        script = f"troupe job submit --wait --cpus 0 --resource {KEY}=1 -- true >log 2>&1 & until [ -e go ]; do sleep 0.3; done"
        subprocess.run(["troupe", "job", "submit", "--wait", "--cpus", "0", "--resource", f"{KEY}=1", "--", "sh", "-c", script], check=True)
        print(open("log").read())
    """,
    "stranger": """
        if len(sys.argv) > 2:
            sys.exit(troupe.remote(lambda: (open("held", "w").close(), pause())[0], **ONE).remote().get())
        other = subprocess.Popen([sys.executable, *sys.argv, "holds"])
        while not os.path.exists("held"):
            time.sleep(0.1)
        call_holder()
        sys.exit(other.wait())
    """,
}


class Deadlocks(ClusterCase):
    timeout = TIMEOUT

    def start_cluster(self, resources, *options):
        self.start_head(*options)
        self.start_node(
            "--cpus", "32", *(f"--resource={name}={amount}" for name, amount in resources.items())
        )

    def start_program(self, name, text, *arguments):
        (self.work / f"{name}.py").write_text(PROLOGUE + textwrap.dedent(text))
        return self.start(sys.executable, f"{name}.py", name, *arguments)

    def warnings(self):
        return [
            line
            for line in json.loads(self.call("troupe", "status", "--json"))["warnings"]
            if line.startswith("deadlock")
        ]

    def test_the_youngest_request_fails_and_other_waits_continue(self):
        self.start_cluster(
            dict.fromkeys([*DEADLOCKS, *LOOKALIKES, "script", "reboot", "timed"], 1) | {"pair": 2},
            "--deadlock-timeout",
            "2s",
        )
        spare = self.start_node("--name", "spare", "--resource", "reboot=1")
        rebooted = self.start_program(
            "reboot",
            """
            kept = [holder(max_restarts=-1) for _ in range(2)]
            print("has both", flush=True)
            while sum(node["Alive"] for node in troupe.nodes()) > 1:
                time.sleep(0.1)
            troupe.get([actor.ping.options(max_task_retries=-1).remote() for actor in kept])
        """,
        )
        wait_for_output(rebooted, "has both")
        self.stop_process(spare)
        lookalikes = {name: self.start_program(name, text) for name, text in LOOKALIKES.items()} | {
            "reboot": rebooted
        }
        programs = {name: self.start_program(name, text) for name, (text, _) in DEADLOCKS.items()}
        submit = ("troupe", "job", "submit", "--wait", "--cpus", "0", "--resource", "script=1", "--")
        script = self.start(*submit, *submit, "true")
        pair = """
            kept = holder()
            open(sys.argv[2], "w").close()
            while not os.path.exists(sys.argv[3]):
                time.sleep(0.1)
            call_holder()
        """
        timed = self.start_program(
            "timed", "kept = holder(); Actor.options(**ONE).remote().ping.remote().get(timeout=3600)"
        )
        older = self.start_program("pair", pair, "older", "younger")
        younger = self.start(sys.executable, "pair.py", "pair", "younger", "older_has_asked")
        wait_for_output(older, "waiting for pair")
        (self.work / "older_has_asked").touch()

        for name, program in programs.items():
            with self.subTest(name):
                output = self.finish(program, 1)
                warning = re.search(r"deadlock: .* fails after 2s\n", output)
                self.assertTrue(warning, output)
                self.assertRegex(warning[0], DEADLOCKS[name][1])
                self.assertRegex(output[warning.end() :], "deadlock")
        with self.subTest("the script of a job waits for another job"):
            self.assertRegex(
                self.finish(script, 1),
                r"(?s)warning: deadlock: job \d+ \(troupe\) waits for job .*failed: a deadlock",
            )
        with self.subTest("two programs"):
            self.assertIn("DeadlockError", self.finish(younger, 1))
            self.assertIn("deadlock: ", self.finish(older))
        with self.subTest("a wait with a long timeout is reported, and continues"):
            wait_for_output(timed, "deadlock: .* times out")
            self.assertIsNone(timed.poll())
        (self.work / "go").touch()
        self.start_node("--name", "spare", "--resource", "reboot=1")
        for name, program in lookalikes.items():
            with self.subTest(name):
                self.assertNotIn("deadlock", self.finish(program))

    def test_an_actor_that_holds_all_cpus_runs_its_functions_on_them(self):
        self.start_cluster({})
        self.finish(
            self.start_program(
                "lender",
                """
            def leaf(): return os.getpid()
            def branch(): return troupe.remote(leaf).remote().get()
            def root(): return os.getpid() not in troupe.get([troupe.remote(branch).remote() for _ in range(20)])
            for concurrency in (1, 4):
                assert Actor.options(cpus=32, max_concurrency=concurrency).remote().run.remote(root).get()
        """,
            )
        )

    def test_without_a_timeout_the_status_shows_the_cycle_until_it_ends(self):
        self.start_head("--deadlock-timeout", "0")
        self.start_node("--cpus", "4", "--gpus", "2")
        (self.work / "sweep.yaml").write_text(
            "{command: [echo, loss=1], method: grid, metric: {name: loss}, parameters: {x: {values: [1]}}, troupe: {gpus: 2}}"
        )
        job = self.start(
            "troupe", "job", "submit", "--wait", "--gpus", "1", "--", "troupe", "sweep", "run", "sweep.yaml"
        )
        [warning] = wait_until(self.warnings, timeout=TIMEOUT)
        self.assertRegex(
            warning,
            r"which needs gpu 2 but is blocked by job \d+ \(troupe\), which waits for program \d+ \(\S+\)$",
        )
        wait_for_output(job, "deadlock: ")
        self.start_node("--gpus", "2")
        self.finish(job)
        wait_until(lambda: not self.warnings())


if __name__ == "__main__":
    unittest.main()
