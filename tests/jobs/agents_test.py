"""Jobs whose node agent stalls, restarts, shuts down or is lost."""

import os
import signal
import unittest

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, WRITE_PID, JobsCase, wait_for_polls
from support.processes import is_running, send
from support.waiting import wait_until

NODE = ("--cpus", "4", "--gpus", "2")
# The first attempt runs until it is ended. A later one succeeds only if the first one's command no longer exists.
FIRST_ATTEMPT_HANGS = (
    f"exec 9> lock; flock -n 9 || exit 9; {WRITE_PID}; [ $TROUPE_ATTEMPT != 1 ] || exec sleep 1000"
)
# It needs some time to save, and a second SIGTERM does not interrupt that.
SAVES = f"[ ! -e state ] || exit 0; trap 'trap \"\" TERM; sleep 0.3; echo saved > state; exit 1' TERM; {WRITE_PID}; {UNTIL_GO}"


class Adoption(JobsCase):
    def wait_until_missing(self, cluster, number):
        job = cluster.wait_for_job(number, lambda job: "worker1" in job["note"] or job["state"] != "running")
        self.assertEqual(job["state"], "running", job)

    def test_a_stalled_agent_does_not_end_its_job(self):
        cluster = self.new_cluster("--heartbeat-timeout", "1s")
        agent = cluster.start_node("worker1", *NODE)
        number = cluster.submit_script(f"{WRITE_PID}; {UNTIL_GO}")
        pid = cluster.wait_for_pid()
        agent.send_signal(signal.SIGSTOP)
        self.wait_until_missing(cluster, number)
        agent.send_signal(signal.SIGCONT)
        cluster.run("job", "submit", "--wait", "--", "true")
        self.assertTrue(is_running(pid))
        cluster.go()
        cluster.run("job", "wait", number)
        self.assert_fields(cluster.job(number), attempts=1, restarts=0)

    def check_adoption(self, signal_number):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        number = cluster.submit_script(
            f"echo $CUDA_VISIBLE_DEVICES; {WRITE_PID}; {UNTIL_GO}; echo done", "--gpus", "1"
        )
        pid = cluster.wait_for_pid()
        cluster.signal_agent("worker1", signal_number)
        self.wait_until_missing(cluster, number)
        cluster.start_node("worker1", *NODE)

        other_gpu = cluster.run(
            "job", "submit", "--wait", "--gpus", "1", "--", "printenv", "CUDA_VISIBLE_DEVICES"
        ).stdout
        (node,) = [node for node in cluster.listed("nodes") if node["alive"]]
        self.assertLessEqual(node["free"].get("gpu", 0), 1)
        both_gpus = cluster.submit("--gpus", "2", "--", "true")
        self.assertEqual(cluster.job(both_gpus)["state"], "waiting")
        self.assertTrue(is_running(pid))

        cluster.go()
        cluster.run("job", "wait", number, both_gpus)
        self.assertEqual(cluster.lines("pids"), [str(pid)])
        self.assert_fields(cluster.job(number), attempts=1, restarts=0)
        own_gpu, last_line = cluster.logs(number).splitlines()
        self.assertEqual(({own_gpu, other_gpu.strip()}, last_line), ({b"0", b"1"}, b"done"))

    def test_a_job_with_several_bundles_on_its_node_survives_an_agent_restart(self):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        number = cluster.submit_script(f"{WRITE_PID}; {UNTIL_GO}", "--nodes", "2", "--gpus", "1")
        cluster.wait_for_pid()
        cluster.signal_agent("worker1", signal.SIGKILL)
        self.wait_until_missing(cluster, number)
        cluster.start_node("worker1", *NODE)
        (node,) = [node for node in cluster.listed("nodes") if node["alive"]]
        self.assertEqual(node["free"].get("gpu", 0), 0)
        cluster.go()
        cluster.run("job", "wait", number)
        self.assert_fields(cluster.job(number), attempts=1, restarts=0)

    def test_a_task_that_never_reached_a_supervisor_costs_no_retry(self):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        number = cluster.submit_script(FIRST_ATTEMPT_HANGS)
        cluster.wait_for_pid()
        cluster.crash_node("worker1")
        # This leaves the directory of an agent that was killed while it prepared the task.
        (reservation,) = cluster.directory.glob("**/result.new")
        reservation.unlink()
        cluster.start_node("worker1", *NODE)
        cluster.run("job", "wait", number)
        self.assertEqual(cluster.causes(number), ["not_started", "exited"])

    def test_a_retry_waits_for_the_grace_period_on_a_killed_node(self):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        saves_slowly = f"[ $TROUPE_ATTEMPT = 1 ] || exec test -e state; trap 'sleep 2; touch state; exit 1' TERM; {WRITE_PID}; {UNTIL_GO}"
        number = cluster.submit_script(saves_slowly, "--retries", "1", "--grace-period", "6s")
        cluster.wait_for_pid()
        cluster.start_node("worker2", *NODE)
        cluster.run("kill", "node:worker1")
        cluster.run("job", "wait", number)
        self.assertEqual(cluster.causes(number), ["node_lost", "exited"])

    def test_the_successor_of_a_killed_agent_adopts_its_job(self):
        self.check_adoption(signal.SIGKILL)

    def test_an_agent_leaves_its_job_to_a_successor_on_sigusr1(self):
        self.check_adoption(signal.SIGUSR1)

    def test_wait_keeps_the_streams_apart_while_the_agent_restarts(self):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        script = f"{WRITE_PID}; until [ -e write ]; do sleep 0.05; done; echo out; echo err >&2; {UNTIL_GO}"
        with open(cluster.directory / "stdout", "wb") as stdout:
            client = cluster.start(
                "troupe", "job", "submit", "--wait", "--", "sh", "-c", script, stdout=stdout
            )
        cluster.wait_for_pid()
        wait_until(client.output, "the client to announce the job")
        client.send_signal(signal.SIGSTOP)
        (cluster.work / "write").touch()
        number = cluster.jobs()[0]["job"]
        wait_until(lambda: b"err" in cluster.logs(number), "the output")
        cluster.signal_agent("worker1", signal.SIGUSR1)
        self.wait_until_missing(cluster, number)
        client.send_signal(signal.SIGCONT)
        wait_for_polls(client)
        cluster.start_node("worker1", *NODE)
        cluster.go()
        self.assertEqual(client.wait(TIMEOUT_SECONDS), 0, client.output())
        self.assertEqual((cluster.directory / "stdout").read_text(), "out\n")

    def test_a_node_that_crashed_and_returned_is_the_cause_of_the_failure(self):
        cluster = self.new_cluster()
        for name in ("worker1", "worker2"):
            cluster.start_node(name, *NODE)
        number = cluster.submit_script(
            f"{WRITE_PID}; {UNTIL_GO}; exit 3", "--nodes", "2", "--launch", "node", "--no-requeue"
        )
        cluster.wait_for_lines("pids", 2)
        cluster.crash_node("worker2")
        cluster.go()
        cluster.wait_for_job(number, lambda job: job["history"][0]["status"] == 3)
        cluster.start_node("worker2", *NODE)
        self.assertIn("node worker2 was lost", cluster.wait_for_state(number, "failed")["note"])
        self.assertEqual(cluster.causes(number), ["node_lost"])

    def test_a_job_that_ends_without_an_agent_keeps_its_status(self):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        number = cluster.submit_script(f"{WRITE_PID}; {UNTIL_GO}; echo last words; exit 7")
        pid = cluster.wait_for_pid()
        cluster.signal_agent("worker1", signal.SIGKILL)
        cluster.go()
        wait_until(lambda: not is_running(pid), "the command to exit")
        cluster.start_node("worker1", *NODE)
        cluster.run("job", "wait", number, status=7)
        self.assertEqual(cluster.causes(number), ["exited"])
        self.assertEqual(cluster.logs(number), b"last words\n")

    def test_a_job_that_was_stopped_without_its_agent_is_ended_by_the_successor(self):
        cluster = self.new_cluster()
        cluster.start_node("worker1", *NODE)
        number = cluster.submit_script(FIRST_ATTEMPT_HANGS, "--grace-period", "200ms")
        pid = cluster.wait_for_pid()
        cluster.signal_agent("worker1", signal.SIGKILL)
        cluster.run("job", "stop", number)
        cluster.start_node("worker1", *NODE)
        wait_until(lambda: not is_running(pid), "the command to be ended")
        self.assertEqual(cluster.job(number)["state"], "stopped")


