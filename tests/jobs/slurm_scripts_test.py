"""Scripts with #SBATCH directives, and their srun steps."""

import json
import os
import signal
import unittest
import unittest.mock

from support.job_cluster import UNTIL_GO, JobsCase, SharedClusterCase
from support.processes import processes_with
from support.sanitizers import ADDS_MEMORY, SANITIZER
from support.waiting import wait_until

import slurm_recording


class SlurmCase(SharedClusterCase):
    # These are the nodes of tests/autoscaler/slurm.
    nodes = {
        "n1": ("--cpus", "2"),
        "n2": ("--cpus", "2", "--label", "cpu=skylake"),
        "g1": ("--cpus", "2", "--gpus", "2"),
    }

    def write(self, directives, body="true"):
        (self.cluster.work / "job.sh").write_text(f"#!/bin/bash\n#SBATCH -o out {directives}\n{body}\n")
        return "job.sh"

    def output(self, directives, body, *options, status=0, **variables):
        self.cluster.run(
            "job", "submit", "--wait", *options, self.write(directives, body), status=status, **variables
        )
        return self.cluster.lines("out")


class Recorded(SlurmCase):
    def test_the_scripts_give_the_results_of_slurm(self):
        self.assertEqual(len(slurm_recording.script_names()), 10)
        self.cluster.set_queues("{main: {}}")
        for name in slurm_recording.script_names():
            with self.subTest(name):
                if SANITIZER and name in (
                    "packing.sh",
                    "ranks.sh",
                ):  # They request 100 MB for each srun task.
                    self.skipTest(ADDS_MEMORY)
                self.cluster.use_new_workdir()
                slurm_recording.prepare(self.cluster.work, name)
                number = self.cluster.submit(name, *slurm_recording.ARGUMENTS)
                status = self.cluster.run("job", "wait", number, status=None).returncode
                self.assertEqual(
                    slurm_recording.describe(self.cluster.work, name, number, status),
                    slurm_recording.recorded(name),
                )


