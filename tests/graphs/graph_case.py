"""The base class of the tests in this directory."""

import itertools
import json

from support.cluster import ClusterCase


class GraphCase(ClusterCase):
    """Programs use the store of the node `home`, because it joins first. The other nodes have the resource `spot`."""

    node_defaults = {"--cpus": "2", "--object-memory": "8MiB", "--object-disk": "2GiB"}

    def setUp(self):
        super().setUp()
        self.numbers = itertools.count(1)
        self.nodes = {}
        self.start_head()

    def add_node(self, *options, name=None):
        name = name or f"n{next(self.numbers)}"
        spot = () if name == "home" else ("--resource", "spot=2")
        self.nodes[name] = self.start_node("--name", name, "--state", self.directory / name, *spot, *options)
        return name

    def kill_node(self, name):
        node = self.nodes.pop(name)
        node.kill()
        node.wait(self.timeout)

    def drain_node(self, name):
        self.assertIn("is empty", self.call("troupe", "drain", name, "--in", "0s"))
        node = self.nodes.pop(name)
        node.terminate()
        node.wait(self.timeout)

    def stores(self):
        return {store["name"]: store for store in json.loads(self.call("troupe", "memory", "--json"))}
