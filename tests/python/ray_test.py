"""Programs that import Ray, run with troupe.ray. tests/ecosystem/python has those with real libraries, and Ray itself."""

import sys
import textwrap
import unittest

from python_case import TIMEOUT
from support.cluster import ClusterCase
from support.processes import wait_for_output

PRELUDE = "import os, sys, unittest\ncheck = unittest.TestCase()\n"


class RayCase(ClusterCase):
    timeout = TIMEOUT

    def write(self, name, text):
        (self.work / name).parent.mkdir(parents=True, exist_ok=True)
        (self.work / name).write_text(textwrap.dedent(text))
        return self.work / name

    def command(self, text):
        return [sys.executable, "-m", "troupe.ray", self.write("program.py", PRELUDE + textwrap.dedent(text))]

    def run_program(self, text, **settings):
        return self.call(*self.command(text), **settings)


class Imports(RayCase):
    def setUp(self):
        super().setUp()
        self.write("installed/ray/__init__.py", "__version__ = 'real'")
        self.write("installed/ray/rllib.py", "")
        self.write("installed/ray-1.0.dist-info/METADATA", "Name: ray\nVersion: 1.0\n")
        self.write("installed/sitecustomize.py", "import sys; sys.is_customized = True")
        self.env["PYTHONPATH"] += f":{self.work / 'installed'}"

    def test_the_program_its_workers_and_its_subprocesses_get_troupe(self):
        self.write(
            "library.py",
            """
            import importlib.metadata, importlib.util, sys
            def describe(_=None):
                found = importlib.metadata.version("ray"), bool(importlib.util.find_spec("ray")), importlib.util.find_spec("ray.rllib")
                import ray
                return ray.__name__, ray.__version__ == found[0], *found[1:]
        """,
        )
        self.run_program("""
            import library, multiprocessing, subprocess
            if __name__ == "__main__":
                check.assertTrue(sys.is_customized)
                expected = ("troupe.ray", True, True, None)
                check.assertEqual(library.describe(), expected)
                import ray
                def in_subprocess(): return subprocess.check_output([sys.executable, "-c", "import library; print(library.describe())"], text=True)
                with multiprocessing.get_context("spawn").Pool(1) as pool:
                    check.assertEqual(pool.apply(library.describe), expected)
                ray.init(runtime_env={"env_vars": {"PYTHONPATH": os.pathsep.join(sys.path)}})
                check.assertEqual(ray.get(ray.remote(library.describe).remote()), expected)
                check.assertEqual({in_subprocess(), ray.get(ray.remote(in_subprocess).remote())}, {f"{expected}\\n"})
        """)

    def test_only_a_request_replaces_ray(self):
        self.assertEqual(
            self.call(sys.executable, "-c", "import troupe.ray.util.queue, ray; print(ray.__version__)"),
            "real\n",
        )
        self.assertEqual(
            self.call(
                sys.executable, "-c", "import troupe; troupe.ray.install(); import ray; print(ray.__name__)"
            ),
            "troupe.ray\n",
        )
        self.assertIn(
            "Ray has already been imported",
            self.call(sys.executable, "-c", "import ray, troupe.ray; troupe.ray.install()", status=1),
        )

    def test_the_program_starts_as_under_python(self):
        self.write(
            "tool.py", "import sys; print(__name__, sys.argv, sys.path[0], sys.flags.optimize); sys.exit(3)"
        )
        for arguments in (["tool.py", "-m", "x"], ["-m", "tool", "--help"], ["-c", "import tool", "x"]):
            self.assertEqual(
                self.call(sys.executable, "-Om", "troupe.ray", *arguments, status=3),
                self.call(sys.executable, "-O", *arguments, status=3),
            )
        self.assertIn("Usage", self.call(sys.executable, "-m", "troupe.ray", status=2))

    def test_each_module_loads_and_the_others_are_refused_by_name(self):
        self.write("libraries/later/__init__.py", "")
        self.write("libraries/later/context.py", "class Context: pass")
        self.run_program("""
            import importlib.util, pickle, ray, troupe
            from troupe.ray._modules import CONTENTS
            for name in CONTENTS.keys() - ({"util.joblib.ray_backend"} if not importlib.util.find_spec("joblib") else set()):
                check.assertIs(importlib.import_module(f"ray.{name}"), importlib.import_module(f"troupe.ray.{name}"))
            check.assertIs(ray.util.placement_group, troupe.placement_group)
            check.assertIs(pickle.loads(b"cray.exceptions\\nRayActorError\\n."), troupe.exceptions.ActorDiedError)
            for statement in ("import ray.rllib.env", "from ray import rllib", "from ray.util import spark"):
                check.assertRaisesRegex(ImportError, r"does not provide ray\\.(rllib|util.spark);", exec, statement)
            check.assertFalse(hasattr(ray, "rllib"))
            troupe.__path__.append("libraries")
            from ray.later.context import Context
            check.assertEqual((Context.__module__, ray.later), ("troupe.later.context", sys.modules["troupe.later"]))
            from ray.data.dataset import Dataset
            from ray.train._internal.session import get_session
            check.assertEqual((isinstance([], Dataset), get_session()), (False, None))
            check.assertRaisesRegex(ImportError, "does not provide ray.train.xgboost;", exec, "import ray.train.xgboost")
            check.assertIs(Dataset, troupe.data.Dataset)
            check.assertRaisesRegex(ImportError, "does not provide ray.data.llm;", exec, "import ray.data.llm")
        """)

    def test_only_the_use_of_ray_data_needs_pyarrow(self):
        program = (
            "import sys; sys.modules['pyarrow'] = None; import ray.data; print('imported'); ray.data.range(1)"
        )
        self.assertRegex(
            self.call(sys.executable, "-u", "-m", "troupe.ray", "-c", program, status=1),
            r"(?s)^imported\n.*pip install pyarrow",
        )


