"""Users, tokens, sharing, queues and the audit log, through the command line and actor programs."""

import json
import re
import unittest

from support.processes import wait_for_output
from support.waiting import TIMEOUT_SECONDS, wait_until

from multi_user_case import SECRET, MultiUserCase

QUEUES = "queues:\n  research: {members: [alice], max_priority: 5}\n  students: {members: [bob], limit: {cpus: 1}}\n"


class Users(MultiUserCase):
    def setUp(self):
        super().setUp()
        self.start_cluster(nodes=("a", "b"))
        self.add_user("alice")
        self.add_user("bob")

    def job(self, number):
        return json.loads(self.call("troupe", "job", "status", number, "--json"))

    def test_a_user_controls_only_their_own_jobs(self):
        job = self.submit("alice", f"echo {SECRET}; sleep 3000")
        self.wait_for_log(job, SECRET)
        self.assertIn(SECRET, self.run_as("alice", "troupe", "job", "logs", job))
        for command in ("logs", "stop", "hold"):
            self.assertIn("belongs to alice", self.denied("bob", "troupe", "job", command, job))
        self.assertNotIn(SECRET, self.run_as("bob", "troupe", "job", "status", job))
        self.assertIn("alice", self.run_as("bob", "troupe", "job", "list"))
        self.run_as("alice", "troupe", "job", "stop", job, TROUPE_USER="bob")
        wait_until(lambda: self.job(job)["state"] == "stopped")
        self.assertIn("by alice", self.call("troupe", "job", "status", job))
        actions = [
            (entry["user"], entry["action"], entry.get("denied", False))
            for entry in self.audit_entries()
            if entry["target"] == f"job {job}"
        ]
        self.assertEqual(
            [action for action in actions if not action[2]],
            [("alice", "submit", False), ("alice", "stop", False)],
        )
        self.assertIn(("bob", "stop", True), actions)
        for command in ("share", "unshare"):
            self.denied("bob", "troupe", "user", command, "everyone", "--job", job)
            self.assertEqual(self.audit_entries()[-1]["action"], command)

    def test_the_token_and_not_a_variable_names_the_user(self):
        output = self.run_as(
            "bob",
            "troupe",
            "job",
            "submit",
            "--wait",
            "--",
            "sh",
            "-c",
            "echo I am $TROUPE_USER",
            TROUPE_USER="alice",
        )
        self.assertIn("I am bob", output)
        self.assertNotIn("alice", self.call("troupe", "job", "list"))

    def test_rotation_keeps_jobs_and_revocation_stops_them(self):
        job = self.submit("alice", "echo $TROUPE_TOKEN; sleep 3000")
        self.tokens["job"] = self.wait_for_log(job, r"job~\S+")[0]
        self.tokens["old"] = self.tokens["alice"]
        self.tokens["alice"] = self.run_as("alice", "troupe", "user", "rotate", "alice").splitlines()[0]
        self.run_as("old", "troupe", "status", status=1)
        self.assertIn(f"token of job {job}", self.run_as("job", "troupe", "user", "whoami"))
        program = self.start_as("alice", self.public_program("security_probe"), "hold", "vault", SECRET)
        wait_for_output(program, "holding")
        self.assertIn("stopped 2 jobs", self.call("troupe", "user", "revoke", "alice"))
        for token in ("alice", "job"):
            self.run_as(token, "troupe", "status", status=1)
        wait_until(lambda: self.job(job)["state"] == "stopped")
        stops = [
            (entry["user"], entry["target"], entry["detail"])
            for entry in self.audit_entries()
            if entry["action"] == "stop"
        ]
        self.assertEqual(stops, [("admin", f"jobs {job}-{int(job) + 1}", "its user was revoked")])

    def test_only_the_latest_token_has_a_grace_period(self):
        for name in ("first", "second"):
            self.tokens[name] = self.tokens["alice"]
            output = self.call("troupe", "user", "rotate", "alice", "--grace-period", "24h")
            self.assertIn("Any older token is now invalid", output)
            self.tokens["alice"] = output.splitlines()[0]
        self.run_as("first", "troupe", "status", status=1)
        self.run_as("second", "troupe", "status")
        self.assertEqual(self.audit_entries()[-1]["detail"], "grace period 86400 s")

    def test_lost_output_is_an_error(self):
        for command in ("user add carol --account 61403", "user rotate carol"):
            self.assertIn(
                "troupe user rotate carol", self.call("sh", "-c", f"troupe {command} > /dev/full", status=1)
            )
        for command in (
            "audit --json",
            "user list",
            "status",
            "queue list",
            "list nodes",
            "version",
            "--version",
            "--help",
            "user --help",
        ):
            self.assertIn(
                "cannot write the output", self.call("sh", "-c", f"troupe {command} > /dev/full", status=1)
            )

    def test_a_write_that_failed_before_the_end_is_an_error(self):
        expected = {
            "--version": "whether the disk is full",
            "audit --json": "cannot write the output",
            "user rotate bob": "troupe user rotate bob",
        }
        for command, message in expected.items():
            # stdbuf preloads a library, which AddressSanitizer refuses by default.
            output = self.call(
                "sh",
                "-c",
                f"stdbuf -o0 troupe {command} > /dev/full",
                status=1,
                ASAN_OPTIONS="verify_asan_link_order=0",
            )
            self.assertIn(message, output)

    def test_a_restart_reports_the_signal_and_the_missing_encryption(self):
        self.assertNotIn("not encrypted", self.head.output())
        self.head.terminate()
        self.head.wait(TIMEOUT_SECONDS)
        self.start_cluster(nodes=())
        wait_for_output(self.head, "has users, and its connections are not encrypted")
        self.assertIn(
            "SIGTERM",
            next(entry["detail"] for entry in self.audit_entries() if entry["action"] == "shut down"),
        )

    def test_the_doctor_claims_no_isolation_without_nodes(self):
        self.call("troupe", "down")
        self.head.wait(TIMEOUT_SECONDS)
        self.start_cluster(nodes=())
        output = self.output_of("cluster", "troupe", "doctor", "--cluster")
        self.assertIn("no node is alive", output)
        self.assertNotIn("confined by cgroups", output)

    def test_the_token_of_a_job_expires_with_the_job(self):
        self.tokens["job"] = re.search(
            r"job~\S+",
            self.run_as("bob", "troupe", "job", "submit", "--wait", "--", "printenv", "TROUPE_TOKEN"),
        )[0]
        self.run_as("job", "troupe", "status", status=1)

    def test_users_shares_and_the_audit_log_survive_a_restart(self):
        job = self.submit("alice", f"echo {SECRET}; sleep 3000")
        self.wait_for_log(job, SECRET)
        self.add_user("carol")
        self.call("troupe", "user", "revoke", "carol")
        self.run_as("alice", "troupe", "user", "share", "bob", "--job", job)
        self.stop_head(self.head)
        self.start_head("--port", self.head.address.split(":")[1])
        wait_until(
            lambda: (
                sum(node["alive"] for node in self.listed("nodes")) == 2
                and "running" in self.call("troupe", "job", "list")
            )
        )
        wait_until(lambda: SECRET in self.output_of("bob", "troupe", "job", "logs", job))
        self.denied("bob", "troupe", "job", "stop", job)
        self.run_as("carol", "troupe", "status", status=1)
        self.assertIn("revoke user", [entry["action"] for entry in self.audit_entries()])
        self.run_as("alice", "troupe", "user", "unshare", "bob")
        self.denied("bob", "troupe", "job", "logs", job)

    def output_of(self, user, *arguments):
        process = self.start_as(user, *arguments)
        process.wait(TIMEOUT_SECONDS)
        return process.output()

    def test_a_new_cluster_token_revokes_the_tokens_of_users(self):
        def revoked():
            users = map(json.loads, self.call("troupe", "user", "list", "--json").splitlines())
            return [user["name"] for user in users if user["revoked"]]

        self.assertEqual(revoked(), [])
        self.stop_head(self.head)
        self.env["TROUPE_TOKEN"] = self.tokens["nobody"]
        self.start_cluster(nodes=())
        self.assertEqual(revoked(), ["alice", "bob"])
        self.run_as("alice", "troupe", "status", status=1)
        self.tokens["alice"] = self.call("troupe", "user", "rotate", "alice").splitlines()[0]
        self.assertEqual(revoked(), ["bob"])
        self.run_as("alice", "troupe", "status")

    def test_one_job_of_an_array_can_be_shared(self):
        self.run_as("alice", "troupe", "job", "submit", "--wait", "--array", "0-1", "--", "echo", SECRET)
        for job in ("", "0", "x"):
            self.assertIn(
                "--job", self.run_as("alice", "troupe", "user", "share", "bob", "--job", job, status=2)
            )
        self.run_as("alice", "troupe", "user", "share", "bob", "--job", "1_1")
        self.assertIn(SECRET, self.run_as("bob", "troupe", "job", "logs", "1_1"))
        self.assertIn(SECRET, self.run_as("bob", "troupe", "job", "status", "1_1"))
        self.denied("bob", "troupe", "job", "logs", "1_0")
        self.assertNotIn(SECRET, self.run_as("bob", "troupe", "job", "status", "1_0"))
        self.run_as("alice", "troupe", "user", "share", "bob", "--job", "1")
        self.assertIn("still has access", self.call("troupe", "user", "unshare", "bob", "--job", "1_1"))
        self.assertNotIn(
            "still has access", self.run_as("alice", "troupe", "user", "unshare", "bob", "--job", "1")
        )

    def test_a_user_gets_no_local_cluster_by_accident(self):
        (self.directory / "flow.yaml").write_text("steps:\n  only: {command: touch ran, outputs: [ran]}\n")
        variables = {"TROUPE_HEAD": "", "TROUPE_HOME": str(self.directory / "personal")}
        for command in ("run", "stop"):
            self.assertIn(
                "set TROUPE_HEAD",
                self.run_as("alice", "troupe", "workflow", command, "flow.yaml", status=1, **variables),
            )
        # A head that is killed leaves its address behind.
        personal = self.start_head("--port", "0", **variables)
        personal.kill()
        personal.wait()
        for command in (("hello",), ("troupe", "run", "hello"), ("troupe", "workflow", "run", "flow.yaml")):
            wait_for_output(self.start_as("alice", *command, **variables), "set TROUPE_HEAD")
        self.assertFalse((self.directory / "ran").exists())

    def test_a_new_viewer_with_jobs_gets_a_warning(self):
        self.submit("bob", "true", "--hold")
        self.assertNotIn("warning", self.call("troupe", "user", "update", "alice", "--role", "viewer"))
        self.assertIn(
            "bob has 1 unfinished job", self.call("troupe", "user", "update", "bob", "--role", "viewer")
        )

    def test_a_shared_account_gets_a_warning(self):
        self.assertNotIn(
            "same Unix account", self.call("troupe", "user", "add", "carol", "--account", "61403")
        )
        self.assertIn(
            "dan and carol have the same Unix account",
            self.call("troupe", "user", "add", "dan", "--account", "61403:7"),
        )
        self.assertIn(
            "dan and bob have the same Unix account",
            self.call("troupe", "user", "update", "dan", "--account", "61402"),
        )

    def test_actors_and_their_names_are_private_until_they_are_shared(self):
        probe = self.public_program("security_probe")
        for user in ("alice", "bob"):
            wait_for_output(self.start_as(user, probe, "hold", "vault", f"of-{user}"), "holding")
        for user in ("alice", "bob"):
            self.assertIn(f"of-{user}", self.run_as(user, probe, "reveal", "vault"))
        self.denied("bob", probe, "reveal", "~alice/vault")
        self.run_as("alice", "troupe", "user", "share", "bob")
        self.denied("bob", probe, "reveal", "~alice/vault")
        self.run_as("alice", "troupe", "user", "share", "bob", "--calls")
        for user in ("bob", "cluster"):
            self.assertIn("of-alice", self.run_as(user, probe, "reveal", "~alice/vault"))
            for mode in ("fetch", "lend"):
                self.assertIn(
                    "pass its value instead", self.run_as(user, probe, mode, "~alice/vault", status=1)
                )
        self.assertIn("of-alice", self.run_as("alice", probe, "fetch", "vault"))
        self.denied("bob", "troupe", "kill", "~alice/vault")

    def test_the_share_of_a_batch_job_includes_its_program(self):
        probe = self.public_program("security_probe")
        job = self.submit("alice", f"sleep 3000 | {probe} hold vault {SECRET}")
        self.wait_for_log(job, "holding")
        self.run_as("alice", "troupe", "user", "share", "bob", "--job", job, "--calls")
        self.assertIn(SECRET, self.run_as("bob", probe, "reveal", "~alice/vault"))

    def test_calls_objects_and_collectives_work_for_a_user(self):
        command = (self.public_program("security_probe"), "exchange", "x", "a", "b")
        for prefix in ((), ("troupe", "job", "submit", "--wait", "--")):
            output = self.run_as("alice", *prefix, *command)
            self.assertEqual(
                re.findall(r"(?:call|object|collective): (.*)", output),
                ["x+x", "x+x", "500000 500000", "500000 500000", "x"],
            )

    def request_in_session(self, user, *steps):
        return self.run_as(
            user, "rpc_request", self.head.address, "Head.openJob", '(info = (name = "test"))', *steps
        )

    def test_the_head_refuses_malformed_groups_and_gangs(self):
        process = int(re.search(r"process = (\d+)", self.request_in_session("bob"))[1])
        own, future = (process << 24) + 1, (process + 50 << 24) + 1
        for group, members, error in (
            (future, [own], "never issued"),
            (own, [future], "never issued"),
            (own, [own, own], "listed twice"),
        ):
            self.assertIn(
                error,
                self.request_in_session(
                    "bob", "Session.groupResume", f"(group = {group}, members = {members})"
                ),
            )
        formed = f"(generation = 1, ranks = [(actor = {own}, process = {process + 50})])"
        self.assertIn(
            "never issued",
            self.request_in_session(
                "bob", "Session.groupResume", f"(group = {own}, members = [{own}], formed = {formed})"
            ),
        )
        bundles = f'[(count = 100000, resources = [(name = "{"x" * 10000}", units = 1)])]'
        self.assertIn(
            "at most 64MiB",
            self.request_in_session("bob", "Session.gangCreate", f"(gang = (bundles = {bundles}))"),
        )

    def test_revocation_removes_detached_gangs(self):
        process = int(re.search(r"process = (\d+)", self.request_in_session("bob"))[1]) + 1
        gang = f'gang = {(process << 24) + 1}, name = "kept", detached = true, bundles = [(count = 1, resources = [(name = "cpu", units = 10000)])]'
        self.assertRegex(self.request_in_session("bob", "Session.gangCreate", f"(gang = ({gang}))"), "^ok")
        list_gangs = ("rpc_request", self.head.address, "Head.admin", "()", "Admin.queues", "()")
        self.assertIn("kept", self.call(*list_gangs))
        self.call("troupe", "user", "revoke", "bob")
        wait_until(lambda: "kept" not in self.call(*list_gangs))

    def test_a_user_cannot_start_a_node(self):
        self.denied("bob", "troupe", "node")

    def test_queues_have_members_and_a_maximum_priority(self):
        (self.directory / "queues.yaml").write_text(QUEUES)
        self.denied("bob", "troupe", "queue", "set", "queues.yaml")
        self.call("troupe", "queue", "set", "queues.yaml")
        submit = ("troupe", "job", "submit")
        for queue in ("research", "default"):
            self.assertIn("available queues: students", self.denied("bob", *submit, "--queue", queue, "true"))
        self.denied("bob", *submit, "--priority", "1", "true")
        self.assertIn("students", self.run_as("bob", *submit, "--cpus", "2", "true", status=1))
        self.assertEqual(self.job(self.submit("bob", "true"))["queue"], "students")
        self.submit("alice", "true", "--priority", "5")

    def test_a_user_without_any_queue_gets_no_resources(self):
        (self.directory / "queues.yaml").write_text("queues:\n  research: {members: [alice]}\n")
        self.call("troupe", "queue", "set", "queues.yaml")
        self.assertIn(
            "ask an administrator for a queue", self.denied("bob", "troupe", "job", "submit", "true")
        )
        process = int(re.search(r"process = (\d+)", self.request_in_session("bob"))[1]) + 1
        gang = f'gang = {(process << 24) + 1}, bundles = [(count = 1, resources = [(name = "cpu", units = 10000)])]'
        self.assertIn(
            "ask an administrator for a queue",
            self.request_in_session("bob", "Session.gangCreate", f"(gang = ({gang}))"),
        )

    def test_removing_a_queue_with_jobs_gives_a_warning(self):
        (self.directory / "queues.yaml").write_text(QUEUES)
        self.assertNotIn("warning", self.call("troupe", "queue", "set", "queues.yaml"))
        self.submit("bob", "true", "--hold")
        process = int(re.search(r"process = (\d+)", self.request_in_session("alice"))[1]) + 1
        gang = f'gang = {(process << 24) + 1}, name = "kept", detached = true, bundles = [(count = 1, resources = [(name = "cpu", units = 10000)])]'
        self.assertRegex(self.request_in_session("alice", "Session.gangCreate", f"(gang = ({gang}))"), "^ok")
        (self.directory / "queues.yaml").write_text("queues:\n  open: {}\n")
        output = self.call("troupe", "queue", "set", "queues.yaml")
        self.assertEqual(
            re.findall(r"removed queue (\w+) has ([^,]+)", output),
            [("research", "1 gang"), ("students", "1 unfinished job")],
        )

    def test_a_user_without_a_queue_gets_an_open_one(self):
        (self.directory / "queues.yaml").write_text("queues:\n  research: {members: [alcie]}\n  open: {}\n")
        self.assertIn(
            "must be users, got alcie", self.call("troupe", "queue", "set", "queues.yaml", status=1)
        )
        (self.directory / "queues.yaml").write_text("queues:\n  research: {members: [alice]}\n  open: {}\n")
        self.assertRegex(self.call("troupe", "queue", "set", "queues.yaml"), r"research +0 +alice")
        self.assertEqual(self.job(self.submit("bob", "true"))["queue"], "open")

    def test_child_queues_inherit_members_and_the_maximum_priority(self):
        queues = "queues:\n  lab:\n    members: [alice]\n    max_priority: 5\n    queues:\n      big:\n        queues: {thesis: %s}\n  open:\n"
        (self.directory / "queues.yaml").write_text(queues % "{members: [bob]}")
        self.assertIn(
            "must also be members of queue lab, got bob",
            self.call("troupe", "queue", "set", "queues.yaml", status=1),
        )
        (self.directory / "queues.yaml").write_text(queues % "{}")
        listing = self.call("troupe", "queue", "set", "queues.yaml")
        for row in (r"thesis +5 +alice", r"open +0 +\(everybody\)", r"default +0 +\(nobody\)"):
            self.assertRegex(listing, row)
        self.assertEqual(self.job(self.submit("alice", "true", "--priority", "5"))["queue"], "thesis")
        self.denied("alice", "troupe", "job", "submit", "--priority", "6", "true")
        self.assertIn(
            "not a member of queue thesis;",
            self.denied("bob", "troupe", "job", "submit", "--queue", "thesis", "true"),
        )

    def test_mistakes_are_explained(self):
        self.assertIn("user alcie not found", self.call("troupe", "audit", "--user", "alcie", status=1))
        for account in ("61505:", "4294967295", "root", "00", "00:5", "a/b"):
            self.assertIn(
                "--account", self.call("troupe", "user", "add", "carol", "--account", account, status=1)
            )
        self.run_as("alice", "troupe", "user", "share", "everyone")
        self.run_as("alice", "troupe", "user", "share", "bob")
        for status in (0, 1):
            self.assertIn(
                "still has access", self.run_as("alice", "troupe", "user", "unshare", "bob", status=status)
            )
        self.assertIn(
            "must differ from the owner", self.run_as("alice", "troupe", "user", "share", "alice", status=1)
        )
        for command in (("troupe", "run", "hello"), ("hello",)):
            process = self.start_as(
                "alice", *command, TROUPE_HEAD="", TROUPE_HOME=str(self.directory / "elsewhere")
            )
            wait_for_output(process, "set TROUPE_HEAD")
        self.tokens["alice"] = "\ufeff" + self.tokens["alice"] + "\r\n"
        self.assertIn("alice", self.run_as("alice", "troupe", "user", "whoami"))

    def test_users_take_turns_in_a_queue(self):
        whole_node = ("--node", "a", "--cpus", "16")
        first = self.submit("alice", "echo started; sleep 3000", *whole_node)
        self.wait_for_log(first, "started")
        waiting = [
            self.submit(user, "echo started; sleep 3000", *whole_node) for user in ("alice", "alice", "bob")
        ]
        self.run_as("alice", "troupe", "job", "stop", first)
        started = wait_until(lambda: [job for job in waiting if self.job(job)["state"] == "running"])
        self.assertEqual(started, waiting[-1:])


if __name__ == "__main__":
    unittest.main()
