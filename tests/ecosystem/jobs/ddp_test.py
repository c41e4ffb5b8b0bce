"""A stock PyTorch DDP script as a job on two hosts, compared with plain torchrun on one machine."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal

from chaos import network
from support.ecosystem import TIMEOUT_SECONDS, EcosystemCase, slow
from support.waiting import wait_until

SCRIPT = pathlib.Path(__file__).parent / "scripts" / "train.py"
HOSTS = ("login", "host1", "host2", "host3")  # The head and the commands run on the first.
LAUNCH_NODE = ("--launch", "node", "--", "torchrun", "train.py")
LAUNCH_GPU = ("--gpus", "1", "--launch", "gpu", "--", "python", "train.py")


class Ddp(EcosystemCase):
    """Each host is a network namespace. All share the working directory."""

    reference = None

    def setUp(self):
        if not network.available():
            if path := os.environ.get("TROUPE_NOT_RUN"):
                with open(path, "a", encoding="utf-8") as file:
                    print("a DDP job on two hosts", file=file)
            self.skipTest("cannot create network namespaces, which requires root and the ip command")
        super().setUp()
        shutil.copy(SCRIPT, self.work)
        if Ddp.reference is None:
            Ddp.reference = self.train_on_one_machine()
        self.network = network.Namespaces(len(HOSTS), f"troupe-ddp-{os.getpid()}")
        self.addCleanup(self.network.remove)
        for host in HOSTS:
            self.addCleanup(self.kill_host, host)
        self.start_cluster()

    def train_on_one_machine(self):
        self.call("torchrun", "--standalone", "--nproc-per-node", "2", "train.py")
        result = json.loads((self.work / "result.json").read_text())
        self.assertEqual(result["world_size"], 2)
        for name in ("result.json", "checkpoint.pt"):
            (self.work / name).unlink()
        return result

    def on(self, host):
        """Returns the settings of a head or a node on that host."""
        return {
            "prefix": self.network.command(HOSTS.index(host), []),
            "TROUPE_HOME": str(self.directory / host),
        }

    def start_on(self, host, *arguments):
        return self.start(
            *self.network.command(HOSTS.index(host), ["troupe", *arguments]),
            TROUPE_HOME=str(self.directory / host),
        )

    def start_cluster(self):
        del self.env["CUDA_VISIBLE_DEVICES"]  # The nodes declare GPUs, which the script does not use.
        self.env |= {"TROUPE_TOKEN": "5a" * 32, "TROUPE_HEAD": f"{self.network.address(0)}:7000"}
        timeouts = ("--heartbeat-timeout", "60s", "--job-node-timeout", "30s")
        self.start_head("--host", self.network.address(0), "--port", "7000", *timeouts, **self.on("login"))
        for index, host in enumerate(HOSTS[1:], 1):
            options = (
                "--name",
                host,
                "--host",
                self.network.address(index),
                "--cpus",
                "2",
                "--gpus",
                "2",
                "--object-memory",
                "16MiB",
            )
            self.start_node(*options, **self.on(host))

    def kill_host(self, host):
        """All processes are stopped first, so that none can report the death of another."""
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
                if self.network.is_on(pid, HOSTS.index(host)):
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, number)

    def job_command(self, *arguments):
        return self.finish(self.start_on("login", "job", *arguments))

    def submit(self, *arguments):
        return re.search(r'"job": ?(\d+)', self.job_command("submit", "--json", "--nodes", "2", *arguments))[
            1
        ]

    def status(self, number):
        return json.loads(self.job_command("status", number, "--json"))

    def saved_epochs(self, number, attempt):
        log = self.job_command("logs", number, "--all", "--attempt", str(attempt), "--rank", "0")
        return [int(epoch) for epoch in re.findall(r"saved epoch (\d+)", log)]

    def check_result(self, number):
        """Returns the attempts of the job."""
        self.start_on("login", "job", "wait", number).wait(TIMEOUT_SECONDS)
        job = self.status(number)
        self.assertEqual(job["state"], "succeeded", f"{job}\n{self.job_command('logs', number)}")
        self.assertEqual(len(set(job["nodes"])), 2, job)
        self.assert_same_json(json.loads((self.work / "result.json").read_text()), self.reference)
        return job["history"]

    def check_resume(self, launch):
        # Rank 0 blocks when it opens this pipe to save its third epoch.
        pipe = self.work / "epoch-3.tmp"
        os.mkfifo(pipe)
        number = self.submit("--retries", "1", "--grace-period", "2s", *launch)
        wait_until(lambda: self.status(number)["state"] != "waiting", "the job to start", self.timeout)
        wait_until(
            lambda: 2 in self.saved_epochs(number, 1) or self.status(number)["state"] != "running",
            "two epochs",
            self.timeout,
        )
        self.assertEqual(self.saved_epochs(number, 1), [1, 2], self.status(number))
        victim = self.status(number)["nodes"][0]
        self.kill_host(victim)
        pipe.unlink()

        _, second = self.check_result(number)
        self.assertCountEqual(second["nodes"], set(HOSTS[1:]) - {victim})
        self.assertEqual(self.saved_epochs(number, 2), [3, 4, 5])

    def test_launch_node_runs_bare_torchrun(self):
        self.assertEqual(len(self.check_result(self.submit(*LAUNCH_NODE))), 1)

    @slow
    def test_a_failure_under_torchrun_shows_the_workers_error(self):
        script = SCRIPT.read_text().replace("torch.manual_seed(0)", "assert rank != 1, 'the true ' + 'cause'")
        (self.work / "train.py").write_text(script)
        number = re.search(
            r'"job": ?(\d+)', self.job_command("submit", "--json", "--gpus", "2", *LAUNCH_NODE)
        )[1]
        wait_until(lambda: self.status(number)["state"] == "failed", "the job to fail", self.timeout)
        self.assertIn("AssertionError: the true cause", self.status(number)["history"][0]["last_lines"])

    @slow
    def test_launch_gpu_runs_python(self):
        self.assertEqual(len(self.check_result(self.submit(*LAUNCH_GPU))), 1)

    @slow
    def test_launch_node_resumes_on_a_third_host(self):
        self.check_resume(LAUNCH_NODE)

    @slow
    def test_launch_gpu_resumes_on_a_third_host(self):
        self.check_resume(LAUNCH_GPU)
