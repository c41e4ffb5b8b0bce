"""Whole Python programs: their start and end, signals, nodes, and what the cluster's tools show of them."""

import os
import shutil
import signal
import sys
import textwrap
import unittest

from python_case import PACKAGES, TIMEOUT
from support.cluster import ClusterCase
from support.ports import free_port
from support.processes import wait_for_output
from support.waiting import wait_until

PRELUDE = """
import os, signal, sys, threading, time, numpy, troupe

@troupe.remote
class Worker:
    def __init__(self, *arguments): pass
    def pid(self): return os.getpid()
    def sleep(self): time.sleep(1000)
    def items(self): yield time.sleep(1000)
    def say(self, text): print(text, end="")
"""


class ProgramCase(ClusterCase):
    timeout = TIMEOUT

    def script(self, text):
        path = self.work / "program.py"
        path.write_text(PRELUDE + textwrap.dedent(text))
        return [sys.executable, "-u", path]


class OwnCluster(ProgramCase):
    def test_the_first_call_starts_a_cluster_that_ends_with_the_program(self):
        (self.work / "helpers.py").write_text("def double(x): return 2 * x")
        output = self.call(
            *self.script("""
            import helpers
            worker = Worker.remote()
            worker.say.remote("without a newline").get()
            print("result", troupe.remote(lambda: helpers.double(21)).remote().get(), "pid", worker.pid.remote().get())
            worker.sleep.remote()
            threading.Thread(target=worker.sleep.remote().future, daemon=True).start()
        """),
            cwd="/",
        )
        self.assertIn("without a newline", output)
        pid = output.partition("result 42 pid ")[2].split()[0]
        wait_until(lambda: self.call("sh", "-c", f"grep -qs . /proc/{pid}/cmdline || echo gone"))

    def test_each_library_is_an_attribute_of_the_package(self):
        self.call(
            sys.executable,
            "-c",
            "import troupe; troupe.serve.deployment, troupe.train.report, troupe.tune.Tuner",
        )

    def test_code_without_a_file_reaches_the_workers(self):
        process = self.start(sys.executable, "-")
        process.stdin.write(
            b"import troupe\nclass Shift:\n by = 2\n def __call__(self, x): return x + self.by\nprint(troupe.remote(Shift()).remote(40).get())"
        )
        process.stdin.close()
        self.assertIn("42", self.finish(process))

    def test_a_second_session_refuses_the_handles_of_the_first(self):
        output = self.call(
            *self.script("""
            square = troupe.remote(lambda x: x * x)
            old = []
            for session in range(3):
                troupe.init(num_cpus=1)
                worker, group = Worker.remote(), troupe.placement_group([{"CPU": 0.1}])
                for use in old:
                    try:
                        use()
                    except ValueError as error:
                        print(error)
                old = [worker.pid.remote, group.ready]
                assert group.wait() and worker.pid.remote().get() and square.options(cpus=0.5).remote(3).get() == 9
                waiter = threading.Thread(target=lambda ref: ref.get(), args=[worker.sleep.remote()])
                threading.excepthook = lambda arguments: None
                waiter.start()
                troupe.shutdown()
                waiter.join()
        """)
        )
        self.assertEqual(output.count("troupe.shutdown() has ended the connection"), 4, output)

    def test_a_forked_child_leaves_the_cluster_to_its_parent(self):
        self.assertIn(
            "start method",
            self.call(
                *self.script("""
            troupe.init(num_cpus=1)
            worker = Worker.remote()
            pid = worker.pid.remote().get()
            if (child := os.fork()) == 0:
                try:
                    worker.pid.remote().get()
                except ValueError as error:
                    print(error)
                sys.exit(0)
            assert os.waitpid(child, 0)[1] == 0 and worker.pid.remote().get() == pid
        """)
            ),
        )

    def test_ctrl_c_interrupts_each_wait_and_no_wait_holds_the_gil(self):
        # The signal comes from a thread, which can run only while the main thread waits without the GIL.
        self.assertIn(
            "interrupted 9",
            self.call(
                *self.script("""
            import asyncio
            troupe.init(num_cpus=1)
            sys.setswitchinterval(1000)
            worker, client = Worker.remote(), troupe.jobs.Client()
            pending, held = worker.sleep.remote(), client.submit(["true"], hold=True)
            full = troupe.placement_group([{"CPU": 1}])
            assert full.wait()
            Worker.options(name="unplaced", cpus=1).remote()
            unplaced, items, loop = troupe.find("unplaced"), worker.items.remote(), asyncio.new_event_loop()
            waits = [pending.get, lambda: troupe.get([pending], timeout=1000), lambda: troupe.wait([pending]), lambda: next(items), lambda: unplaced.pid,
                     lambda: Worker.remote(pending), lambda: client.wait(held), lambda: client.watch(held), lambda: loop.run_until_complete(pending)]
            count = 0
            for wait in waits:
                try:
                    threading.Timer(0.1, os.kill, [os.getpid(), signal.SIGINT]).start()
                    wait()
                except KeyboardInterrupt:
                    count += 1
            print("interrupted", count)
        """)
            ),
        )


