"""A node that shares no files with the one who deploys, and a cluster that ends and comes back."""

import contextlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import support
from load import Load

sys.path.append(str(Path(__file__).resolve().parents[1]))
from ports import free_port  # noqa: E402


class Machines(unittest.TestCase):
    def setUp(self) -> None:
        place = tempfile.TemporaryDirectory()
        self.addCleanup(place.cleanup)
        self.home, self.far = Path(place.name) / "home", Path(place.name) / "far"
        for folder in (self.home, self.far):
            folder.mkdir()
        for name in ("TROUPE_HEAD", "TROUPE_TOKEN", "TROUPE_BLOBS"):
            os.environ.pop(name, None)
        os.environ["TROUPE_HOME"] = str(self.home)
        self.running: list[subprocess.Popen[bytes]] = []
        self.addCleanup(self.end)

    def start(self, *words: str, **variables: str) -> None:
        self.running.append(subprocess.Popen(["troupe", *words], env=os.environ | variables, stdout=subprocess.DEVNULL))

    def end(self) -> None:
        support.run("down", check=False)
        for process in self.running:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(60)

    def start_cluster(self) -> str:
        """The head's port."""
        self.start("head", "--port", str(free_port()))
        cluster = self.home / "cluster"
        self.assertTrue(support.eventually(lambda: cluster.exists() and "address" in cluster.read_text()))
        head = next(line.split()[1] for line in cluster.read_text().splitlines() if line.startswith("address"))
        self.start("node", "--name", "far", TROUPE_HOME=str(self.far), TROUPE_BLOBS=str(self.far / "blobs"), TROUPE_HEAD=head,
                   TROUPE_TOKEN=(self.home / "token").read_text().strip())
        self.assertTrue(support.eventually(lambda: "far" in support.run("list", "nodes", check=False).stdout))
        return head.rpartition(":")[2]

    def test_files_are_brought_and_all_comes_back_after_a_restart(self) -> None:
        self.start_cluster()
        support.push("echo", {"model.py": "def predict(model, inputs): return inputs", "large": "x" * 3_000_000, "empty": ""})
        address = support.deploy(support.python_plan("echo"), "--port", "0")
        self.assertTrue(any((self.far / "blobs" / "files").iterdir()))
        self.assertEqual(support.ask(address)[0], 200)
        placed = support.deploy(support.python_plan("echo", "name: placed", "cpus: 1"))
        self.assertEqual(support.ask(placed)[0], 200)
        support.run("down")
        self.start_cluster()
        self.assertTrue(support.eventually(lambda: support.ask(address)[0] == 200))

    def test_a_gateway_that_is_lost_holds_up_no_update(self) -> None:
        self.start_cluster()
        self.start("node", "--name", "away")
        self.assertTrue(support.eventually(lambda: "away" in support.run("list", "nodes").stdout))
        for name in ("one", "two"):
            support.push("echo", {"model.py": "def predict(model, inputs): return inputs", name: ""})
        support.deploy(support.python_plan("echo@1"), "--port", "0", "--node", "far", "--node", "away")
        self.running[-1].terminate()
        self.running[-1].wait()
        self.assertIn('"versions":["2"]', support.ask(support.deploy(support.python_plan("echo@2")))[1])
        self.assertIn("stop --node away", support.run("serve", "rollback", "echo").stderr)

    def test_traffic_does_not_need_the_head(self) -> None:
        port = self.start_cluster()
        support.push("echo", {"model.py": "def predict(model, inputs): return inputs"})
        beside = support.deploy(support.python_plan("echo"), "--port", "0")
        placed = support.deploy(support.python_plan("echo", "name: placed", "cpus: 1"))
        with Load(beside, 1) as one, Load(placed, 1) as other:
            self.running[0].kill()
            self.running[0].wait()
            goals = [(load, load.seen.total() + 100) for load in (one, other)]
            goes_on = support.eventually(lambda: all(load.seen.total() > goal for load, goal in goals))
            self.start("head", "--port", port)
            self.assertTrue(support.eventually(lambda: "placed" in support.run("serve", "status", check=False).stdout))
        self.assertTrue(goes_on)
        self.assertEqual(one.failures + other.failures, [])


if __name__ == "__main__":
    unittest.main()
