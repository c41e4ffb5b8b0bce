"""The CPUs on which a job's processes may run."""

import os
import signal
import unittest

from support import skip_script
from support.job_cluster import UNTIL_GO, JobsCase

TWO_CPUS = sorted(os.sched_getaffinity(0))[:2]
ON_TWO_CPUS = {"preexec_fn": lambda: os.sched_setaffinity(0, TWO_CPUS)}


class Affinity(JobsCase):
    def setUp(self):
        self.cluster = self.new_cluster()

    def start(self, cpus):
        """Returns the job and its CPUs."""
        number = self.cluster.submit_script(f"echo $$ > pid.$TROUPE_JOB; {UNTIL_GO}", "--cpus", cpus)
        return number, os.sched_getaffinity(int(self.cluster.wait_for_lines(f"pid.{number}")[0]))

    def test_jobs_have_distinct_cpus_across_a_restart_of_the_agent(self):
        self.cluster.start_node("a", "--cpus", "2", **ON_TWO_CPUS)
        first, own = self.start("1")
        self.assertEqual(len(own), 1)
        self.cluster.signal_agent("a", signal.SIGUSR1)
        self.cluster.start_node("a", "--cpus", "2", **ON_TWO_CPUS)
        for _ in range(3):
            second, other = self.start("1")
            self.assertEqual(other, set(TWO_CPUS) - own)
            self.cluster.run("job", "stop", second)
        self.assertEqual(
            self.cluster.text(
                "job", "exec", first, "--", "python3", "-c", "import os; print(os.sched_getaffinity(0))"
            ),
            f"{own}\n",
        )

    def test_fractions_share_a_cpu_and_leave_the_other_free(self):
        self.cluster.start_node("a", "--cpus", "2", **ON_TWO_CPUS)
        halves = [self.start("0.5")[1] for _ in range(2)]
        self.assertEqual(halves, [set(TWO_CPUS) - self.start("1")[1]] * 2)

    def test_a_job_without_cpus_or_with_more_than_exist_may_use_all(self):
        self.cluster.start_node("a", "--cpus", "16", **ON_TWO_CPUS)
        for cpus in ("0", "1.5", "8"):
            self.assertEqual(self.start(cpus)[1], set(TWO_CPUS))


if __name__ == "__main__":
    if len(TWO_CPUS) < 2:
        skip_script("this test needs two CPUs")
    unittest.main()
