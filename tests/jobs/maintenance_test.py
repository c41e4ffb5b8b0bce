"""Drains, faulty nodes, long outages of the head, a head with old state, and the webhook."""

import http.server
import json
import shutil
import signal
import socket
import threading
import unittest

from support.job_cluster import UNTIL_GO, JobsCase
from support.processes import prints, wait_for_output
from support.waiting import TIMEOUT_SECONDS, wait_until


class Receiver(http.server.BaseHTTPRequestHandler):
    """It rejects every event once."""

    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200 if event in self.server.rejected else 503)
        (self.server.events if event in self.server.rejected else self.server.rejected).append(event)
        self.end_headers()

    def log_message(self, *_):
        pass


def nodes(cluster):
    return json.loads(cluster.run("list", "nodes", "--json").stdout)


def stop_head(cluster):
    cluster.run("down", "--head-only")
    cluster.head.wait(TIMEOUT_SECONDS)


class Maintenance(JobsCase):
    def test_a_node_has_the_name_of_its_host_and_so_keeps_its_drain(self):
        cluster = self.new_cluster()

        def start_unnamed(**variables):
            node = cluster.start("troupe", "node", "--object-memory", "0", **variables)
            return node, wait_for_output(node, r"node: joined \S+ as (\S+)\n")[1]

        node, name = start_unnamed()
        self.assertEqual(name, socket.gethostname())
        cluster.run("drain", name)
        node.terminate()
        wait_until(lambda: node.poll() is not None and not any(one["alive"] for one in nodes(cluster)))
        self.assertEqual(start_unnamed()[1], name)
        number = cluster.submit("--", "true")
        self.assertIn("drain", cluster.text("job", "status", number))
        token = (cluster.directory / "home/token").read_text().strip()
        other_home = {
            "TROUPE_HOME": str(cluster.directory / "other"),
            "TROUPE_HEAD": cluster.head.address,
            "TROUPE_TOKEN": token,
        }
        for variables in ({}, other_home):
            self.assertRegex(start_unnamed(**variables)[1], r"^node-\d+$")
        self.assertNotEqual(cluster.wait_for_state(number, "succeeded")["node"], name)

    def test_a_drain_survives_reboots_and_the_head(self):
        cluster = self.new_cluster()
        cluster.start_node("a", "--cpus", "1")
        cluster.crash_node("a")
        wait_until(lambda: "node a is down" in cluster.text("status"))
        cluster.run("drain", "a", "--reason", "new fan")
        stop_head(cluster)
        cluster.start_head()
        cluster.start_node("a", "--cpus", "1")
        self.assertEqual(
            [(node["name"], node["reason"], node["schedulable"]) for node in nodes(cluster)],
            [("a", "draining: new fan", False)],
        )
        number = cluster.submit("--", "true")
        self.assertIn("node a is drained", cluster.job(number)["note"])
        cluster.run("drain", "a", "--undo")
        cluster.run("job", "wait", number)

    def test_a_node_takes_no_work_before_its_check_passes(self):
        cluster = self.new_cluster()
        number = cluster.submit("--", "true")
        cluster.start_node("a", "--cpus", "1", "--health-check", f"cd {cluster.work}; {UNTIL_GO}")
        self.assertIn("has not passed its checks", cluster.job(number)["note"])
        cluster.go()
        cluster.run("job", "wait", number)

    def test_a_node_that_cannot_start_jobs_fails_none(self):
        cluster = self.new_cluster()
        cluster.start_node("bad", "--cpus", "1", "--state", cluster.directory / "bad")
        tasks = next((cluster.directory / "bad").rglob("lock")).parent
        tasks.rename(tasks.with_name("moved"))
        array = cluster.submit("--array", "1-5", "--", "true")
        wait_until(lambda: "it could not start a job" in nodes(cluster)[0]["reason"])
        cluster.start_node("good", "--cpus", "1")
        cluster.run("job", "wait", array)
        self.assertEqual({job["attempts"] for job in cluster.jobs()}, {1})

    def test_jobs_outlast_the_head_timeout_and_an_old_backup(self):
        cluster = self.new_cluster()
        agent = cluster.start_node("a", "--cpus", "2", "--head-timeout", "0.5")
        idle = cluster.start_node("idle", "--cpus", "0", "--head-timeout", "2")
        known = cluster.submit_script(f"echo >> started; {UNTIL_GO}; until [ -e end ]; do sleep 0.05; done")
        cluster.wait_for_lines("started")
        state = cluster.directory / "home" / "head"
        stop_head(cluster)
        shutil.copytree(state, cluster.directory / "backup", ignore=shutil.ignore_patterns("*.sock"))
        cluster.start_head()
        newer = cluster.submit_script(f"echo >> started; {UNTIL_GO}; echo >> finished")
        cluster.wait_for_lines("started", 2)
        stop_head(cluster)
        idle.wait(TIMEOUT_SECONDS)
        self.assertIsNone(agent.poll())

        shutil.rmtree(state)
        (cluster.directory / "backup").rename(state)
        cluster.start_head()
        wait_until(
            lambda: f"node a runs job {newer}, of which the head has no record" in cluster.text("status")
        )
        self.assertIn((newer, "unknown"), [(job["job"], job["name"]) for job in cluster.jobs("--active")])
        later = cluster.submit("--", "true")
        self.assertGreater(later, newer)
        self.assertEqual(cluster.job(later)["state"], "waiting")
        cluster.go()
        cluster.run("job", "wait", later)
        self.assertEqual(len(cluster.lines("finished")), 1)
        self.assertIn("of which the head has no record, exited with status 0", cluster.text("events"))
        (cluster.work / "end").touch()
        cluster.run("job", "wait", known)

    def test_the_webhook_gets_ended_jobs_and_failed_nodes(self):
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Receiver))
        server.events, server.rejected = [], []
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        cluster = self.new_cluster("--webhook", f"http://127.0.0.1:{server.server_port}/secret")
        cluster.start_node("a", "--cpus", "1")
        number = cluster.submit("--", "false")
        cluster.wait_for_state(number, "failed")
        cluster.signal_agent("a", signal.SIGKILL)
        wait_until(lambda: len(server.events) == 2)
        self.assertEqual(
            [(event["kind"], event["job"], event["node"], event["failed"]) for event in server.events],
            [("job", number, "a", True), ("node", 0, "a", True)],
        )
        self.assertTrue(prints(cluster.head, "HTTP status 503"))
        self.assertNotIn("secret", cluster.head.output())


if __name__ == "__main__":
    unittest.main()