class Loss(JobsCase):
    def test_a_job_moves_after_the_node_timeout(self):
        cluster = self.new_cluster("--job-node-timeout", "1s")
        cluster.start_node("a", *NODE)
        number = cluster.submit_script(FIRST_ATTEMPT_HANGS, "--retries", "1", "--grace-period", "200ms")
        cluster.wait_for_pid()
        cluster.start_node("b", *NODE)
        cluster.signal_agent("a", signal.SIGKILL)
        job = cluster.wait_for_state(number, "succeeded")
        self.assert_fields(job, attempts=1, restarts=1, node="b")
        self.assert_fields(job["history"][0], cause="node_lost", nodes=["a"], status=None)

    def test_a_rebooted_node_requeues_a_job_without_retries(self):
        cluster = self.new_cluster()
        cluster.start_node("a", *NODE)
        number = cluster.submit_script(FIRST_ATTEMPT_HANGS, "--grace-period", "200ms")
        cluster.wait_for_pid()
        cluster.crash_node("a")
        cluster.start_node("a", *NODE)
        cluster.wait_for_state(number, "succeeded")
        self.assertEqual(cluster.causes(number), ["node_lost", "exited"])

    def test_a_rebooted_node_fails_a_job_that_forbids_requeueing(self):
        cluster = self.new_cluster()
        cluster.start_node("a", *NODE)
        number = cluster.submit_script(FIRST_ATTEMPT_HANGS, "--no-requeue")
        cluster.wait_for_pid()
        cluster.crash_node("a")
        cluster.start_node("a", *NODE)
        cluster.wait_for_state(number, "failed")
        self.assertIsNone(cluster.jobs(number)[0]["status"])
        self.assertEqual(cluster.causes(number), ["node_lost"])
        self.assertNotEqual(cluster.run("job", "wait", number, status=None).returncode, 0)

    def test_killing_a_node_ends_its_job_without_the_timeout(self):
        cluster = self.new_cluster()
        cluster.start_node("a", *NODE)
        number = cluster.submit_script(FIRST_ATTEMPT_HANGS, "--no-requeue")
        pid = cluster.wait_for_pid()
        cluster.run("kill", "node:a")
        cluster.wait_for_state(number, "failed")
        self.assertEqual(cluster.causes(number), ["node_lost"])
        wait_until(lambda: not is_running(pid), "the command to be ended")

    def test_the_command_of_a_killed_supervisor_is_killed(self):
        cluster = self.new_cluster()
        cluster.start_node("a", *NODE)
        number = cluster.submit_script(f"echo $PPID >> parents; {FIRST_ATTEMPT_HANGS}", "--retries", "1")
        cluster.wait_for_pid()
        os.kill(int(cluster.lines("parents")[0]), signal.SIGKILL)
        cluster.wait_for_state(number, "succeeded")
        self.assertEqual(cluster.causes(number), ["node_lost", "exited"])


