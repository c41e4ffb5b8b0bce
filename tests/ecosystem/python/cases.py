"""The base classes of the tests that run the files in programs/, in network namespaces without a route to the outside."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from chaos import network
from support.ecosystem import EcosystemCase
from support.packages import require_packages

PROGRAMS = Path(__file__).parent / "programs"


class IsolatedCase(EcosystemCase):
    """Each host is a network namespace. `package` is the directory of Troupe's Python package."""

    hosts = ("first",)

    def setUp(self):
        if not network.available():
            if path := os.environ.get("TROUPE_NOT_RUN"):
                with open(path, "a", encoding="utf-8") as file:
                    print(f"the tests of {type(self).__module__} in network namespaces", file=file)
            self.skipTest("cannot create network namespaces, which requires root and the ip command")
        super().setUp()
        self.package = Path(
            os.environ.get("TROUPE_TEST_PACKAGE") or Path(shutil.which("troupe")).parents[1] / "python"
        ).resolve()
        self.network = network.Namespaces(len(self.hosts), f"troupe-ray-{os.getpid()}")
        self.addCleanup(self.network.remove)
        self.env["HOME"] = str(self.directory)


class TwoHostsCase(IsolatedCase):
    """The head and the program run on the first host. All share the working directory."""

    hosts = ("first", "second")

    def setUp(self):
        super().setUp()
        self.env |= {
            "PYTHONPATH": str(self.package),
            "TMPDIR": str(self.directory),
            "TROUPE_TOKEN": "5a" * 32,
            "TROUPE_HEAD": f"{self.network.address(0)}:7000",
            "GLOO_SOCKET_IFNAME": "eth",
            "HF_HUB_OFFLINE": "1",
        }

    def on(self, index, prefix=()):
        return {
            "prefix": self.network.command(index, prefix),
            "TROUPE_HOME": str(self.directory / self.hosts[index]),
        }

    def start_own_head(self):
        self.start_head(
            "--host",
            self.network.address(0),
            "--port",
            "7000",
            "--heartbeat-timeout",
            self.heartbeat_timeout,
            **self.on(0),
        )

    def start_own_node(self, index, prefix=()):
        return self.start_node(
            "--name",
            self.hosts[index],
            "--host",
            self.network.address(index),
            "--resource",
            f"{self.hosts[index]}=1",
            "--object-memory",
            "256MiB",
            **self.on(index, prefix),
        )

    def start_cluster(self, heartbeat_timeout="60s", second_prefix=()):
        self.heartbeat_timeout = heartbeat_timeout
        self.start_own_head()
        self.nodes = [self.start_own_node(0), self.start_own_node(1, second_prefix)]

    def launch(self, program, *arguments, python=(sys.executable,)):
        command = self.network.command(0, [*python, shutil.copy(PROGRAMS / program, self.work), *arguments])
        return self.start(*command, TROUPE_HOME=self.on(0)["TROUPE_HOME"])


class ComparisonCase(IsolatedCase):
    """A program runs on Ray and through troupe.ray, and prints a line with "result" and JSON. `packages` has the PYTHONPATH of each."""

    ray = "ray==2.61.0"

    def setUp(self):
        super().setUp()
        ray = require_packages(self.ray)
        sys.path.remove(ray)  # Ray's dependencies must not replace those of the other tests in this process.
        self.packages = {"ray": ray, "troupe": str(self.package)}
        self.env |= {
            "RAY_TMPDIR": str(self.directory),
            "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",
            "RAY_USAGE_STATS_ENABLED": "0",
            "RAY_AUTH_MODE": "disabled",
        }
        (self.directory / "ray_bootstrap_config.yaml").write_text(
            "{}\n"
        )  # Without it, Ray queries the metadata addresses of clouds.

    def launch(self, framework, program):
        (work := self.work / framework).mkdir(exist_ok=True)
        command = [
            sys.executable,
            *(("-m", "troupe.ray") if framework == "troupe" else ()),
            shutil.copy(PROGRAMS / program, work),
        ]
        with (work / "output").open("w") as output:  # What Ray leaves running would hold a pipe open.
            process = subprocess.Popen(
                self.network.command(0, command),
                cwd=work,
                env=self.env | {"PYTHONPATH": self.packages[framework]},
                stdout=output,
                stderr=output,
                **self.process_defaults,
            )
        self.addCleanup(self.stop_process, process)
        return process

    def result(self, framework, program):
        status = self.launch(framework, program).wait(self.timeout)
        output = (self.work / framework / "output").read_text()
        self.assertEqual(status, 0, output)
        return json.loads(re.search(r"^result (.*)", output, re.MULTILINE)[1])

    def compare(self, program):
        result = self.result("troupe", program)
        self.assert_same_json(result, self.result("ray", program))
        return result
