"""Jobs are records of the head: they need no node, and they survive its restarts."""

import unittest

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, WRITE_PID, JobsCase
from support.processes import is_running
from support.waiting import wait_until

PRINT_ENVIRONMENT = 'echo "$WHO ${FIRST_KEY-unset}"'


class Heads(JobsCase):
    def test_commands_work_without_a_node(self):
        cluster = self.new_cluster()
        number = cluster.submit("--", "echo", "hello")
        unwanted = cluster.submit("--", "true")
        self.assert_fields(cluster.jobs()[0], job=number, state="waiting", node="", status=None)
        self.assertTrue(cluster.job(number)["note"])
        self.assertEqual(cluster.logs(number), b"")
        cluster.run("job", "stop", unwanted)
        self.assert_fields(cluster.job(unwanted), state="stopped", status=None, history=[])
        self.assertEqual(cluster.listed("actors"), [])

        cluster.start_node("a", "--cpus", "1")
        cluster.run("job", "wait", number)
        self.assertEqual(cluster.logs(number), b"hello\n")

    def test_killing_the_first_job_affects_no_other(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "2")
        first = cluster.submit_script(f"trap 'echo saved; exit' TERM; {WRITE_PID}; sleep 1000 & wait")
        running = cluster.submit_script(UNTIL_GO)
        queued = cluster.submit("--cpus", "2", "--", "true")
        cluster.wait_for_pid()
        cluster.run("kill", f"job:{first}")
        self.assertIn("killed", cluster.wait_for_state(first, "failed")["note"])
        self.assertEqual(cluster.causes(first), ["killed"])
        self.assertIn("saved", cluster.text("logs", f"job:{first}"))
        cluster.go()
        cluster.run("job", "wait", running, queued)

    def test_queries_are_not_jobs(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        broken = cluster.submit("--name", "broken", "--", "false")
        cluster.run("job", "wait", broken, status=1)
        for command in ("list", "status", "logs", "stop"):
            cluster.run("job", command, broken, status=None)
        self.assertEqual([job["job"] for job in cluster.listed("jobs")], [broken])
        self.assertRegex(cluster.text("list", "jobs"), "broken")
        self.assertEqual(cluster.submit("--", "true"), broken + 1)

    def check_restart(self, stop_head):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        finished = cluster.submit_script("echo early; exit 3")
        cluster.run("job", "wait", finished, status=3)
        record = cluster.job(finished)
        running = cluster.submit_script(
            f"{WRITE_PID}; echo before; {UNTIL_GO}; echo after", WHO="one", FIRST_KEY="key"
        )
        cluster.wait_for_pid()
        queued = cluster.submit_script(PRINT_ENVIRONMENT, WHO="two")
        held = cluster.submit("--hold", "--", "true")

        stop_head(cluster)
        cluster.start_head()
        self.assertEqual(cluster.job(finished), record)
        self.assertEqual(
            [job["state"] for job in cluster.jobs(running, queued, held)], ["running", "waiting", "waiting"]
        )
        cluster.go()
        cluster.run("job", "wait", running, queued)
        self.assert_fields(cluster.job(running), attempts=1, restarts=0)
        self.assertEqual(len(cluster.lines("pids")), 1)
        self.assertEqual(
            [cluster.logs(job) for job in (finished, running, queued)],
            [b"early\n", b"before\nafter\n", b"two unset\n"],
        )
        self.assert_fields(cluster.job(held), state="waiting", held=True)
        self.assertGreater(cluster.submit("--", "true"), held)

    def test_jobs_survive_a_killed_head(self):
        self.check_restart(lambda cluster: cluster.kill_head())

    def test_jobs_survive_a_planned_restart(self):
        def stop_head(cluster):
            cluster.run("down", "--head-only")
            cluster.head.wait(TIMEOUT_SECONDS)

        self.check_restart(stop_head)

    def test_a_job_that_ends_without_a_head_keeps_its_status(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        number = cluster.submit_script(f"{WRITE_PID}; {UNTIL_GO}; echo last words; exit 7")
        pid = cluster.wait_for_pid()
        cluster.kill_head()
        cluster.go()
        wait_until(lambda: not is_running(pid), "the command to exit")
        cluster.start_head()
        cluster.run("job", "wait", number, status=7)
        self.assert_fields(cluster.job(number), state="failed", status=7, attempts=1)
        self.assertEqual(cluster.logs(number), b"last words\n")

    def test_queued_jobs_keep_their_environment_across_a_shutdown(self):
        cluster = self.new_cluster()
        node = cluster.start_node("a", "--cpus", "1")
        script = f"trap 'sleep 0.2; echo saved > state; exit 1' TERM; {WRITE_PID}; sleep 1000 & wait"
        running = cluster.submit_script(script, WHO="one", FIRST_KEY="key")
        cluster.wait_for_pid()
        queued = cluster.submit_script(PRINT_ENVIRONMENT, WHO="two")
        cluster.run("down")
        for process in (cluster.head, node):
            process.wait(TIMEOUT_SECONDS)
        self.assertEqual(cluster.wait_for_lines("state"), ["saved"])

        cluster.start_head()
        cluster.start_node("a", "--cpus", "1")
        cluster.run("job", "wait", queued)
        self.assertEqual(cluster.logs(queued), b"two unset\n")
        cluster.wait_for_state(running, "failed")
        self.assertEqual(cluster.causes(running), ["node_lost"])


if __name__ == "__main__":
    unittest.main()
