"""The log of a job on a node whose disk fills up."""

import contextlib
import subprocess
import unittest

from support import skip_script
from support.job_cluster import UNTIL_GO, WRITE_PID, JobsCase
from support.namespaces import enter_namespace, is_in_namespace


class FullDisk(JobsCase):
    def test_the_log_keeps_its_last_lines_and_names_the_disk(self):
        cluster = self.new_cluster()
        disk = cluster.directory / "disk"
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        cluster.start_node("a", "--cpus", "1", "--state", disk / "state")
        number = cluster.submit_script(
            f"echo first; {WRITE_PID}; {UNTIL_GO}; seq 40000; echo 'ValueError: the reason' >&2; seq 50000; exit 1"
        )
        cluster.wait_for_pid()
        with contextlib.suppress(OSError):
            (disk / "filler").write_bytes(bytes(4 << 20))
        cluster.go()
        cluster.wait_for_state(number, "failed")
        done = cluster.run("job", "logs", number, "--all")
        self.assertRegex(done.stdout, rb"^first\n")
        for line in (b"49999\n50000\n", b"ValueError: the reason\n"):
            self.assertIn(line, done.stdout)
        self.assertIn(b"No space left on device", done.stderr)


if __name__ == "__main__":
    enter_namespace("mount")
    if not is_in_namespace("mount"):
        skip_script("this test needs the right to mount a file system")
    unittest.main()
