"""Runs each test of the package `behaviors` on Ray, on Troupe and on troupe.ray.

    tests/ecosystem/run build/release/bin python.behaviors_test.OnTroupe -k generators

Each framework has one cluster, whose driver is a process of its own. TROUPE_TEST_PACKAGE names the directory that contains
the package `troupe` (default: `python` beside the `bin` directory of the command)."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

import psutil
from support import TOP
from support.cluster import EXIT_TIMEOUT_SECONDS, Cluster
from support.ecosystem import slow
from support.packages import require_packages
from support.processes import prints
from support.waiting import wait_until

from .behaviors import TOPICS
from .differences import DIFFERENCES

TIME_LIMIT_SECONDS = 180
BEHAVIORS = {
    (topic, name): getattr(cls, name)
    for topic, cls in TOPICS.items()
    for name in unittest.TestLoader().getTestCaseNames(cls)
}


class Driver(Cluster):
    """Runs behaviors one at a time. It starts a new cluster only after a behavior has hung or crashed the driver."""

    def __init__(self, framework, package):
        super().__init__()
        self.process = None
        self.env = (
            {name: value for name, value in self.env.items() if not name.startswith("RAY_")}
            | {
                "BEHAVIORS_FRAMEWORK": framework,
                "HOME": str(self.directory),
                "TMPDIR": str(self.directory),
                "OMP_NUM_THREADS": "1",
                "PYTHONDONTWRITEBYTECODE": "1",
                "PYTHONPATH": os.pathsep.join(
                    map(str, [package, TOP / "tests" / "ecosystem", TOP / "tests"])
                ),
                "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",  # On Linux too, this keeps Ray on the loopback interface.
                "RAY_USAGE_STATS_ENABLED": "0",
            }
        )
        # Without this file, Ray queries the metadata addresses of cloud providers, even if usage statistics are disabled.
        (self.directory / "ray_bootstrap_config.yaml").write_text("{}\n")

    def stop_process(self, process):
        family = (
            [psutil.Process(process.pid), *psutil.Process(process.pid).children(recursive=True)]
            if process.poll() is None
            else []
        )
        process.stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(EXIT_TIMEOUT_SECONDS)
        for member in family:
            with contextlib.suppress(psutil.NoSuchProcess):
                member.kill()
        process.wait(EXIT_TIMEOUT_SECONDS)

    def run(self, topic, name):
        """Returns the text of the failure, which is empty if the behavior holds."""
        if self.process is None or self.process.poll() is not None:
            self.process = self.start(sys.executable, "-m", "python.driver", bufsize=0)
        outcome = self.work / f"{topic}.{name}"
        self.process.stdin.write(f"{topic} {name}\n".encode())
        try:
            wait_until(
                lambda: outcome.exists() or self.process.poll() is not None, timeout=TIME_LIMIT_SECONDS
            )
        except AssertionError:
            self.process.send_signal(signal.SIGUSR1)
            with contextlib.suppress(AssertionError):
                prints(self.process, r"driver\.py\", line \d+ in main", timeout=10)
            self.stop_process(self.process)
            return f"timed out after {TIME_LIMIT_SECONDS} s:\n{self.process.output()[-8000:]}"
        return (
            outcome.read_text()
            if outcome.exists()
            else f"the driver exited with {self.process.returncode}:\n{self.process.output()[-8000:]}"
        )


def with_behaviors(cls):
    def test_of(topic, name):
        def test(self):
            if failure := self.driver.run(topic, name):
                self.fail(failure)

        return test

    for topic, name in BEHAVIORS:
        setattr(cls, name.replace("test_", f"test_{topic}_", 1), test_of(topic, name))
    return cls


@slow
@with_behaviors
class OnRay(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        package = require_packages("ray==2.61.0")
        sys.path.remove(
            package
        )  # Ray's dependencies must not replace those of the other tests in this process.
        cls.driver = cls.enterClassContext(Driver("ray", package))


@with_behaviors
class OnTroupe(unittest.TestCase):
    framework = "troupe"

    @classmethod
    def setUpClass(cls):
        package = os.environ.get("TROUPE_TEST_PACKAGE") or Path(shutil.which("troupe")).parents[1] / "python"
        cls.driver = cls.enterClassContext(Driver(cls.framework, Path(package).resolve()))


@slow
class OnTroupeRay(OnTroupe):
    framework = "troupe.ray"


class Differences(unittest.TestCase):
    def test_each_has_a_behavior(self):
        self.assertEqual(
            {test.difference for test in BEHAVIORS.values() if hasattr(test, "difference")}, set(DIFFERENCES)
        )

    def test_the_migration_page_lists_each(self):
        page = " ".join((TOP / "docs" / "migration.md").read_text().replace("`", "").lower().split())
        self.assertEqual([phrase for phrase in DIFFERENCES if phrase.lower() not in page], [])
