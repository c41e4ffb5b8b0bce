"""The base class of the tests in this directory."""

import tempfile
from pathlib import Path

from support.cluster import ClusterCase


class WorkerCase(ClusterCase):
    """Each test has a head and a node, and each run of its `program` has a new working directory."""

    program = ""

    def setUp(self) -> None:
        super().setUp()
        self.start_head()
        self.node = self.start_node()

    def start_case(self, *arguments: str, **settings: object):
        self.work = Path(tempfile.mkdtemp(dir=self.directory))
        return self.start(self.program, *arguments, **settings)

    def run_case(self, *arguments: str, status: int = 0, **settings: object) -> str:
        return self.finish(self.start_case(*arguments, **settings), status)
