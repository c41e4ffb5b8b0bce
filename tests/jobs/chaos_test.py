#!/usr/bin/env python3
"""Submits and stops jobs while the head and two node agents are stalled, killed and restarted at seeded moments.

Every acknowledged job must run with its own environment, never have two attempts at once, reach one final state, and
leave no process behind. All runs share one cluster. A seed fixes the jobs and the faults, but not their exact timing.
The `troupe` command is found through PATH."""

import argparse
import collections
import concurrent.futures
import dataclasses
import json
import random
import signal
import sys
import time

from support.job_cluster import FINAL_STATES, TIMEOUT_SECONDS, JobCluster
from support.processes import processes_with
from support.waiting import wait_until

NODES = ("a", "b")
HEAD_SIGNALS = [signal.SIGKILL] * 4 + [signal.SIGSTOP] * 2 + [signal.SIGTERM]
AGENT_SIGNALS = [signal.SIGKILL] * 3 + [signal.SIGSTOP, signal.SIGUSR1] * 2 + [signal.SIGTERM]
FAILURE_STATUS = 3
# The arguments are the run time and the number of attempts that fail. The lock is inherited by a process that outlives
# the script, so the next attempt finds it taken unless all processes of this one are gone.
SCRIPT = f"""
exec 9>> lock.$TROUPE_JOB
flock -n 9 || [ $? != 1 ] || echo "job $TROUPE_JOB, attempt $TROUPE_ATTEMPT" >> overlaps
echo "$TROUPE_ATTEMPT ${{TROUPE_ARRAY_INDEX-None}} $INHERITED $GIVEN ${{OPTIONAL-None}}" >> ran.$TROUPE_JOB
setsid sleep 1000 &
sleep $1
[ $TROUPE_ATTEMPT -gt $2 ] || exit {FAILURE_STATUS}
"""


@dataclasses.dataclass
class Submission:
    name: str
    delay: float
    seconds: float
    failures: int
    retries: int
    indexes: list  # [None] for a single job
    optional: str | None  # The value of a variable that only some jobs have
    stop_after: float | None

    @classmethod
    def draw(cls, rng, name):
        stop_after = rng.uniform(0, 0.2) if rng.random() < 0.25 else None
        is_endless = stop_after is not None and rng.random() < 0.5
        return cls(
            name=name,
            delay=rng.uniform(0, 0.2),
            seconds=1000 if is_endless else round(rng.uniform(0, 0.25), 2),
            failures=int(rng.random() < 0.15),
            retries=rng.choice([0, 1, 2]),
            indexes=[0, 1, 2] if rng.random() < 0.25 else [None],
            optional=rng.choice([None, name]),
            stop_after=stop_after,
        )


@dataclasses.dataclass
class Fault:
    target: str
    number: signal.Signals
    delay: float
    downtime: float

    @classmethod
    def draw(cls, rng, target):
        number = rng.choice(HEAD_SIGNALS if target == "head" else AGENT_SIGNALS)
        # Some stalls exceed the heartbeat timeout.
        return cls(
            target, number, rng.uniform(0, 0.3), rng.uniform(0, 0.5 if number == signal.SIGSTOP else 0.1)
        )


def start_node(cluster, name):
    cluster.start_node(name, "--cpus", "3")


def restart_exited_nodes(cluster):
    """A head that gets SIGTERM shuts down its nodes."""
    for name in NODES:
        if cluster.nodes[name].poll() is not None:
            start_node(cluster, name)


def outcome(job):
    return {name: job[name] for name in ("state", "status", "attempts", "restarts")}