class Directives(SlurmCase):
    def test_an_array_of_gpu_jobs_runs_once_for_each_index(self):
        script = self.write(
            "--array=0-2 --gres=gpu:1 -o out.%a", "echo $SLURM_ARRAY_TASK_ID ${CUDA_VISIBLE_DEVICES:+gpu}"
        )
        self.cluster.run("job", "submit", "--wait", script)
        self.assertEqual(
            [self.cluster.lines(f"out.{index}") for index in range(3)], [["0 gpu"], ["1 gpu"], ["2 gpu"]]
        )

    def test_the_programs_of_a_launched_array_see_their_index(self):
        (self.cluster.work / "index.sh").write_text("echo $SLURM_ARRAY_TASK_ID\n")
        self.cluster.run(
            "job", "submit", "--wait", "--launch", "node", self.write("--array=4-5 -o out.%a", "sh index.sh")
        )
        self.assertEqual([self.cluster.lines(f"out.{index}") for index in (4, 5)], [["4"], ["5"]])

    def test_the_output_names_the_time_limit(self):
        self.assertIn("reached its time limit", "".join(self.output("-t 0:01", "sleep 600", status=None)))

    def test_directives_in_an_argument_cause_a_warning(self):
        self.assertIn(
            b"#SBATCH lines of job.sh are ignored",
            self.cluster.run("job", "submit", "--hold", "--", "env", "bash", self.write("")).stderr,
        )

    def test_options_override_directives_even_with_their_default_values(self):
        script = self.write("-J long -c 2 -G 2 -N 2 -t 90 --hold")
        self.assert_fields(
            self.cluster.job(self.cluster.submit(script)),
            name="long",
            cpus=4,
            gpus=2,
            time_limit=5400,
            held=True,
        )
        options = ("--name", "short", "--cpus", "1", "--gpus", "0", "--nodes", "1", "--time-limit", "1m")
        self.assert_fields(
            self.cluster.job(self.cluster.submit(*options, script)),
            name="short",
            cpus=1,
            gpus=0,
            time_limit=60,
        )

    def test_directives_apply_however_the_script_is_started(self):
        script = self.write("--hold -J found")
        (self.cluster.work / "job.yaml").write_text("command: [./job.sh]\n")
        for command in (
            ("bash", script),
            ("bash", "-l", script),
            ("bash", "-euo", "pipefail", script),
            ("./job.sh",),
            ("job.yaml",),
            ("--launch", "node", script),
        ):
            self.assert_fields(self.cluster.job(self.cluster.submit(*command)), held=True)
        (self.cluster.work / "job.yaml").write_text("command: |\n  #SBATCH -G 1\n  true\n")
        self.assertIn("must not contain #SBATCH", self.cluster.text("job", "submit", "job.yaml", status=1))

    def test_a_directive_that_cannot_be_honored_refuses_the_job_by_name(self):
        before = self.cluster.jobs()
        for directive in (
            "--reservation=x",
            "--licenses=a",
            "--dependency=aftercorr:1",
            "--gres=gpu:h100:1",
            "--constraint=a|b",
            "--mem=1.5G",
        ):
            self.assertRegex(
                self.cluster.text("job", "submit", self.write(directive), status=1),
                "job.sh: " + directive.split("=")[0],
            )
        self.assertIn(
            "--launch",
            self.cluster.text("job", "submit", "--launch", "node", self.write("", "srun true"), status=1),
        )
        self.assertEqual(len(self.cluster.jobs()), len(before))

    def test_directives_without_an_effect_get_a_note(self):
        text = self.cluster.text(
            "job", "submit", self.write("-A lab --mail-type=END --qos x", "true\n#SBATCH -N 9")
        )
        for expected in (
            "--account has no effect",
            "--mail-type has no effect",
            "--qos has no effect",
            "line 4 of ./job.sh is ignored",
        ):
            self.assertIn(expected, text)

    def test_the_script_is_copied_at_submission_and_shown_nowhere(self):
        number = self.cluster.submit(self.write("--hold", "echo made-up-secret; env | grep -c made-up"))
        (self.cluster.work / "job.sh").unlink()
        self.assertNotIn("made-up", json.dumps(self.cluster.job(number)))
        self.cluster.run("job", "release", number)
        self.cluster.run("job", "wait", number, status=1)
        self.assertEqual(self.cluster.lines("out"), ["made-up-secret", "0"])

    def test_nodes_are_selected_by_name_and_feature(self):
        for directive in ("-w n2", "-C skylake"):
            self.assertEqual(self.output(directive, "echo $SLURMD_NODENAME"), ["n2"])

    def test_export_limits_the_inherited_variables(self):
        variables = {"KEPT": "1", "DROPPED": "2", "SLURM_NTASKS": "7"}
        self.assertEqual(self.output("--export=KEPT,NEW=3", "echo $KEPT $DROPPED $NEW", **variables), ["1 3"])
        self.assertEqual(self.output("", "echo $KEPT $DROPPED $SLURM_NTASKS", **variables), ["1 2"])

    def test_a_job_that_a_script_submits_inherits_nothing_of_slurm(self):
        self.assertEqual(
            self.output(
                "", "troupe job submit --wait -- env 2>/dev/null | grep -ci '^slurm\\|^BASH_FUNC_s'", status=1
            ),
            ["0"],
        )

    def test_no_requeue_prevents_a_second_start(self):
        # It loses its supervisor, which may not have copied its output yet.
        self.output("--no-requeue", "echo ran >> starts; kill -KILL $PPID; sleep 1000", status=1)
        self.assertEqual(self.cluster.lines("starts"), ["ran"])

    def test_an_uploaded_script_runs_steps_in_each_node_s_copy(self):
        (self.cluster.work / "data").write_text("uploaded\n")
        (self.cluster.work / "job.sh").write_text(
            "#!/bin/bash\n#SBATCH -N 2\nsrun sh -c 'cat data; pwd >&2'\n"
        )
        done = self.cluster.run("job", "submit", "--wait", "--upload-workdir", "job.sh")
        self.assertEqual(done.stdout.count(b"uploaded\n"), 2)
        self.assertEqual(len({line for line in done.output.splitlines() if line.endswith(b"/work")}), 2)

    def test_windows_line_endings_are_refused(self):
        for content in (
            b"#!/bin/bash\n#SBATCH -J a\r\ntrue\n",
            b"#!/bin/bash\r#SBATCH -J a\rtrue\r",
            b"\xef\xbb\xbf#SBATCH -J a\ntrue\n",
        ):
            (self.cluster.work / "job.sh").write_bytes(content)
            for command in (("job.sh",), ("bash", "job.sh")):
                self.assertRegex(
                    self.cluster.text("job", "submit", *command, status=1), "line endings|byte order mark"
                )


