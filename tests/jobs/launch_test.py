"""Jobs that run their command on several nodes."""

import unittest

from support.job_cluster import UNTIL_GO, SharedClusterCase


class Launch(SharedClusterCase):
    nodes = {name: ("--cpus", "4", "--gpus", "2") for name in ("first", "second")}

    def environments(self, *options, **variables):
        """Runs a job, and returns it with the environments of its processes in the order of their ranks."""
        number = self.cluster.submit_script("env -0 > env.$TROUPE_JOB.$$", *options, **variables)
        self.cluster.run("job", "wait", number)
        files = self.cluster.work.glob(f"env.{number}.*")
        found = [dict(entry.split("=", 1) for entry in file.read_text().split("\0")[:-1]) for file in files]
        return self.cluster.job(number), sorted(
            found, key=lambda env: int(env.get("RANK", env.get("NODE_RANK", 0)))
        )

    def assert_one_master(self, environments):
        ((address, port),) = {(env["MASTER_ADDR"], env["MASTER_PORT"]) for env in environments}
        self.assertEqual(address, "127.0.0.1")
        self.assertGreater(int(port), 0)

    def test_launch_node_uses_distinct_nodes_although_one_would_suffice(self):
        job, environments = self.environments("--nodes", "2", "--gpus", "1", "--launch", "node")
        self.assertCountEqual(job["nodes"], self.nodes)
        self.assert_fields(job, cpus=2, gpus=2)
        self.assertEqual(len(environments), 2)
        self.assert_one_master(environments)
        for rank, env in enumerate(environments):
            self.assert_fields(
                env,
                PET_NNODES="2",
                NNODES="2",
                PET_NODE_RANK=str(rank),
                NODE_RANK=str(rank),
                PET_NPROC_PER_NODE="1",
            )
            self.assert_fields(env, PET_MASTER_ADDR=env["MASTER_ADDR"], PET_MASTER_PORT=env["MASTER_PORT"])
            self.assert_fields(
                env,
                GLOO_SOCKET_IFNAME="lo",
                NCCL_SOCKET_IFNAME="=lo",
                TROUPE_JOB=str(job["job"]),
                TROUPE_ATTEMPT="1",
            )
            self.assertNotIn("RANK", env)
            self.assertLessEqual(
                {"PET_NNODES", "MASTER_PORT", "GLOO_SOCKET_IFNAME"},
                set(env["TROUPE_JOB_VARIABLES"].split(",")),
            )

    def test_launch_node_starts_one_worker_for_each_gpu(self):
        for gpus, workers in (("0", "1"), ("0.5", "1"), ("2", "2")):
            _, (env,) = self.environments("--gpus", gpus, "--launch", "node")
            self.assert_fields(env, PET_NNODES="1", PET_NPROC_PER_NODE=workers)

    def test_launch_gpu_runs_one_process_for_each_gpu(self):
        _, environments = self.environments("--nodes", "2", "--gpus", "2", "--cpus", "4", "--launch", "gpu")
        self.assertEqual(len(environments), 4)
        self.assert_one_master(environments)
        for rank, env in enumerate(environments):
            self.assert_fields(
                env,
                RANK=str(rank),
                LOCAL_RANK=str(rank % 2),
                GROUP_RANK=str(rank // 2),
                NODE_RANK=str(rank // 2),
            )
            self.assert_fields(
                env, WORLD_SIZE="4", LOCAL_WORLD_SIZE="2", CUDA_VISIBLE_DEVICES="0,1", OMP_NUM_THREADS="2"
            )

    def test_launch_gpu_runs_one_process_on_each_node_without_gpus(self):
        _, environments = self.environments("--nodes", "2", "--launch", "gpu")
        ranks = [(env["RANK"], env["LOCAL_RANK"], env["WORLD_SIZE"]) for env in environments]
        self.assertEqual(ranks, [("0", "0", "2"), ("1", "0", "2")])

    def test_ranks_override_the_submitter_but_tuning_does_not(self):
        tuning = {"GLOO_SOCKET_IFNAME": "ib0", "NCCL_SOCKET_IFNAME": "ib", "OMP_NUM_THREADS": "7"}
        _, (env,) = self.environments("--launch", "gpu", RANK="9", MASTER_ADDR="stale", **tuning)
        self.assert_fields(env, RANK="0", MASTER_ADDR="127.0.0.1", **tuning)

    def test_without_launch_the_command_runs_once_with_a_note(self):
        done = self.cluster.run(
            "job", "submit", "--wait", "--nodes", "2", "--", "sh", "-c", "echo ${MASTER_ADDR-none} >> ran"
        )
        self.assertEqual(self.cluster.lines("ran"), ["none"])
        self.assertIn(b"--launch", done.stderr)

    def test_torchrun_is_given_the_grace_period(self):
        for grace_period, timeout in (("2m", "120"), ("10s", None)):
            _, (env,) = self.environments("--grace-period", grace_period)
            self.assertEqual(env.get("TORCH_ELASTIC_SHUTDOWN_TIMEOUT"), timeout)

    def test_launchers_that_would_train_separately_get_a_warning(self):
        cases = {
            ("node", "accelerate launch train.py"): True,
            ("node", "accelerate launch --machine_rank $NODE_RANK train.py"): False,
            ("node", "torchrun --standalone train.py"): True,
            ("node", "# torchrun --standalone train.py\ntorchrun train.py"): False,
            ("gpu", "torchrun train.py"): True,
            ("gpu", "python3 train.py --name no_torchrun --fast"): False,
        }
        for (launch, script), warns in cases.items():
            (self.cluster.work / "job.sh").write_text(script)
            text = self.cluster.text("job", "submit", "--hold", "--nodes", "2", "--launch", launch, "job.sh")
            self.assertEqual("trains separately" in text, warns, (launch, script, text))

    def test_concurrent_jobs_have_different_ports(self):
        for _ in range(2):
            self.cluster.submit_script(
                f"echo $MASTER_PORT >> ports; {UNTIL_GO}", "--node", "first", "--launch", "node"
            )
        self.assertEqual(len(set(self.cluster.wait_for_lines("ports", 2))), 2)

    def test_more_nodes_than_the_cluster_has_wait_with_a_reason(self):
        job = self.cluster.job(self.cluster.submit("--nodes", "3", "--launch", "node", "--", "true"))
        self.assertEqual(job["state"], "waiting")
        self.assertTrue(job["note"])

    def test_the_first_failure_stops_all_and_a_retry_starts_all(self):
        script = """
            echo $TROUPE_ATTEMPT.$RANK >> started
            [ $TROUPE_ATTEMPT = 1 ] || exit 0
            if [ $RANK = 3 ]; then
                until [ -e ready.0 ] && [ -e ready.1 ] && [ -e ready.2 ]; do sleep 0.05; done
                echo the loss is NaN >&2
                exit 3
            fi
            trap 'echo $RANK >> terminated; exit 1' TERM
            sleep 1000 &
            touch ready.$RANK
            wait
        """
        number = self.cluster.submit_script(
            script, "--nodes", "2", "--gpus", "2", "--launch", "gpu", "--retries", "1"
        )
        first, second = self.cluster.wait_for_state(number, "succeeded")["history"]
        self.assert_fields(first, cause="exited", status=3, node=first["nodes"][1])
        self.assertIn("the loss is NaN", first["last_lines"])
        self.assert_fields(second, attempt=2, status=0)
        self.assertCountEqual(self.cluster.lines("terminated"), "012")
        self.assertCountEqual(
            self.cluster.lines("started"), [f"{attempt}.{rank}" for attempt in (1, 2) for rank in range(4)]
        )

    def test_a_failure_is_reported_with_its_node_and_last_lines(self):
        script = "[ $NODE_RANK = 0 ] && exec sleep 1000; echo error $((40 + 2)); exit 3"
        number = self.cluster.submit_script(script, "--nodes", "2", "--launch", "node")
        report = self.cluster.text("job", "wait", number, status=3)
        self.assertIn(self.cluster.job(number)["nodes"][1], report)
        self.assertIn("error 42", self.cluster.text("job", "status", number))

    def test_an_earlier_report_of_torchrun_does_not_hide_a_later_failure(self):
        report = "old error\nfailed (exitcode: 1)\nRoot Cause (first observed failure):\n  rank : 0 (local_rank: 0)\n=======\n"
        (self.cluster.work / "report").write_text(report)
        for script, cause in (
            ("cat report; seq 20; echo disk full", "disk full"),
            ("cat report", "old error\ntorchrun: a worker failed"),
        ):
            number = self.cluster.submit_script(f"{script}; exit 7", "--launch", "node")
            self.assertIn(cause, self.cluster.wait_for_state(number, "failed")["history"][0]["last_lines"])

    def test_a_process_that_succeeds_does_not_stop_the_others(self):
        script = "if [ $NODE_RANK = 0 ]; then touch go; else " + UNTIL_GO + "; sleep 0.3; echo late; fi"
        number = self.cluster.submit_script(script, "--nodes", "2", "--launch", "node")
        self.cluster.run("job", "wait", number)
        self.assertEqual(self.cluster.logs(number, "--rank", "1"), b"late\n")

    def test_each_node_has_its_own_log_and_output_file(self):
        for pattern, names in (("out", ("out", "out.1")), ("node-%n", ("node-0", "node-1"))):
            number = self.cluster.submit_script(
                "echo rank $NODE_RANK", "--nodes", "2", "--launch", "node", "--output", pattern
            )
            self.cluster.run("job", "wait", number)
            for rank, name in enumerate(names):
                self.assertEqual(self.cluster.lines(name), [f"rank {rank}"])
                self.assertEqual(self.cluster.logs(number, "--rank", rank), f"rank {rank}\n".encode())

    def test_exec_reaches_each_rank(self):
        number = self.cluster.submit_script(
            f"echo >> started; {UNTIL_GO}", "--nodes", "2", "--launch", "node"
        )
        self.cluster.wait_for_lines("started", 2)
        self.assertEqual(
            self.cluster.run("job", "exec", number, "--rank", "1", "--", "printenv", "NODE_RANK").stdout,
            b"1\n",
        )
        self.assertNotEqual(
            self.cluster.run("job", "exec", number, "--rank", "2", "--", "true", status=None).returncode, 0
        )


if __name__ == "__main__":
    unittest.main()