class Run:
    def __init__(self, cluster, seed):
        rng = random.Random(seed)
        self.cluster = cluster
        self.user = f"seed{seed}@chaos"
        self.submissions = [Submission.draw(rng, f"job-{seed}-{index}") for index in range(rng.randint(3, 5))]
        self.faults = [Fault.draw(rng, target) for target in rng.sample(("head", *NODES), rng.randint(1, 3))]
        self.acknowledged = {}  # The IDs of the jobs of each submission, by its name
        self.seen_finished = {}  # The first final state that a listing showed for each job

    def submit(self, submission):
        """Both commands may fail, because the head may be down."""
        time.sleep(submission.delay)
        options = [
            "--json",
            "--name",
            submission.name,
            "--retries",
            submission.retries,
            "--grace-period",
            "300ms",
        ]
        options += ["--env", f"GIVEN={submission.name}"]
        if submission.indexes != [None]:
            options += ["--array", "0-2%2"]
        variables = {
            "TROUPE_USER": self.user,
            "TEST_RUN": str(self.cluster.work),
            "INHERITED": submission.name,
        }
        if submission.optional:
            variables["OPTIONAL"] = submission.optional
        command = ("sh", "-c", SCRIPT, "sh", submission.seconds, submission.failures)
        done = self.cluster.run("job", "submit", *options, "--", *command, status=None, **variables)
        assert done.returncode in (0, 1), done
        if done.returncode != 0:
            return
        reply = json.loads(done.stdout)
        first, last = reply.get("jobs", [reply["job"]] * 2)
        self.acknowledged[submission.name] = list(range(first, last + 1))
        if submission.stop_after is not None:
            time.sleep(submission.stop_after)
            self.cluster.run("job", "stop", reply["job"], status=None)

    def inject(self, fault):
        time.sleep(fault.delay)
        process = self.cluster.head if fault.target == "head" else self.cluster.nodes[fault.target]
        process.send_signal(fault.number)
        time.sleep(fault.downtime)
        if fault.number == signal.SIGSTOP:
            process.send_signal(signal.SIGCONT)
            return
        process.wait(TIMEOUT_SECONDS)
        if fault.target == "head":
            self.cluster.start_head()
        else:
            start_node(self.cluster, fault.target)

    def observe(self, status=0):
        """Returns this run's jobs, and checks that none has left a final state."""
        done = self.cluster.run("job", "list", "--user", self.user, "--json", status=status)
        jobs = [json.loads(line) for line in done.stdout.splitlines()]
        for job in jobs:
            assert self.seen_finished.get(job["job"], job["state"]) == job["state"], (
                f"it was {self.seen_finished[job['job']]}: {job}"
            )
            if job["state"] in FINAL_STATES:
                self.seen_finished[job["job"]] = job["state"]
        return jobs

    def inject_fault(self):
        with concurrent.futures.ThreadPoolExecutor(len(self.submissions) + len(self.faults)) as pool:
            faults = [pool.submit(self.inject, fault) for fault in self.faults]
            submissions = [pool.submit(self.submit, submission) for submission in self.submissions]
            while concurrent.futures.wait(faults, timeout=0.1).not_done:
                self.observe(status=None)
            for future in faults + submissions:
                future.result()

    def finish(self):
        """Repeats the stops that the faults may have prevented, and returns the jobs when all have finished."""
        unwanted = {submission.name for submission in self.submissions if submission.stop_after is not None}

        def have_finished():
            restart_exited_nodes(self.cluster)
            active = [job for job in self.observe() if job["state"] not in FINAL_STATES]
            if numbers := [job["job"] for job in active if job["name"] in unwanted]:
                self.cluster.run("job", "stop", *numbers)
            return not active

        wait_until(have_finished, lambda: f"the end of {self.observe()}")
        return [self.cluster.job(job["job"]) for job in self.observe()]

    def check_job(self, submission, job):
        lines = [line.split() for line in self.cluster.lines(f"ran.{job['job']}")]
        context = f"{submission}, {job}, {lines}"
        own = [str(job["array_index"]), submission.name, submission.name, str(submission.optional)]
        assert all(line[1:] == own for line in lines), f"it ran with another environment: {context}"
        ran = [int(line[0]) for line in lines]
        assert len(ran) == len(set(ran)), f"an attempt ran twice: {context}"
        assert set(ran) <= {attempt["attempt"] for attempt in job["history"]}, (
            f"an attempt is not recorded: {context}"
        )

        was_shut_down = any(fault.number == signal.SIGTERM for fault in self.faults)
        may_be_stopped = submission.stop_after is not None
        assert ran or was_shut_down or may_be_stopped, f"it never ran: {context}"
        assert job["state"] != "stopped" or may_be_stopped, f"it was stopped without a request: {context}"
        for attempt in job["history"]:
            if attempt["cause"] == "exited":
                status = FAILURE_STATUS if attempt["attempt"] <= submission.failures else 0
                assert attempt["attempt"] in ran and attempt["status"] == status, (
                    f"an exit status is wrong: {context}"
                )
                assert status != 0 or attempt is job["history"][-1], (
                    f"it ran again after a success: {context}"
                )
            elif attempt["attempt"] in ran:
                assert was_shut_down or may_be_stopped, f"a running command was lost: {context}"
        assert job["attempts"] <= submission.retries + 1, f"it has too many attempts: {context}"
        if job["state"] == "succeeded":
            assert (job["history"][-1]["cause"], job["history"][-1]["status"]) == ("exited", 0), (
                f"no attempt succeeded: {context}"
            )
        if job["state"] == "failed":
            assert job["attempts"] == submission.retries + 1, f"it failed with retries left: {context}"

    def check(self, jobs):
        for submission in self.submissions:
            own = [job for job in jobs if job["name"] == submission.name]
            if submission.name in self.acknowledged:
                assert [job["job"] for job in own] == self.acknowledged[submission.name], (
                    f"{submission} became {own}"
                )
            # A submission that was not acknowledged may exist too, but only as a whole.
            assert [job["array_index"] for job in own] in ([], submission.indexes), (
                f"{submission} became {own}"
            )
            for job in own:
                self.check_job(submission, job)
        assert not self.cluster.lines("overlaps"), f"attempts overlapped: {self.cluster.lines('overlaps')}"

    def execute(self):
        """Returns the finished jobs."""
        self.cluster.use_new_workdir()
        self.inject_fault()
        jobs = self.finish()

        def no_process_is_left():
            restart_exited_nodes(self.cluster)
            return not processes_with("TEST_RUN", self.cluster.work)

        wait_until(
            no_process_is_left,
            lambda: f"the exit of the processes {processes_with('TEST_RUN', self.cluster.work)}",
        )
        self.check(jobs)
        self.cluster.kill_head()
        self.cluster.start_head()
        after = self.observe()
        assert list(map(outcome, after)) == list(map(outcome, jobs)), (
            f"a restart of the head changed {jobs} to {after}"
        )
        return jobs


