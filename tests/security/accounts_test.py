"""Jobs run as their owner's Unix account, within cgroups."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import unittest
import urllib.request
from pathlib import Path

from support.namespaces import bind_mount, enter_namespace, in_namespace
from support.processes import wait_for_output
from support.waiting import wait_until

from accounts_case import SHARED_GROUP, AccountsCase
from multi_user_case import SECRET, UIDS


class Accounts(AccountsCase):
    def setUp(self):
        super().setUp()
        self.probe = self.public_program("security_probe")

    def in_actor(self, user, script):
        return self.shell(user, f"security_probe shell {shlex.quote(script)}")

    def test_jobs_and_actors_write_to_a_private_home(self):
        for run in (self.in_job, self.in_actor):
            self.assertIn(
                f"alice: alice lab in {self.homes['alice']}",
                run("alice", 'echo "$(id -un): $(id -Gn) in $PWD"; echo 1 > result.txt'),
            )
            result = self.homes["alice"] / "result.txt"
            self.assertEqual(result.owner(), "alice")
            result.unlink()

    def test_the_steps_and_packages_of_a_slurm_script_belong_to_the_owner(self):
        for name in ("b", "c"):  # srun is a link to the agent's executable.
            self.add_node(name, "--label", "programs=public", PATH=f"{self.troupe.parent}:{self.env['PATH']}")
        script = "#SBATCH -N 2 -C public -o out\nsrun sh -c 'echo $SLURMD_NODENAME $(stat -c %U $VIRTUAL_ENV) $(id -un)'\n"
        self.shell(
            "alice",
            f"printf %s {shlex.quote(script)} > job.sh; : > none.txt; troupe job submit --wait --pip none.txt job.sh",
        )
        self.assertLessEqual(
            {"b alice alice", "c alice alice"}, set((self.homes["alice"] / "out").read_text().splitlines())
        )

    def test_uploads_and_output_files_belong_to_the_owner(self):
        self.shell("alice", "mkdir project; echo uploaded > project/data")
        self.assertIn(
            "uploaded", self.in_job("alice", "cat data; touch new", "--upload-workdir --workdir project")
        )
        self.in_job("alice", "echo 1", "--output out.txt")
        self.assertEqual((self.homes["alice"] / "out.txt").owner(), "alice")
        self.assertIn(
            "Permission denied",
            self.in_job("bob", "echo 1", f"--output {self.homes['alice']}/out.txt", status=1),
        )

    def test_a_user_cannot_reach_another_from_a_shell_a_job_or_an_actor(self):
        job = self.submit("alice", "echo $KEY $$; sleep 3000", "--env", f"KEY={SECRET}", "--workdir", "/")
        pid = self.wait_for_log(job, SECRET + r" (\d+)")[1]
        (self.directory / "queues.yaml").write_text("queues:\n  mine: {}\n")
        attempts = [
            f"troupe job logs {job}",
            f"troupe job stop {job}",
            f"troupe job exec {job} -- env",
            f"troupe queue set {self.directory}/queues.yaml",
            "troupe job submit --priority 9 true",
            "troupe down",
            "troupe node",
            f"cat /proc/{pid}/environ",
            f"cat /proc/{self.head.pid}/environ",
            f"ls {self.directory}/home",
            f"ls {self.directory}/users-a/{UIDS['alice']}",
        ]
        search = f"cat /proc/[0-9]*/environ 2>/dev/null | tr '\\0' '\\n'; grep -rsh {SECRET[:-1]}. {self.directory}/home {self.directory}/users-a; true"
        for run in (self.shell, self.in_job, self.in_actor):
            for attempt in attempts:
                with self.subTest(attempt, where=run.__name__):
                    self.assertRegex(
                        run("bob", f"{attempt} || echo failed"), r"(?is)(?=.*permission denied).*failed"
                    )
            visible = run("bob", search)
            for secret in (SECRET, self.tokens["cluster"], self.tokens["alice"]):
                self.assertNotIn(secret, visible)
        self.assertIn("running", self.call("troupe", "job", "status", job))

    def test_the_name_and_the_queues_of_a_user_apply_everywhere(self):
        (self.directory / "queues.yaml").write_text(
            "queues:\n  research: {members: [alice]}\n  students: {members: [bob]}\n"
        )
        self.call("troupe", "queue", "set", "queues.yaml")
        submit = "TROUPE_USER=alice troupe job submit"
        for run in (self.shell, self.in_job, self.in_actor):
            with self.subTest(run.__name__):
                for queue in ("research", "default"):
                    self.assertRegex(
                        run("bob", f"{submit} --queue {queue} true || echo failed"),
                        r"(?is)(?=.*available queues: students).*failed",
                    )
                run("bob", f"{submit} --name {run.__name__} true")
                jobs = map(json.loads, self.call("troupe", "job", "list", "--json").splitlines())
                self.assertEqual(
                    [(job["user"], job["queue"]) for job in jobs if job["name"] == run.__name__],
                    [("bob", "students")],
                )

    def test_the_node_does_not_enter_another_users_directory_for_a_job(self):
        self.shell("alice", f"mkdir -m 777 project; echo {SECRET} > project/notes; chmod 666 project/notes")
        pid = self.wait_for_log(
            self.submit("alice", "echo pid $$; sleep 3000", "--workdir", self.homes["alice"] / "project"),
            r"pid (\d+)",
        )[1]
        for option in (f"--workdir /proc/{pid}/cwd", f"--output /proc/{pid}/cwd/notes"):
            self.assertIn(
                "Permission denied", self.shell("bob", f"troupe job submit --wait {option} cat notes; true")
            )
        self.assertIn(SECRET, self.shell("alice", "cat project/notes"))

    def test_the_node_does_not_write_kernel_settings_for_a_job(self):
        # The setting belongs to this node's private UTS namespace.
        self.add_node("private", prefix=in_namespace("uts"))
        setting = "/proc/sys/kernel/domainname"
        self.shell("bob", f"ln -s {setting} link")
        for path in (setting, "link", "/proc/self/comm", "/proc/self/oom_score_adj"):
            self.assertIn(
                "cannot open the output file",
                self.in_job("bob", "echo 7", f"--node private --output {path}", status=1),
            )
        self.assertIn(Path(setting).read_text(), self.in_job("bob", f"cat {setting}", "--node private"))

    def test_the_node_does_not_reveal_which_private_files_exist(self):
        for name in (".troupe/token", "absent"):
            self.assertIn(
                "not found",
                self.shell(
                    "bob", f"troupe job submit --wait -- {self.homes['alice'] / name} 2>&1 | tail -n 1"
                ),
            )

    def test_a_program_is_prepared_in_the_cgroup_of_its_job(self):
        if "not confined" in self.call("troupe", "status"):
            self.skipTest("the cgroup controllers are not writable")
        # The node's dynamic loader waits in the attempt to open this library.
        os.mkfifo(self.directory / "library")
        unreadable = shutil.copy(self.probe, self.homes["alice"])
        program = self.start_as(
            "bob", unreadable, "hold", "vault", SECRET, WORKERS_PRELOAD=str(self.directory / "library")
        )
        find = ["pgrep", "--uid", str(UIDS["bob"]), "--full", "ld-linux.*security_probe"]
        loader = Path(
            "/proc",
            wait_until(
                lambda: subprocess.run(find, capture_output=True, text=True, check=False).stdout.strip()
            ),
        )
        self.assertIn("/troupe-", (loader / "cgroup").read_text())
        program.kill()
        wait_until(lambda: subprocess.run(find, capture_output=True, check=False).returncode != 0)

    def test_a_job_does_not_get_its_submitters_token(self):
        for run in (self.in_job, self.in_actor):
            self.assertRegex(run("bob", "troupe user whoami"), r"bob \(user\), with the token of job \d+")

    def test_a_user_runs_sweeps_and_workflows(self):
        files = {
            "train.py": "import os\nprint('loss:', os.getuid())\n",
            "sweep.yaml": "program: train.py\nmethod: grid\nmetric: {name: loss, goal: minimize}\nparameters: {x: {values: [1, 2]}}\n",
            "flow.yaml": "steps:\n  only: {command: id -un > who, outputs: [who]}\n",
        }
        for name, text in files.items():
            (self.homes["alice"] / name).write_text(text)
        self.assertIn(f"best loss: {UIDS['alice']}", self.shell("alice", "troupe sweep run sweep.yaml"))
        self.shell("alice", "troupe workflow run flow.yaml && grep -x alice who")

    def test_a_users_durable_actor_recovers_from_its_journal(self):
        self.public_program("compatibility_accounts")
        balance = re.search(r"result: \d+", self.shell("alice", "compatibility_accounts open savings a"))[0]
        (actor,) = [actor for actor in self.listed("actors") if actor["phase"] == "alive"]
        os.kill(actor["pid"], signal.SIGKILL)
        self.assertIn(balance, self.shell("alice", "compatibility_accounts balance savings"))

    def test_models_and_deployments_belong_to_their_user(self):
        model = 'INPUTS = {"x": ("FP32", [-1])}\nOUTPUTS = {"y": ("FP32", [-1])}\ndef predict(model, inputs):\n    return inputs["x"] * 21\n'
        self.shell("alice", f"mkdir m; echo {shlex.quote(model)} > m/model.py; troupe model push m m")
        url = re.search(r"http://[\w.]+:\d+", self.shell("alice", "troupe serve deploy m --port 0"))[0]
        self.shell("bob", "troupe serve deploy m --port 0", status=1)
        self.assertIn("you have no deployments", self.shell("bob", "troupe serve delete m", status=1))
        self.assertIn("permission denied", self.shell("bob", "troupe kill '~alice/troupe.serve'", status=1))
        request = {"inputs": [{"name": "x", "datatype": "FP32", "shape": [1], "data": [2]}]}
        key = self.shell("alice", 'cat "${TROUPE_HOME:-$HOME/.troupe}/serve.key"').strip()
        headers = {"Authorization": f"Bearer {key}"}
        with urllib.request.urlopen(
            urllib.request.Request(f"{url}/v2/models/m/infer", json.dumps(request).encode(), headers)
        ) as response:
            self.assertEqual(json.load(response)["outputs"][0]["data"], [42])
        self.assertIn(
            ("alice", "deploy"), [(entry["user"], entry["action"]) for entry in self.audit_entries()]
        )
        self.call("troupe", "user", "update", "alice", "--role", "administrator")
        for user in ("alice", "bob"):
            self.assertNotIn("omits", self.shell(user, "troupe serve status"))
        job = re.search(
            r"omits any deployments of alice.*troupe kill (job:\d+)", self.call("troupe", "serve", "status")
        )[1]
        self.call("troupe", "kill", job)
        wait_until(lambda: all(actor["phase"] == "dead" for actor in self.listed("actors")))
        self.assertNotIn("alice", self.call("troupe", "serve", "status"))

    def test_a_missing_account_fails_the_job_and_names_the_remedy(self):
        self.call("troupe", "user", "update", "bob", "--account", "absent")
        self.assertIn("troupe user update bob --account", self.in_job("bob", "true", status=127))
        doctor = self.start("troupe", "doctor", "--cluster")
        self.assertEqual(
            wait_for_output(doctor, r"warning +accounts +(.*)\n")[1],
            "the jobs of bob cannot start: the Unix account absent does not exist",
        )

    def test_a_retry_avoids_the_node_that_lacks_the_account(self):
        (self.directory / "without_bob").write_text(
            re.sub(r"(?m)^bob:.*\n", "", Path("/etc/passwd").read_text())
        )
        blocker = self.submit("alice", "echo started; sleep 3000", "--cpus", "16", "--workdir", "/")
        self.wait_for_log(blocker, "started")
        self.add_node("b", prefix=in_namespace("mount", bind_mount("without_bob", "/etc/passwd")))
        job = self.submit("bob", "true", "--retries", "1", "--workdir", "/")
        wait_until(
            lambda: "avoids node b" in self.call("troupe", "job", "status", job),
            lambda: self.call("troupe", "job", "status", job),
        )
        self.call("troupe", "job", "stop", blocker)
        self.call("troupe", "job", "wait", job)

    def test_a_job_from_another_machine_keeps_its_umask_and_gets_a_note_about_its_home(self):
        (self.directory / "shared").mkdir()
        (self.directory / "shared").chmod(0o777)
        laptop = (
            "setpriv",
            "--reuid",
            "61450",
            "--regid",
            str(SHARED_GROUP),
            "--clear-groups",
            "env",
            "-C",
            "shared",
            "HOME=/Users/al",
        )
        output = self.run_as(
            "alice",
            *laptop,
            "sh",
            "-c",
            f"umask 77; {self.troupe} job submit --wait -- sh -c 'echo is $HOME $(umask) $(id -gn)'",
        )
        self.assertIn("is /Users/al 0077 alice", output)
        self.assertIn("cannot write to HOME=/Users/al", output)
        self.assertNotIn(
            "cannot write", self.in_job("alice", "true", f"--env HOME={self.homes['alice']}/not/yet")
        )

    def test_a_job_has_the_submitters_group_only_if_its_account_is_a_member(self):
        for user, group in (("alice", "lab"), ("bob", "bob")):
            home = self.homes[user]
            become = (
                "setpriv",
                "--reuid",
                user,
                "--regid",
                "lab",
                "--clear-groups",
                "env",
                "-C",
                home,
                f"HOME={home}",
            )
            self.run_as(
                user,
                *become,
                self.troupe,
                "job",
                "submit",
                "--wait",
                "--output",
                "out",
                "--",
                "touch",
                "result",
            )
            self.assertEqual([(home / name).group() for name in ("out", "result")], [group, group])

    def test_a_job_gets_a_temporary_directory_that_its_account_can_use(self):
        own = self.homes["bob"] / "scratch" / "run"
        script = "touch $TMPDIR/file && echo is $TMPDIR"
        self.assertIn(f"is {own}\n", self.in_job("bob", script, f"--env TMPDIR={own}"))
        self.assertEqual((own.owner(), own.stat().st_mode & 0o777), ("bob", 0o700))
        for given in (self.homes["alice"], self.homes["alice"] / "new"):
            self.assertRegex(self.in_job("bob", script, f"--env TMPDIR={given}"), "is /tmp/troupe-job-")
        self.assertFalse((self.homes["alice"] / "new").exists())

    def test_cgroups_confine_a_job(self):
        if "not confined" in self.call("troupe", "status"):
            self.skipTest("the cgroup controllers are not writable")
        self.assertIn(
            "memory", self.in_job("bob", "head -c 300m /dev/zero | tail", "--memory 64MiB", status=137)
        )
        for run in (self.in_job, self.in_actor):
            self.assertIn("/troupe-", run("bob", "grep -E 'cpu[,:]|^0::' /proc/self/cgroup"))
        files = "cpu.weight cpu.max cpu.shares cpu.cfs_quota_us"
        groups = '$(grep -lx $$ $(find /sys/fs/cgroup -name cgroup.procs -path "*/troupe-*" 2>/dev/null) 2>/dev/null)'
        limits = self.in_job(
            "bob",
            f'echo is $(for list in {groups}; do cd "${{list%/*}}"; cat {files} 2>/dev/null; done).',
            "--cpus 0",
        )
        self.assertRegex(limits, r"is (10 100000 100000|102 100000)\.")
        for mask in ("0", "77"):
            script = f'echo is $(for list in {groups}; do stat -c %a "${{list%/*}}"; done | sort -u).'
            self.assertIn(
                "is 755.",
                self.shell("bob", f"umask {mask}; troupe job submit --wait -- sh -c {shlex.quote(script)}"),
            )
        # A process that leaves the job's process group ends with the job.
        self.in_job(
            "bob",
            "setsid sh -c 'echo $$ > pid; exec sleep 3000' >/dev/null 2>&1 & until test -s pid; do sleep 0.1; done",
        )
        status = Path("/proc", (self.homes["bob"] / "pid").read_text().strip(), "cmdline")
        wait_until(lambda: subprocess.run(["grep", "-qs", "sleep", status], check=False).returncode != 0)

    def test_a_private_users_directory_is_reported(self):
        self.start_node("--name", "shut", "--users-dir", self.homes["alice"] / "users")
        self.assertIn(f"cannot enter {self.homes['alice']};", self.call("troupe", "status"))

    def test_a_node_without_root_is_reported(self):
        become = ["setpriv", "--reuid", "bob", "--regid", "bob", "--init-groups"]
        node = self.start(
            *become,
            self.troupe,
            "node",
            "--name",
            "weak",
            "--object-memory",
            "16MiB",
            TROUPE_HOME=str(self.homes["bob"] / "node"),
        )
        wait_for_output(node, "node: joined")
        self.assertRegex(self.call("troupe", "status"), "weak.*does not run as root")
        doctor = self.start("troupe", "doctor", "--cluster")
        wait_for_output(doctor, "(?s)weak.*does not run as root")


if __name__ == "__main__":
    enter_namespace("mount")
    unittest.main()
