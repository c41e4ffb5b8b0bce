"""Jobs with --image: in a real Podman with an image made of this machine's files, and with stand-ins for the GPU options."""

import os
import re
import shutil
import subprocess
import tarfile
import unittest

from support.job_cluster import UNTIL_GO, SharedClusterCase
from support.waiting import wait_until

IMAGE = "localhost/troupe-test:1"


class StandIns(SharedClusterCase):
    def arguments(self, runtime, *options, status=0):
        programs = self.cluster.work / runtime
        programs.mkdir(exist_ok=True)
        (programs / runtime).write_text(
            '#!/bin/sh\ncase $1 in --version) echo podman version 5.2.0 ;; rm) ;; *) echo "$@" "CUDA=$CUDA_VISIBLE_DEVICES" ;; esac\n'
        )
        (programs / runtime).chmod(0o755)
        variables = ("--env", f"PATH={programs}", "--env", "KEY=made-up")
        return self.cluster.text(
            "job", "submit", "--wait", *variables, *options, "--", "train", "--fast", status=status
        )

    def test_the_container_gets_the_gpus_of_the_job(self):
        text = self.arguments("podman", "--image", "cuda:12", "--gpus", "1")
        self.assertRegex(
            text,
            r"--device=nvidia.com/gpu=all .*--env=KEY .*--env=CUDA_VISIBLE_DEVICES .* cuda:12 train --fast CUDA=\d\n",
        )
        self.assertNotIn("made-up", text)
        self.assertRegex(
            self.arguments("apptainer", "--image", "cuda:12", "--gpus", "2"),
            "--nv .* docker://cuda:12 train --fast CUDA=0,1\n",
        )
        self.assertNotIn("nvidia", self.arguments("podman", "--image", "cuda:12"))

    def test_a_node_without_a_suitable_runtime_says_so(self):
        self.assertRegex(
            self.arguments("other", "--image", "cuda:12", status=127),
            "needs podman or apptainer, .* on node a",
        )
        self.assertIn("needs apptainer", self.arguments("podman", "--image", "cuda.sif", status=127))


@unittest.skipUnless(os.geteuid() == 0 and shutil.which("podman"), "needs root and Podman")
class Podman(SharedClusterCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.cluster.directory
        (root / "storage.conf").write_text(
            f'[storage]\ndriver = "vfs"\ngraphroot = "{root}/images"\nrunroot = "{root}/run"\n'
        )
        # Podman's default limits for root are above the hard limits of some machines.
        limits = 'default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]'
        engine = f'runtime = "runc"\ntmp_dir = "{root}/state"\nevents_logger = "none"'  # Unlike crun, runc accepts hybrid cgroups.
        (root / "containers.conf").write_text(f"[containers]\n{limits}\n[engine]\n{engine}\n")
        cls.cluster.env |= {
            "CONTAINERS_STORAGE_CONF": str(root / "storage.conf"),
            "CONTAINERS_CONF": str(root / "containers.conf"),
        }
        with tarfile.open(root / "image.tar", "w", dereference=True) as image:
            programs = [f"/bin/{name}" for name in ("sh", "nproc", "sleep")]
            libraries = subprocess.run(
                ["ldd", *programs, shutil.which("worker_variables")],
                stdout=subprocess.PIPE,
                text=True,
                check=True,
            ).stdout
            suppressions = re.findall(r"suppressions=([^\s:]+)", os.environ.get("TSAN_OPTIONS", ""))
            for file in {
                *programs,
                *re.findall(r"(/\S+) \(0x", libraries),
                *suppressions,
                "/etc/ld.so.cache",
            }:
                image.add(file)
        cls.cluster.call("podman", "import", root / "image.tar", IMAGE)
        probe = cls.cluster.start("podman", "run", "--rm", "--network=host", IMAGE, "/bin/sh", "-c", ":")
        if probe.wait(cls.cluster.timeout) != 0:
            raise unittest.SkipTest(f"Podman cannot run containers here: {probe.output()}")

    def test_the_command_runs_in_the_image_with_its_directory_variables_and_cpus(self):
        script = "[ -e /etc/debian_version ] || echo $GREETING $RANK $(OMP_NUM_THREADS= nproc) > result; echo done; exit 3"
        options = ("--image", IMAGE, "--launch", "gpu", "--env", "GREETING=hello")
        self.assertEqual(
            self.cluster.run("job", "submit", "--wait", *options, "--", "sh", "-c", script, status=3).stdout,
            b"done\n",
        )
        self.assertEqual(self.cluster.lines("result"), ["hello 0 1"])

    def test_the_workers_of_a_program_run_in_the_image_whether_or_not_they_can_be_forked(self):
        shutil.copy(shutil.which("worker_variables"), self.cluster.work)
        for variables in ((), ("--env", "TEST_EARLY_THREAD=1")):
            self.cluster.run(
                "job",
                "submit",
                "--wait",
                "--image",
                IMAGE,
                "--env",
                "COLOR=red",
                *variables,
                "--",
                "./worker_variables",
                "in_image",
            )
        wait_until(
            lambda: self.cluster.call("podman", "ps", "--all", "--quiet") == "",
            "the containers to be removed",
        )

    def test_a_stop_signals_the_command_and_leaves_no_container(self):
        script = f"trap 'echo >> signaled' TERM; echo >> started; {UNTIL_GO}"
        number = self.cluster.submit_script(script, "--image", IMAGE, "--grace-period", "2s")
        self.cluster.wait_for_lines("started")
        self.assertEqual(
            self.cluster.text(
                "job", "exec", number, "--", "sh", "-c", "[ -e /etc/debian_version ] || echo inside"
            ),
            "inside\n",
        )
        self.cluster.run("job", "stop", number)
        self.cluster.wait_for_state(number, "stopped")
        self.assertTrue(self.cluster.lines("signaled"))
        self.assertEqual(self.cluster.call("podman", "ps", "--all", "--quiet"), "")


if __name__ == "__main__":
    unittest.main()