def print_failure(cluster, seed, run):
    print(
        f"seed {seed} failed; repeat it with --runs 1 --seed {seed}",
        *run.submissions,
        *run.faults,
        sep="\n",
        file=sys.stderr,
    )
    for process in cluster.processes[-8:]:
        print(f"--- {' '.join(process.args)}\n{process.output()[-3000:]}", file=sys.stderr)


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--runs", type=int, default=8, help="number of runs (default: 8)")
    parser.add_argument("--seed", type=int, default=1, help="seed of the first run (default: 1)")
    arguments = parser.parse_args()
    outcomes = {}
    faults = collections.Counter()
    with JobCluster("--grace", "1s", "--dashboard-port", "-1", "--heartbeat-timeout", "300ms") as cluster:
        cluster.start_head()
        for name in NODES:
            start_node(cluster, name)
        for count, seed in enumerate(range(arguments.seed, arguments.seed + arguments.runs), 1):
            run = Run(cluster, seed)
            try:
                outcomes |= {job["job"]: outcome(job) for job in run.execute()}
            except Exception:
                print_failure(cluster, seed, run)
                raise
            faults.update(
                f"{'head' if fault.target == 'head' else 'agent'} {fault.number.name}" for fault in run.faults
            )
            if count % 50 == 0:
                print(f"{count} of {arguments.runs} runs passed", flush=True)
        now = {job["job"]: outcome(job) for job in cluster.jobs()}
        changed = {
            job: (outcomes.get(job), now.get(job))
            for job in outcomes | now
            if outcomes.get(job) != now.get(job)
        }
        assert not changed, f"later runs changed these jobs: {changed}"
    states = collections.Counter(job["state"] for job in outcomes.values())
    assert states["succeeded"] or arguments.runs < 5, f"no job succeeded: {states}"
    print(f"{arguments.runs} runs passed; jobs: {dict(states)}; faults: {dict(sorted(faults.items()))}")


if __name__ == "__main__":
    main()
