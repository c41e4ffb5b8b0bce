"""A head with external Redis servers, and with damaged Redis files."""

import re
import socket
import tempfile
import unittest
from pathlib import Path

from support.cluster import ClusterCase
from support.ports import free_port
from support.processes import wait_for_output
from support.waiting import wait_until


class Redis(ClusterCase):
    def server(self, *settings: str, sentinel: bool = False) -> int:
        port, directory = free_port(), Path(tempfile.mkdtemp(dir=self.directory))
        lines = [
            f"port {port}",
            "bind 127.0.0.1",
            f"dir {directory}",
            'save ""',
            "repl-diskless-sync-delay 0",
            *settings,
        ]
        (directory / "conf").write_text("\n".join(lines))
        server = self.start("redis-server", directory / "conf", *["--sentinel"] * sentinel, LC_ALL="C")
        self.addCleanup(server.kill)
        if "in use" in wait_for_output(server, "Ready to accept|Sentinel ID|in use")[0]:
            return self.server(*settings, sentinel=sentinel)
        return port

    def test_a_full_server_is_retried(self) -> None:
        port = self.server("maxclients 1", "requirepass word")
        with socket.create_connection(("127.0.0.1", port)) as only:
            only.sendall(b"AUTH word\r\n")
            only.recv(100)
            head = self.start("troupe", "head", "--redis", f"redis://:word@127.0.0.1:{port}")
            wait_until(
                lambda: (
                    only.send(b"INFO stats\r\n")
                    and re.search(rb"rejected_connections:([5-9]|\d\d)", only.recv(65536))
                ),
                head.output,
            )
            only.sendall(b"CONFIG SET maxclients 10\r\n")
            wait_for_output(head, "listening")

    def test_names_and_passwords_are_percent_decoded(self) -> None:
        port = self.server("user default off", "user a:b on >p@/%zz% ~* +@all")
        self.assertIn(
            "password was refused",
            self.call("troupe", "head", "--redis", f"redis://a%3Ab:p@127.0.0.1:{port}", status=1),
        )
        self.start_head("--redis", f"redis://a%3Ab:p%40%2f%zz%25@127.0.0.1:{port}")

    def test_a_cluster_or_a_sentinel_is_refused_as_a_plain_server(self) -> None:
        cluster = self.server("cluster-enabled yes", f"cluster-port {free_port()}")
        for port, advice in (
            (cluster, "cluster-enabled no"),
            (self.server(sentinel=True), "redis+sentinel://"),
        ):
            self.assertIn(
                advice, self.call("troupe", "head", "--redis", f"redis://127.0.0.1:{port}", status=1)
            )

    def test_sentinels_with_a_user_warn_about_unequal_replicas(self) -> None:
        master = self.server()
        for priority in (10, 20):
            self.server(f"replicaof 127.0.0.1 {master}", f"replica-priority {priority}")
        wait_until(lambda: self.call("redis-cli", "-p", str(master), "info").count("state=online") == 2)
        port = self.server(
            f"sentinel monitor m 127.0.0.1 {master} 1",
            "user default off",
            "user me on >a&b ~* &* +@all",
            sentinel=True,
        )
        query = ("redis-cli", "-p", str(port), "--user", "me", "--pass", "a&b", "sentinel", "replicas", "m")
        wait_until(lambda: len(re.findall(r"priority\n[12]0\n", self.call(*query))) == 2)
        url = f"redis+sentinel://127.0.0.1:{port}/m?sentinel_user=me&sentinel_password=a%26b"
        head = self.start_head("--redis", url)
        wait_for_output(head, r"replica-priority.*\?replicas=2")
        self.stop_head(head)
        self.assertNotIn("replica-priority", self.start_head("--redis", url + "&replicas=2").output())

    def test_the_advice_on_a_damaged_file_works(self) -> None:
        self.stop_head(self.start_head())
        with next(self.directory.glob("home/head/redis/*/*.incr.aof")).open("ab") as file:
            file.write(b"*1\r\nrubbish\r\n" * 10)
        output = self.call("troupe", "head", status=1)
        self.assertNotIn("install", output)
        self.call("sh", "-c", "echo y | " + re.search("`([^`]*-check-aof [^`]*)`", output)[1])
        self.start_head()


if __name__ == "__main__":
    unittest.main()
