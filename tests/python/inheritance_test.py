"""Whatever a program starts has its directory, variables, packages, image, user, queue and time limit, on two hosts without a shared file system.

TROUPE_TEST_SEED selects other chains of parents and children."""

import itertools
import json
import os
import random
import re
import shutil
import sys
import textwrap
import unittest
import zipfile
from pathlib import Path

from python_case import PACKAGES, TIMEOUT
from support.cluster import ClusterCase
from support.namespaces import can_create_namespace, in_namespace
from support.waiting import wait_until

SEED = os.environ.get("TROUPE_TEST_SEED", "1")
ROOTS = ("program", "job")
KINDS = ("actor", "function", "trial")
HOSTS = ("near", "far")
WHEEL = "kit-1-py3-none-any.whl"


def generate_chains(generator):
    """Yields (root, chain) until each kind of parent has had each kind of child on the other host."""
    missing = list(itertools.product(ROOTS + KINDS, KINDS))
    generator.shuffle(missing)
    while missing:
        root = generator.choice([parent for parent, _ in missing if parent in ROOTS] or ROOTS)
        parent, host, chain = root, "near", []
        while missing and len(chain) < 3:
            kind = next((child for one, child in missing if one == parent), None) or generator.choice(KINDS)
            is_new = (parent, kind) in missing
            missing = [pair for pair in missing if pair != (parent, kind)]
            host = HOSTS[host == "near"] if is_new else generator.choice(HOSTS)
            names = [] if kind == "trial" else generator.sample("ABC", generator.randrange(3))
            chain.append(
                {
                    "kind": kind,
                    "node": host,
                    "variables": {f"CHAIN_{name}": f"{kind} = {len(chain)}" for name in names},
                }
            )
            parent = kind
        yield root, chain


def expected_reports(root, chain):
    # As in Ray, runtime_env does not apply to the driver, and therefore not to a command that the driver runs.
    has_context = root == "job" or chain[0]["kind"] != "trial"
    variables = {"CHAIN_SHELL": "exported"} | ({"CHAIN_A": root} if has_context else {})
    for step in chain:
        variables = variables | step["variables"]
        yield {
            "host": step["node"],
            "directory": "of the project",
            "variables": variables,
            "packages": [has_context] * 2,
        }


