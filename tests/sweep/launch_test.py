"""Trials with several processes or nodes, and sweeps that outlive their terminal."""

import json
import os
import signal
import subprocess
import time
import unittest

from support.waiting import wait_until

from sweep_case import SweepCase

# Node rank 0 adds up the numbers that the other ranks send.
RENDEZVOUS = """
    import socket
    address = (os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"]))
    rank = int(os.environ["NODE_RANK"])
    if rank == given["crashes"]:
        sys.exit("out of memory")
    if rank == 0:
        with socket.create_server(address) as server:
            others = range(1, int(os.environ["NNODES"]))
            print("loss:", sum(int(server.accept()[0].recv(9)) for _ in others))
    else:
        while (client := socket.socket()).connect_ex(address) != 0:
            time.sleep(0.01)
        client.send(str(10 * rank).encode())
        print("loss: 0")
"""


class Launch(SweepCase):
    def test_a_stalled_controller_does_not_oversubscribe_the_node(self):
        script = 'Path(f"running.{os.getpid()}").touch()\nwait_for("go")\nprint("loss: 1")'
        self.write(script, {"x": list(range(8))}, {"concurrency": 8})
        with self.start("troupe", "sweep", "run", "sweep.json", "--out", "out") as sweep:
            wait_until(lambda: len(list(self.directory.glob("running.*"))) == 4)

            def actors():
                return json.loads(self.command("troupe", "list", "actors", "--json"))

            controller = next(
                actor for actor in actors() if "Conductor" in actor["class"] and actor["phase"] == "alive"
            )
            os.kill(controller["pid"], signal.SIGSTOP)
            time.sleep(1.5)  # Each worker asks the controller twice a second.
            workers = [
                actor for actor in actors() if actor["phase"] == "alive" and actor["resources"].get("cpu")
            ]
            os.kill(controller["pid"], signal.SIGCONT)
            (self.directory / "go").touch()
            sweep.communicate()
        self.assertEqual((len(workers), sweep.returncode), (4, 0))

    def test_concurrent_trials_have_their_own_ports(self):
        script = """
            import socket
            server = socket.socket()
            server.bind(("127.0.0.1", int(os.environ["MASTER_PORT"])))
            Path(f"bound{given['x']}").touch()
            for x in (1, 2, 3):
                wait_for(f"bound{x}")
            print("loss:", sys.argv[1] == os.environ["MASTER_PORT"] and 1)
        """
        self.write(script, {"x": [1, 2, 3]}, command=["python3", "${program}", "${port}"])
        self.run_sweep()
        self.assertEqual(self.column("best"), [1, 1, 1])

    def test_a_trial_on_three_nodes(self):
        self.write(RENDEZVOUS, {"crashes": [2, 0, -1]}, {"nodes": 3})
        self.command(
            "troupe",
            "run",
            "--local",
            "--nodes",
            "3",
            "--cpus",
            "1",
            "troupe",
            "sweep",
            "run",
            "sweep.json",
            "--out",
            "out",
        )
        self.assertEqual(
            (self.column("state"), self.column("best")), (["failed", "failed", "complete"], [None, None, 30])
        )
        self.assertRegex(self.trials()[0]["note"], r"on node rank 2 .* status 1:\nout of memory")

    def test_sweeps_that_start_together_get_their_own_directories(self):
        self.write('print("loss:", given["x"])', {"x": [0]}, {"cpus": 0})
        command = ("troupe", "sweep", "run", "sweep.json", "--set")
        sweeps = [self.start(*command, f"parameters.x=[{x}]") for x in range(8)]
        outputs = [sweep.communicate()[0] for sweep in sweeps]
        self.assertEqual([sweep.returncode for sweep in sweeps], [0] * 8, outputs)
        results = [self.column("best", out) for out in (self.directory / "sweeps").iterdir()]
        self.assertCountEqual(results, [[x] for x in range(8)])

    def test_more_nodes_than_the_cluster_has(self):
        self.write(RENDEZVOUS, {"crashes": [-1]}, {"nodes": 100})
        self.assertIn("100", self.run_sweep(status=1))

    def detach_and_hang_up(self):
        self.environment["EXPECTED_LOSS"] = "0.25"
        self.write('wait_for("go")\nprint("loss:", os.environ["EXPECTED_LOSS"])', {"x": [1, 2]})
        arguments = [
            "sh",
            "-c",
            "troupe sweep run sweep.json --out out --detach >detach.log 2>&1; touch detached; sleep 1000",
        ]
        with subprocess.Popen(
            arguments, cwd=self.directory, env=self.environment, start_new_session=True
        ) as terminal:
            wait_until((self.directory / "detached").exists)
            os.killpg(terminal.pid, signal.SIGHUP)
        output = (self.directory / "detach.log").read_text()
        self.assertIn("watch it with", output)
        self.assertNotIn("not running", self.sweep("status", "out"))
        (self.directory / "go").touch()
        wait_until(lambda: not json.loads(self.sweep("status", "out", "--json"))["driven"])
        self.assertEqual(self.column("best"), [0.25, 0.25])
        return output

    def test_detach_as_a_job(self):
        job = self.detach_and_hang_up().split("runs as job ")[1].split(";")[0]
        self.command("troupe", "job", "wait", job)
        self.assertIn("2 trials: 2 complete", self.command("troupe", "job", "logs", job))

    def test_a_detached_sweep_can_be_stopped(self):
        self.write('wait_for("never")', {"x": [1]})
        job = self.run_sweep("--detach").split("runs as job ")[1].split(";")[0]
        self.sweep("stop", "out")
        self.command("troupe", "job", "wait", job, status=143)

    def test_detach_without_a_cluster(self):
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")
        }
        self.environment["TROUPE_HOME"] = str(self.directory / "home")
        self.assertIn("no cluster is running", self.detach_and_hang_up())
        wait_until(lambda: "2 trials: 2 complete" in (self.directory / "out/log").read_text())


if __name__ == "__main__":
    unittest.main()