class Steps(SlurmCase):
    TRAPPING = (
        'srun bash -c \'trap "echo $SLURM_PROCID >> signaled" {}; echo >> started; '
        + UNTIL_GO
        + "; echo >> finished'"
    )

    def test_an_option_that_cannot_be_honored_refuses_the_step_by_name(self):
        for option in ("--mpi=pmix", "--pty", "--bcast", "--ntasks=2", "--nodelist=other"):
            self.assertIn(option.split("=")[0], self.output("", f"srun {option} touch ran", status=1)[0])
        self.assertFalse((self.cluster.work / "ran").exists())

    def test_a_script_and_its_steps_have_a_private_temporary_directory(self):
        self.enterContext(unittest.mock.patch.dict(self.cluster.env)).pop("TMPDIR", None)
        show = 'touch "${TMPDIR:?}/file" && echo "$TMPDIR"'
        steps = f"{show}; srun bash -c '{show}'; srun --export=NONE /bin/bash -c 'PATH=/bin; {show}'"
        for directives, variables in (("-N 2", {}), ("-N 2", {"TMPDIR": ""}), ("-N 2 --export=NONE", {})):
            with self.subTest(directives, **variables):
                seen = self.output(directives, steps, **variables)
                self.assertEqual((len(seen), len(set(seen))), (5, 2), seen)
                for directory in seen:
                    self.assertRegex(directory, r"^/tmp/troupe-job-[\d.]+$")
                    wait_until(lambda: not os.path.exists(directory))
        self.assertRegex(self.output("", show, "--launch", "node")[0], "^/tmp/troupe-job-")

    def test_a_submitted_job_inherits_a_chosen_temporary_directory_but_not_the_private_one(self):
        self.enterContext(unittest.mock.patch.dict(self.cluster.env)).pop("TMPDIR", None)
        child = "troupe job submit --wait --cpus 0 -- sh -c 'echo child=${TMPDIR-unset}'"
        seen = [line for line in self.output("", f"{child}; TMPDIR=$PWD {child}") if "child=" in line]
        self.assertEqual(seen, ["child=unset", f"child={self.cluster.work}"])

    def test_kill_on_bad_exit_ends_the_other_tasks(self):
        self.output("-N 2", "srun -K bash -c '[ $SLURM_PROCID = 1 ] || exit 3; exec sleep 600'", status=143)

    def test_large_input_and_output_arrive_completely(self):
        self.assertEqual(
            self.output("-N 2", "seq 200000 | srun cat | sort -n | uniq -c | grep -c '^ *2 '"), ["200000"]
        )

    def test_concurrent_steps_get_their_own_gpus(self):
        step = "srun -n1 --exact --gpus=1 bash -c 'echo $CUDA_VISIBLE_DEVICES >> gpus; until [ $(wc -l < gpus) = 2 ]; do sleep 0.05; done'"
        self.output("-n 2 --gres=gpu:2", f"{step} & {step}; wait")
        self.assertCountEqual(self.cluster.lines("gpus"), ["0", "1"])

    @unittest.skipIf(len(os.sched_getaffinity(0)) < 2, "needs two CPUs")
    def test_each_task_has_its_own_cpu(self):
        self.assertEqual(len(set(self.output("-n 2", "srun grep Cpus_allowed_list /proc/self/status"))), 2)

    def test_a_stop_signals_each_task_once_and_waits_for_it(self):
        number = self.cluster.submit("--grace-period", "1m", self.write("-N 2", self.TRAPPING.format("TERM")))
        self.cluster.wait_for_lines("started", 2)
        stop = self.cluster.start("troupe", "job", "stop", number)
        self.cluster.wait_for_lines("signaled", 2)
        self.cluster.go()
        self.cluster.finish(stop)
        self.cluster.wait_for_state(number, "stopped")
        self.assertEqual(
            (sorted(self.cluster.lines("signaled")), len(self.cluster.lines("finished"))), (["0", "1"], 2)
        )

    def test_the_signal_before_the_time_limit_reaches_the_tasks(self):
        number = self.cluster.submit(self.write("-N 2 -t 10 --signal=USR1@594", self.TRAPPING.format("USR1")))
        self.assertCountEqual(self.cluster.wait_for_lines("signaled", 2), ["0", "1"])
        self.cluster.go()
        self.cluster.wait_for_state(number, "succeeded")

    def test_tasks_end_with_their_srun(self):
        body = (
            "env MARK=$PWD srun bash -c 'echo >> started; sleep 600' & until [ -e kill ]; do sleep 0.05; done; kill -9 $!; "
            + UNTIL_GO
        )
        self.cluster.submit(self.write("-N 2", body))
        self.cluster.wait_for_lines("started", 2)
        (self.cluster.work / "kill").touch()
        wait_until(lambda: not processes_with("MARK", self.cluster.work), "the tasks to end")


