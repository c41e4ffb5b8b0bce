"""troupe.train: the causes of failures, faults on two hosts, and programs that print the same results on Ray Train.

TROUPE_TEST_SEEDS=FIRST..LAST selects the seeds of the generated faults."""

import collections
import contextlib
import importlib
import json
import os
import random
import shutil
import signal
import sys
import tempfile
import time
import unittest.mock
from pathlib import Path

import torch
from support import TOP
from support.ecosystem import EcosystemCase, slow, start_s3_server
from support.waiting import wait_until

from .cases import ComparisonCase, TwoHostsCase

FIRST_SEED, LAST_SEED = map(int, os.environ.get("TROUPE_TEST_SEEDS", "1..2").split(".."))
REPORT_AND_WAIT = """
import sys, time
from troupe import train
def loop():
    for loss in (3.5, 2.5, 1.25):
        train.report({"loss": loss})
    time.sleep(600)
train.TorchTrainer(loop, scaling_config=train.ScalingConfig(2), run_config=train.RunConfig("shown", "runs")).fit()
"""
# The packages of Selenium stay out of this process.
VISIT_TRAININGS = """
import re, sys
from support.browser import start_chromium
from support.waiting import wait_until
with start_chromium() as browser:
    def shows(pattern):
        text = lambda: browser.execute_script("return document.body?.innerText ?? ''")
        wait_until(lambda: re.search(pattern, text()), text, 120)
    browser.get(sys.argv[1])
    wait_until(lambda: "/open" not in browser.current_url)
    browser.execute_script("location.hash = 'trainings'")
    shows(sys.argv[2])
    browser.execute_script("document.querySelector('a[href*=\\"training?\\"]').click()")
    shows(sys.argv[3])
"""


