"""The node on which a gateway runs, what `deploy` says about its address, and its default key."""

import json
import os
import re
import signal
import unittest

from support import serving
from support.cluster import ClusterCase
from support.namespaces import can_create_namespace, in_namespace
from support.processes import troupe
from support.waiting import wait_until


class Placement(ClusterCase):
    def setUp(self):
        super().setUp()
        self.export_environment()
        serving.push("echo", {"model.py": "def handle(model, request): return 'served'"})

    def start_cluster(self, *nodes):
        self.start_head()
        for name in nodes:
            self.start_node("--name", name)

    def deploy(self, *options):
        return json.loads(troupe("serve", "deploy", "echo", "--json", *options).stdout)

    def test_a_gateway_starts_on_a_node_that_accepts_work(self):
        self.start_cluster("a", "b")
        troupe("drain", "a")
        self.assertIn(
            "a is drained", troupe("serve", "deploy", "echo", "--port", "0", "--node", "a", status=1).stderr
        )
        self.assertIn("the gateway runs on node b\n", troupe("serve", "deploy", "echo", "--port", "0").stdout)
        troupe("serve", "stop")
        troupe("drain", "b")
        self.assertIn(
            "no node accepts work", troupe("serve", "deploy", "echo", "--port", "0", status=1).stderr
        )

    def test_a_node_that_shuts_down_removes_the_files_of_a_killed_gateway(self):
        scratch = serving.temporary_directory()
        self.start_head()
        node = self.start_node(env=self.env | {"TMPDIR": str(scratch)})
        self.deploy("--port", "0")
        self.assertNotEqual(list(scratch.glob("troupe-files-*")), [])
        gateway = serving.pid_of("Gateway")
        os.kill(gateway, signal.SIGSTOP)  # Like one whose replicas take too long to shut down.
        troupe("serve", "stop")
        os.kill(gateway, signal.SIGKILL)
        troupe("down")
        self.finish(node)
        self.assertEqual(list(scratch.glob("troupe-files-*")), [])

    def test_a_drained_gateway_comes_back_on_another_node(self):
        self.start_cluster("a", "b")
        deployed = self.deploy("--port", "0")
        address = serving.handler_address(deployed["address"])
        self.assertEqual(deployed["node"], "a")
        troupe("drain", "a", "--in", "1s")

        def is_back():
            if serving.status_of("echo")["state"] != "live":
                return False
            self.assertEqual(serving.fetch(address), (200, "served"))
            return True

        wait_until(is_back, lambda: troupe("serve", "status").stdout)
        self.assertRegex(troupe("serve", "status").stdout, r"\nnode b: http://\S+\n$")
        wait_until(
            lambda: (
                sum(
                    "Gateway" in actor["class"] and actor["phase"] != "dead"
                    for actor in self.listed("actors")
                )
                == 1
            )
        )

    def test_a_gateway_on_a_chosen_node_stays_and_is_unavailable(self):
        self.start_cluster("a", "b")
        self.deploy("--port", "0", "--node", "b")
        troupe("drain", "b", "--in", "0s")
        status = serving.status_of("echo")
        self.assertEqual((status["state"], status["live"], status["addresses"]), ("unavailable", False, []))
        troupe("drain", "b", "--undo")
        # One answer must have both, because the controller may notice the end of the old gateway only now.
        wait_until(
            lambda: re.search(r"(?s) live .*node b: http://", troupe("serve", "status").stdout),
            lambda: troupe("serve", "status").stdout,
        )

    def test_a_cluster_with_users_gives_a_gateway_a_key(self):
        self.start_cluster("a")
        troupe("user", "add", "alice", "--account", "61401")
        done = troupe("serve", "deploy", "echo", "--port", "0", "--json")
        file = self.directory / "home/serve.key"
        self.assertIn(str(file), done.stderr)
        self.assertEqual(file.stat().st_mode & 0o77, 0)
        address = serving.handler_address(json.loads(done.stdout)["address"])
        self.assertEqual(serving.fetch(address)[0], 401)
        self.assertEqual(
            serving.fetch(address, Authorization="Bearer " + file.read_text().strip()), (200, "served")
        )
        self.assertTrue(self.deploy("--port", "0", "--host", "127.0.0.1")["requires_key"])
        self.assertIn(
            "different options", troupe("serve", "deploy", "echo", "--port", "0", "--no-key", status=1).stderr
        )
        troupe("serve", "stop")
        self.assertEqual(
            serving.fetch(serving.handler_address(self.deploy("--port", "0", "--no-key")["address"]))[0], 200
        )

    @unittest.skipUnless(can_create_namespace("net"), "it needs network namespaces")
    def test_only_an_address_that_works_here_is_printed(self):
        self.start_head("--host", "0.0.0.0", prefix=in_namespace("net", "ip link set lo up"))
        port = self.head.address.rsplit(":", 1)[1]
        here = ("nsenter", "-t", self.head.pid, "-n")
        link = f"ip link add far type veth peer name near netns {self.head.pid} && ip address add 10.0.0.2/24 dev far && ip link set far up"
        peer = f"nsenter -t {self.head.pid} -n sh -c 'ip address add 10.0.0.1/24 dev near && ip link set near up'"
        self.env["TROUPE_HEAD"] = f"10.0.0.1:{port}"
        self.start_node(
            "--name",
            "far",
            "--host",
            "10.0.0.2",
            prefix=in_namespace("net", f"ip link set lo up && {link} && {peer}"),
        )
        output = self.call(*here, "troupe", "serve", "deploy", "echo")
        self.assertIn("serving on node far, but only for clients on that machine", output)
        self.assertNotIn("http://", output)
        self.assertIn("(only for clients on that machine)", self.call(*here, "troupe", "serve", "status"))
        self.call(*here, "troupe", "serve", "stop")
        (self.work / "key").write_text("word")
        output = self.call(
            *here,
            "troupe",
            "serve",
            "deploy",
            "echo",
            "--host",
            "0.0.0.0",
            "--port",
            "8001",
            "--key-file",
            "key",
        )
        self.assertIn("serving at http://10.0.0.2:8001/v2/models/echo\n", output)


if __name__ == "__main__":
    unittest.main()
