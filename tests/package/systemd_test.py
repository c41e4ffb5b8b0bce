"""The packaged services and cgroups version 2. These tests change the system, so they run only in virtual_machine.py."""

import json
import re
import socket
import unittest
from pathlib import Path

from support import TOP, python_command, skip_script
from support.processes import run
from support.waiting import wait_until

CGROUPS = Path("/sys/fs/cgroup")
JOBS = CGROUPS / "troupe.slice/troupe-jobs.service"


def troupe(*arguments, status=0, **variables):
    cluster = {
        "TROUPE_HEAD": "127.0.0.1:7000",
        "TROUPE_TOKEN": Path("/var/lib/troupe/token").read_text().strip(),
    }
    return run("/usr/bin/troupe", *arguments, status=status, cwd="/", **cluster | variables).output


def has_node(pid):
    listed = troupe("list", "nodes", "--json", status=None)
    return listed.startswith("[") and any(node["alive"] and node["pid"] == pid for node in json.loads(listed))


def restart_node():
    run("systemctl", "restart", "troupe-node")
    pid = int(run("systemctl", "show", "--value", "--property=MainPID", "troupe-node").stdout)
    wait_until(
        lambda: has_node(pid),
        lambda: troupe("list", "nodes", status=None) + run("journalctl", "--no-pager", "-n", "40").output,
        45,
    )


class Services(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        Path("/etc/default/troupe").write_text(
            'TROUPE_HEAD_OPTIONS="--port 7000 --heartbeat-timeout 30s"\nTROUPE_NODE_OPTIONS="--head 127.0.0.1:7000 --object-memory 16MiB"\n'
        )
        run("systemctl", "start", "troupe-head")
        cls.addClassCleanup(run, "systemctl", "stop", "troupe-node", "troupe-head")
        wait_until(Path("/var/lib/troupe/token").exists)

    def test_a_job_of_the_default_services_can_lock_any_amount_of_memory(self):
        restart_node()
        limits = run("systemctl", "show", "--value", "--property=MainPID", "troupe-node").stdout.strip()
        self.assertRegex(
            Path("/proc", limits, "limits").read_text(), "Max locked memory +unlimited +unlimited"
        )
        self.assertIn("is troupe", troupe("job", "submit", "--wait", "--", "sh", "-c", "echo is $(id -un)"))

    def test_the_jobs_of_users_stay_confined_while_the_services_restart(self):
        settings = re.search(
            r"```ini\n(.*?)```", (TOP / "docs/operations/security.md").read_text(), re.DOTALL
        )[1]
        run("systemctl", "stop", "troupe-node")
        override = Path("/etc/systemd/system/troupe-node.service.d/override.conf")
        override.parent.mkdir()
        override.write_text(settings)
        run("install", "-D", "-m", "600", "/var/lib/troupe/token", "/var/lib/troupe-node/token")
        run("useradd", "alice")
        run("systemctl", "daemon-reload")
        restart_node()
        token = max(troupe("user", "add", "alice").split(), key=len)
        self.assertNotIn("not confined", troupe("status"))

        script = "cat /proc/self/cgroup >/tmp/group; until test -e /tmp/go; do sleep 1; done"
        job = re.search(
            r"\d+",
            troupe("job", "submit", "--memory", "200MiB", "--", "sh", "-c", script, TROUPE_TOKEN=token),
        )[0]
        group = CGROUPS / wait_until(
            lambda: Path("/tmp/group").exists() and Path("/tmp/group").read_text()
        ).strip().removeprefix("0::/")
        self.assertEqual(group.parent, JOBS)
        run("systemctl", "daemon-reload")
        run("systemctl", "restart", "troupe-head")
        restart_node()
        self.assertEqual(
            [(group / name).read_text() for name in ("memory.max", "cpu.max")],
            [f"{200 << 20}\n", "100000 100000\n"],
        )
        Path("/tmp/go").touch()
        troupe("job", "wait", job)
        wait_until(lambda: not group.exists())

        run("systemctl", "set-property", "--runtime", "troupe.slice", "MemoryMax=300M")
        troupe(
            "job",
            "submit",
            "--wait",
            "--",
            "sh",
            "-c",
            "head -c 400m /dev/zero | tail",
            status=137,
            TROUPE_TOKEN=token,
        )
        self.assertFalse((CGROUPS / "troupe").exists())


class WithoutTheServices(unittest.TestCase):
    def assert_passes(self, *command):
        self.assertNotRegex(run(*command, timeout=2400).output, "(?i)skipped")

    def test_in_a_delegated_unit(self):
        unit = ("systemd-run", "--quiet", "--scope", "--property=Delegate=yes")
        self.assert_passes(
            *unit, *python_command(TOP / "tests/security/accounts_test.py", "-k", "cgroups_confine")
        )
        self.assertFalse((CGROUPS / "troupe").exists())

    def test_containers_stay_in_their_cgroups_while_their_user_has_a_systemd(self):
        uid = 61401  # This is Alice in containers_test.py.
        run("useradd", "--system", "messagebus")
        run("useradd", "--uid", uid, "lingering")
        run("systemctl", "unmask", "dbus.socket", "dbus.service")
        run("systemctl", "start", "dbus.socket", "dbus.service")
        run("install", "-d", "-m", "700", "-o", uid, f"/run/user/{uid}")
        session = f"XDG_RUNTIME_DIR=/run/user/{uid}"
        manager = (
            "--unit=lingering",
            f"--uid={uid}",
            "--property=Delegate=yes",
            "--property=Type=notify",
            f"--setenv={session}",
        )
        run("systemd-run", *manager, "/lib/systemd/systemd", "--user")
        self.addCleanup(run, "systemctl", "stop", "lingering")
        # A runtime that asks this systemd for a scope does leave its cgroup.
        as_user = ("setpriv", f"--reuid={uid}", "--regid=lingering", "--clear-groups", "env", session)
        self.assertIn(
            "/lingering.service/",
            run(*as_user, "systemd-run", "--user", "--scope", "cat", "/proc/self/cgroup").stdout,
        )
        unit = ("systemd-run", "--quiet", "--scope", "--property=Delegate=yes")
        self.assert_passes(
            *unit,
            *python_command(
                TOP / "tests/security/containers_test.py", "-k", "test_as_", "-k", "without_root"
            ),
        )

    def test_in_a_container(self):
        # It has a cgroup namespace, and does not see systemd.
        script = "umount /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && mount -t tmpfs none /run && test_unit_core --gtest_filter=JobCgroup.*"
        self.assert_passes(
            "systemd-run",
            "--quiet",
            "--scope",
            "--property=Delegate=yes",
            "unshare",
            "--cgroup",
            "--mount",
            "sh",
            "-c",
            script,
        )

    def test_in_a_unit_without_delegation(self):
        self.assert_passes("test_unit_core", "--gtest_filter=JobCgroup.*:DeviceFilter.*")
        (CGROUPS / "troupe").rmdir()


if __name__ == "__main__":
    if socket.gethostname() != "guest" or not Path("/control/postinst").exists():
        skip_script("this is not the virtual machine; use tools/test --systemd")
    unittest.main(verbosity=2)
