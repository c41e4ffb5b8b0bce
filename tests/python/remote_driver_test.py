"""A driver on a machine without a node sends and receives large values. A mount namespace stands in for that machine."""

import os
import shutil
import sys
import textwrap
import unittest

from python_case import PACKAGES, TIMEOUT
from support.cluster import ClusterCase
from support.namespaces import can_create_namespace, in_namespace
from support.processes import wait_for_output
from support.waiting import wait_until

SEED = os.environ.get("TROUPE_TEST_SEED", "1")

PRELUDE = """
import concurrent.futures, gc, random, sys, numpy, troupe

def make(seed, size): return numpy.random.default_rng(seed).integers(256, size=size, dtype=numpy.uint8)
def on(node, function): return troupe.remote(node=node)(function)
"""

# Each value takes a random path. The sizes surround those of a chunk and a window, and the largest exceeds a node's memory.
GENERATED = """
def check(seed):
    generator = random.Random(f"{sys.argv[1]} {seed}")
    size = (20 << 20) if seed == 0 else generator.choice([80_000, 256 << 10, 1 << 20, 4 << 20]) + generator.randint(-130, 130)
    node = lambda: generator.choice(["first", "second"])
    expected = make(seed, size)
    ref = generator.choice([lambda: troupe.put(expected), lambda: on(node(), make).remote(seed, size)])()
    for _ in range(generator.randrange(3)):
        ref = on(node(), lambda array: array.copy()).remote(generator.choice([lambda: ref, ref.get])())
    assert numpy.array_equal(ref.get(), expected), seed
    assert on(node(), numpy.array_equal).remote(ref, expected).get(), seed

with concurrent.futures.ThreadPoolExecutor(3) as pool:
    list(pool.map(check, range(12)))
gc.collect()
input("checked\\n")
"""


@unittest.skipUnless(can_create_namespace("mount", map_root=True), "requires a mount namespace")
class RemoteDriver(ClusterCase):
    timeout = TIMEOUT

    def start_cluster(self, *head_options):
        self.start_head(*head_options)
        self.nodes = [
            self.start_node("--name", name, "--users-dir", self.directory / name)
            for name in ("first", "second")
        ]

    def start_driver(self, text, **variables):
        path = self.work / "program.py"
        path.write_text(PRELUDE + textwrap.dedent(text))
        return self.start(
            *in_namespace("mount", map_root=True), sys.executable, "-u", path, SEED, **variables
        )

    def resume(self, driver):
        driver.stdin.write(b"\n")
        driver.stdin.flush()

    def check_generated_values(self, **variables):
        driver = self.start_driver(GENERATED, **variables)
        wait_for_output(driver, "checked\n", TIMEOUT)
        wait_until(lambda: not self.objects(**variables), lambda: self.objects(**variables))
        self.resume(driver)
        self.finish(driver)

    def objects(self, **variables):
        return self.call("troupe", "list", "objects", "--json", **variables).strip("[] \n")

    def test_values_arrive_intact_and_are_freed(self):
        self.start_cluster()
        self.check_generated_values()

    @unittest.skipUnless(os.geteuid() == 0, "a node needs root to run the work of other users")
    def test_the_same_for_a_user_with_tls(self):
        self.start_cluster("--tls")
        token = self.call("troupe", "user", "add", "alice", "--account", "61401").splitlines()[0]
        self.directory.chmod(0o755)
        packages = self.directory / "packages"
        shutil.copytree(PACKAGES / "troupe", packages / "troupe", ignore=shutil.ignore_patterns("bin"))
        self.check_generated_values(TROUPE_TOKEN=token, PYTHONPATH=str(packages))

    def test_the_objects_of_a_killed_driver_are_freed(self):
        self.start_cluster()
        driver = self.start_driver("""
            refs = [troupe.put(make(1, 1 << 20)), on("second", make).remote(2, 1 << 20)]
            values = troupe.get(refs)
            input("holding\\n")
        """)
        wait_for_output(driver, "holding\n", TIMEOUT)
        self.assertTrue(self.objects())
        driver.kill()
        wait_until(lambda: not self.objects(), self.objects)

    def test_the_driver_moves_to_another_node_when_its_node_is_lost(self):
        self.start_cluster()
        driver = self.start_driver("""
            stored = troupe.put(make(1, 1 << 20))
            computed = on("second", make).remote(2, 1 << 20)
            troupe.wait([computed])
            input("holding\\n")
            try:
                stored.get()
            except troupe.exceptions.ObjectLostError:
                print("the stored value is lost")
            assert numpy.array_equal(computed.get(), make(2, 1 << 20))
            assert on("second", numpy.array_equal).remote(troupe.put(make(3, 1 << 20)), make(3, 1 << 20)).get()
        """)
        wait_for_output(driver, "holding\n", TIMEOUT)
        self.nodes[0].kill()
        wait_until(lambda: sum(node["alive"] for node in self.listed("nodes")) == 1)
        self.resume(driver)
        self.assertIn("the stored value is lost", self.finish(driver))


if __name__ == "__main__":
    unittest.main()
