"""Generated groups with slow, failing and streaming members, under updates, kills and clients that leave. The rules are:

1. Each member has its own replicas, and a request stays in the version of the group in which it began.
2. A member's code runs once for each request, and a client that leaves cancels its request in every member.

TROUPE_SEEDS=N runs the seeds 1 to N, and TROUPE_SEED=N one of them. Even seeds are applications, and odd ones Triton repositories."""

import collections
import contextlib
import http.client
import itertools
import json
import os
import signal
import socket
import struct
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from random import Random
from urllib.parse import urlsplit

import generated_groups as generated
from support import serving
from support.processes import troupe
from support.waiting import TIMEOUT_SECONDS, wait_until


class Scenario:
    def __init__(self, case, seed):
        self.case, self.random, self.is_application = case, Random(seed), seed % 2 == 0
        self.name, self.members = f"group{seed}", generated.generate_members(self.random)
        # The group takes all CPUs of the cluster, so an update must take the old version's resources.
        self.fills_cluster = self.random.random() < 0.4
        self.files, self.gates = serving.temporary_directory(), serving.temporary_directory()
        self.log = self.gates / "log"
        self.log.touch()
        self.numbers, self.version = itertools.count(), 0
        self.answered = {}

    def deploy(self):
        self.version += 1
        common = generated.COMMON.format(version=self.version, log=str(self.log), gates=str(self.gates))
        (generated.write_application if self.is_application else generated.write_repository)(
            self.files, self.members, common
        )
        troupe("model", "push", self.name, self.files)
        settings = ["timeout: 10m", "replay: none", "rollback: false", *(["cpus: 4"] * self.fills_cluster)]
        if self.is_application:
            settings += ["application: main:app", f"route_prefix: /{self.name}", serving.package_setting()]
        self.address = urlsplit(serving.deploy(serving.python_config(self.name, *settings), "--port", "0"))

    def open(self, name, request):
        connection = http.client.HTTPConnection(
            self.address.hostname, self.address.port, timeout=TIMEOUT_SECONDS
        )
        if self.is_application:
            connection.request("POST", f"/{self.name}/{name}", json.dumps(request))
        elif self.members[name].streams:
            connection.request(
                "POST",
                f"/v2/models/{self.name}/{name}/generate_stream",
                json.dumps({"text_input": json.dumps(request)}),
            )
        else:
            tensor = {
                "name": "text_input",
                "datatype": "BYTES",
                "shape": [1, 1],
                "data": [json.dumps(request)],
            }
            connection.request(
                "POST", f"/v2/models/{self.name}/{name}/infer", json.dumps({"inputs": [tensor]})
            )
        return connection

    def read(self, connection, name, request):
        """Returns the trace, or the text of a failure that the client can recognize."""
        with contextlib.closing(connection):
            try:
                response = connection.getresponse()
                text = response.read().decode()
            except http.client.IncompleteRead as error:
                return repr(error)
        if response.status != 200 or '"error"' in text:
            return f"{response.status} {text}"
        texts = [
            json.loads(line[5:])["text_output"] for line in text.splitlines() if line.startswith("data:")
        ] or json.loads(text)["outputs"][0]["data"]
        trace = [entry for part in texts for entry in json.loads(part)]
        self.case.assertEqual([member for member, _ in trace], generated.reached(self.members, name))
        self.case.assertEqual(
            len({version for _, version in trace}),
            1,
            f"rule 1: the request has passed several versions: {trace}",
        )
        self.answered[request["id"]] = [member for member, _ in trace]
        return trace

    def request(self, **fields):
        return {"id": f"r{next(self.numbers)}", **fields}

    def ask(self, name, **fields):
        request = self.request(**fields)
        return self.read(self.open(name, request), name, request)

    def succeed(self, name):
        self.case.assertIsInstance(trace := self.ask(name), list, f"a request to {name} has failed")
        return trace

    def events(self, event, request):
        return {
            name: pid
            for kind, number, name, _, pid in generated.read_log(self.log)
            if (kind, number) == (event, request["id"])
        }

    @contextlib.contextmanager
    def held(self):
        """Yields a request that waits in one member. The last member is never on its path."""
        name = self.random.choice(list(self.members)[:-1])
        request = self.request(hold=self.random.choice(generated.reached(self.members, name)))
        connection = self.open(name, request)
        try:
            wait_until(
                lambda: request["hold"] in self.events("start", request),
                "the request to reach the slow member",
            )
            yield connection, name, request
        finally:
            (self.gates / request["id"]).touch()
            connection.close()

    def burst(self):
        """A failing request affects no other one of its batch."""
        names = [self.random.choice(list(self.members)) for _ in range(12)]
        failing = [
            self.random.choice(generated.reached(self.members, name)) if self.random.random() < 0.2 else None
            for name in names
        ]
        with ThreadPoolExecutor(len(names)) as clients:
            results = list(clients.map(lambda name, fail: self.ask(name, fail=fail), names, failing))
        self.case.assertEqual(
            [isinstance(result, str) for result in results], [fail is not None for fail in failing], results
        )

    def slow_member(self):
        with self.held() as (connection, name, request), ThreadPoolExecutor(1) as client:
            other = client.submit(self.succeed, list(self.members)[-1])
            try:
                wait_until(
                    other.done,
                    f"rule 1: a member waits for the unrelated {request['hold']}",
                    timeout=TIMEOUT_SECONDS / 6,
                )
            finally:
                (self.gates / request["id"]).touch()
            other.result()
            self.case.assertIsInstance(self.read(connection, name, request), list)

    def leaving_client(self):
        with self.held() as (connection, _, request):
            self.succeed(list(self.members)[-1])
            # A connection that is closed right after its request counts as half-closed, so this one is reset.
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.close()
            wait_until(
                lambda: self.events("start", request) == self.events("end", request),
                "rule 2: the request to be cancelled in all members",
            )

    def kill(self):
        with self.held() as (connection, name, request):
            os.kill(self.events("start", request)[request["hold"]], signal.SIGKILL)
            self.case.assertIsInstance(self.read(connection, name, request), str)
        self.succeed(name)

    def under_load(self, change):
        stop = threading.Event()

        def keep_asking(name):
            while not stop.wait(0.02):
                self.succeed(name)

        with ThreadPoolExecutor(len(self.members)) as clients:
            running = [clients.submit(keep_asking, name) for name in self.members]
            try:
                change()
            finally:
                stop.set()
            for client in running:
                client.result()
        self.case.assertEqual(self.succeed("m0")[0][1], self.version)

    def update(self):
        if self.fills_cluster:
            self.under_load(self.deploy)
            return
        with self.held() as (connection, name, request):
            self.deploy()
            (self.gates / request["id"]).touch()
            self.case.assertEqual(self.read(connection, name, request)[0][1], self.version - 1)
        self.under_load(self.deploy)

    def roll_back(self):
        self.deploy()
        self.version -= 1
        self.under_load(lambda: troupe("serve", "rollback", self.name))

    def check_log(self):
        starts = [entry for entry in generated.read_log(self.log) if entry[0] == "start"]
        runs = collections.Counter((request, name) for _, request, name, _, _ in starts)
        self.case.assertEqual(
            {key: count for key, count in runs.items() if count > 1},
            {},
            "rule 2: these requests have run twice",
        )
        self.case.assertLessEqual(
            {(request, name) for request, names in self.answered.items() for name in names}, runs.keys()
        )

    def check_processes(self):
        processes = {(name, pid) for _, _, name, _, pid in generated.read_log(self.log)}
        self.case.assertEqual(
            len({pid for _, pid in processes}), len(processes), "rule 1: members share a process"
        )

    def run(self):
        self.deploy()
        steps = [
            self.slow_member,
            self.leaving_client,
            self.kill,
            self.random.choice([self.update, self.roll_back]),
        ]
        try:
            for step in [self.burst, *self.random.sample(steps, len(steps)), self.burst]:
                step()
                self.check_log()
            self.check_processes()
        finally:
            troupe("serve", "delete", self.name)


class Groups(unittest.TestCase):
    def test_generated_groups(self):
        seeds = (
            [int(os.environ["TROUPE_SEED"])]
            if "TROUPE_SEED" in os.environ
            else range(1, int(os.environ.get("TROUPE_SEEDS", "2")) + 1)
        )
        for seed in seeds:
            with self.subTest(seed=seed):
                Scenario(self, seed).run()


if __name__ == "__main__":
    unittest.main()