@unittest.skipUnless(os.geteuid() == 0 and can_create_namespace("mount"), "needs root and mount namespaces")
class TwoHosts(ClusterCase):
    """Each host has its own `local`, with its Troupe home and temporary files, and its own `users`. Only the near one has the project."""

    timeout = TIMEOUT

    def setUp(self):
        super().setUp()
        self.start_head()
        self.local, self.project = self.directory / "local", self.directory / "project"
        self.local.mkdir(mode=0o700)
        (self.directory / "users").mkdir()
        self.env["TEST_HOST_FILE"] = str(self.directory / "users/host")
        self.write_project()
        self.env |= {
            "TROUPE_HEAD": self.head.address,
            "TROUPE_TOKEN": (self.directory / "home/token").read_text().strip(),
            "TROUPE_HOME": str(self.local),
            "TMPDIR": str(self.local),
            "PATH": f"{Path(sys.executable).parent}:{self.env['PATH']}",
        }
        self.nodes = {}
        for host in HOSTS:
            setup = f"mount -t tmpfs -o mode=700 none local && mount -t tmpfs -o mode=755 none users && printf {host} > users/host"
            setup += " && mount -t tmpfs none project" if host == "far" else ""
            self.nodes[host] = self.start_node(
                "--name",
                host,
                "--cpus",
                "8",
                "--users-dir",
                self.directory / "users",
                prefix=in_namespace("mount", setup),
            )
        self.work = self.project

    def write_project(self):
        (self.project / "data").mkdir(parents=True)
        (self.project / "data/marker").write_text("of the project")
        shutil.copy(Path(__file__).with_name("descendant.py"), self.project)
        (self.project / "main.py").write_text("import sys, descendant\ndescendant.main(*sys.argv[1:])\n")
        (self.project / ".gitignore").write_text("out-*\n")
        (self.project / "requirements.txt").write_text(f"--no-index\n./{WHEEL}\n")
        with zipfile.ZipFile(self.project / WHEEL, "w") as wheel:
            wheel.writestr("kit.py", "")
            wheel.writestr("kit-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: kit\nVersion: 1\n")
            wheel.writestr(
                "kit-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
            )
            wheel.writestr("kit-1.dist-info/RECORD", "")

    def files_of(self, host, pattern):
        return list(Path(f"/proc/{self.nodes[host].pid}/root{self.local}").glob(pattern))

    def command_of(self, root, chain, *job_options):
        command = ("python3", "main.py", root, json.dumps(chain))
        if root == "program":
            return *command, json.dumps(
                {"working_dir": ".", "pip": "requirements.txt", "env_vars": {"CHAIN_A": "program"}}
            )
        options = (
            "--node",
            "near",
            "--upload-workdir",
            "--pip",
            "requirements.txt",
            "--env",
            "CHAIN_A=job",
            *job_options,
        )
        return "troupe", "job", "submit", "--wait", *options, "--", *command

    def run_chain(self, root, chain, *job_options):
        output = self.call(*self.command_of(root, chain, *job_options), CHAIN_SHELL="exported")
        return json.loads(re.search(r"^report (.*)", output, re.MULTILINE)[1])

    def script(self, text):
        (self.project / "script.py").write_text("import os, troupe\n" + textwrap.dedent(text))
        return "python3", "script.py"

    def test_each_kind_of_child_inherits_from_each_kind_of_parent(self):
        for root, chain in generate_chains(random.Random(SEED)):
            with self.subTest(root=root, chain=chain):
                self.assertEqual(self.run_chain(root, chain), list(expected_reports(root, chain)))
        for host in HOSTS:
            self.assertEqual(
                len(self.files_of(host, "environments/*/complete")), 1, "a host installs the packages once"
            )
            wait_until(
                lambda host=host: not self.files_of(host, "nodes/*/scratch/*-upload-*"),
                "the copies to be removed",
            )

    def test_the_account_of_a_user_builds_the_environment(self):
        self.directory.chmod(0o755)
        # The build directory may be private.
        shutil.copytree(PACKAGES, self.directory / "python", ignore=shutil.ignore_patterns("bin"))
        token = self.call("troupe", "user", "add", "alice", "--account", "61401:61401").splitlines()[0]
        self.env |= {
            "TROUPE_TOKEN": token,
            "PYTHONPATH": str(self.directory / "python"),
            "TMPDIR": "/tmp",
            "HOME": str(self.directory),
        }
        chain = [
            {"kind": "actor", "node": "far", "variables": {"CHAIN_B": "b"}},
            {"kind": "function", "node": "near", "variables": {}},
        ]
        for root in ROOTS:
            self.assertEqual(self.run_chain(root, chain), list(expected_reports(root, chain)))
        self.assertEqual(
            [file.stat().st_uid for file in self.files_of("far", "../users/*/environments/*/complete")],
            [61401],
        )
        wait_until(
            lambda: not self.files_of("far", "../users/*/scratch/*-upload-*"), "the copies to be removed"
        )

    def test_a_program_takes_over_only_a_copy_that_is_unchanged(self):
        script = self.script("""
            import descendant, sys
            from pathlib import Path
            troupe.init(runtime_env={"working_dir": "."})

            def visit(change):
                marker = Path("data/marker")
                assert marker.read_text() == "of the project" and not Path("new").exists() and descendant.observe()
                print("copied at", marker.stat().st_ctime_ns)
                if change:
                    Path(change).write_text("of the visitor")

            troupe.remote(visit, node="far").remote(sys.argv[1]).get()
        """)
        (self.project / ".gitignore").write_text("__pycache__\n")
        times = []
        for change in ("", "data/marker", "new", ""):
            times.append(re.search(r"copied at (\d+)", self.call(*script, change))[1])
            wait_until(
                lambda: not self.files_of("far", "nodes/*/scratch/*-upload-*"), "the copy to be retired"
            )
        # The new file is moved away, which leaves the copy as it was.
        self.assertEqual(
            [earlier == later for earlier, later in itertools.pairwise(times)], [True, False, True]
        )

    def test_a_failed_installation_fails_the_call_with_the_messages_of_pip(self):
        output = self.call(
            *self.script("""
            with open("included.txt", "w") as file:
                print("--no-index\\nabsent-package", file=file)
            troupe.init(runtime_env={"working_dir": ".", "pip": ["--no-index", "-r included.txt"]})
            troupe.remote(os.getpid, max_retries=0).remote().get()
        """),
            status=1,
        )
        self.assertRegex(
            output,
            "(?s)on node .*cannot install the Python packages.*No matching distribution found for absent-package",
        )

    def test_each_host_enters_the_image_of_a_job(self):
        programs = self.directory / "programs"
        programs.mkdir()
        (programs / "apptainer").write_text(
            textwrap.dedent("""\
            #!/bin/sh
            while [ "$1" != tools.sif ]; do shift; done
            shift
            echo "$1" >>"$TROUPE_HOME/entered"
            CHAIN_IMAGE=$(cat "$TEST_HOST_FILE") PATH=${APPTAINERENV_PATH:-$PATH} exec "$@"
        """)
        )
        (programs / "apptainer").chmod(0o755)
        self.env["PATH"] = f"{programs}:{self.env['PATH']}"
        chain = [
            {"kind": "actor", "node": "far", "variables": {}},
            {"kind": "function", "node": "near", "variables": {}},
        ]
        expected = list(expected_reports("job", chain))
        for report in expected:
            report["variables"] = report["variables"] | {"CHAIN_IMAGE": report["host"]}
        self.assertEqual(self.run_chain("job", chain, "--image", "tools.sif"), expected)
        [entered] = self.files_of("far", "entered")
        self.assertEqual(
            len(entered.read_text().splitlines()),
            2,
            "one container installs the packages, and one runs the workers",
        )

    def test_each_kind_of_child_is_listed_accounted_and_limited_with_its_root(self):
        queues = self.directory / "queues.yaml"
        queues.write_text("queues: {lab: {}, other: {}}")
        self.call("troupe", "queue", "set", queues)
        self.env |= {"TROUPE_USER": "ada", "TEST_PARKED": str(self.directory / "parked")}
        roots = []
        for root, chain in generate_chains(random.Random(SEED)):
            chain[-1]["cpus"] = 0.5 if len(roots) % 2 else 0
            command = self.command_of(root, chain, *("--queue", "lab") * (root == "job"))
            roots.append(self.start(*command, **({"TROUPE_QUEUE": "lab"} if root == "program" else {})))
        parked = self.directory / "parked"
        wait_until(
            lambda: parked.exists() and len(parked.read_text().split()) == len(roots),
            lambda: "".join(one.output() for one in roots),
        )

        listed = [
            json.loads(line) for line in self.call("troupe", "job", "list", "--active", "--json").splitlines()
        ]
        self.assertGreaterEqual(len(listed), len(roots))
        self.assertEqual({(job["user"], job["queue"]) for job in listed}, {("ada", "lab")})
        self.assertEqual(self.accounted(), [("ada", "lab")])
        queues.write_text("queues: {lab: {max_time_limit: 1s, max_grace_period: 1s}, other: {}}")
        self.call("troupe", "queue", "set", queues)
        for job in listed:
            if job["kind"] != "program":
                self.call("troupe", "job", "update", job["job"], "--time-limit", "1s")
        for pid in parked.read_text().split():
            wait_until(
                lambda pid=pid: not Path("/proc", pid).exists(),
                f"the last descendant {pid} to reach the time limit",
            )
        self.call("troupe", "job", "stop", "--user", "ada", "--force")
        wait_until(
            lambda: all(actor["phase"] == "dead" for actor in self.listed("actors")),
            lambda: str(self.listed("actors")),
        )
        self.assertEqual(self.accounted(), [("ada", "lab")])

    def test_a_program_stays_in_the_queue_of_its_job_after_the_job_has_ended(self):
        queues = self.directory / "queues.yaml"
        queues.write_text("queues: {lab: {}, other: {}}")
        self.call("troupe", "queue", "set", queues)
        self.env |= {"TROUPE_USER": "ada"}
        self.call("troupe", "job", "submit", "--queue", "lab", "--wait", "--", "true")
        (ended,) = [json.loads(line) for line in self.call("troupe", "job", "list", "--json").splitlines()]
        self.env |= {"TROUPE_JOB": str(ended["job"])}
        self.call(*self.script("troupe.remote(os.getpid, num_cpus=1).remote().get()"))
        self.assertEqual(self.accounted(), [("ada", "lab")])

    def accounted(self):
        usage = [json.loads(line) for line in self.call("troupe", "job", "usage", "--json").splitlines()]
        return [(row["user"], row["queue"]) for row in usage]

    def test_variables_apply_from_the_start_of_a_worker_and_are_not_listed(self):
        output = self.call(
            *self.script("""
            import subprocess, sys
            troupe.init(runtime_env={"working_dir": ".", "env_vars": {"KEY": "made-up", "LONGER": "${TMPDIR}:${ABSENT}x"}})
            assert "KEY" not in os.environ

            @troupe.remote(node="far", name="named", runtime_env={"env_vars": {"OTHER": "${KEY}-too", "PYTHONHASHSEED": "0", "PYTHONPATH": "data"}})
            class Worker:
                def look(self): return os.environ["OTHER"], os.environ["LONGER"], sys.flags.hash_randomization, os.path.abspath("data") in sys.path

            assert Worker.remote().look.remote().get() == ("made-up-too", os.environ["TMPDIR"] + ":x", 0, True)
            for arguments in (["list", "actors", "--json"], ["status", "--json"], ["job", "list", "--json"]):
                subprocess.run(["troupe", *arguments], check=True)
        """)
        )
        self.assertIn("named", output)
        self.assertNotIn("made-up", output)

    def test_what_is_not_supported_is_refused_by_name(self):
        self.call(
            *self.script("""
            import unittest
            refuses = unittest.TestCase().assertRaisesRegex
            for given, error, text in [({"conda": "base"}, ValueError, "'conda'"), ({"working_dir": "s3://a/b.zip"}, ValueError, "working_dir"),
                                       ({"pip": "absent.txt"}, ValueError, "absent.txt"), ({"pip": {"pip_version": "1"}}, ValueError, "pip_version"),
                                       ({"env_vars": {"RANK": 1}}, TypeError, "RANK"), ({"env_vars": {"TROUPE_HEAD": ""}}, ValueError, "TROUPE_HEAD")]:
                refuses(error, text, troupe.init, runtime_env=given)
            refuses(ValueError, "'pip'.*troupe.init", troupe.remote, os.getpid, runtime_env={"pip": ["kit"]})
            refuses(ValueError, "CUDA_VISIBLE_DEVICES", troupe.remote, os.getpid, runtime_env={"env_vars": {"CUDA_VISIBLE_DEVICES": "0"}})
            assert not troupe.is_initialized()
            troupe.remote(os.getpid, runtime_env=None).remote().get()
        """)
        )


if __name__ == "__main__":
    unittest.main()
