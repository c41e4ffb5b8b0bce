"""A workflow whose submitter, controller, steps and head are killed ends with the same outputs."""

import collections
import hashlib
import random
import signal
import time
import unittest

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, JobsCase
from support.processes import prints, processes_with, read_process_file, send
from support.waiting import wait_until

from workflow_case import write_workflow

KILLS = 50
LEVELS, WIDTH = 25, 2


def lattice():
    """Each step hashes both outputs of the level before. It writes in two parts, so that a kill can leave half an output.

    A level starts only when the test has made its share of the kills."""
    steps, contents = {}, {}
    for level in range(LEVELS):
        inputs = [f"out/{level - 1}-{column}" for column in range(WIDTH) if level > 0]
        for column in range(WIDTH):
            name = f"{level}-{column}"
            wait = f"until [ -e allowed-{level} ]; do sleep 0.02; done"
            command = f"echo {name} >> out/{name}; {wait}; cat /dev/null {' '.join(inputs)} | sha256sum >> out/{name}"
            steps[name] = {"command": command, "inputs": inputs, "outputs": [f"out/{name}"]}
            contents[f"out/{name}"] = (
                f"{name}\n{hashlib.sha256(''.join(contents[path] for path in inputs).encode()).hexdigest()}  -\n"
            )
    return steps, contents


class WorkflowChaos(JobsCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.start_node("a", "--cpus", WIDTH)

    def controllers(self):
        return [
            pid
            for pid in processes_with("TEST_CLUSTER", self.cluster.directory)
            if b"--control-workflow\0" in read_process_file(pid, "cmdline")
        ]

    def test_it_finishes_without_its_submitter_after_a_restart_of_the_head_and_of_its_controller(self):
        cluster = self.cluster
        write_workflow(
            cluster, {"first": {"command": UNTIL_GO}, "second": {"command": "true", "after": "first"}}
        )
        submitter = cluster.start("troupe", "workflow", "run", "w.yaml")
        cluster.wait_for_lines("starts")
        submitter.kill()
        cluster.kill_head()
        send(self.controllers(), signal.SIGKILL)
        cluster.go()
        cluster.start_head()
        wait_until(lambda: not cluster.jobs("--active"), cluster.jobs)
        self.assertEqual(cluster.lines("starts"), ["first", "second"])

    def test_random_kills(self):
        cluster = self.cluster
        seed = random.randrange(1 << 32)
        print("seed", seed)
        generator = random.Random(seed)
        steps, contents = lattice()
        write_workflow(cluster, steps, untracked=["allowed-*"])
        for kill in range(KILLS):
            submitter = cluster.start("troupe", "workflow", "run", "w.yaml")
            if generator.random() < 0.8:
                prints(submitter, "under job")
            time.sleep(generator.uniform(0, 0.25))
            (cluster.work / f"allowed-{kill * (LEVELS - 1) // KILLS}").touch()
            time.sleep(generator.uniform(0, 0.15))
            victims = generator.sample(["controller", "steps", "head"], generator.randint(0, 3))
            submitter.kill()
            if "controller" in victims:
                send(self.controllers(), signal.SIGKILL)
            if "steps" in victims:
                send(processes_with("TROUPE_WORKFLOW", cluster.work / "w.yaml"), signal.SIGKILL)
            if "head" in victims:
                cluster.kill_head()
                cluster.start_head()
        (cluster.work / f"allowed-{LEVELS - 1}").touch()
        # The first command may attach to a run in which a step was killed.
        for _ in range(2):
            last = cluster.start("troupe", "workflow", "resume", "w.yaml")
            last.wait(4 * TIMEOUT_SECONDS)
        self.assertEqual(last.returncode, 0, last.output())
        self.assertEqual({path: (cluster.work / path).read_text() for path in contents}, contents)

        states = collections.defaultdict(list)
        for job in sorted(cluster.jobs(), key=lambda job: job["job"]):
            states[job["name"].rpartition("-")[0]].append(job["state"])
        starts = collections.Counter(cluster.lines("starts"))
        print(
            f"{sum(len(states[name]) for name in steps)} jobs for {len(steps)} steps, and {len(states['workflow'])} controllers"
        )
        for name in steps:
            self.assertEqual(states[name], ["failed"] * (len(states[name]) - 1) + ["succeeded"], name)
            self.assertLessEqual(starts[name], len(states[name]), name)


if __name__ == "__main__":
    unittest.main()
