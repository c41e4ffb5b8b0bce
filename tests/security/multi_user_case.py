"""A cluster that several people share."""

import json
import os
import re
import secrets
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "operations"))
sys.path.append(str(Path(__file__).parents[1]))
from operating import Operating  # noqa: E402
from ports import free_port  # noqa: E402

SECRET = "swordfish-4711"
UIDS = {"alice": 61401, "bob": 61402}
IS_ROOT = os.geteuid() == 0


def is_in_namespace(kind):
    return os.environ.get("TEST_NAMESPACE") == kind


def enter_namespace(kind, setup="true"):
    """Runs this script again in a new mount or net namespace, if that is permitted."""
    if not IS_ROOT or is_in_namespace(kind) or subprocess.run(["unshare", f"--{kind}", "true"], check=False).returncode != 0:
        return
    command = ["unshare", f"--{kind}", "sh", "-c", f'{setup} && exec "$@"', "sh", sys.executable, "-B", *sys.argv]
    os.execvpe("unshare", command, os.environ | {"TEST_NAMESPACE": kind})


class Lab(Operating):
    def setUp(self):
        super().setUp()
        self.folder.chmod(0o755)
        self.tokens = {"cluster": secrets.token_hex(32), "nobody": secrets.token_hex(32)}
        self.env["TROUPE_TOKEN"] = self.tokens["cluster"]

    def start_cluster(self, *head_options, nodes=("a",)):
        # Tests restart the head on the same port.
        self.the_head = self.head("--port", str(free_port()), "--dashboard-port", "0", *head_options)
        self.env["TROUPE_HEAD"] = self.the_head.address
        for name in nodes:
            self.start_node(name)

    def start_node(self, name, *options, prefix=(), **variables):
        own = ("--name", name, "--cpus", "16", "--object-memory", "64MiB", "--users-dir", self.folder / f"users-{name}")
        node = self.start(*prefix, "troupe", "node", *own, *options, **variables)
        self.says(node, "node: joined")
        return node

    def add_user(self, name, *options):
        account = ["--account", str(UIDS.get(name, 61409))] if "--account" not in options else []
        self.tokens[name] = self.done("troupe", "user", "add", name, *account, *options).splitlines()[0]

    def start_as(self, user, *words, **variables):
        return self.start(*words, TROUPE_TOKEN=self.tokens[user], **variables)

    def run_as(self, user, *words, status=0, **variables):
        return self.done(*words, status=status, TROUPE_TOKEN=self.tokens[user], **variables)

    def denied(self, user, *words, **variables):
        output = self.run_as(user, *words, status=1, **variables)
        self.assertIn("permission denied", output)
        return output

    def submit(self, user, script, *options):
        output = self.run_as(user, "troupe", "job", "submit", "--json", *options, "--", "sh", "-c", script)
        return re.search(r'"job": *(\d+)', output)[1]

    def log_says(self, job, pattern):
        return self.soon(lambda: re.search(pattern, self.done("troupe", "job", "logs", job)), lambda: self.done("troupe", "job", "status", job))

    def audit_entries(self):
        return [json.loads(line) for line in self.done("troupe", "audit", "--json", "--limit", "10000").splitlines()]

    def public_program(self, name):
        """Returns a path that other accounts can run, although the build directory may be private."""
        path = self.folder / "bin" / name
        path.parent.mkdir(exist_ok=True)
        if not path.exists():
            shutil.copy(shutil.which(name), path)
        return path
