"""Heads that change their address, are restored or are unreachable, and their records of exited actors."""

import shutil
import socket
import unittest

from support.cluster import ClusterCase
from support.processes import wait_for_output
from support.waiting import TIMEOUT_SECONDS, wait_until


class Heads(ClusterCase):
    def test_clients_of_the_old_address_follow_the_head(self) -> None:
        old = self.start_head()
        node = self.start_node("--head", old.address)
        program = self.start("troupe", "run", "watched", "follower")
        wait_for_output(program, "ready")
        self.stop_head(old)
        taken = self.enterContext(socket.socket())  # This keeps other processes from getting the port.
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("127.0.0.1", int(old.address.split(":")[1])))
        wait_for_output(program, f"the head is unavailable .*{old.address}")
        self.start_head("--grace", "1000")
        wait_for_output(node, "rejoined the cluster")
        wait_until(lambda: self.listed("jobs")[0]["phase"] == "running")
        program.stdin.close()
        wait_until(lambda: self.listed("actors")[0]["phase"] == "dead")
        self.assertIn("was replaced", self.call("troupe", "down", "--head", old.address, status=1))
        self.call("troupe", "down")
        self.assertEqual(node.wait(TIMEOUT_SECONDS), 0)

    def test_dead_addresses_are_not_waited_for(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=200))
        # Trying these addresses in sequence would exceed the test's timeout.
        addresses = f"127.0.0.1:{silent.getsockname()[1]}," * 40 + self.start_head().address
        self.start_node("--head", addresses)
        self.call("troupe", "status", "--head", addresses)
        self.assertIn("42", self.call("hello", TROUPE_HEAD=addresses))

    def test_a_restored_head_is_preferred_to_the_old_one(self) -> None:
        self.stop_head(self.start_head())
        other = self.directory / "other"
        shutil.copytree(self.directory / "home/head", other / "head")
        shutil.copy(self.directory / "home/token", other)
        old, new = self.start_head(), self.start_head(TROUPE_HOME=str(other))
        self.start_node("--head", new.address)
        both = f"{old.address},{new.address}"
        # On a busy machine one head may respond too late to be compared.
        wait_until(
            lambda: (
                f"using {new.address} (1 nodes) and ignoring {old.address}"
                in self.call("troupe", "status", "--head", both)
            )
        )

    def test_the_logs_of_an_exited_actor_are_found_by_its_name(self) -> None:
        self.start_head()
        self.start_node()
        for number in "12":
            self.call("watched", "talker", number)
            wait_until(lambda: all(actor["phase"] == "dead" for actor in self.listed("actors")))
        self.assertRegex(self.call("troupe", "logs", "talker"), "^.*said 2\n$")
        self.assertIn("how the last one exited", self.call("troupe", "kill", "talker", status=1))


if __name__ == "__main__":
    unittest.main()
