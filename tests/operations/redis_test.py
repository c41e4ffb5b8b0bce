"""A head on servers that other people have set up, and on damaged files."""

import re
import socket
import sys
import tempfile
import unittest
from pathlib import Path

from operating import Operating

sys.path.append(str(Path(__file__).resolve().parents[1]))
from ports import free_port  # noqa: E402


class Redis(Operating):
    def server(self, *settings: str, sentinel: bool = False) -> int:
        port, folder = free_port(), Path(tempfile.mkdtemp(dir=self.folder))
        lines = [f"port {port}", "bind 127.0.0.1", f"dir {folder}", 'save ""', "repl-diskless-sync-delay 0", *settings]
        (folder / "conf").write_text("\n".join(lines))
        server = self.start("redis-server", folder / "conf", *["--sentinel"] * sentinel, LC_ALL="C")
        self.addCleanup(server.kill)
        if "in use" in self.says(server, "Ready to accept|Sentinel ID|in use")[0]:
            return self.server(*settings, sentinel=sentinel)
        return port

    def test_a_full_server_is_tried_again(self) -> None:
        port = self.server("maxclients 1", "requirepass word")
        with socket.create_connection(("127.0.0.1", port)) as only:
            only.sendall(b"AUTH word\r\n")
            only.recv(100)
            head = self.start("troupe", "head", "--redis", f"redis://:word@127.0.0.1:{port}")
            self.soon(lambda: only.send(b"INFO stats\r\n") and re.search(rb"rejected_connections:([5-9]|\d\d)", only.recv(65536)), head.said)
            only.sendall(b"CONFIG SET maxclients 10\r\n")
            self.says(head, "listening")

    def test_names_and_passwords_are_percent_decoded(self) -> None:
        port = self.server("user default off", "user a:b on >p@/%zz% ~* +@all")
        self.assertIn("password was refused", self.done("troupe", "head", "--redis", f"redis://a%3Ab:p@127.0.0.1:{port}", status=1))
        self.head("--redis", f"redis://a%3Ab:p%40%2f%zz%25@127.0.0.1:{port}")

    def test_what_is_no_plain_server_is_refused(self) -> None:
        cluster = self.server("cluster-enabled yes", f"cluster-port {free_port()}")
        for port, advice in ((cluster, "cluster-enabled no"), (self.server(sentinel=True), "redis+sentinel://")):
            self.assertIn(advice, self.done("troupe", "head", "--redis", f"redis://127.0.0.1:{port}", status=1))

    def test_sentinels_with_a_user_tell_of_unequal_replicas(self) -> None:
        master = self.server()
        for priority in (10, 20):
            self.server(f"replicaof 127.0.0.1 {master}", f"replica-priority {priority}")
        self.soon(lambda: self.done("redis-cli", "-p", str(master), "info").count("state=online") == 2)
        port = self.server(f"sentinel monitor m 127.0.0.1 {master} 1", "user default off", "user me on >a&b ~* &* +@all", sentinel=True)
        ask = ("redis-cli", "-p", str(port), "--user", "me", "--pass", "a&b", "sentinel", "replicas", "m")
        self.soon(lambda: len(re.findall(r"priority\n[12]0\n", self.done(*ask))) == 2)
        url = f"redis+sentinel://127.0.0.1:{port}/m?sentinel_user=me&sentinel_password=a%26b"
        head = self.head("--redis", url)
        self.says(head, r"replica-priority.*\?replicas=2")
        self.end_alone(head)
        self.assertNotIn("replica-priority", self.head("--redis", url + "&replicas=2").said())

    def test_the_advice_on_a_damaged_file_works(self) -> None:
        self.end_alone(self.head())
        with next(self.folder.glob("home/head/redis/*/*.incr.aof")).open("ab") as file:
            file.write(b"*1\r\nrubbish\r\n" * 10)
        said = self.done("troupe", "head", status=1)
        self.assertNotIn("install", said)
        self.done("sh", "-c", "echo y | " + re.search("`(redis-check-aof .*)`", said)[1])
        self.head()


if __name__ == "__main__":
    unittest.main()
