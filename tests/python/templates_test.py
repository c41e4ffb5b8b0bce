"""Workers that are forked from a template with preloaded modules are like new processes."""

import os
import random
import signal
import sys
import tempfile
import unittest
import unittest.mock
from pathlib import Path

import numpy
from python_case import TIMEOUT
from support.processes import is_running
from support.waiting import wait_until

import troupe

MODULES = {
    "plain": "",
    "threaded": "import threading; threading.Thread(target=threading.Event().wait, daemon=True).start()",
    "seeding": "import numpy.random; numpy.random.seed(1)",
    "with_generator": "import random; generator = random.Random()",
    "failing": "raise RuntimeError",
}
RECORD = "import os\nimporter, variables = os.getpid(), dict(os.environ)\n"


def template_of_this_worker():
    """Returns None unless the parent process has loaded NumPy."""
    return os.getppid() if "_multiarray_umath" in Path(f"/proc/{os.getppid()}/maps").read_text() else None


class Probe:
    def run(self, function, *arguments):
        return function(*arguments)


class UsesNumpy(Probe):
    def draw(self):
        return numpy.random.random(), random.random()


def record_of(name):
    module = __import__(name)
    return module.importer == os.getpid(), module.importer, module.variables


class Templates(unittest.TestCase):
    def start(self, **options):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, code in MODULES.items():
            (directory / f"{name}.py").write_text(RECORD + code)
        self.enterContext(unittest.mock.patch.object(sys, "path", [*sys.path, str(directory)]))
        self.enterContext(unittest.mock.patch.dict(os.environ))
        for name in ("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "CUDA_VISIBLE_DEVICES"):
            os.environ.pop(name, None)
        troupe.init("local", num_cpus=4, num_gpus=2, **options)
        self.addCleanup(troupe.shutdown)

    def test_only_users_of_a_library_get_its_template(self):
        class Lazy(Probe):
            def use(self):
                import numpy.linalg  # noqa: F401

        class Configuring(Lazy):
            def configure(self):
                os.environ["OPENBLAS_NUM_THREADS"] = "1"

        self.start()
        found = [
            troupe.remote(cls).remote().run.remote(template_of_this_worker).get(TIMEOUT)
            for cls in (Probe, Configuring, Lazy, UsesNumpy)
        ]
        self.assertEqual(found, [None, None, found[2] or "a template", found[2]])
        self.assertTrue(troupe.remote(lambda: numpy.e and template_of_this_worker()).remote().get(TIMEOUT))

    def test_a_variable_that_is_set_after_init_prevents_an_automatic_template(self):
        self.start()
        os.environ["MASTER_PORT"] = "1"
        self.assertIsNotNone(
            troupe.remote(UsesNumpy).remote().run.remote(template_of_this_worker).get(TIMEOUT)
        )
        os.environ["NUMPY_MADVISE_HUGEPAGE"] = "0"
        self.assertIsNone(troupe.remote(UsesNumpy).remote().run.remote(template_of_this_worker).get(TIMEOUT))
        self.assertIsNone(troupe.remote(lambda: numpy.e and template_of_this_worker()).remote().get(TIMEOUT))

    def test_a_variable_turns_preloading_off(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, TROUPE_NAMED_PRELOAD=""))
        self.start()
        self.assertIsNone(troupe.remote(UsesNumpy).remote().run.remote(template_of_this_worker).get(TIMEOUT))

    def test_ranks_share_a_template_but_no_random_state(self):
        self.start()
        ranks = [
            troupe.remote(UsesNumpy, gpus=1, runtime_env={"env_vars": {"RANK": rank}}).remote()
            for rank in "01"
        ]
        look = lambda: (  # noqa: E731
            template_of_this_worker(),
            os.environ["RANK"],
            os.environ["CUDA_VISIBLE_DEVICES"],
            os.environ.get("TROUPE_PRELOAD"),
        )
        templates, numbers, devices, hints = zip(
            *troupe.get([rank.run.remote(look) for rank in ranks], timeout=TIMEOUT), strict=True
        )
        self.assertEqual(
            (len(set(templates) - {None}), numbers, sorted(devices), hints),
            (1, ("0", "1"), ["0", "1"], (None, None)),
        )
        self.assertEqual(len({draw for rank in ranks for draw in rank.draw.remote().get(TIMEOUT)}), 4)

    def test_a_named_module_is_imported_with_the_settings_of_its_worker(self):
        self.start(preload=["plain"])
        options = [
            {"cpus": 1},
            {"cpus": 1},
            {"cpus": 2},
            {"gpus": 2},
            {"runtime_env": {"env_vars": {"RANK": "3"}}},
        ]
        actors = [troupe.remote(Probe, **one).remote() for one in options]
        is_own, importers, variables = zip(
            *troupe.get([actor.run.remote(record_of, "plain") for actor in actors], timeout=TIMEOUT),
            strict=True,
        )
        self.assertEqual((any(is_own), importers[0], len(set(importers))), (False, importers[1], 4))
        self.assertEqual(
            [
                [one.get(name) for name in ("OMP_NUM_THREADS", "CUDA_VISIBLE_DEVICES", "RANK")]
                for one in variables[1:]
            ],
            [["1", "", None], ["2", "", None], [None, "0,1", None], [None, "", "3"]],
        )

    def test_a_module_that_cannot_be_shared_is_left_to_each_worker(self):
        for name in MODULES.keys() - {"plain"}:
            with self.subTest(name):
                self.start(preload=["plain", name])
                self.assertTrue(troupe.remote(record_of).remote("plain").get(TIMEOUT)[0])
                troupe.shutdown()

    def test_exits_are_reported_and_a_lost_template_is_replaced(self):
        self.start()
        with self.assertRaisesRegex(troupe.exceptions.ActorDiedError, "exited with status 7"):
            troupe.remote(UsesNumpy).remote().run.remote(os._exit, 7).get(TIMEOUT)
        actor = troupe.remote(UsesNumpy, max_restarts=1, max_task_retries=1).remote()
        worker, template = (
            actor.run.remote(os.getpid).get(TIMEOUT),
            actor.run.remote(template_of_this_worker).get(TIMEOUT),
        )
        os.kill(template, signal.SIGKILL)
        wait_until(lambda: not is_running(worker))
        replacement = actor.run.remote(template_of_this_worker).get(TIMEOUT)
        self.assertNotIn(replacement, (None, template))
        troupe.shutdown()
        wait_until(lambda: not is_running(replacement))

    def test_idle_templates_are_bounded(self):
        self.start(preload=["plain"])
        templates = [
            troupe.remote(Probe, runtime_env={"env_vars": {"TRIAL": str(trial)}})
            .remote()
            .run.remote(os.getppid)
            .get(TIMEOUT)
            for trial in range(7)
        ]
        wait_until(lambda: sum(map(is_running, templates)) == 4)

    def test_preload_takes_module_names(self):
        for wrong in ("torch", ["a,b"], [numpy]):
            self.assertRaisesRegex(
                ValueError, "preload must be a list of module names", troupe.init, "local", preload=wrong
            )


if __name__ == "__main__":
    unittest.main()
