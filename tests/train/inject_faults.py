"""Trains repeatedly on a cluster of four hosts (network namespaces), while a seeded sequence of faults kills ranks,
nodes, machines and the head, stops processes and cuts links. A training runs until all of its faults have occurred, including
at least one stop and one cut. It must see each sample once per epoch, and its result must be bitwise identical to that of
one rank without faults. Run it as root with tests/run. The exit status is 1 if a training differs or does not finish."""

import argparse
import collections
import os
import random
import shutil
import sys
import tempfile
import time
from pathlib import Path

from chaos import network, plan
from chaos.cluster import Cluster, wait
from chaos.faults import Faults, Trouble
from support import TOP

RANKS = (1, 2, 3, 4, 8)
HOSTS = 4
EPOCH = 20  # steps
START_TIMEOUT = 60  # seconds
TRAINING_TIMEOUT = 240  # seconds


def faults_of(seed: int, count: int) -> list[plan.Fault]:
    many = [fault for fault in plan.make(seed, 1000, HOSTS, True) if fault.what not in ("driver", "standby")]
    chosen = [fault for fault in many if fault.act == "kill"][: count - 2]
    chosen += [
        next(fault for fault in many if fault.act == "stop"),
        next(fault for fault in many if fault.what == "cut"),
    ]
    random.Random(seed).shuffle(chosen)
    return chosen


class Trainings:
    def __init__(self, bin_dir: str) -> None:
        self.directory = tempfile.mkdtemp(prefix="td-", dir="/tmp")
        self.met: collections.Counter[str] = collections.Counter()
        self.hosts = network.Namespaces(HOSTS, Path(self.directory).name)
        self.cluster = Cluster(self.hosts, self.directory, bin_dir)
        self.history = Path(self.directory, "faults").open("w", buffering=1)

    def begin(self) -> None:
        head = self.cluster.start_head()
        if wait(lambda: head.says("listening on"), START_TIMEOUT) is None:
            raise Trouble("the head does not start")
        for host in range(HOSTS):
            self.cluster.start_agent(host)
        for agent in self.cluster.agents:
            if wait(lambda: agent.says("node: joined"), START_TIMEOUT) is None:
                raise Trouble(f"{agent.name} does not start")

    def train(self, name: str, arguments: list[str], faults: list[plan.Fault]) -> str:
        """Returns the last line of output: the steps, how often samples were seen, and the bits of the parameter and the loss."""
        enough = Path(self.directory, name + ".enough")
        program = self.cluster.start(
            "driver", name, 0, [self.cluster.bin + "/trainee", f"until={enough}", *arguments]
        )
        if faults:
            wait(lambda: program.says("step") or program.status() is not None, TRAINING_TIMEOUT)
            began = time.monotonic()
            injector = Faults(
                self.cluster,
                lambda text: self.history.write(f"{name} {time.monotonic() - began:7.3f} {text}\n"),
            )
            injector.run(faults, lambda: None)
            self.met += injector.kills + injector.others
            enough.touch()
        if wait(lambda: program.status() is not None, TRAINING_TIMEOUT) is None:
            raise Trouble(f"{name} has not ended after {TRAINING_TIMEOUT} s")
        output = Path(program.out_path).read_text()
        if program.status() != 0:
            raise Trouble(
                f"{name} has ended with {program.status()}: {output[-500:]}{Path(program.err_path).read_text()[-1000:]}"
            )
        return output.splitlines()[-1]

    def compare(self, seed: int, ranks: int, faults: int) -> str:
        arguments = [
            f"seed={seed}",
            f"ranks={ranks}",
            f"pause={300 * ranks}",
            "epochs=100000",
            f"folder={self.directory}/seed{seed}",
        ]
        found = self.train(f"seed{seed}", arguments, faults_of(seed, faults))
        epochs = int(found.split("steps=")[1].split()[0]) // EPOCH
        alone = self.train(f"alone{seed}", [f"seed={seed}", "ranks=1", f"epochs={epochs}"], [])
        if found != alone or f" seen={epochs}..{epochs} " not in found:
            raise Trouble(f"{found}, but without faults {alone}")
        return found

    def end(self) -> None:
        self.cluster.end_all()
        self.hosts.remove()
        self.history.close()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=100)
    parser.add_argument(
        "--seed",
        type=int,
        default=1,
        help="seed of the first run, which each further run increments (default: 1)",
    )
    parser.add_argument("--faults", type=int, default=6, help="number of faults in each run (default: 6)")
    parser.add_argument("--bin", default=str(TOP / "build" / "release" / "bin"))
    chosen = parser.parse_args()
    if not network.available():
        sys.exit("inject_faults: network namespaces need root")
    trainings = Trainings(chosen.bin)
    bad = 0
    try:
        trainings.begin()
        for seed in range(chosen.seed, chosen.seed + chosen.runs):
            ranks = RANKS[seed % len(RANKS)]
            try:
                print(
                    f"inject_faults: seed {seed}, {ranks} ranks, same as without faults: {trainings.compare(seed, ranks, chosen.faults)}",
                    flush=True,
                )
            except Trouble as trouble:
                bad += 1
                print(f"inject_faults: seed {seed}, {ranks} ranks: {trouble}", flush=True)
                break
    finally:
        trainings.end()
    if bad:
        print(f"inject_faults: {bad} failed; logs are in {trainings.directory}")
    else:
        shutil.rmtree(trainings.directory, ignore_errors=True)
        print(f"inject_faults: ok, {chosen.runs} runs with {dict(trainings.met)}")
    return 1 if bad else 0


if __name__ == "__main__":
    os.environ.pop("TROUPE_HEAD", None)
    sys.exit(main())
