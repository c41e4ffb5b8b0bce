"""Jobs that request specific nodes, and jobs whose nodes join and leave."""

import tempfile
import unittest
from pathlib import Path

from support.cluster import AttachedCase
from support.jobs import job, logs, submit
from support.processes import troupe
from support.waiting import wait_until


class Nodes(AttachedCase):
    node_defaults = {"--cpus": "1", "--object-memory": "0"}

    def test_a_job_that_names_a_node_waits_in_its_queue(self) -> None:
        self.start_node("--name", "mine")
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory, "queues.yaml")
            file.write_text("queues: {little: {limit: {cpus: 0.5}}}\n")
            troupe("queue", "set", str(file))
            self.assertIn(
                "exceeds the limit of queue",
                troupe("job", "submit", "--node", "mine", "--queue", "little", "--", "true", status=1).output,
            )
        low = submit("--node", "mine", "--preemptible", "--", "sleep", "1000")
        wait_until(lambda: job(low)["state"] == "running")
        behind = submit("--node", "mine", "--", "true")
        troupe("job", "wait", submit("--", "true"))  # Jobs for other nodes are not blocked.
        urgent = submit("--node", "mine", "--priority", "1", "--", "true")
        troupe("job", "wait", urgent)
        self.assertEqual((job(urgent)["node"], job(behind)["state"]), ("mine", "waiting"))
        troupe("job", "stop", low)
        troupe("job", "wait", behind)

    def test_a_job_waits_for_a_missing_node_and_names_it(self) -> None:
        number = submit("--node", "late", "--", "true")
        self.assertIn("node=late", troupe("job", "list").output)
        self.start_node("--name", "late")
        troupe("job", "wait", number)
        self.assertIn("KEY=VALUE", troupe("job", "submit", "--label", "fast", "--", "true", status=2).output)

    def test_a_log_keeps_its_order_and_outlives_its_nodes(self) -> None:
        nodes = [self.start_node("--name", name, "--label", "zone=a") for name in ("first", "second")]
        troupe("drain", "first")
        with tempfile.TemporaryDirectory() as directory:
            script = (
                "if [ -e began ]; then printf '1%%\\rtwo\\n'; else touch began; echo one; exec sleep 1000; fi"
            )
            number = submit("--label", "zone=a", "--workdir", directory, "--", "sh", "-c", script)
            wait_until(lambda: "one" in troupe("job", "logs", number).output)
            troupe("drain", "first", "--undo")
            troupe("drain", "second", "--in", "60s")
            troupe("job", "wait", number)
        self.assertEqual(job(number)["node"], "first")
        self.assertEqual(logs(number), b"one\n1%\rtwo\n")
        for node in nodes:
            node.terminate()
            node.wait()
        self.start_node("--name", "first")
        self.assertEqual(logs(number), b"one\n1%\rtwo\n")


if __name__ == "__main__":
    unittest.main()