class Defaults(RayCase):
    def test_arguments_are_accepted_or_refused_by_name(self):
        self.run_program("""
            import ray
            for name, value in {"local_mode": True, "labels": {"a": "b"}, "unknown": 1, "address": "ray://head:1"}.items():
                check.assertRaisesRegex((TypeError, ValueError), name, ray.init, **{name: value})
            check.assertRaisesRegex(ValueError, "conda", ray.init, runtime_env={"conda": "base"})
            for name, value in {"accelerator_type": "A100", "max_pending_calls": 5}.items():
                check.assertRaisesRegex(ValueError, name, ray.remote(**{name: value}), dict)
            with ray.init(num_cpus=3, num_gpus=1, include_dashboard=False, log_to_driver=False, local_mode=False, object_store_memory=1e8) as context:
                check.assertEqual(context.address_info["gcs_address"], ray.get_runtime_context().gcs_address)
                check.assertEqual(ray.cluster_resources()["CPU"], 3)
                @ray.remote(accelerator_type=None, enable_task_events=False)
                class Actor:
                    def resources(self): return ray.get_runtime_context().get_assigned_resources()
                check.assertEqual(ray.get([Actor.options(num_gpus=gpus).remote().resources.remote() for gpus in (None, 1)]), [{}, {"CPU": 1, "GPU": 1}])
                threads = Actor.remote().__ray_call__.remote(lambda _: os.environ["OMP_NUM_THREADS"])
                check.assertEqual(ray.get(threads), os.environ.get("OMP_NUM_THREADS", "1"))
                on_gpu = ray.remote(num_gpus=1)(lambda: os.getpid())
                check.assertNotEqual(ray.get(on_gpu.remote()), ray.get(on_gpu.remote()))
            check.assertFalse(ray.is_initialized())
        """)

    def test_memory_is_a_limit_only_without_ray(self):
        """The worker of the second program shows that the node has looked at the first one's."""
        self.start_head("--port", "0")
        self.start_node()
        self.run_program("""
            import ray, subprocess
            @ray.remote(memory=10 << 20)
            class Greedy:
                def __init__(self): self.data = b"x" * (200 << 20)
            greedy = Greedy.remote()
            ray.get(greedy.__ray_ready__.remote())
            program = "import time, troupe; troupe.remote(memory=10 << 20, max_retries=0)(lambda: (b'x' * len(bytes(200 << 20)), time.sleep(100))).remote().get()"
            check.assertIn("with the option `memory`", subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stderr)
            check.assertTrue(ray.get(greedy.__ray_ready__.remote()))
        """)

    def test_programs_share_names_only_in_a_namespace(self):
        self.start_head("--port", "0")
        self.start_node()
        for namespace in (None, None, "team"):
            self.run_program(f"""
                import ray
                ray.init(namespace={namespace!r})
                actor = ray.remote(type("Named", (), {{}})).options(name="service", lifetime="detached").remote()
                check.assertEqual(ray.get(ray.remote(lambda: ray.get_actor("service")).remote()), actor)
                check.assertEqual(ray.experimental.state.api.get_actor(actor._actor_id.hex())["name"], "service")
            """)
        self.run_program(
            "import ray; check.assertRaises(ValueError, ray.get_actor, 'service'); ray.get_actor('service', namespace='team')"
        )

    def test_a_spawned_process_uses_handles_and_references(self):
        self.run_program("""
            import multiprocessing, ray
            def read(actor, ref): return ray.get(actor.__ray_ready__.remote()), ray.get(ref)
            if __name__ == "__main__":
                ray.init("local", num_cpus=1)
                arguments = ray.remote(type("Empty", (), {})).remote(), ray.remote(lambda: 5).remote()
                with multiprocessing.get_context("spawn").Pool(1) as pool:
                    check.assertEqual(pool.apply(read, arguments), (True, 5))
                check.assertEqual(ray.cloudpickle.loads(ray.cloudpickle.dumps(arguments)), arguments)
        """)

    def test_a_terminal_attaches_to_a_breakpoint(self):
        program = self.start(
            *self.command("""
            import ray
            @ray.remote
            def stop(secret):
                breakpoint()
                return secret
            check.assertEqual(ray.get(stop.remote(41)), 41)
        """)
        )
        path = wait_for_output(program, r"-m troupe.debugger (\S+)\n", TIMEOUT)[1]
        terminal = self.start(sys.executable, "-m", "troupe.debugger", path)
        terminal.stdin.write(b"p secret + 1\nc\n")
        terminal.stdin.flush()
        self.assertIn("(Pdb) 42", self.finish(terminal))
        self.finish(program)


