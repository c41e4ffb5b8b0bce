"""Programs in the style of Ray Tune's guides print the same results on Ray and through troupe.ray."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import psutil
from chaos import network
from support.ecosystem import EcosystemCase, slow
from support.packages import require_packages
from support.waiting import wait_until

PROGRAMS = Path(__file__).parent / "programs"


class Tune(EcosystemCase):
    """The programs run in a network namespace without a route to the outside."""

    def setUp(self):
        if not network.available():
            if path := os.environ.get("TROUPE_NOT_RUN"):
                with open(path, "a", encoding="utf-8") as file:
                    print("the comparison with Ray Tune", file=file)
            self.skipTest("cannot create network namespaces, which requires root and the ip command")
        super().setUp()
        ray = require_packages("ray==2.61.0")
        sys.path.remove(ray)  # Ray's dependencies must not replace those of the other tests in this process.
        self.packages = {"ray": ray, "troupe": os.environ.get("TROUPE_TEST_PACKAGE") or str(Path(shutil.which("troupe")).parents[1] / "python")}
        self.network = network.Namespaces(1, f"troupe-tune-{os.getpid()}")
        self.addCleanup(self.network.remove)
        self.env |= {
            "HOME": str(self.directory), "RAY_TMPDIR": str(self.directory), "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0", "RAY_USAGE_STATS_ENABLED": "0",
            "RAY_AUTH_MODE": "disabled", "TUNE_GLOBAL_CHECKPOINT_S": "0.1",
        }
        (self.directory / "ray_bootstrap_config.yaml").write_text("{}\n")  # Without it, Ray queries the metadata addresses of clouds.

    def launch(self, framework, program):
        (work := self.work / framework).mkdir(exist_ok=True)
        command = [sys.executable, *(("-m", "troupe.ray") if framework == "troupe" else ()), shutil.copy(PROGRAMS / program, work)]
        with (work / "output").open("w") as output:  # What Ray leaves running would hold a pipe open.
            process = subprocess.Popen(self.network.command(0, command), cwd=work, env=self.env | {"PYTHONPATH": self.packages[framework]},
                                       stdout=output, stderr=output, **self.process_defaults)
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

    def test_pytorch(self):
        result = self.compare("tune_pytorch.py")
        self.assertEqual((result["iterations"], result["reloaded"]), ([[0.0001, 2], [0.01, 8], [0.1, 8]], result["loss"]))

    def test_search_spaces(self):
        self.compare("tune_search_spaces.py")

    @slow
    def test_population(self):
        self.compare("tune_population.py")

    @slow
    def test_nested_work(self):
        self.compare("tune_nested_work.py")

    @slow
    def test_restore_after_the_driver_is_killed(self):
        for framework in self.packages:
            (work := self.work / framework).mkdir()
            (work / "hold").touch()
            driver = self.launch(framework, "tune_restore.py")
            wait_until((work / "held").exists, (work / "output").read_text, self.timeout)
            if framework == "ray":  # It stores its state only from time to time.
                wait_until(lambda work=work: any(all(f"checkpoint_00000{index}" in state.read_text() for index in (1, 3))
                                                 for state in work.glob("results/experiment/experiment_state*.json")), timeout=self.timeout)
            family = psutil.Process(driver.pid).children(recursive=True)
            driver.kill()
            driver.wait(self.timeout)
            for member in family if framework == "ray" else ():
                with contextlib.suppress(psutil.NoSuchProcess):
                    member.kill()
            wait_until(lambda family=family: not any(map(is_alive, family)), "the processes of the killed driver to exit")
            (work / "hold").unlink()
        self.assertEqual(self.compare("tune_restore.py")["epochs"], [f"{x} {epoch}" for x in (1, 2, 3) for epoch in (1, 2, 3, 4)])


def is_alive(process):
    with contextlib.suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False
