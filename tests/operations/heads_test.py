"""Heads that move, are restored or are dead, and what a head knows of the past."""

import shutil
import socket
import unittest

from operating import Operating


class Heads(Operating):
    def test_who_was_given_the_old_address_follows_the_head(self) -> None:
        old = self.head()
        node = self.node("--head", old.address)
        program = self.start("troupe", "run", "watched", "follower")
        self.says(program, "ready")
        self.end_alone(old)
        taken = self.enterContext(socket.socket())  # so that nobody else gets the port
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("127.0.0.1", int(old.address.split(":")[1])))
        self.says(program, f"the head is unavailable .*{old.address}")
        self.head("--grace", "1000")
        self.says(node, "rejoined the cluster")
        self.soon(lambda: self.listed("jobs")[0]["phase"] == "running")
        program.stdin.close()
        self.soon(lambda: self.listed("actors")[0]["phase"] == "dead")
        self.assertIn("was replaced", self.done("troupe", "down", "--head", old.address, status=1))
        self.done("troupe", "down")
        self.assertEqual(node.wait(60), 0)

    def test_dead_addresses_are_not_waited_for(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=200))
        # One after the other these would outlast the test.
        addresses = f"127.0.0.1:{silent.getsockname()[1]}," * 40 + self.head().address
        self.node("--head", addresses)
        self.done("troupe", "status", "--head", addresses)
        self.assertIn("42", self.done("hello", TROUPE_HEAD=addresses))

    def test_a_restored_head_is_preferred_to_the_old_one(self) -> None:
        self.end_alone(self.head())
        other = self.folder / "other"
        shutil.copytree(self.folder / "home/head", other / "head")
        shutil.copy(self.folder / "home/token", other)
        old, new = self.head(), self.head(TROUPE_HOME=str(other))
        self.node("--head", new.address)
        both = f"{old.address},{new.address}"
        # On a busy machine one of them may be too late to be compared.
        self.soon(lambda: f"using {new.address} (1 nodes) and ignoring {old.address}" in self.done("troupe", "status", "--head", both))

    def test_the_logs_of_an_ended_actor_are_found_by_its_name(self) -> None:
        self.head()
        self.node()
        for number in "12":
            self.done("watched", "talker", number)
            self.soon(lambda: all(actor["phase"] == "dead" for actor in self.listed("actors")))
        self.assertRegex(self.done("troupe", "logs", "talker"), "^.*said 2\n$")
        self.assertIn("how the last one exited", self.done("troupe", "kill", "talker", status=1))


if __name__ == "__main__":
    unittest.main()
