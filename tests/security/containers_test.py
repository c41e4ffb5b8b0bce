"""A container has exactly its job's devices, limits and variables: each job is compared with the same job without an image.

Podman and Apptainer are conda-forge's. The GPUs and the InfiniBand adapter are device files without drivers, in a private /dev."""

import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tarfile
import unittest
from pathlib import Path

from support.namespaces import enter_namespace
from support.packages import require_programs
from support.processes import run, wait_for_output
from support.waiting import wait_until

from accounts_case import SHARED_GROUP, AccountsCase
from multi_user_case import UIDS

PROGRAMS = require_programs("containers")
IMAGES = {"podman": "localhost/troupe-test:1", "apptainer": "./sandbox"}
SLEEP = f"sleep 3000.{os.getpid()}"
SESSION = Path(
    f"/run/user/{UIDS['alice']}"
)  # It exists only in the virtual machine, where Alice has a systemd of her own.
UUIDS = ("GPU-aaaa", "GPU-bbbb")
VARIABLES = {
    "HF_HOME": "of the job",
    "QUOTED": "$(id) `id` \\ ' \"",
    "EMPTY": "",
    "odd.name": "1",
    "CUDA_HOME": "/of/the/host",
}
FOR_ROOT = {"APPTAINER_DROP_CAPS": "CAP_SYS_RESOURCE"}  # Root lacks this capability in some sandboxes.
REPORT = """
printf '%s\\n' "HF_HOME=$HF_HOME" "QUOTED=$QUOTED" "EMPTY=${EMPTY-unset}" "RANK=$RANK" "CUDA_HOME=$CUDA_HOME" "GPUS=$CUDA_VISIBLE_DEVICES"
echo "umask=$(umask)"; echo "cpus=$(OMP_NUM_THREADS= nproc)"; echo "limits=$(echo $(grep -v processes /proc/self/limits))"; echo "group=$(cat shared 2>&1)"
for device in nvidia0 nvidia1 infiniband/uverbs0; do echo "$device=$(head -c 0 /dev/$device 2>&1)"; done
"""