class OneMachine(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        sys.path.insert(
            0,
            os.environ.get("TROUPE_TEST_PACKAGE") or str(Path(shutil.which("troupe")).parents[1] / "python"),
        )
        cls.troupe, cls.train = map(importlib.import_module, ("troupe", "troupe.train"))
        cls.troupe.init("local", num_cpus=3)
        cls.addClassCleanup(cls.troupe.shutdown)

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def fit(self, loop, timeout_s=600, **settings):
        train = self.train
        return train.TorchTrainer(
            loop,
            scaling_config=train.ScalingConfig(3),
            torch_config=train.TorchConfig(timeout_s=timeout_s),
            run_config=train.RunConfig("run", self.directory, **settings),
        ).fit()

    def test_the_first_cause_is_reported_first(self):
        def fails(how):
            if (rank := torch.distributed.get_rank()) == 1:
                if how == "return":
                    return
                {
                    "raise": lambda: {}["missing"],
                    "die": lambda: os._exit(3),
                    "hang": lambda: time.sleep(600),
                    "stop": lambda: os.kill(os.getpid(), signal.SIGSTOP),
                    "raise in PyTorch": lambda: torch.ones(2) @ torch.ones(3),
                }[how]()
            torch.distributed.all_reduce(torch.tensor(rank))

        for how, cause in (
            ("raise", "KeyError: 'missing'"),
            ("raise in PyTorch", "inconsistent tensor size"),
            ("die", "has died"),
            ("hang", r"has not reached.*time.sleep\(600\)"),
            ("stop", "does not respond"),
            ("return", "has returned"),
        ):
            with (
                self.subTest(how),
                self.assertRaisesRegex(
                    self.train.WorkerGroupError, f"(?s)^the training has failed, because rank 1 on .*{cause}"
                ) as caught,
            ):
                self.fit(lambda config, how=how: fails(how), 5 if how in ("hang", "stop", "return") else 600)
            self.assertEqual(next(iter(caught.exception.worker_failures)), 1)

    def test_a_checkpoint_exists_only_when_all_ranks_have_reported(self):
        train = self.train

        def loop():
            rank = train.get_context().get_world_rank()
            for step in range(5):
                Path(directory := tempfile.mkdtemp(), str(rank)).write_text(str(step))
                if (rank, step) == (2, 4):
                    return
                train.report(
                    {"step": step, "score": [1, 9, 2, 3, 4][step]},
                    train.Checkpoint(directory),
                    checkpoint_upload_mode=list(train.CheckpointUploadMode)[step % 2],
                )

        with self.assertRaisesRegex(train.WorkerGroupError, "rank 2 .* has not made a report"):
            self.fit(loop, checkpoint_config=train.CheckpointConfig(1, "score"))
        result = train.Result.from_path(self.directory / "run")
        self.assertEqual(
            sorted(os.listdir(result.path)), ["checkpoint_000001", "checkpoint_000003", "checkpoints.json"]
        )
        self.assertEqual(
            {path.name: path.read_text() for path in Path(result.checkpoint.path).iterdir()},
            dict.fromkeys("012", "3"),
        )
        self.assertEqual(Path(result.get_best_checkpoint("score", "max").path).name, "checkpoint_000001")
        self.assertEqual(self.fit(lambda: train.get_checkpoint().path).return_value, result.checkpoint.path)

    def test_checkpoints_in_s3(self):
        train, (variables, _) = self.train, start_s3_server(self)
        self.enterContext(unittest.mock.patch.dict(os.environ, variables))

        def loop():
            rank, checkpoint = train.get_context().get_world_rank(), train.get_checkpoint()
            earlier = Path(checkpoint.to_directory(), "parts", str(rank)).read_text() if checkpoint else ""
            (directory := Path(tempfile.mkdtemp(), "parts")).mkdir()
            (directory / str(rank)).write_text(earlier + str(rank))
            train.report({}, train.Checkpoint(directory.parent))
            assert checkpoint, "the first attempt fails"

        run = train.RunConfig(
            "one",
            "s3://runs/trainings",
            failure_config=train.FailureConfig(1),
            checkpoint_config=train.CheckpointConfig(1),
            worker_runtime_env={"env_vars": variables},
        )
        result = train.TorchTrainer(loop, scaling_config=train.ScalingConfig(2), run_config=run).fit()
        with result.checkpoint.as_directory() as directory:
            self.assertEqual(
                {path.name: path.read_text() for path in Path(directory, "parts").iterdir()},
                {"0": "00", "1": "11"},
            )
        self.assertEqual(len(result.best_checkpoints), 1)

    def test_a_straggler_is_named(self):
        done = self.directory / "done"

        def loop():
            finished = torch.zeros(1)
            while not finished:
                time.sleep(0.3 if torch.distributed.get_rank() == 2 else 0.01)
                torch.distributed.all_reduce(
                    finished := torch.tensor([float("straggler" in done.read_text())])
                )

        with (
            done.open("w") as messages,
            contextlib.ExitStack() as stack,
        ):  # The engine writes to the descriptor.
            stack.callback(os.dup2, os.dup(2), 2)
            os.dup2(messages.fileno(), 2)
            self.fit(loop)
        self.assertRegex(done.read_text(), "rank 2 on .* is a straggler")


@unittest.skipUnless(shutil.which("chromedriver"), "Chromium is not installed")
class Dashboard(EcosystemCase):
    @slow
    def test_the_training_page_shows_a_run(self):
        self.start_head("--port", "0", "--dashboard-port", "0", "--heartbeat-timeout", "60s")
        self.start_node("--cpus", "2", "--object-memory", "64MiB")
        self.start(
            sys.executable,
            "-c",
            REPORT_AND_WAIT,
            PYTHONPATH=os.environ.get("TROUPE_TEST_PACKAGE")
            or str(Path(shutil.which("troupe")).parents[1] / "python"),
        )
        link = self.call("troupe", "dashboard").split()[0]
        self.call(
            sys.executable,
            "-B",
            "-c",
            VISIT_TRAININGS,
            link,
            r"shown\trunning\t3\t1\.25\t.*\t2\t",
            r"(?s)shown.*Loss\s+1\.25",
            cwd=TOP / "tests",
        )


class Faults(TwoHostsCase):
    node_defaults = {"--cpus": "2"}
    timeout = 150

    def setUp(self):
        super().setUp()
        del self.env["GLOO_SOCKET_IFNAME"]  # The ranks find it themselves.

    def weights_and_samples(self, name, program):
        self.finish(program)
        return json.loads((self.work / f"{name}.json").read_text())

    def pause(self, name, place, start=lambda: None):
        """Lets the training run until that place. Returns the result of `start`."""
        (self.work / f"{name}.paused").unlink(missing_ok=True)
        (self.work / "next").write_text(place)
        (self.work / "next").replace(self.work / f"{name}.pause")
        return start()

    def await_pause(self, name, program):
        wait_until((self.work / f"{name}.paused").exists, program.output, self.timeout)

    def disturbed(self, name, scheme, chance):
        def launch():
            return self.launch("train_regression.py", name, scheme, "2", "2")

        def rank():
            return int((self.work / f"{name}.rank.{chance.randrange(2)}").read_text())

        faults = chance.sample(
            [
                "kill rank",
                "stall rank",
                "cut node",
                "stall node",
                "kill driver",
                "stall driver",
                "kill head",
                "stall head",
            ],
            4,
        )
        places = [
            f"{chance.choice(['step', 'checkpoint'])} {step}"
            for step in sorted(chance.sample(range(3, 31, 3), len(faults)))
        ]
        program = self.pause(name, places[0], launch)
        for fault, following in zip(faults, [*places[1:], "nowhere"], strict=True):
            self.await_pause(name, program)
            print(f"{name}: {fault} at {(self.work / f'{name}.pause').read_text()}", file=sys.stderr)
            if fault in ("kill rank", "stall rank"):
                os.kill(rank(), signal.SIGKILL if fault == "kill rank" else signal.SIGSTOP)
            elif fault == "cut node":
                recoveries = program.output().count("is recovering")
                self.network.cut(1)
                self.pause(name, following)
                wait_until(
                    lambda program=program, before=recoveries: (
                        program.output().count("is recovering") > before
                    ),
                    program.output,
                    self.timeout,
                )
                self.network.join(1)
                continue
            elif fault == "kill driver":
                program.kill()
                program.wait()
                program = self.pause(name, following, launch)
                continue
            elif fault == "kill head":
                self.kill_head()
                self.start_own_head()
            else:
                stalled = {"stall node": self.nodes[1], "stall driver": program, "stall head": self.head}[
                    fault
                ]
                stalled.send_signal(signal.SIGSTOP)
                self.pause(name, following)
                time.sleep(chance.uniform(0.5, 3))  # This is the length of the fault.
                stalled.send_signal(signal.SIGCONT)
                continue
            self.pause(name, following)
        return self.weights_and_samples(name, program)

    @slow
    def test_generated_faults_do_not_change_the_weights(self):
        self.env["HANG_SECONDS"] = "10"
        self.start_cluster(heartbeat_timeout="5s")
        expected = {}
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            scheme = ("fsdp2", "ddp")[seed % 2]
            if scheme not in expected:
                expected[scheme] = self.weights_and_samples(
                    scheme, self.launch("train_regression.py", scheme, scheme, "2", "2")
                )
            with self.subTest(seed=seed):
                self.assertEqual(self.disturbed(f"seed{seed}", scheme, random.Random(seed)), expected[scheme])

    @slow
    def test_each_sample_is_used_once_while_the_number_of_ranks_changes(self):
        self.start_cluster(heartbeat_timeout="5s")
        program = self.pause(
            "run", "step 4", lambda: self.launch("train_regression.py", "run", "fsdp2", "1", "3")
        )
        self.await_pause("run", program)
        self.stop_process(self.nodes[1])
        self.pause("run", "step 8")
        self.await_pause("run", program)
        self.start_own_node(1)
        wait_until(lambda: "adds ranks" in program.output(), program.output, self.timeout)
        self.pause("run", "nowhere")
        used = self.weights_and_samples("run", program)["used"]
        counts = collections.Counter(
            (epoch, number) for epoch, of_ranks in used for numbers in of_ranks for number in numbers
        )
        self.assertEqual(counts, {(epoch, number): 1 for epoch in range(3) for number in range(83)})
        self.assertEqual([len(used[step][1]) for step in (0, 7, -1)], [3, 2, 3])

    @slow
    def test_dpo_loses_a_host(self):
        self.start_cluster(heartbeat_timeout="10s")
        self.finish(self.launch("train_dpo.py", "undisturbed"))
        (self.work / "hold").touch()
        program = self.launch("train_dpo.py", "disturbed")
        wait_until((self.work / "held").exists, program.output, self.timeout)
        self.network.cut(1)
        (self.work / "hold").unlink()
        self.finish(program)
        self.assertRegex(
            program.output(),
            r"(?s)is recovering from failure 1.*starting 2 ranks in \S+, from checkpoint_000001",
        )
        expected, found = (torch.load(self.work / f"{name}.pt") for name in ("undisturbed", "disturbed"))
        torch.testing.assert_close(found, expected, rtol=0, atol=0)
        self.assertFalse(torch.equal(found["trained"]["lm_head.weight"], found["initial"]["lm_head.weight"]))


class RayTrain(ComparisonCase):
    @slow
    def test_guides(self):
        result = self.compare("train_guides.py")
        self.assertEqual((result["torch"][0]["resumed"], result["sweep"][0]), (True, 0.05))
