"""A cluster that several people share."""

import json
import re
import secrets
import shutil

from support.cluster import ClusterCase
from support.ports import free_port
from support.waiting import wait_until

SECRET = "swordfish-4711"
UIDS = {"alice": 61401, "bob": 61402}


class MultiUserCase(ClusterCase):
    node_defaults = {"--cpus": "16", "--object-memory": "64MiB"}

    def setUp(self):
        super().setUp()
        self.directory.chmod(0o755)
        self.tokens = {"cluster": secrets.token_hex(32), "nobody": secrets.token_hex(32)}
        self.env["TROUPE_TOKEN"] = self.tokens["cluster"]

    def start_cluster(self, *head_options, nodes=("a",)):
        # Tests restart the head on the same port.
        self.start_head("--port", str(free_port()), "--dashboard-port", "0", *head_options)
        self.env["TROUPE_HEAD"] = self.head.address
        for name in nodes:
            self.add_node(name)

    def add_node(self, name, *options, **settings):
        return self.start_node(
            "--name", name, "--users-dir", self.directory / f"users-{name}", *options, **settings
        )

    def add_user(self, name, *options):
        account = ["--account", str(UIDS.get(name, 61409))] if "--account" not in options else []
        self.tokens[name] = self.call("troupe", "user", "add", name, *account, *options).splitlines()[0]

    def start_as(self, user, *arguments, **variables):
        return self.start(*arguments, TROUPE_TOKEN=self.tokens[user], **variables)

    def run_as(self, user, *arguments, status=0, **variables):
        return self.call(*arguments, status=status, TROUPE_TOKEN=self.tokens[user], **variables)

    def denied(self, user, *arguments, **variables):
        output = self.run_as(user, *arguments, status=1, **variables)
        self.assertIn("permission denied", output)
        return output

    def submit(self, user, script, *options):
        output = self.run_as(user, "troupe", "job", "submit", "--json", *options, "--", "sh", "-c", script)
        return re.search(r'"job": *(\d+)', output)[1]

    def wait_for_log(self, job, pattern):
        return wait_until(
            lambda: re.search(pattern, self.call("troupe", "job", "logs", job)),
            lambda: self.call("troupe", "job", "status", job),
        )

    def audit_entries(self):
        return [
            json.loads(line)
            for line in self.call("troupe", "audit", "--json", "--limit", "10000").splitlines()
        ]

    def public_program(self, name):
        """Returns a path that other accounts can run, although the build directory may be private."""
        path = self.directory / "bin" / name
        path.parent.mkdir(exist_ok=True)
        if not path.exists():
            shutil.copy(shutil.which(name), path)
        return path
