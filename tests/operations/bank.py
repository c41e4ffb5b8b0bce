"""A cluster with clients of the three builds of bank.cpp."""

import concurrent.futures
import contextlib
import itertools
import subprocess
import threading
from dataclasses import dataclass

from support.cluster import Cluster


@dataclass
class Reply:
    """The result of a call. A failure has a `kind` and a `message`."""

    values: list[int] | None
    kind: str = ""
    message: str = ""

    @staticmethod
    def parse(text):
        status, _, rest = text.partition(":")
        return (
            Reply([int(value) for value in rest.split(",")])
            if status == "ok"
            else Reply(None, *rest.split(":", 1))
        )


class Client:
    """A process of one build. Any thread may use it."""

    def __init__(self, cluster: Cluster, build, program=None):
        self.process = cluster.start(program or f"bank_{build}", stdout=subprocess.PIPE, text=True)
        self.tags, self.pending, self.lock = itertools.count(), {}, threading.Lock()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with contextlib.suppress(ValueError):  # The pipe is closed at the end of the test.
            for line in self.process.stdout:
                tag, *results = line.rstrip("\n").split("\t")
                if tag.startswith("@"):
                    self.pending.pop(int(tag[1:])).set_result([Reply.parse(result) for result in results])

    def send(self, *words):
        """Returns a future of the replies."""
        with self.lock:
            tag = next(self.tags)
            future = self.pending[tag] = concurrent.futures.Future()
            self.process.stdin.write(" ".join(map(str, (tag, *words))) + "\n")
            self.process.stdin.flush()
        return future
