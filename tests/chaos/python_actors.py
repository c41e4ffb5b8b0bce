"""Usage: python_actors.py NAME=PREFIX...

Starts the Python actors of `tools/chaos --python`, which chaos_load then finds and calls like those of actors.h. A name
without a prefix is a relay. It exits when its input ends."""

import os
import struct
import sys

import troupe


class Counter:
    def __init__(self, prefix):
        self.incarnation = troupe.get_runtime_context().incarnation
        path = f"{prefix}.{self.incarnation}"
        try:
            self.file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND)
        except FileExistsError:
            open(path + ".again", "w").close()  # The ledger reports an incarnation that begins twice.
            raise

    def run(self, caller, via, number):
        os.write(self.file, struct.pack("IIQ", caller, via, number))
        return {"incarnation": self.incarnation, "failed": 0}


class Relay:
    def __init__(self):
        self.incarnation = troupe.get_runtime_context().incarnation
        self.targets = {}

    async def forward(self, to, caller, number, deadline_ms):
        try:
            if to not in self.targets:
                self.targets[to] = to.run.options(timeout=deadline_ms / 1000)
            return await self.targets[to].remote(caller, self.incarnation, number)
        except troupe.exceptions.TroupeError as error:
            return {"incarnation": 0, "failed": 1 + error.kind}


def main():
    Counter.__name__, Relay.__name__ = "chaos.Counter", "chaos.Relay"
    for name, _, prefix in (argument.partition("=") for argument in sys.argv[1:]):
        options = {"name": name, "cpus": 0.1, "max_restarts": -1}
        troupe.remote(Counter, **options).remote(prefix) if prefix else troupe.remote(
            Relay, **options
        ).remote()
    sys.stdin.read()


if __name__ == "__main__":
    try:
        main()
    except troupe.exceptions.TroupeError as error:
        sys.exit(f"python_actors: {error}")