class SharedCluster(ProgramCase):
    def setUp(self):
        super().setUp()
        self.start_head("--port", str(free_port()))
        self.start_node("--name", "first", "--gpus", "2", "--users-dir", self.directory / "users")

    def test_the_tools_show_a_python_actor(self):
        program = self.start(
            *self.script("""
            worker = Worker.options(name="worker", gpus=1).remote()
            worker.say.remote("hello from Python\\n").get()
            print("devices", troupe.remote(gpus=1)(lambda: os.environ["CUDA_VISIBLE_DEVICES"]).remote().get())
            input()
        """)
        )
        wait_for_output(program, "devices 1", TIMEOUT)
        self.assertIn(
            ("worker", "Worker"), [(actor["name"], actor["class"]) for actor in self.listed("actors")]
        )
        self.assertIn("program.py", self.call("troupe", "list", "jobs"))
        self.assertIn('"command":["program.py"]', self.call("troupe", "job", "list", "--json"))
        self.assertIn("hello from Python", self.call("troupe", "logs", "worker"))
        program.send_signal(signal.SIGKILL)
        wait_until(lambda: all(actor["phase"] == "dead" for actor in self.listed("actors")))

    def test_a_detached_actor_restarts_after_its_program_has_exited(self):
        self.call(
            *self.script(
                'Worker.options(name="lasting", lifetime="detached", max_restarts=1).remote(numpy.ones(100_000)).pid.remote().get()'
            )
        )
        self.call(
            *self.script("""
            worker = troupe.find("lasting")
            os.kill(first := worker.pid.remote().get(), signal.SIGKILL)
            assert worker.pid.options(max_task_retries=3).remote().get() != first
        """)
        )

    def test_a_result_that_is_lost_with_its_node_is_recomputed(self):
        second = self.start_node("--name", "second", "--resource", "special=1")
        program = self.start(
            *self.script("""
            troupe.put(numpy.ones(100_000))
            ref = troupe.remote(resources={"special": 1})(lambda: {"array": numpy.arange(200_000)}).remote()
            troupe.wait([ref])
            input("computed\\n")
            total = troupe.remote(node="first")(lambda value: int(value["array"].sum())).remote(ref)
            print("sums", total.get(), ref.get()["array"].sum())
        """)
        )
        wait_for_output(program, "computed", TIMEOUT)
        second.kill()
        wait_until(lambda: sum(node["alive"] for node in self.listed("nodes")) == 1)
        self.start_node("--name", "third", "--resource", "special=1")
        program.stdin.write(b"\n")
        program.stdin.flush()
        self.assertIn("sums 19999900000 19999900000", self.finish(program))

    @unittest.skipUnless(os.geteuid() == 0, "a node needs root to run the work of other users")
    def test_pickles_stay_within_one_user(self):
        token = self.call("troupe", "user", "add", "alice", "--account", "61401").splitlines()[0]
        # Her actor runs on the cluster's node, so her account must be able to read the package.
        self.directory.chmod(0o755)
        packages = self.directory / "packages"
        shutil.copytree(PACKAGES / "troupe", packages / "troupe", ignore=shutil.ignore_patterns("bin"))
        program = self.start(
            *self.script("""
            Worker.options(name="private").remote().pid.remote().get()
            input("ready\\n")
        """),
            TROUPE_TOKEN=token,
            PYTHONPATH=str(packages),
        )
        wait_for_output(program, "ready", TIMEOUT)
        output = self.call(
            *self.script("""
            from troupe._actors import ActorHandle, Description
            found = troupe.find("~alice/private")
            # The second handle skips the caller's own check.
            for handle in (found, ActorHandle(found._troupe_actor, Description("Worker", {"pid": {"streams": False, "options": {}}}))):
                try:
                    handle.pid.remote().get()
                except PermissionError as error:
                    print(error)
        """)
        )
        self.assertRegex(
            output, "a Python actor of another user.*\n.*accepts pickled calls only from its own user"
        )


if __name__ == "__main__":
    unittest.main()
