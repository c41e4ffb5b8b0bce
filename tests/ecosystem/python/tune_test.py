"""Programs in the style of Ray Tune's guides print the same results on Ray and through troupe.ray."""

import contextlib

import psutil
from support.ecosystem import slow
from support.waiting import wait_until

from .cases import ComparisonCase


class Tune(ComparisonCase):
    def setUp(self):
        super().setUp()
        self.env["TUNE_GLOBAL_CHECKPOINT_S"] = "0.1"

    def test_pytorch(self):
        result = self.compare("tune_pytorch.py")
        self.assertEqual(
            (result["iterations"], result["reloaded"]), ([[0.0001, 2], [0.01, 8], [0.1, 8]], result["loss"])
        )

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
                wait_until(
                    lambda work=work: any(
                        all(f"checkpoint_00000{index}" in state.read_text() for index in (1, 3))
                        for state in work.glob("results/experiment/experiment_state*.json")
                    ),
                    timeout=self.timeout,
                )
            family = psutil.Process(driver.pid).children(recursive=True)
            driver.kill()
            driver.wait(self.timeout)
            for member in family if framework == "ray" else ():
                with contextlib.suppress(psutil.NoSuchProcess):
                    member.kill()
            wait_until(
                lambda family=family: not any(map(is_alive, family)),
                "the processes of the killed driver to exit",
            )
            (work / "hold").unlink()
        self.assertEqual(
            self.compare("tune_restore.py")["epochs"],
            [f"{x} {epoch}" for x in (1, 2, 3) for epoch in (1, 2, 3, 4)],
        )


def is_alive(process):
    with contextlib.suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False
