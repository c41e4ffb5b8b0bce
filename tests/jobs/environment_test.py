"""What a job's command gets from its submitter, and what the cluster shows of that."""

import os
import re
import resource
import shutil
import unittest
from pathlib import Path

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO, WRITE_PID, JobCluster, JobsCase, SharedClusterCase
from support.processes import read_process_file
from support.waiting import wait_until


class Environment(SharedClusterCase):
    nodes = {"a": ("--cpus", "8", "--gpus", "2")}

    def write(self, name, text):
        (self.cluster.work / name).write_text(text)
        return name

    def output(self, *arguments, **variables):
        return self.cluster.run("job", "submit", "--wait", *arguments, **variables).stdout

    def test_values_of_variables_are_shown_nowhere(self):
        cluster = self.cluster
        script = f"echo $FROM_FILE $FROM_FLAG $BY_NAME $INHERITED > seen; {UNTIL_GO}; exit 3"
        file = self.write("job.yaml", f"command: '{script}'\nenv: {{FROM_FILE: made-up-1}}\n")
        number = cluster.submit(
            "--env",
            "FROM_FLAG=made-up-2",
            "--env",
            "BY_NAME",
            file,
            BY_NAME="made-up-3",
            INHERITED="made-up-4",
        )
        self.assertEqual(cluster.wait_for_lines("seen"), ["made-up-1 made-up-2 made-up-3 made-up-4"])
        shown = {
            f"process {pid}": read_process_file(pid, "cmdline").decode(errors="replace")
            for pid in cluster.processes_of("a")
        }
        cluster.go()
        cluster.run("job", "wait", number, status=3)
        wait_until(
            lambda: "status 3" in cluster.text("events", "--failed", "--job", number),
            "the event of the failure",
        )

        for command in (
            "job list",
            f"job status {number}",
            "list jobs",
            "list actors",
            "events",
            "status",
            "queue list",
        ):
            shown[command] = cluster.text(*command.split()) + cluster.text(*command.split(), "--json")
        shown |= {path: cluster.fetch(path) for path in ("/api/jobs", "/metrics")}
        shown |= {
            "head": cluster.head.output(),
            "node": cluster.nodes["a"].output(),
            "log": cluster.text("job", "logs", number),
        }
        shown["event file"] = (cluster.directory / "home" / "head" / "events.jsonl").read_text()
        self.assertEqual([where for where, text in shown.items() if "made-up" in text], [])

    def test_a_nested_job_gets_its_own_variables(self):
        self.write(
            "inner.sh",
            "echo $OMP_NUM_THREADS ${RANK-none} ${TROUPE_ARRAY_INDEX-none} $TROUPE_USER $KEPT > seen",
        )
        inner = ("troupe", "job", "submit", "--wait", "--cpus", "6", "--", "sh", "inner.sh")
        outer = self.cluster.submit(
            "--launch", "gpu", "--array", "4-4", "--", *inner, TROUPE_USER="ada@lab", KEPT="kept"
        )
        self.cluster.run("job", "wait", outer)
        self.assertEqual(self.cluster.lines("seen"), ["6 none none ada@lab kept"])

    def test_the_node_decides_which_gpus_are_visible(self):
        file = self.write(
            "job.yaml",
            f"command: 'echo $CUDA_VISIBLE_DEVICES >> seen; {UNTIL_GO}'\ngpus: 1\nenv: {{CUDA_VISIBLE_DEVICES: 0}}\n",
        )
        for _ in range(2):
            self.cluster.submit(file)
        self.assertCountEqual(self.cluster.wait_for_lines("seen", 2), ["0", "1"])
        self.assertEqual(
            self.output("--", "printenv", "CUDA_VISIBLE_DEVICES", CUDA_VISIBLE_DEVICES="0"), b"\n"
        )

    def test_a_job_file_can_source_a_script(self):
        self.write("activate", "export INSIDE=yes\n")
        self.assertEqual(
            self.output(self.write("job.yaml", "command: |\n  source ./activate\n  echo $INSIDE\n")), b"yes\n"
        )

    def test_the_extension_of_a_job_file_can_have_any_case(self):
        for name in ("job.YAML", "job.Yml"):
            self.assertEqual(
                self.output(self.write(name, "command: echo $WORD\nenv: {WORD: read}\n")), b"read\n"
            )

    def test_numbers_without_units_are_refused(self):
        for key, number in (("estimate", "30"), ("time_limit", "30"), ("memory", "16")):
            file = self.write("job.yaml", f"command: 'true'\n{key}: {number}\n")
            self.assertRegex(self.cluster.text("job", "submit", file, status=1), f"{key}: .*unit.* {number}")
            option = "--" + key.replace("_", "-")
            self.assertRegex(
                self.cluster.text("job", "submit", option, number, "--", "true", status=2), f"unit.* {number}"
            )

    def test_a_job_gets_a_usable_temporary_directory(self):
        def directory_for(given):
            output = self.output(
                "--env", f"TMPDIR={given}", "--", "sh", "-c", 'cd "$TMPDIR" && touch file && echo "$TMPDIR"'
            )
            return output.splitlines()[-1].decode()

        new = str(self.cluster.work / "not" / "yet")
        self.assertEqual(directory_for(new), new)
        substitute = directory_for("/dev/null/tmp")
        self.assertRegex(substitute, r"^/tmp/troupe-job-[\d.]+$")
        self.assertFalse(os.path.exists(substitute))

    def test_a_job_has_the_submitters_umask(self):
        self.addCleanup(os.umask, os.umask(0o027))
        self.assertEqual(
            self.output("--output", "private", "--", "sh", "-c", "umask; env | grep SUBMITTE; :"), b"0027\n"
        )
        self.assertEqual((self.cluster.work / "private").stat().st_mode & 0o777, 0o640)

    def test_a_job_has_at_least_the_submitters_limits(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_STACK)
        if hard != resource.RLIM_INFINITY or soft == hard:
            self.skipTest("the stack limit cannot be raised")
        self.addCleanup(resource.setrlimit, resource.RLIMIT_STACK, (soft, hard))
        for submitted, expected in ((2 * soft, 2 * soft), (soft // 2, soft)):
            resource.setrlimit(resource.RLIMIT_STACK, (submitted, hard))
            self.assertEqual(int(self.output("--", "sh", "-c", "ulimit -s")), expected // 1024)

    def test_the_log_notes_that_a_script_has_changed_since_its_submission(self):
        numbers = [
            self.cluster.submit("--hold", self.write("edited.sh", f"echo {rate}\n")) for rate in (1, 2)
        ]
        self.cluster.run("job", "release", *numbers)
        self.cluster.run("job", "wait", *numbers)
        self.assertIn(b"edited.sh has changed", self.cluster.logs(numbers[0]))
        self.assertEqual(self.cluster.logs(numbers[1]), b"2\n")

    def test_a_command_in_the_allocation_gets_no_internal_variable(self):
        number = self.cluster.submit(self.write("long.sh", f"{WRITE_PID}; {UNTIL_GO}\n"))
        self.addCleanup(self.cluster.run, "job", "stop", number)
        self.cluster.wait_for_pid()
        self.assertNotIn("TROUPE_SUBMITTE", self.cluster.text("job", "exec", number, "--", "env"))

    def test_a_script_is_found_beside_another_working_directory(self):
        (self.cluster.work / "run").mkdir()
        self.assertRegex(self.output("--chdir", "run", self.write("where.sh", "pwd\n")), b"/run\n$")
        self.assertIn(
            "not be uploaded",
            self.cluster.text("job", "submit", "--chdir", "run", "--upload-workdir", "where.sh", status=1),
        )

    def test_submit_warns_when_it_may_run_another_program_than_intended(self):
        self.assertIn("typo.sh was not found", self.cluster.text("job", "submit", "--hold", "typo.sh"))
        self.assertIn(
            "write ./test", self.cluster.text("job", "submit", "--hold", self.write("test", "echo mine\n"))
        )

    def test_a_job_file_has_keys_for_all_options(self):
        first = self.cluster.submit("--", "true")
        keys = f"launch: node\ntime_limit: 1h\noutput: o%a\nerror: e%a\narray: 1-2\nafter: [{first}]\nhold: true\n"
        array = self.cluster.submit(self.write("job.yaml", f"command: echo $NNODES; echo oops >&2\n{keys}"))
        for job in self.cluster.jobs(array):
            self.assert_fields(job, held=True, time_limit=3600)
        self.cluster.run("job", "release", array)
        self.cluster.run("job", "wait", array)
        self.assertEqual((self.cluster.lines("o2"), self.cluster.lines("e1")), (["1"], ["oops"]))
        number = self.cluster.submit(self.write("job.yaml", "command: 'true'\nresources: {tpu: 1}\n"))
        self.assertIn("tpu", self.cluster.job(number)["note"])

    def test_a_script_that_needs_slurm_but_has_no_directive_gets_a_warning(self):
        self.assertIn(
            "#SBATCH --ntasks=1",
            self.cluster.text("job", "submit", self.write("array.sh", "echo $SLURM_ARRAY_TASK_ID\n")),
        )

    def test_a_shell_script_saved_on_windows_is_refused(self):
        cases = (
            (b"#!/bin/bash\r\nset -e\r\n", "CRLF"),
            (b"echo > out\r\n", "CRLF"),
            (b"\xef\xbb\xbf#!/usr/bin/env sh\n", "byte order mark"),
        )
        for content, cause in cases:
            (self.cluster.work / "script").write_bytes(content)
            self.assertIn(cause, self.cluster.text("job", "submit", "./script", status=1))

    def test_a_python_script_saved_on_windows_runs(self):
        (self.cluster.work / "script").write_bytes(b"\xef\xbb\xbf#!/usr/bin/env python3\r\nprint(6 * 7)\r\n")
        (self.cluster.work / "script").chmod(0o755)
        self.assertEqual(self.output("./script"), b"42\n")

    def test_arguments_and_variables_need_not_be_utf8(self):
        latin1 = b"r\xe9sultat.txt"
        self.assertEqual(
            self.output("--env", b"NAME=" + latin1, "--", "sh", "-c", 'echo "$0" "$NAME"', latin1),
            latin1 + b" " + latin1 + b"\n",
        )
        self.assertEqual(self.cluster.jobs()[-1]["state"], "succeeded")

    def test_the_files_that_a_job_writes_to_its_upload_are_kept(self):
        code = self.cluster.work / "code"
        code.mkdir()
        for name in ("same", "edited", "moved"):
            (code / name).write_text("old")
        submit = ("job", "submit", "--wait", "--upload-workdir", "--workdir", "code", "--", "sh", "-c")
        self.assertNotIn("kept", self.cluster.text(*submit, "mkdir __pycache__; touch __pycache__/a.pyc"))
        script = "mkdir out; printf new >out/model.pt; printf new >edited; mv moved out; ln -s out best"
        for status in (0, 3):
            said = self.cluster.text(*submit, f"{script}; chmod a-w out; exit {status}", status=status)
            kept = Path(re.search(r"on node a, .* are kept in (\S+): best, edited, out/", said)[1])
            self.assertEqual(sorted(os.listdir(kept)), ["best", "edited", "out"])
            self.assertEqual(
                [(kept / name).read_text() for name in ("edited", "best/model.pt", "out/moved")],
                ["new", "new", "old"],
            )
        self.assertEqual(list(self.cluster.directory.rglob("same")), [code / "same"])

    def test_an_upload_names_links_that_leave_the_directory(self):
        code = self.cluster.work / "code"
        (code / "inner").mkdir(parents=True)
        (code / "inner/relative").symlink_to("../file")
        (code / "absolute").symlink_to(code / "inner")
        submit = ("job", "submit", "--upload-workdir", "--workdir", "code", "--", "true")
        self.assertNotIn("warning", self.cluster.text(*submit))
        (code / "data").symlink_to("../data")
        (code / "inner/models").symlink_to(self.cluster.work)
        self.assertRegex(
            self.cluster.text(*submit), "2 symbolic links pointing outside .* such as (data|inner/models)"
        )

    def test_an_upload_does_not_need_the_submitters_temporary_directory(self):
        (self.cluster.work / "code").mkdir()
        self.write("code/file", "hello\n")
        temporary = self.cluster.work / "login-tmp"
        temporary.mkdir()
        number = self.cluster.submit(
            "--hold", "--upload-workdir", "--workdir", "code", "--", "cat", "file", TMPDIR=str(temporary)
        )
        shutil.rmtree(temporary)
        self.cluster.run("job", "release", number)
        self.cluster.run("job", "wait", number)
        self.assertRegex(self.cluster.logs(number), b"(?s)created the directory in TMPDIR.*\nhello\n$")


@unittest.skipUnless(os.geteuid() == 0, "only root can start processes as other users")
class ServiceUser(JobsCase):
    @staticmethod
    def account(cluster, uid):
        """Creates a private home directory, and returns the options that start a process as its owner."""
        home = cluster.directory / str(uid)
        home.mkdir(mode=0o700)
        os.chown(home, uid, uid)
        cluster.env["HOME"] = str(home)
        return {"user": uid, "group": uid, "extra_groups": [], "cwd": home}

    def test_an_upload_runs_although_the_node_cannot_read_the_submitters_home(self):
        cluster = self.enterContext(JobCluster())
        cluster.directory.chmod(0o755)
        if any(not parent.stat().st_mode & 0o001 for parent in cluster.directory.parents):
            self.skipTest(f"other users cannot enter {cluster.directory}")
        shutil.copy(shutil.which("troupe"), cluster.directory)  # The build directory may be private.
        cluster.env["PATH"] = f"{cluster.directory}:{cluster.env['PATH']}"
        cluster.env.pop("TMPDIR", None)
        del cluster.env["TROUPE_HOME"]
        service = self.account(cluster, 61400)
        cluster.start_head(**service)
        cluster.start_node("a", "--cpus", "1", **service)

        user = self.account(cluster, 61401)
        cluster.env["TROUPE_HEAD"] = re.search(r"head: listening on (\S+)", cluster.head.output())[1]
        cluster.env["TROUPE_TOKEN"] = (service["cwd"] / ".troupe" / "token").read_text().strip()
        code = user["cwd"] / "code"
        code.mkdir()
        (code / "file").write_text("hello\n")
        submit = cluster.start(
            "troupe",
            "job",
            "submit",
            "--wait",
            "--upload-workdir",
            "--workdir",
            "code",
            "--",
            "cat",
            "file",
            **user,
        )
        self.assertEqual(submit.wait(TIMEOUT_SECONDS), 0, submit.output())
        self.assertIn("hello\n", submit.output())


if __name__ == "__main__":
    unittest.main()