class Containers(AccountsCase):
    """All jobs run in the home directory of Alice."""

    maxDiff = None

    def setUp(self):
        super().setUp()
        self.home = self.homes["alice"]
        for name in ("subuid", "subgid"):
            self.extend(f"/etc/{name}", ["alice:7000000:65536"])
        self.add_devices()
        self.pack_image(
            [shutil.copy(shutil.which(name), self.home) for name in ("worker_variables", "security_probe")]
        )
        self.publish_programs()
        # Only a supplementary group can read this file.
        (self.home / "shared").write_text("readable")
        os.chown(self.home / "shared", 0, SHARED_GROUP)
        (self.home / "shared").chmod(0o640)
        self.addCleanup(self.stop_pause_process)

    def stop_pause_process(self):
        """Podman keeps it for the namespaces of a user, which have the mounts of this test."""
        for file in (*self.home.glob("*/libpod/tmp/pause.pid"), *SESSION.glob("libpod/tmp/pause.pid")):
            process = Path("/proc", file.read_text())
            with contextlib.suppress(OSError):
                if f"HOME={self.home}".encode() in (process / "environ").read_bytes():
                    os.kill(int(process.name), signal.SIGKILL)
            file.unlink()

    def mount(self, *arguments):
        run("mount", *arguments)
        self.addCleanup(run, "umount", "--lazy", arguments[-1])

    def add_devices(self):
        devices = self.directory / "dev"
        devices.mkdir()
        self.mount("-t", "tmpfs", "-o", "mode=755", "none", devices)
        run(
            "cp",
            "-a",
            *(f"/dev/{name}" for name in ("null", "zero", "full", "random", "urandom", "tty", "ptmx", "fd")),
            devices,
        )
        for name in ("pts", "shm", "mqueue", "infiniband"):
            (devices / name).mkdir()
        for name, numbers in {"nvidia0": (195, 0), "nvidia1": (195, 1), "infiniband/uverbs0": (1, 5)}.items():
            run("mknod", "-m", "666", devices / name, "c", *numbers)
        for name in ("pts", "shm"):
            run("mount", "--bind", f"/dev/{name}", devices / name)
        self.mount("--rbind", devices, "/dev")
        # The kernel lets a container mount /proc only while one mount of it is not covered by another.
        (self.directory / "proc").mkdir()
        self.mount("-t", "proc", "none", self.directory / "proc")
        self.mount("-t", "tmpfs", "none", "/proc/driver")
        for minor, uuid in enumerate(UUIDS):
            Path(f"/proc/driver/nvidia/gpus/{minor}").mkdir(parents=True)
            Path(f"/proc/driver/nvidia/gpus/{minor}/information").write_text(
                f"GPU UUID: {uuid}\nDevice Minor: {minor}\n"
            )
        nodes = [{"path": f"/dev/nvidia{minor}"} for minor in range(len(UUIDS))]
        specification = {
            "cdiVersion": "0.5.0",
            "kind": "nvidia.com/gpu",
            "devices": [{"name": "all", "containerEdits": {"deviceNodes": nodes}}],
        }
        (self.directory / "cdi").mkdir()
        (self.directory / "cdi/nvidia.json").write_text(json.dumps(specification))

    def pack_image(self, workers):
        programs = [f"/bin/{name}" for name in ("sh", "cat", "grep", "head", "tail", "nproc", "sleep")]
        with tarfile.open(self.directory / "files.tar", "w", dereference=True) as image:
            for file in {
                *programs,
                *re.findall(r"(/\S+) \(0x", run("ldd", *programs, *workers).stdout),
                "/etc/passwd",
                "/etc/group",
                "/etc/ld.so.cache",
            }:
                image.add(file)

    def publish_programs(self):
        """The programs work only at their own path, so a private directory above them is replaced by a public one."""
        self.env["PATH"] = f"{self.troupe.parent}:/usr/sbin:/usr/bin:/bin"
        private = next((one for one in reversed(PROGRAMS.parents) if one.stat().st_mode & 1 == 0), None)
        if private:
            view = self.directory / "public" / PROGRAMS.parent.relative_to(private)
            view.mkdir(parents=True)
            self.mount("--bind", PROGRAMS.parent, view)
            self.mount("--rbind", self.directory / "public", private)

    def prepare_images(self, user):
        """Returns a function that runs a shell script with the user's Podman and Apptainer."""
        oci_runtime = (
            "runc" if user == "root" else "crun"
        )  # For root, crun needs eBPF, which conda-forge's lacks.
        (self.home / "storage.conf").write_text(
            f'[storage]\ndriver = "vfs"\ngraphroot = "{self.home}/images"\nrunroot = "{self.home}/run"\n'
        )
        (self.home / "containers.conf").write_text(f"""
            [containers]
            default_ulimits = ["memlock=65536:65536"]
            [engine]
            runtime = "{oci_runtime}"
            events_logger = "none"
            pull_policy = "never"
            tmp_dir = "{self.home}/state"
            cdi_spec_dirs = ["{self.directory}/cdi"]
            conmon_path = ["{PROGRAMS}/conmon"]
            helper_binaries_dir = ["{PROGRAMS.parent}/lib/podman", "/usr/bin"]
            [network]
            network_config_dir = "{self.home}/networks"
            [engine.runtimes]
            {oci_runtime} = ["{PROGRAMS}/{oci_runtime}"]
        """)
        settings = {
            "PATH": f"{self.troupe.parent}:{PROGRAMS}:/usr/bin:/bin",
            "TMPDIR": self.home,
            "PODMAN_IGNORE_CGROUPSV1_WARNING": 1,
        }
        settings |= {
            "CONTAINERS_STORAGE_CONF": self.home / "storage.conf",
            "CONTAINERS_CONF": self.home / "containers.conf",
        }
        settings |= FOR_ROOT if user == "root" else {"XDG_RUNTIME_DIR": SESSION}
        self.variables = tuple(f"{name}={value}" for name, value in settings.items())

        def shell(script, status=0):
            if user != "root":
                return self.shell(user, script, status)
            return self.call(
                "env",
                "-C",
                self.home,
                f"HOME={self.home}",
                *self.variables,
                "sh",
                "-c",
                script,
                status=status,
            )

        changes = " ".join(
            f"--change 'ENV {name}=image'"
            for name in (*VARIABLES, "RANK", "CUDA_VISIBLE_DEVICES")
            if name.isidentifier()
        )
        shell(f"""[ -d "$XDG_RUNTIME_DIR" ] || unset XDG_RUNTIME_DIR
            mkdir -p .config/containers && cp {PROGRAMS.parent}/etc/containers/policy.json .config/containers &&
            podman import {changes} {self.directory}/files.tar {IMAGES["podman"]} &&
            podman save -o image.tar {IMAGES["podman"]} && apptainer build --sandbox sandbox docker-archive:image.tar &&
            echo export HF_HOME=image RANK=image CUDA_VISIBLE_DEVICES=image >> sandbox/.singularity.d/env/90-environment.sh""")
        return shell

    def start_gpu_node(self, *prefix, **variables):
        options = (
            "--name",
            "gpu",
            "--gpus",
            "2",
            "--cpus",
            "2",
            "--object-memory",
            "16MiB",
            "--users-dir",
            self.directory / "users-gpu",
        )
        self.node = self.start(*prefix, self.troupe, "node", *options, **variables)
        wait_for_output(self.node, "node: joined", self.timeout)
        self.call("troupe", "drain", "a")

    def check_jobs(self, shell, gpus, cgroup="."):
        """Returns the report of the job without an image. `cgroup` is a pattern for the container's /proc/PID/cgroup."""
        variables = " ".join(f"--env {shlex.quote(f'{name}={value}')}" for name, value in VARIABLES.items())

        def report(options):
            command = f"sh -c {shlex.quote(f'({REPORT}) > report')}"
            output = shell(
                f"umask 27; troupe job submit --wait --launch gpu --gpus 1 {variables} {options} -- {command}"
            )
            self.assertNotIn("left running", output)
            return dict(line.split("=", 1) for line in (self.home / "report").read_text().splitlines())

        outside = report("")
        self.assertEqual(
            [outside[key] for key in ("cpus", "group", "infiniband/uverbs0")], ["1", "readable", ""]
        )
        for runtime, image in IMAGES.items():
            with self.subTest(runtime):
                self.assertEqual(report(f"--image {image}"), outside | {"CUDA_HOME": "image", "GPUS": gpus})
                allocate = "sh -c 'head -c 600m /dev/zero | tail; sleep 600'"
                self.assertIn(
                    "out of memory",
                    shell(f"troupe job submit --wait --image {image} --memory 200MiB -- {allocate}", 137),
                )
                for command in (
                    SLEEP,
                    f"./security_probe shell '{SLEEP}'",
                ):  # The second runs it in an actor.
                    self.assertRegex(self.cgroups_of_sleep(shell, f"--image {image} -- {command}"), cgroup)
                shell(
                    f"troupe job submit --wait --image {image} --env COLOR=red -- ./worker_variables in_image"
                )
        return outside

    def cgroups_of_sleep(self, shell, arguments):
        shell(f"troupe job submit --grace-period 1s {arguments}")

        def find():
            return run("pgrep", "--full", "--exact", f"(/bin/)?{SLEEP}", status=None).stdout.strip()

        groups = Path("/proc", wait_until(find, timeout=self.timeout), "cgroup").read_text()
        shell("troupe job stop --all")
        wait_until(lambda: not find(), timeout=self.timeout)
        return groups

    def test_as_root(self):
        self.start_gpu_node(**FOR_ROOT)
        self.check_jobs(self.prepare_images("root"), gpus="0")

    def test_as_the_account_of_a_user(self):
        if "not confined" in self.call("troupe", "status"):
            self.skipTest("the cgroup controllers are not writable")
        self.start_gpu_node()
        outside = self.check_jobs(
            self.prepare_images("alice"),
            gpus=UUIDS[0],
            cgroup=r"(?m)^(\d+:devices|0:):.*/troupe-[a-z]+-[^/.]*\d[^/]*$",
        )
        self.assertEqual(
            ["not permitted" in outside[device] for device in ("nvidia0", "nvidia1")], [False, True]
        )

    def test_on_a_node_without_root(self):
        self.directory.joinpath("users-gpu").mkdir()
        shutil.chown(self.directory / "users-gpu", "alice")
        self.start_gpu_node(
            "setpriv",
            "--reuid",
            "alice",
            "--regid",
            "alice",
            "--init-groups",
            TROUPE_HOME=str(self.home / "node"),
        )
        self.check_jobs(
            self.prepare_images("alice"),
            gpus="0",
            cgroup=re.escape(Path(f"/proc/{self.node.pid}/cgroup").read_text()),
        )

    def test_a_podman_that_would_leave_the_cgroup_is_refused(self):
        version = re.search(r"(\d+)\.(\d+)", subprocess.getoutput("/usr/bin/podman --version"))
        if not version or tuple(map(int, version.groups())) >= (5, 2):
            self.skipTest("this system has no Podman older than 5.2")
        (self.home / "containers.conf").write_text('[engine]\npull_policy = "never"\n')
        self.variables = (f"CONTAINERS_CONF={self.home}/containers.conf",)
        self.assertRegex(
            self.in_job("alice", "true", f"--image {IMAGES['podman']}", status=127),
            rf"needs Podman 5\.2 or later.*{version[0]}",
        )
        # The program runs in an image with a suitable runtime, but its workers' node has only this one.
        described = f"TROUPE_OUTSIDE_PATH=/usr/bin TROUPE_IMAGE_V1={IMAGES['podman']} TROUPE_IMAGE_DIRECTORY_V1={self.home}"
        self.assertIn(
            "needs Podman 5.2 or later",
            self.shell("alice", f"{described} ./worker_variables in_image || true"),
        )


if __name__ == "__main__":
    # crun refuses a machine that has both versions of cgroups.
    enter_namespace("mount", "{ ! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified; }")
    unittest.main(verbosity=2)