class Outage(JobsCase):
    def test_steps_keep_running_and_wait_while_the_head_is_away(self):
        cluster = self.new_cluster()
        for name in ("n1", "n2"):
            cluster.start_node(name, "--cpus", "1")
        first = f"srun bash -c 'echo >> started; {UNTIL_GO}; yes | head -n 500000; echo >> printed'"
        (cluster.work / "job.sh").write_text(
            f"#!/bin/bash\n#SBATCH -N 2\n{first} | wc -l > count\nsrun echo done > second\n"
        )
        number = cluster.submit("job.sh")
        cluster.wait_for_lines("started", 2)
        cluster.head.kill()
        cluster.head.wait()
        cluster.go()
        cluster.wait_for_lines("printed", 2)
        cluster.start_head()
        cluster.wait_for_state(number, "succeeded")
        self.assertEqual(
            (cluster.lines("count"), cluster.lines("second")),
            (["1000000"], ["done", "done"]),
            cluster.run("job", "logs", number).stdout,
        )

    def start_step_and_restart_its_agent(self, directives, restarts):
        cluster = self.new_cluster()
        for name in ("n1", "n2"):
            cluster.start_node(name, "--cpus", "1")
        step = f"srun bash -c '[ $SLURM_PROCID = 0 ] || echo $SLURMD_NODENAME >> started; {UNTIL_GO}; echo >> finished'"
        (cluster.work / "job.sh").write_text(f"#!/bin/bash\n#SBATCH -N 2 {directives}\n{step}\ntrue\n")
        number = cluster.submit("job.sh")
        for attempt in range(1, restarts + 1):
            name = cluster.wait_for_lines("started", attempt)[-1]
            cluster.signal_agent(name, signal.SIGUSR1)
            cluster.start_node(name, "--cpus", "1")
        return cluster, number

    def test_restarts_of_an_agent_requeue_the_job_more_often_than_losses_of_a_node_would(self):
        cluster, number = self.start_step_and_restart_its_agent("", restarts=6)
        cluster.wait_for_lines("started", 7)
        cluster.go()
        cluster.wait_for_state(number, "succeeded")
        self.assertEqual(
            (cluster.causes(number), len(cluster.lines("finished"))), (["drained"] * 6 + ["exited"], 2)
        )

    def test_a_job_that_must_not_be_requeued_fails_with_its_step_although_its_script_would_succeed(self):
        cluster, number = self.start_step_and_restart_its_agent("--no-requeue", restarts=1)
        cluster.wait_for_state(number, "failed")
        self.assertIn(
            "lost its srun step when the agent was restarted on node n", cluster.text("job", "status", number)
        )


if __name__ == "__main__":
    unittest.main()
