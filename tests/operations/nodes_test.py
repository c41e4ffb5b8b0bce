"""Nodes with long paths, low resource limits, MIG instances, or missing programs and libraries."""

import os
import resource
import shutil
import unittest
from pathlib import Path

from support.cluster import ClusterCase
from support.processes import wait_for_output
from support.waiting import wait_until

NVML = str(Path(shutil.which("troupe")).with_name("fake_nvml"))


class Nodes(ClusterCase):
    def test_directories_may_be_longer_than_a_socket_path(self) -> None:
        long = self.directory / ("x" * 120)
        long.mkdir()
        self.env |= {"TROUPE_HOME": str(long / "home"), "TMPDIR": str(long)}
        self.assertIn("troupe-run-", self.call("troupe", "run", "--object-memory", "16MiB", "ls", long))
        self.start_head()
        self.start_node()
        self.assertIn("42", self.call("hello"))
        (self.directory / "echo").mkdir()
        (self.directory / "echo/model.py").write_text("def handle(model, request): return 'here'")
        self.call("troupe", "model", "push", "echo", "echo")
        self.call(
            "troupe",
            "serve",
            "deploy",
            "echo",
            "--port",
            "0",
            PATH=self.env["PATH"].replace(":", ":/usr/bin:", 1),
        )

    def test_all_processes_may_open_many_files(self) -> None:
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        for command, ready in (
            ("troupe head", "listening"),
            ("troupe node --object-memory 0", "joined"),
            ("watched talker", "ready"),
            ("troupe logs -f talker", "said"),
        ):
            process = self.start("sh", "-c", f"ulimit -Sn 200; exec {command}")
            wait_for_output(process, ready)
            self.assertEqual(
                resource.prlimit(process.pid, resource.RLIMIT_NOFILE)[0], min(hard, 65536), command
            )

    @unittest.skipIf(os.environ.get("TROUPE_SANITIZE"), "sanitizers need terabytes of addresses")
    def test_too_little_address_space_names_the_option(self) -> None:
        self.start_head()
        output = self.call("sh", "-c", "ulimit -v 2000000; exec troupe node --object-memory 4GiB", status=1)
        self.assertRegex(output, "ulimit -v.*--object-memory")

    def test_gpus_are_counted_as_cuda_does(self) -> None:
        self.start_head()
        cases = [
            ("whole", "-1", 0),
            ("whole", "", 0),
            ("whole", "NoDevFiles", 0),
            ("whole", "1,-1,0", 1),
            ("whole", "0,7", 1),
            ("whole", "GPU-85,0", 2),
            ("whole", "GPU-9,0", 0),
            ("whole", "1,GPU-85", 1),
            ("cut", "0,1", 3),
            ("cut", "MIG-102", 1),
        ]
        for cards, visible, count in cases:
            self.start_node(LD_LIBRARY_PATH=NVML, FAKE_NVML_CARDS=cards, CUDA_VISIBLE_DEVICES=visible)
            self.assertEqual(self.listed("nodes")[-1]["total"].get("gpu", 0), count, visible)

    def test_mig_instances_are_assigned_by_name(self) -> None:
        self.start_head()
        node = self.start_node(LD_LIBRARY_PATH=NVML, FAKE_NVML_CARDS="cut")
        output = self.call(
            "troupe", "job", "submit", "--wait", "--gpus", "3", "--", "printenv", "CUDA_VISIBLE_DEVICES"
        )
        self.assertIn("GPU-0-f,MIG-101-f,MIG-102-f", output)
        self.assertIn("MIG instance", output + node.output())

    def test_a_program_that_was_deleted_still_runs(self) -> None:
        self.start_head()
        copy = shutil.copy(shutil.which("hello"), self.directory)
        program = self.start(copy)
        wait_until(lambda: self.listed("actors"))
        os.remove(copy)
        self.start_node("--name", "bare")
        wait_for_output(program, "42")

    def test_python_stands_in_for_a_backend_that_lacks_its_library(self) -> None:
        command = shutil.copy(shutil.which("troupe"), self.directory)
        backend = self.directory / "troupe-python"
        backend.write_bytes(Path("/bin/false").read_bytes().replace(b"libc.so.6", b"libQ.so.6"))
        backend.chmod(0o755)
        (self.directory / "echo").mkdir()
        (self.directory / "echo/model.py").write_text("def handle(model, request): return 'here'")
        self.start_head()
        self.start_node()
        self.assertIn("python", self.call(command, "model", "push", "echo", "echo", "--json"))
        self.call(command, "serve", "deploy", "echo", "--port", "0", PATH="/usr/bin")


if __name__ == "__main__":
    unittest.main()
