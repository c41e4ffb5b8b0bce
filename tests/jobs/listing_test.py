"""How `troupe job list` and the dashboard show arrays, programs and reasons."""

import json
import unittest

from support.job_cluster import UNTIL_GO, JobsCase
from support.waiting import wait_until

SWEEP = f"""command: [sh, -c, '{UNTIL_GO}; echo loss: 1', '${{args}}']
method: grid
metric: {{name: loss, goal: minimize}}
parameters: {{x: {{values: [1]}}}}
troupe: {{gpus: 1}}
"""


def rows_of(cluster, *options):
    return cluster.text("job", "list", *options).splitlines()[1:]


class Listing(JobsCase):
    def test_an_array_is_one_row_unless_its_jobs_are_requested(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        array = cluster.submit_script(
            f"[ $TROUPE_ARRAY_INDEX != 2 ] || exit 3; [ $TROUPE_ARRAY_INDEX = 1 ] || {UNTIL_GO}",
            "--name",
            "m",
            "--array",
            "1-5",
        )
        cluster.wait_for_state(array + 3, "running")
        (row,) = rows_of(cluster)
        self.assertRegex(
            row,
            rf"^{array} +m\[\*\] +running .* 5 jobs: 2 waiting, 1 running, 1 succeeded, 1 failed; {array}_4: .*cpu 1",
        )
        self.assertRegex(
            rows_of(cluster, "--state", "failed")[0], rf"failed .* 1 job: 1 failed; {array}_2: .*3"
        )
        self.assertEqual(rows_of(cluster, "--until", "1d"), [])
        for options in (["--array"], [array]):
            self.assertEqual(
                [row.split()[1] for row in rows_of(cluster, *options)],
                [f"m[{index}]" for index in range(1, 6)],
            )
        self.assertEqual([job["array_index"] for job in cluster.jobs()], [1, 2, 3, 4, 5])
        cluster.go()
        cluster.run("job", "wait", array, status=None)
        self.assertRegex(rows_of(cluster)[0], r"failed .* 4 succeeded, 1 failed")

    def test_a_program_has_its_name_queue_and_gpus_and_stays_listed(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "2", "--gpus", "1")
        cluster.set_queues("{default: {}, lab: {}}")
        (cluster.work / "lr.yaml").write_text(SWEEP)
        sweep = cluster.start("troupe", "sweep", "run", "lr.yaml", cwd=cluster.work, TROUPE_QUEUE="lab")
        (program,) = wait_until(lambda: [job for job in cluster.jobs() if job["gpus"]], sweep.output)
        self.assert_fields(program, name="sweep-lr", queue="lab", gpus=1, kind="program")
        (row,) = json.loads(cluster.fetch("/api/jobs?queue=lab"))["rows"]
        self.assert_fields(row, name="sweep-lr", gpus=1, nodes=["a"])
        cluster.go()
        wait_until(lambda: cluster.jobs("--state", "ended"))
        cluster.run("job", "stop", cluster.submit("--hold", "--", "true"))
        self.assertEqual([job["kind"] for job in cluster.jobs()], ["batch"])
        cluster.kill_head()
        cluster.start_head()
        self.assertRegex(rows_of(cluster)[0], rf"^{program['job']} +sweep-lr +ended .* lab ")
        self.assertEqual([job["state"] for job in cluster.jobs("--state", "ended")], ["ended"])


if __name__ == "__main__":
    unittest.main()
