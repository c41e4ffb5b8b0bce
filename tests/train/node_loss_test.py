"""A training without a checkpoint directory loses no step when the node of a rank is killed or drained."""

import json
import os
import signal
import subprocess
import sys
import unittest
from collections.abc import Callable
from pathlib import Path

from support import python_command
from support.processes import troupe

from trainee_case import TraineeCase


def kill_node(name: str) -> None:
    nodes = json.loads(troupe("list", "nodes", "--json").output)
    os.kill(next(node["pid"] for node in nodes if node["name"] == name), signal.SIGKILL)


def remove_node(how: str, enough: Path) -> None:
    """Trains on two nodes with one CPU each, removes the first rank's node, and lets the training finish on the other."""
    ranks = 2 if how == "kill" else 1
    arguments = [
        "trainee",
        "ranks=1",
        f"most={ranks}",
        "cpus=1",
        "pause=100",
        "epochs=2000",
        f"until={enough}",
    ]
    with subprocess.Popen(arguments, stdout=subprocess.PIPE, text=True) as program:
        assert program.stdout is not None
        lines = program.stdout

        def first_node_when(condition: Callable[[list[str]], bool]) -> str:
            return next(nodes[0] for line in lines if condition(nodes := line.split()[2:]))

        first = first_node_when(lambda nodes: len(nodes) == ranks)
        if how == "kill":
            kill_node(first)
        else:
            troupe("drain", first, "--in", "60s")
        first_node_when(lambda nodes: nodes[0] != first)
        enough.touch()
        print(lines.read())


class NodeLoss(TraineeCase):
    def expect_no_loss(self, how: str) -> None:
        script = python_command(__file__, "remove_node", how, self.directory / "enough")
        done = troupe("run", "--local", "--nodes", "2", "--cpus", "1", *script, status=None)
        self.assertIn("steps=", done.stdout, done.stderr)
        self.assertNotIn("rolled back", done.stderr)
        epochs = int(done.stdout.split("steps=")[1].split()[0]) // 20
        self.assertIn(self.result(f"epochs={epochs}"), done.stdout)

    def test_the_only_rank_with_the_state_survives_shrinking_to_the_minimum(self) -> None:
        self.expect_no_loss("kill")

    def test_the_node_of_all_ranks_is_drained(self) -> None:
        self.expect_no_loss("drain")


if __name__ == "__main__":
    if sys.argv[1:2] == ["remove_node"]:
        remove_node(sys.argv[2], Path(sys.argv[3]))
    else:
        unittest.main()