class Nodes(RayCase):
    def setUp(self):
        super().setUp()
        self.start_head("--port", "0")
        self.start_node("--name", "near", "--host", "127.0.0.1")
        self.far = self.start_node("--name", "far", "--host", "127.0.0.2", "--label", "zone=b")

    def test_work_runs_on_the_chosen_node(self):
        self.run_program("""
            import ray
            from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy as Affinity
            def place(*_): return ray.get_runtime_context().get_node_id(), ray.util.get_node_ip_address()
            near, far = ("near", "127.0.0.1"), ("far", "127.0.0.2")
            check.assertEqual((place(), {(node["NodeID"], node["NodeManagerAddress"]) for node in ray.nodes()}), (near, {near, far}))
            group = ray.util.placement_group([{"CPU": 1, "node:127.0.0.2": 0.01}])
            for options in ({"scheduling_strategy": Affinity("far", False)}, {"scheduling_strategy": Affinity("far", True)}, {"placement_group": group},
                            {"resources": {"node:127.0.0.2": 0.01}}, {"label_selector": {"zone": "b"}}):
                check.assertEqual(ray.get(ray.remote(place).options(**options).remote()), far)
            check.assertIn(ray.get(ray.remote(place).options(scheduling_strategy=Affinity("gone", True)).remote()), (near, far))
            check.assertRaises(ray.exceptions.TaskUnschedulableError, ray.get, ray.remote(place).options(scheduling_strategy=Affinity("gone", False)).remote())
        """)

    def test_collectives_and_metrics(self):
        self.run_program("""
            import numpy, ray
            import ray.util.collective as collective
            from ray.util.metrics import Counter
            @ray.remote
            class Rank:
                def join(self, rank): collective.init_collective_group(2, rank, "gloo", "own")
                def run(self, name):
                    rank = collective.get_rank(name)
                    total, gathered, part = numpy.full(2, rank + 1.0), [numpy.empty(2), numpy.empty(2)], numpy.empty(2)
                    collective.allgather(gathered, total, name)
                    collective.reducescatter(part, gathered, name, collective.ReduceOp.PRODUCT)
                    collective.reduce(total, 1, name)
                    collective.broadcast(total, 1, name)
                    collective.destroy_collective_group(name)
                    return total[0], gathered[0][0], gathered[1][0], part[0]
            ranks = [Rank.remote(), Rank.remote()]
            for _ in range(2):
                ray.get([rank.join.remote(index) for index, rank in enumerate(ranks)])
                check.assertEqual(ray.get([rank.run.remote("own") for rank in ranks]), [(3, 1, 2, 1), (3, 1, 2, 4)])
            collective.create_collective_group(ranks, 2, [1, 0], "gloo")
            check.assertEqual(ray.get([rank.run.remote("default") for rank in ranks]), [(3, 1, 2, 4), (3, 1, 2, 1)])
            counter = Counter("images", tag_keys=("kind",))
            check.assertRaisesRegex(ValueError, "kind", counter.inc)
            counter.inc(2, {"kind": "cat"})
            check.assertRaisesRegex(ValueError, "ray_images_total", ray.util.metrics.Gauge("images_total").set, 1)
        """)

    def test_actors_and_functions_are_spread(self):
        self.run_program("""
            import ray
            node = ray.remote(scheduling_strategy="SPREAD")(lambda: ray.get_runtime_context().get_node_id())
            check.assertEqual({ray.get(node.remote()) for _ in range(8)}, {"far", "near"})
            ray.shutdown()
            actors = [ray.remote(type("Empty", (), {})).options(scheduling_strategy="SPREAD").remote() for _ in range(4)]
            nodes = ray.get([actor.__ray_call__.remote(lambda _: ray.get_runtime_context().get_node_id()) for actor in actors])
            check.assertEqual(set(nodes), {"far", "near"})
        """)

    def test_modules_reach_the_workers(self):
        self.write("elsewhere/package/__init__.py", "VALUE = 1")
        self.write("elsewhere/single.py", "VALUE = 2")
        for name in ("kept.txt", "large.bin"):
            self.write(f"project/{name}", "")
        self.run_program("""
            import ray
            def look():
                import package, single
                return package.VALUE + single.VALUE, "elsewhere" in package.__file__, {"kept.txt", "large.bin", "program.py"} & set(os.listdir())
            modules = {"py_modules": ["elsewhere/package", "elsewhere/single.py"]}
            for runtime_env, files in ((modules, {"program.py"}), (modules | {"working_dir": "project", "excludes": ["*.bin"]}, {"kept.txt"})):
                with ray.init(runtime_env=runtime_env):
                    inherited = ray.get(ray.remote(lambda: ray.get_runtime_context().runtime_env).remote())
                    check.assertEqual(inherited, runtime_env)
                    check.assertEqual(ray.get(ray.remote(look).options(runtime_env=inherited).remote()), (3, False, files))
                    check.assertRaisesRegex(ValueError, "py_modules", ray.remote(look).options, runtime_env={"py_modules": ["project"]})
        """)


if __name__ == "__main__":
    unittest.main()