class Shutdown(JobsCase):
    def start_saving_job(self, *node_options):
        cluster = self.new_cluster()
        cluster.start_node("a", *NODE, *node_options)
        number = cluster.submit_script(SAVES)
        cluster.wait_for_pid()
        cluster.start_node("b", *NODE)
        return cluster, number

    def test_a_terminated_node_lets_its_job_save(self):
        cluster, number = self.start_saving_job()
        cluster.signal_agent("a", signal.SIGTERM)
        cluster.wait_for_state(number, "succeeded")
        self.assertEqual(
            (cluster.causes(number), cluster.lines("state")), (["node_lost", "exited"], ["saved"])
        )

    def test_a_node_with_a_grace_period_requeues_its_job(self):
        cluster, number = self.start_saving_job("--grace-period", "20s")
        cluster.signal_agent("a", signal.SIGTERM)
        self.assert_fields(cluster.wait_for_state(number, "succeeded"), attempts=1, restarts=1, node="b")

    def test_a_drained_node_requeues_its_job_and_records_the_cause(self):
        cluster, number = self.start_saving_job()
        cluster.run("drain", "a", "--in", "20s")
        self.assert_fields(cluster.wait_for_state(number, "succeeded"), attempts=1, restarts=1, node="b")
        self.assertEqual(cluster.causes(number), ["drained", "exited"])

    def test_a_job_can_save_when_all_processes_of_its_node_get_sigterm(self):
        cluster, _ = self.start_saving_job("--grace-period", "20s")
        send(cluster.processes_of("a"), signal.SIGTERM)
        self.assertEqual(cluster.wait_for_lines("state"), ["saved"])


if __name__ == "__main__":
    unittest.main()
