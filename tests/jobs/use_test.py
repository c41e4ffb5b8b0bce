"""The CPU time, memory and GPU use that nodes measure for batch jobs."""

import shutil
import sys
import unittest
from pathlib import Path

from support.job_cluster import UNTIL_GO, JobsCase
from support.sanitizers import measures_memory

MIB = 1 << 20
# It uses half a second of CPU time and 100 MiB.
WORK = f"{sys.executable} -c 'import time\nheld = b\"x\" * (100 << 20)\nwhile time.process_time() < 0.5: pass\n%s'"
HOLD = 'import os\nwhile not os.path.exists("go"): time.sleep(0.05)'


class Use(JobsCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.start_node(
            "a",
            "--cpus",
            "4",
            "--gpus",
            "2",
            LD_LIBRARY_PATH=str(Path(shutil.which("troupe")).with_name("fake_nvml")),
        )

    def assert_between(self, value, low, high):
        self.assertTrue(low <= value <= high, f"{value} is not between {low} and {high}")

    @measures_memory
    def test_a_running_job_shows_its_use_and_keeps_it(self):
        number = self.cluster.submit_script(
            f"{WORK % ''}; {WORK % HOLD} & {WORK % HOLD}; wait",
            "--cpus",
            "2",
            "--gpus",
            "2",
            "--memory",
            "1GiB",
        )
        self.cluster.wait_for_job(
            number,
            lambda job: (
                (use := job["use"])
                and use["memory"] > 200 * MIB
                and use["cpu_seconds"] > 1.4
                and use["gpu_utilization"]
            ),
        )
        self.assertRegex(
            self.cluster.text("job", "status", number),
            r"CPU use: .*% of 2 CPUs\nMemory use: +peak .*% of 1.0GiB, now .*\nGPU use: +4[23]% busy, peak memory 2.0GiB",
        )
        self.assertRegex(
            self.cluster.text("top", "--once"),
            rf"GPU +NODE +USER +NAME\n{number} .* 200 ?% +2\d\d.*MiB +4[23] ?% +a ",
        )
        self.cluster.go()
        use = self.cluster.wait_for_state(number, "succeeded")["use"]
        self.assert_between(use["cpu_seconds"], 1.5, 2.5)
        self.assert_between(use["peak_memory"], 200 * MIB, 260 * MIB)
        self.assert_between(use["cpu_efficiency"], 0.01, 1)
        self.assert_fields(use, memory=None, gpu_utilization=0.425, peak_gpu_memory=2 << 30)
        self.cluster.kill_head()
        self.cluster.start_head()
        self.assertEqual(self.cluster.job(number)["use"], use)

    @measures_memory
    def test_each_attempt_and_each_node_of_a_short_job_counts(self):
        self.cluster.start_node("b", "--cpus", "4")
        held = self.cluster.submit("--hold", "--", "true")
        self.assertIsNone(self.cluster.job(held)["use"])
        retried = self.cluster.submit_script(
            f"[ $TROUPE_ATTEMPT = 2 ] || {{ {WORK % ''}; exit 1; }}", "--retries", "1"
        )
        spread = self.cluster.submit_script(WORK % "", "--nodes", "2", "--launch", "node")
        first, second = (
            attempt["use"] for attempt in self.cluster.wait_for_state(retried, "succeeded")["history"]
        )
        self.assert_between(first["peak_memory"], 100 * MIB, 130 * MIB)
        self.assert_between(first["cpu_seconds"], 0.5, 0.9)
        self.assertLess(second["cpu_seconds"], 0.4)
        self.assertIsNone(second["gpu_utilization"])
        use = self.cluster.wait_for_state(spread, "succeeded")["use"]
        self.assert_between(use["cpu_seconds"], 1, 1.8)
        self.assert_between(use["peak_memory"], 100 * MIB, 130 * MIB)

    def test_attached_commands_count(self):
        number = self.cluster.submit_script(f"echo > started; {UNTIL_GO}")
        self.cluster.wait_for_lines("started")
        self.cluster.run("job", "exec", number, "--", "sh", "-c", WORK % "")
        self.cluster.go()
        self.assertGreaterEqual(self.cluster.wait_for_state(number, "succeeded")["use"]["cpu_seconds"], 0.5)


if __name__ == "__main__":
    unittest.main()
