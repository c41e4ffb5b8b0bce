"""Serving on nodes that share no files with the client, and the loss or restart of nodes and of the head."""

import unittest

from support import serving
from support.cluster import ClusterCase
from support.ports import free_port
from support.processes import troupe
from support.serving import Load
from support.waiting import wait_until


class Nodes(ClusterCase):
    head_defaults = node_defaults = {}

    def setUp(self):
        super().setUp()
        self.home, self.far = self.directory / "home", self.directory / "far"
        self.far.mkdir()
        self.export_environment()

    def start_cluster(self):
        """Returns the head's port."""
        port = free_port()
        self.start_head("--port", port)
        variables = {
            "TROUPE_HOME": str(self.far),
            "TROUPE_BLOBS": str(self.far / "blobs"),
            "TROUPE_HEAD": self.head.address,
        }
        self.start_node("--name", "far", TROUPE_TOKEN=(self.home / "token").read_text().strip(), **variables)
        return port

    def tearDown(self):
        troupe("down", status=None)

    def test_files_are_transferred_and_deployments_survive_a_restart(self) -> None:
        self.start_cluster()
        serving.push(
            "echo",
            {"model.py": "def predict(model, inputs): return inputs", "large": "x" * 3_000_000, "empty": ""},
        )
        address = serving.deploy(serving.python_config("echo"), "--port", "0")
        self.assertTrue(any((self.far / "blobs" / "files").iterdir()))
        self.assertEqual(serving.fetch(address)[0], 200)
        placed = serving.deploy(serving.python_config("echo", "name: placed", "cpus: 1"))
        self.assertEqual(serving.fetch(placed)[0], 200)
        troupe("down")
        self.start_cluster()
        wait_until(lambda: serving.fetch(address)[0] == 200)

    def test_a_lost_gateway_blocks_no_update(self) -> None:
        self.start_cluster()
        away = self.start_node("--name", "away")
        for name in ("one", "two"):
            serving.push("echo", {"model.py": "def predict(model, inputs): return inputs", name: ""})
        serving.deploy(serving.python_config("echo@1"), "--port", "0", "--node", "far", "--node", "away")
        away.terminate()
        away.wait()
        self.assertIn('"versions":["2"]', serving.fetch(serving.deploy(serving.python_config("echo@2")))[1])
        self.assertIn("stop --node away", troupe("serve", "rollback", "echo").stderr)

    def test_traffic_does_not_need_the_head(self) -> None:
        port = self.start_cluster()
        serving.push("echo", {"model.py": "def predict(model, inputs): return inputs"})
        beside = serving.deploy(serving.python_config("echo"), "--port", "0")
        placed = serving.deploy(serving.python_config("echo", "name: placed", "cpus: 1"))
        with Load(beside, 1) as one, Load(placed, 1) as other:
            self.kill_head()
            goals = [(load, load.seen.total() + 100) for load in (one, other)]
            wait_until(lambda: all(load.seen.total() > goal for load, goal in goals))
            self.start_head("--port", port)
            wait_until(lambda: "placed" in troupe("serve", "status", status=None).stdout)
        self.assertEqual(one.failures + other.failures, [])


if __name__ == "__main__":
    unittest.main()
