"""A program that exists on one host runs on all hosts. Each host has its own network and mount namespaces."""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from chaos.network import Namespaces
from support import skip_script
from support.cluster import ClusterCase
from support.namespaces import bind_mount, can_create_namespace, in_namespace
from support.waiting import TIMEOUT_SECONDS, wait_until

BIN = Path(shutil.which("troupe")).parent
NAMES = ("a", "b", "c")
LIBRARIES = Path("/lib") / f"{platform.machine()}-linux-gnu"
# The stand-in lacks the symbol versions that the program needs, as an older C library would.
OLD_LIBC = f"mount --bind {LIBRARIES}/libutil.so.1 {LIBRARIES}/libresolv.so.2"
POST = "import sys, urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open(sys.argv[1], sys.argv[2].encode()).read().decode())"


class Programs(ClusterCase):
    """Every host sees its own files at `disk`. The head runs on host c, and the program is on host a."""

    def setUp(self):
        super().setUp()
        self.network = Namespaces(len(NAMES), f"troupe-ship-{os.getpid()}")
        self.addCleanup(self.network.remove)
        self.disk = self.directory / "disk"
        self.disk.mkdir()
        self.env.pop("LD_LIBRARY_PATH", None)
        self.env |= {
            "TROUPE_HOME": str(self.disk / "home"),
            "TROUPE_TOKEN": "5a" * 32,
            "TROUPE_HEAD": f"{self.network.address(2)}:7000",
        }
        self.install("a", 42)
        self.start_head()

    def on(self, host, *arguments, setup="true"):
        (self.directory / host).mkdir(exist_ok=True)
        script = f"{bind_mount(self.directory / host, self.disk)} && {setup}"
        return self.network.command(NAMES.index(host), [*in_namespace("mount", script), *arguments])

    def install(self, host, answer):
        project = self.directory / host / "project"
        shutil.rmtree(project, ignore_errors=True)
        (project / "lib").mkdir(parents=True)
        shutil.copy(BIN / "shipped", project)
        shutil.copy(BIN / f"answer_{answer}" / "libanswer.so", project / "lib")

    def start_head(self):
        return super().start_head("--host", self.network.address(2), "--port", "7000", prefix=self.on("c"))

    def add_node(self, host, cpus=2, setup="true"):
        arguments = [
            "--name",
            host,
            "--host",
            self.network.address(NAMES.index(host)),
            "--cpus",
            str(cpus),
            "--object-memory",
            "32MiB",
        ]
        return self.start_node(*arguments, prefix=self.on(host, setup=setup))

    def on_driver_host(self, *arguments, status=0):
        return self.call(*self.on("a", *arguments, setup=f"cd {self.disk}/project"), status=status)

    def reports(self, command):
        self.output = self.on_driver_host("./shipped", command)
        return re.findall(r"^report (.*)$", self.output, re.MULTILINE)

    def downloads(self, host):
        logs = "".join(log.read_text() for log in (self.directory / host).glob("home/nodes/*/logs/job-*.log"))
        return re.findall(r"downloaded (.*)", logs)

    def test_each_node_downloads_what_it_lacks_once(self):
        for host in NAMES:
            self.add_node(host)
        for _ in range(2):
            self.assertEqual(self.reports("every_node"), ["a:42", "b:42", "c:42"])
        self.assertIn("lacks the working directory", self.output)
        self.install("a", 41)
        self.assertEqual(self.reports("every_node"), ["a:41", "b:41", "c:41"])
        self.assertEqual(self.downloads("a"), [])
        self.assertCountEqual(self.downloads("b"), ["shipped, libanswer.so", "libanswer.so"])

    def test_an_outdated_library_on_a_node_is_not_used(self):
        self.install("b", 41)
        self.add_node("b")
        self.assertEqual(self.reports("every_node"), ["b:42"])
        self.assertEqual(self.downloads("b"), ["libanswer.so"])

    @unittest.skipIf(os.environ.get("TROUPE_SANITIZE"), "a sanitizer's library must be loaded first")
    def test_a_preloaded_library_is_shipped(self):
        self.add_node("b")
        shutil.copy(BIN / "answer_41" / "libanswer.so", self.directory / "a" / "project" / "libother.so")
        output = self.on_driver_host(
            "env", f"LD_PRELOAD={self.disk}/project/libother.so", "./shipped", "every_node"
        )
        self.assertIn("report b:41\n", output)

    def test_a_missing_system_library_is_shipped(self):
        library = Path(re.search(r"=> (\S*/libdw\S*)", self.call("ldd", BIN / "shipped"))[1])
        node = self.add_node("b")
        upper, work = self.directory / "layers" / "upper", self.directory / "layers" / "work"
        upper.parent.mkdir()
        hide = (
            f"mount -t tmpfs tmpfs {upper.parent} && mkdir {upper} {work} && mknod {upper / library.name} c 0 0 && "
            f"mount -t overlay overlay -o lowerdir={library.parent},upperdir={upper},workdir={work} {library.parent}"
        )
        if (
            subprocess.run(
                ["nsenter", "--mount", "--target", str(node.pid), "sh", "-c", hide], check=False
            ).returncode
            != 0
        ):
            self.skipTest("overlay mounts are not available")
        self.assertEqual(self.reports("every_node"), ["b:42"])
        self.assertEqual(self.downloads("b"), [f"shipped, libanswer.so, {library.name}"])

    @unittest.skipUnless(platform.machine() == "x86_64", "the symbol versions differ on other architectures")
    def test_actors_avoid_a_node_with_an_older_c_library(self):
        reason = "node b cannot run shipped: its libresolv.so.2 is too old: it lacks version GLIBC_2.9"
        self.add_node("b", cpus=8, setup=OLD_LIBC)
        self.assertRegex(self.on_driver_host("./shipped", "anywhere", status=1), f"(?s)failed: .*{reason}")
        self.add_node("a", cpus=9)
        self.add_node("c", cpus=9)
        self.assertEqual(set(self.reports("anywhere")), {"a:42", "c:42"})
        self.assertIn(reason, self.output)
        self.assertCountEqual(self.reports("gang"), ["a:42", "c:42"])

    def test_a_service_moves_after_its_driver_and_its_head_are_gone(self):
        first = self.add_node("a")
        self.assertEqual(self.reports("service"), ["a:42"])
        self.on_driver_host("troupe", "down", "--head-only")
        self.head.wait(TIMEOUT_SECONDS)
        self.start_head()
        self.add_node("b")
        first.terminate()
        wait_until(lambda: self.downloads("b"))
        self.assertEqual(self.reports("service"), ["b:42"])

    def test_sweeps_trainers_and_models_run_on_other_hosts(self):
        self.add_node("a", cpus=0)
        self.add_node("b", cpus=4)
        self.assertIn("complete 4 loss 42\n", self.on_driver_host("./shipped", "sweep"))
        self.assertIn("trained 42\n", self.on_driver_host("./shipped", "train"))
        self.on_driver_host("troupe", "model", "push", "oracle", "shipped")
        self.on_driver_host("troupe", "serve", "deploy", "oracle", "--port", "8000", "--node", "b")
        request = json.dumps({"inputs": [{"name": "x", "shape": [1, 1], "datatype": "FP32", "data": [1]}]})
        reply = self.call(
            *self.on("b", sys.executable, "-c", POST, "http://127.0.0.1:8000/v2/models/oracle/infer", request)
        )
        self.assertEqual(json.loads(reply)["outputs"][0]["data"], [43])


if __name__ == "__main__":
    if os.getuid() != 0 or not (can_create_namespace("mount") and can_create_namespace("net")):
        skip_script("network and mount namespaces require root")
    unittest.main()
