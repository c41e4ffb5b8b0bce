"""Which node is reserved for a batch job that needs a whole node, while function workers hold GPUs."""

import signal
import json
import sys
import textwrap
import unittest

from python_case import PACKAGES
from support.cluster import ClusterCase
from support.job_cluster import UNTIL_GO, JobsCase
from support.processes import wait_for_output
from support.waiting import wait_until

ONE_GPU = ("--queue", "one", "--gpus", "1")

# No worker reaches a boundary between two functions, so only the first one's retirement tells the head about them.
PRELUDE = """
import os, signal, time, troupe

@troupe.remote(gpus=1)
def on_gpu(function): function()

@troupe.remote
class Service:
    def ping(self): pass

on_gpu.remote(lambda: None).get()
print("first result")
while not os.path.exists("continue"): time.sleep(0.01)
"""


class WideJob(JobsCase):
    """Two endless jobs hold the GPUs of node a, and a program uses those of node b."""

    def setUp(self):
        super().setUp()
        self.cluster = self.new_cluster()
        self.cluster.start_node("a", "--cpus", "4", "--gpus", "2")
        self.cluster.set_queues("{one: {}, two: {quota: {gpus: 2, cpus: 1}}}")
        self.on_a = [self.cluster.submit_script(UNTIL_GO, *ONE_GPU) for _ in range(2)]
        for number in self.on_a:
            self.cluster.wait_for_state(number, "running")
        self.cluster.start_node("b", "--cpus", "4", "--gpus", "2")

    def program_gpus(self):
        return sum(job["gpus"] for job in self.cluster.jobs("--active") if job["kind"] == "program")

    def submit_behind_program(self, text, gpus):
        """Submits the wide job when the program holds that many GPUs, and returns the program."""
        (self.cluster.work / "program.py").write_text(PRELUDE + textwrap.dedent(text))
        program = self.cluster.start(
            sys.executable, "-u", "program.py", TROUPE_QUEUE="one", PYTHONPATH=str(PACKAGES)
        )
        wait_for_output(program, "first result")
        wait_until(lambda: self.program_gpus() == 0, program.output)
        (self.cluster.work / "continue").touch()
        wait_until(lambda: self.program_gpus() == gpus, program.output)
        self.wide = self.cluster.submit("--queue", "two", "--gpus", "2", "--", "true")
        return program

    def assert_not_reserved(self, node):
        """Checks that a later job gets the free GPU of that node while the wide job waits."""
        later = self.cluster.submit_script(UNTIL_GO, *ONE_GPU)
        self.assert_fields(self.cluster.wait_for_state(later, "running"), nodes=[node])
        self.assert_fields(self.cluster.job(self.wide), state="waiting")

    def test_a_worker_that_has_retired_marks_later_workers(self):
        self.submit_behind_program(
            "troupe.get([on_gpu.remote(lambda: time.sleep(1000)) for _ in range(2)])", gpus=2
        )
        self.cluster.run("job", "stop", self.on_a[0])
        self.assert_not_reserved("a")

    def test_a_worker_that_stays_for_its_actor_does_not_attract_the_reservation(self):
        self.submit_behind_program(
            """
            on_gpu.remote(lambda: Service.options(name="service").remote()).get()
            time.sleep(1000)
        """,
            gpus=1,
        )
        self.assert_not_reserved("b")

    def test_a_program_continues_while_its_worker_blocks_the_job(self):
        self.cluster.run("drain", "a")
        self.submit_behind_program(
            """
            on_gpu.remote(lambda: Service.options(name="service").remote()).get()
            while not os.path.exists("submitted"): time.sleep(0.01)
            on_gpu.remote(lambda: None).get()
        """,
            gpus=1,
        )
        self.cluster.wait_for_job(self.wide, lambda job: "function worker" in job["note"])
        (self.cluster.work / "submitted").touch()
        self.cluster.wait_for_state(self.wide, "succeeded")

    def assert_function_gets_actor_behind_job(self, function):
        self.cluster.run("drain", "a")
        program = self.submit_behind_program(
            f"""
            from concurrent.futures import ThreadPoolExecutor

            def use_actor(path=os.path.abspath("submitted")):
                while not os.path.exists(path): time.sleep(0.01)
                Service.options(gpus=1).remote().ping.remote().get()

            on_gpu.remote({function}).get()
        """,
            gpus=1,
        )
        (self.cluster.work / "submitted").touch()
        self.cluster.wait_for_state(self.wide, "succeeded")
        self.cluster.finish(program)

    def test_a_nested_function_gets_an_actor_that_is_behind_the_job(self):
        # If it requested a GPU, the nested function could take the free one before its parent begins to wait.
        self.assert_function_gets_actor_behind_job("lambda: troupe.remote(use_actor).remote().get()")

    def test_a_thread_gets_an_actor_that_is_behind_the_job(self):
        self.assert_function_gets_actor_behind_job("lambda: ThreadPoolExecutor().submit(use_actor).result()")

    def test_a_worker_of_a_paused_program_does_not_attract_the_reservation(self):
        program = self.submit_behind_program(
            """
            driver = os.getpid()
            on_gpu.remote(lambda: os.kill(driver, signal.SIGSTOP)).get()
        """,
            gpus=1,
        )
        self.addCleanup(program.send_signal, signal.SIGCONT)
        self.assert_not_reserved("b")

    def test_a_worker_whose_nested_function_is_behind_the_job_does_not_attract_the_reservation(self):
        self.submit_behind_program(
            """
            on_gpu.remote(lambda: on_gpu.options(gpus=2).remote(lambda: None)).get()
            time.sleep(1000)
        """,
            gpus=1,
        )
        self.assert_not_reserved("b")


