"""The nodes, user limits and quotas of a queue apply to actors, functions and trials as they do to batch jobs."""

import sys
import textwrap
import unittest

from python_case import TIMEOUT
from support.job_cluster import UNTIL_GO, JobsCase
from support.waiting import wait_until

PRELUDE = """
import os, time, numpy, troupe
troupe.init()

@troupe.remote
def where(*_):
    return os.path.basename(os.environ["TEST_NODE"])

@troupe.remote
class Member:
    def where(self):
        return os.path.basename(os.environ["TEST_NODE"])
"""


class QueueRules(JobsCase):
    def setUp(self) -> None:
        self.cluster = self.new_cluster()
        self.cluster.start_node("cpu1", "--cpus", "4", "--label", "partition=cpu")
        self.cluster.start_node("gpu1", "--cpus", "4", "--gpus", "2")

    def start_program(self, body: str, **variables: str):
        (self.cluster.work / "program.py").write_text(PRELUDE + textwrap.dedent(body))
        return self.cluster.start(sys.executable, "program.py", **variables)

    def output_of(self, body: str, **variables: str) -> str:
        program = self.start_program(body, **variables)
        self.assertEqual(program.wait(TIMEOUT), 0, program.output())
        return program.output()

    def test_every_kind_of_work_stays_on_the_nodes_of_its_queue(self) -> None:
        self.cluster.set_queues('{cpu: {labels: {partition: cpu}}, gpu: {nodes: ["gpu[1-2]"]}}')
        listed = {queue["queue"]: queue["nodes"] for queue in self.cluster.records("queue", "list")}
        self.assertEqual(listed, {"cpu": ["cpu1"], "gpu": ["gpu1"], "default": ["cpu1", "gpu1"]})
        self.assertRegex(self.cluster.text("queue", "list"), r"gpu\[1-2\] +gpu1")
        (self.cluster.work / "trial.sh").write_text(
            f"#!/bin/sh\nbasename $TEST_NODE >> {self.cluster.work}/$TROUPE_QUEUE\necho loss=1\n"
        )
        (self.cluster.work / "trial.sh").chmod(0o755)
        for queue in ("cpu", "gpu"):
            output = self.output_of(
                """
                members = [Member.options(num_cpus=cpus).remote() for cpus in (0, 0, 0, 1, 1)]
                large = troupe.put(numpy.zeros(200_000))
                calls = [member.where.remote() for member in members] + [where.remote(large) for _ in range(20)]
                print("nodes:", set(troupe.get(calls)))
            """,
                TROUPE_QUEUE=queue,
            )
            self.assertIn(f"nodes: {{'{queue}1'}}", output)
            self.cluster.run(
                "sweep",
                "run",
                "./trial.sh",
                "x=range(0,6,1)",
                f"queue={queue}",
                "--metric",
                "loss",
                "--goal",
                "minimize",
                TROUPE_QUEUE=queue,
            )
            self.assertEqual(self.cluster.lines(queue), [f"{queue}1"] * 6)
        refused = self.start_program("troupe.get(where.options(num_gpus=1).remote())", TROUPE_QUEUE="cpu")
        self.assertNotEqual(refused.wait(TIMEOUT), 0)
        self.assertIn("on the nodes of queue cpu", refused.output())

    def test_a_users_actors_count_toward_the_limit_of_that_users_jobs(self) -> None:
        self.cluster.set_queues("{default: {user_limit: {gpus: 1}}}")
        self.start_program(
            """
            member = Member.options(num_gpus=1).remote()
            troupe.get(member.where.remote())
            open("started", "w").write("\\n")
            while not os.path.exists("go"):
                time.sleep(0.05)
        """,
            TROUPE_USER="ada",
        )
        self.cluster.wait_for_lines("started")
        own = self.cluster.submit("--gpus", "1", "--", "true", TROUPE_USER="ada")
        self.cluster.run("job", "submit", "--wait", "--gpus", "1", "--", "true", TROUPE_USER="bob")
        self.assertIn("user_limit of queue default", self.cluster.job(own)["note"])
        self.cluster.go()
        self.cluster.wait_for_state(own, "succeeded")

    def test_a_sweep_at_its_users_limit_gives_way_to_that_users_job(self) -> None:
        self.cluster.set_queues("{default: {user_limit: {gpus: 1}}}")
        (self.cluster.work / "trial.sh").write_text(
            f"#!/bin/sh\necho >> {self.cluster.work}/trials\necho loss=1\n"
        )
        (self.cluster.work / "trial.sh").chmod(0o755)
        options = ("--metric", "loss", "--goal", "minimize", "--set", "troupe.gpus=1")
        self.cluster.start(
            "troupe", "sweep", "run", "./trial.sh", "x=range(0,100000,1)", *options, TROUPE_USER="ada"
        )
        self.cluster.wait_for_lines("trials")
        self.cluster.run("job", "submit", "--wait", "--gpus", "1", "--", "true", TROUPE_USER="ada")

    def test_a_quota_is_reclaimed_from_a_function_which_then_runs_again(self) -> None:
        self.cluster.set_queues("{owner: {quota: {gpus: 2}, reclaim: all}, default: {max_grace_period: 1s}}")
        program = self.start_program("""
            @troupe.remote(num_gpus=2)
            def train(directory):
                with open(f"{directory}/started", "a") as file:
                    print(file=file)
                while not os.path.exists(f"{directory}/go"):
                    time.sleep(0.05)
            troupe.get(train.remote(os.getcwd()))
        """)
        self.cluster.wait_for_lines("started")
        job = self.cluster.submit_script(UNTIL_GO, "--queue", "owner", "--gpus", "1")
        wait_until(lambda: self.cluster.job(job)["state"] == "running")
        self.cluster.go()
        self.assertEqual(program.wait(TIMEOUT), 0, program.output())
        self.assertEqual(len(self.cluster.lines("started")), 2)

    def test_invalid_settings_are_refused(self) -> None:
        for settings, message in (
            ("nodes: []", "nodes must not be empty"),
            ('nodes: ["a[2-1]"]', "nodes: "),
            ("labels: {}", "labels must not be empty"),
            ("user_limit: {gpus: 0}", "user_limit of gpu must be > 0"),
            ("user_limit: {jobs: 0}", "jobs"),
            ("reclaim: yes", "preemptible"),
        ):
            (self.cluster.work / "queues.yaml").write_text(f"queues: {{one: {{{settings}}}}}")
            self.assertIn(message, self.cluster.run("queue", "set", "queues.yaml", status=1).stderr.decode())


if __name__ == "__main__":
    unittest.main()
