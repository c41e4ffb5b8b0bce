"""`troupe job forward` to a server that runs in a job."""

import concurrent.futures
import random
import socket
import sys
import unittest

from support.job_cluster import TIMEOUT_SECONDS, JobsCase
from support.processes import wait_for_output
from support.waiting import wait_until

# It speaks first, as a WebSocket server may, echoes all bytes, and says goodbye after the end of its input.
SERVER = """
import os, socket, socketserver, time
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(b"hello")
        while data := self.request.recv(65536):
            self.request.sendall(data)
        self.request.sendall(b"goodbye")
server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo, bind_and_activate=False)
server.server_bind()
open("port", "w").write(f"{server.server_address[1]}\\n")
while not os.path.exists("go"):
    time.sleep(0.05)
server.server_activate()
open("listening", "w").write("\\n")
server.serve_forever()
"""


class Forward(JobsCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.start_node("a", "--cpus", "2")
        self.job = self.cluster.submit("--", sys.executable, "-c", SERVER)
        (self.port,) = self.cluster.wait_for_lines("port")

    def start_server(self):
        self.cluster.go()
        self.cluster.wait_for_lines("listening")

    def forward(self):
        self.client = self.cluster.start("troupe", "job", "forward", self.job, self.port)
        self.local = int(
            wait_for_output(self.client, r"forwarding http://127\.0\.0\.1:(\d+) .* on node a")[1]
        )

    def connect(self):
        connection = self.enterContext(socket.create_connection(("127.0.0.1", self.local), TIMEOUT_SECONDS))
        self.assertEqual(connection.recv(5), b"hello")
        return connection

    def test_connections_carry_both_directions_at_once(self):
        self.start_server()
        self.forward()

        def send(connection, data):
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)

        def receive(connection):
            return b"".join(iter(lambda: connection.recv(1 << 20), b""))

        idle = self.connect()
        streams = [(self.connect(), random.Random(seed).randbytes(3_000_000)) for seed in range(4)]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            results = [
                (pool.submit(send, connection, data), pool.submit(receive, connection))[1]
                for connection, data in streams
            ]
            self.assertTrue(
                [result.result() for result in results] == [data + b"goodbye" for _, data in streams]
            )
        idle.sendall(b"ping")
        self.assertEqual(idle.recv(4), b"ping")
        self.cluster.run("job", "stop", self.job)
        self.assertIn("has ended", self.cluster.finish(self.client))

    def test_it_waits_for_the_server_and_survives_a_restart_of_the_head(self):
        self.forward()
        self.assertRaises(ConnectionError, self.connect)
        self.assertIn(f"nothing listens on port {self.port}", self.client.output())
        self.start_server()
        cut = self.connect()
        self.cluster.kill_head()
        self.assertRaises(ConnectionError, cut.recv, 1)
        self.cluster.start_head()
        wait_until(self.connect, self.client.output)

    def test_errors_name_their_cause(self):
        held = self.cluster.submit("--hold", "--", "true")
        self.assertIn("must be running", self.cluster.text("job", "forward", held, self.port, status=1))
        self.assertIn(
            "--rank must be less than 1",
            self.cluster.text("job", "forward", self.job, self.port, "--rank", "1", status=1),
        )
        self.assertIn(
            "must differ",
            self.cluster.text("job", "forward", self.job, self.port, "--local-port", self.port, status=1),
        )
        self.cluster.run("job", "forward", self.job, "0", status=2)
        token = self.cluster.text("user", "add", "bob", "--account", "61402").splitlines()[0]
        self.assertIn(
            "permission denied",
            self.cluster.text("job", "forward", self.job, self.port, status=1, TROUPE_TOKEN=token),
        )


if __name__ == "__main__":
    unittest.main()