class NestedPrograms(JobsCase):
    def setUp(self):
        super().setUp()
        self.cluster = self.new_cluster()
        self.cluster.start_node("a", "--cpus", "2", "--gpus", "1")

    def test_a_trial_runs_its_functions_on_its_own_gpu(self):
        (self.cluster.work / "trial.py").write_text(
            textwrap.dedent("""
            import troupe
            print("reward:", troupe.remote(gpus=1)(lambda: 42).remote().get())
        """)
        )
        options = ("--metric", "reward", "--goal", "maximize", "--set", "troupe.gpus=1")
        self.assertIn(
            "42",
            self.cluster.text("sweep", "run", "trial.py", "a=range(0,2)", *options, PYTHONPATH=str(PACKAGES)),
        )

    def test_a_job_waits_for_its_own_job_although_a_wider_one_is_ahead(self):
        parent = self.cluster.submit_script(UNTIL_GO + "; troupe job submit --wait -- true")
        self.cluster.wait_for_state(parent, "running")
        wide = self.cluster.submit("--cpus", "2", "--", "true")
        self.cluster.go()
        for number in (parent, wide):
            self.cluster.wait_for_state(number, "succeeded")


class WholeNode(ClusterCase):
    """Programs and jobs share one node of two CPUs."""

    def setUp(self):
        super().setUp()
        self.start_head()
        self.start_node("--cpus", "2")

    def start_program(self, text):
        (self.work / "program.py").write_text(
            "import os, subprocess, sys, time, troupe\n" + textwrap.dedent(text)
        )
        program = self.start(sys.executable, "-u", "program.py")
        wait_for_output(program, "started")
        return program, self.start("troupe", "job", "submit", "--wait", "--cpus", "2", "--", "true")

    def test_an_endless_map_of_nested_functions_lets_a_whole_node_job_start(self):
        program, job = self.start_program("""
            leaf = troupe.remote(lambda: time.sleep(0.3))
            branch = troupe.remote(lambda: troupe.get([leaf.remote(), leaf.remote()]))
            results = [branch.remote() for _ in range(10_000)]
            troupe.wait(results, num_returns=8)
            print("started")
            troupe.get(results)
        """)
        self.finish(job)
        self.call("troupe", "job", "stop", "--all", "--force")
        program.wait(self.timeout)
        self.assertNotIn("SIGSEGV", program.output())

    def test_the_commands_that_a_program_runs_overtake_a_whole_node_job(self):
        program, job = self.start_program("""
            @troupe.remote(cpus=1)
            class Holder:
                def ping(self): pass
            holder = Holder.remote()
            holder.ping.remote().get()
            print("started")
            while "waiting" not in subprocess.check_output(["troupe", "job", "list"], text=True):
                time.sleep(0.1)
            subprocess.run("troupe job submit --wait -- true; :", shell=True, check=True)
            subprocess.run([sys.executable, "-c", "import troupe; troupe.remote(print).remote().get()"], check=True)
        """)
        self.finish(program)
        self.finish(job)

    def test_a_job_submits_to_its_own_queue(self):
        (self.work / "queues.yaml").write_text("queues: {lab: {}}")
        self.call("troupe", "queue", "set", "queues.yaml")
        self.call(
            "troupe",
            "job",
            "submit",
            "--wait",
            "--queue",
            "lab",
            "--",
            "troupe",
            "job",
            "submit",
            "--wait",
            "--",
            "true",
        )
        self.assertEqual(
            [json.loads(line)["queue"] for line in self.call("troupe", "job", "list", "--json").splitlines()],
            ["lab", "lab"],
        )


if __name__ == "__main__":
    unittest.main()
