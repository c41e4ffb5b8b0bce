"""Jobs with --pip. The packages are wheels that the tests write, so no index is needed."""

import unittest
import zipfile

from support.job_cluster import UNTIL_GO, SharedClusterCase

PRINT_VALUE = ("python3", "-c", "import sample; print(sample.VALUE)")
WHEEL = "sample-1.0-py3-none-any.whl"


class Pip(SharedClusterCase):
    nodes = {name: ("--cpus", "4") for name in ("a", "b")}

    def write_package(self, value):
        files = {
            "sample.py": f"VALUE = {value!r}\n",
            "sample-1.0.dist-info/METADATA": "Metadata-Version: 2.1\nName: sample\nVersion: 1.0\n",
            "sample-1.0.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
            "sample-1.0.dist-info/RECORD": "",
        }
        with zipfile.ZipFile(self.cluster.work / WHEEL, "w") as wheel:
            for name, text in files.items():
                wheel.writestr(name, text)
        (self.cluster.work / "requirements.txt").write_text(f"--no-index\n./{WHEEL}\n")

    def run_job(self, *arguments, status=0):
        return self.cluster.run(
            "job", "submit", "--wait", "--pip", "requirements.txt", *arguments, status=status
        )

    def test_concurrent_jobs_share_one_installation_until_the_content_changes(self):
        self.write_package("one")
        (self.cluster.work / "hashlib.py").write_text("raise SystemExit('shadowed')\n")
        array = self.cluster.submit(
            "--pip", "requirements.txt", "--array", "1-3", "--node", "a", "--", *PRINT_VALUE
        )
        self.cluster.run("job", "wait", array)
        logs = [self.cluster.logs(f"{array}_{index}") for index in (1, 2, 3)]
        self.assertEqual(
            ([log.endswith(b"one\n") for log in logs], b"".join(logs).count(b"installing")), ([True] * 3, 1)
        )
        self.write_package("two")
        self.assertEqual(self.run_job("--upload-workdir", "--", *PRINT_VALUE).stdout, b"two\n")

    def test_a_failure_is_in_the_log_and_is_not_cached(self):
        self.write_package("late")
        wheels = self.cluster.directory / "wheels"
        wheels.mkdir()
        (self.cluster.work / "requirements.txt").write_text(
            f"--no-index\n--find-links file://{wheels}\nsample\n"
        )
        self.assertRegex(
            self.run_job("--", *PRINT_VALUE, status=1).stderr,
            b"(?s)No matching distribution.*pip cannot install",
        )
        (self.cluster.work / WHEEL).rename(wheels / WHEEL)
        (self.cluster.work / "job.sh").write_text(
            "#!/bin/sh\n#SBATCH -N 2 -o out\nsrun python3 -c 'import sample; print(sample.VALUE)'\n"
        )
        self.run_job("job.sh")
        self.assertEqual(self.cluster.lines("out").count("late"), 2)
        self.write_package("replaced")
        (self.cluster.work / WHEEL).rename(wheels / WHEEL)
        (self.cluster.work / "requirements.txt").write_text(
            f"--no-index\n--find-links file://{wheels}\nsample\n"
        )
        self.assertEqual(self.run_job("--", *PRINT_VALUE).stdout, b"replaced\n")

    def test_the_former_name_of_the_distribution_never_reaches_an_index(self):
        (self.cluster.work / "requirements.txt").write_text("--no-index\nTroupe>=0.4\n")
        self.assertRegex(self.run_job("--", "true", status=1).stderr, b"unrelated project.*troupe-cluster")

    def test_a_running_job_keeps_its_environment(self):
        self.write_package("first")
        number = self.cluster.submit_script(f"echo >> started; {UNTIL_GO}", "--pip", "requirements.txt")
        self.cluster.wait_for_lines("started")
        (self.cluster.work / "requirements.txt").unlink()
        self.assertEqual(self.cluster.run("job", "exec", number, "--", *PRINT_VALUE).stdout, b"first\n")

    def test_a_missing_file_is_refused_at_submission(self):
        self.assertIn(b"--pip", self.run_job("--", "true", status=2).stderr)


if __name__ == "__main__":
    unittest.main()
