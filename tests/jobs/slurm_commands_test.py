"""sbatch, srun, squeue, sacct, scancel, sinfo and scontrol, on a login host and inside jobs."""

import unittest

from support.job_cluster import UNTIL_GO
from support.slurm_sites import troupe_as_slurm
from support.waiting import wait_until

import slurm_session


class SiteCase(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.site = cls.enterClassContext(troupe_as_slurm())

    def setUp(self):
        self.site.use_new_workdir()
        self.addCleanup(self.site.cluster.run, "job", "stop", "--all", status=None)

    def write(self, name, text):
        (self.site.work / name).write_text(text)
        (self.site.work / name).chmod(0o755)

    def lines(self, name):
        path = self.site.work / name
        return path.read_text().splitlines() if path.exists() else []


class Recorded(SiteCase):
    def test_a_session_gets_the_answers_of_slurm(self):
        expected = slurm_session.recorded()
        self.assertGreater(len(expected), 50)
        for ours, theirs in zip(slurm_session.transcript(self.site), expected, strict=True):
            with self.subTest(ours["command"]):
                self.assertEqual(ours, theirs)


class InsideJobs(SiteCase):
    """The jobs are submitted without the links of the login host."""

    def submit(self, body, directives="", shell="/bin/bash"):
        self.write("job.sh", f"#!{shell}\n#SBATCH -J chain {directives}\n{body}\n")
        return self.site.cluster.submit("--workdir", self.site.work, self.site.work / "job.sh")

    def test_a_job_that_requeues_itself_runs_again_whatever_its_exit_status(self):
        body = "echo ${SLURM_RESTART_COUNT:-0} >> starts; trap '' TERM\n[ $(wc -l < starts) = 3 ] || scontrol requeue $SLURM_JOB_ID; echo $? >> statuses"
        for directives in ("-N1", "-N2"):
            self.site.use_new_workdir()
            self.site.wait_for_state(self.submit(body, directives), "COMPLETED")
            self.assertEqual((self.lines("starts"), self.lines("statuses")), (["0", "1", "2"], ["0"] * 3))

    def test_a_job_with_no_requeue_cannot_requeue_itself(self):
        self.site.wait_for_state(
            self.submit("scontrol requeue $SLURM_JOB_ID", "--no-requeue -o out"), "FAILED"
        )
        self.assertIn("--no-requeue", self.lines("out")[0])

    def test_a_chain_of_successors_outlives_its_links(self):
        self.submit(
            "echo $PATH | tr : '\\n' | wc -l >> links\n[ $(wc -l < links) = 3 ] || sbatch --dependency=singleton $0"
        )
        wait_until(lambda: len(self.lines("links")) == 3, "three links")
        self.assertEqual(len(set(self.lines("links"))), 1, "PATH must not grow")

    def test_the_programs_of_a_login_shell_find_the_commands(self):
        self.site.wait_for_state(
            self.submit("timeout 60 srun squeue -h -j $SLURM_JOB_ID -o %T > state", shell="/bin/bash -l"),
            "COMPLETED",
        )
        self.assertEqual(self.lines("state"), ["RUNNING"])

    def test_srun_needs_none_of_the_variables(self):
        self.site.wait_for_state(
            self.submit("unset ${!SLURM_@}; srun -n1 printenv SLURM_JOB_NAME SLURM_NTASKS > out"), "COMPLETED"
        )
        self.assertEqual(self.lines("out"), ["chain", "1"])


class LoginHost(SiteCase):
    def test_a_real_slurm_keeps_receiving_the_commands(self):
        self.write("squeue", '#!/bin/sh\necho real "$@"\n')
        path = "PATH=${PATH%%:*}:$PWD:$PATH"
        self.assertEqual(self.site.shell(f"{path} TROUPE_SLURM= squeue --steps").stdout, "real --steps\n")
        self.assertIn("JOBID", self.site.shell(f"{path} squeue").stdout)
        self.assertIn("is not Troupe's", self.site.shell("troupe slurm install .", status=1).stderr)
        self.site.shell("troupe slurm uninstall . && test -x squeue && ! test -e sbatch")

    def test_without_a_real_slurm_the_links_suffice(self):
        self.assertIn(
            "add ",
            self.site.shell(
                "troupe slurm install first && troupe slurm install second && troupe slurm install first"
            ).stderr,
        )
        self.assertIn("JOBID", self.site.shell("PATH=$PWD/first:$PWD/second TROUPE_SLURM= squeue").stdout)
        self.site.shell("troupe slurm uninstall first && rmdir first")

    def test_an_unsupported_form_fails_and_is_named(self):
        for command, name in (
            ("sbatch --reservation=x --wrap true", "--reservation"),
            ("squeue --steps", "--steps"),
            ("squeue -o %z", "%z"),
            ("sacct -o AveCPUFreq", "AveCPUFreq"),
            ("sacct -j 7.0", "7.0"),
            ("sinfo -t planned", "planned"),
            ("scontrol suspend 7", "suspend"),
            ("scontrol show topology", "topology"),
            ("scancel -u ''", "--user"),
            ("scancel 7.0", "7.0"),
            ("scancel -M other 7", "other"),
            ("srun --mpi=pmix true", "--mpi"),
            ("srun --pty -o file true", "--output"),
        ):
            with self.subTest(command):
                self.assertIn(name, self.site.shell(command, status=1).stderr)

    def test_a_hint_gets_a_note(self):
        hints = (
            "--gpu-bind=closest",
            "--gres-flags=enforce-binding",
            "--threads-per-core=1",
            "--wait-all-nodes=1",
            "--tmp=1G",
            "--ntasks-per-core=1",
        )
        done = self.site.shell(f"sbatch --parsable --hold {' '.join(hints)} --wrap true")
        self.assertRegex(done.stdout, r"^\d+\n$")
        self.assertEqual(
            [line.split()[1] for line in done.stderr.splitlines()], [hint.split("=")[0] for hint in hints]
        )

    def test_each_end_has_its_state(self):
        late = self.site.submit("-t 0:01 --wrap 'sleep 600'")
        dependent = self.site.submit(f"-d afterok:{late} --wrap true")
        self.site.wait_for_state(late, "TIMEOUT")
        self.site.wait_for_state(dependent, "CANCELLED")

    def test_a_singleton_waits_for_all_earlier_jobs_of_its_name(self):
        first = self.site.submit(f"-J one --wrap '{UNTIL_GO}'")
        second, third = (self.site.submit("-J one -d singleton --wrap true") for _ in range(2))
        self.site.wait_for_state(self.site.submit("-J other -d singleton --wrap true"), "COMPLETED")
        self.assertEqual(
            self.site.shell(f"scancel {second}; squeue -h -j {third} -o %R").stdout, "(Dependency)\n"
        )
        self.site.shell(f"scancel {first}")
        self.site.wait_for_state(third, "COMPLETED")

    def test_a_name_cannot_forge_a_line(self):
        job = self.site.submit("--hold -J $'a\\n7|COMPLETED' --wrap true")
        for command in (
            f"sacct -nP -o jobname -j {job}",
            f"squeue -h -o %j -j {job}",
            f"scontrol -o show job {job}",
        ):
            self.assertEqual(self.site.shell(command).stdout.count("\n"), 1)

    def test_a_partition_lists_only_its_nodes(self):
        self.addCleanup(self.site.cluster.set_queues, "{main: {}}")
        self.site.cluster.set_queues("{main: {}, gpu: {nodes: [g1]}}")
        self.assertEqual(
            self.site.shell("sinfo -h -p gpu,main -o '%P %N' | sort").stdout, "gpu g1\nmain* g1,n[1-2]\n"
        )

    def test_the_directory_of_the_output_may_be_missing(self):
        self.site.shell(
            "sbatch --wait -o logs/script/out --wrap 'echo script; srun -o logs/step/out echo step'"
        )
        self.assertEqual(self.lines("logs/script/out") + self.lines("logs/step/out"), ["script", "step"])

    def test_a_filter_cancels_only_the_jobs_of_the_user(self):
        self.site.shell(
            "for user in ada bob; do TROUPE_USER=$user sbatch --hold --wrap true; done; TROUPE_USER=ada scancel -t PENDING"
        )
        self.assertEqual(self.site.shell("squeue -h -o %u").stdout, "bob\n")

    def test_the_step_of_srun_gets_signals(self):
        task = f"trap 'echo >> signaled' USR1; echo >> started; {UNTIL_GO}"
        self.write("task.sh", task)
        self.site.shell("""srun -J waiting -t 10 --signal=USR1@60 bash task.sh &
            until [ -e started ]; do sleep 0.05; done; job=$(squeue -h -n waiting -o %i)
            scancel -s USR1 $job; until [ -e signaled ]; do sleep 0.05; done
            scontrol update JobId=$job TimeLimit=1; until [ $(wc -l < signaled) = 2 ]; do sleep 0.05; done
            touch go; wait $!""")

    def test_srun_gives_a_terminal_and_leaves_no_job(self):
        self.assertIn("/dev/pts/", self.site.shell("srun -c2 --pty tty").stdout)
        self.assertEqual((self.site.shell("squeue -h").stdout, list(self.site.work.iterdir())), ("", []))


if __name__ == "__main__":
    unittest.main()
