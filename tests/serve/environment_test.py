"""The variables, packages, files and processes of a replica."""

import json
import os
import shutil
import signal
import unittest
import zipfile

from support import serving
from support.processes import is_running, troupe
from support.waiting import wait_until

EVALUATES = "import os, subprocess, sys\ndef handle(model, request): return [eval(request['body'])]"


def evaluate(address, code):
    status, text = serving.fetch(serving.handler_address(address), code.encode())
    return json.loads(text)[0] if status == 200 else (status, text)


def write_wheel(directory, value):
    with zipfile.ZipFile(directory / "answer-1-py3-none-any.whl", "w") as wheel:
        for name, text in {
            "answer.py": f"VALUE = {value}",
            "answer-1.dist-info/METADATA": "Metadata-Version: 2.1\nName: answer\nVersion: 1\n",
            "answer-1.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
            "answer-1.dist-info/RECORD": "",
        }.items():
            wheel.writestr(zipfile.ZipInfo(name), text)


class Environment(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        serving.push("shell", {"model.py": EVALUATES})

    def test_variables_and_thread_counts(self):
        threads = "[os.environ[name + '_NUM_THREADS'] for name in ('OMP', 'MKL', 'OPENBLAS')]"
        address = serving.deploy(
            serving.python_config("shell", "cpus: 2.5", "env: {GREETING: 'a $b=c', MASK: 007}"), "--port", "0"
        )
        self.assertEqual(evaluate(address, "os.environ['GREETING'], os.environ['MASK']"), ["a $b=c", "007"])
        self.assertEqual(evaluate(address, threads), ["2"] * 3)
        serving.deploy(serving.python_config("shell", "cpus: 1", "env: {OMP_NUM_THREADS: 5}"))
        self.assertEqual(evaluate(address, threads), ["5"] * 3)

    def test_requirements_are_installed_once_for_each_content(self):
        directory, cache = serving.temporary_directory(), serving.temporary_directory()
        (directory / "requirements.txt").write_text(
            "# packages\r\nnumpy\r\n./answer-1-py3-none-any.whl\r\n", "utf-8-sig"
        )
        settings = (f"env: {{XDG_CACHE_HOME: {cache}, PIP_NO_INDEX: 1}}", "replicas: 2")
        environments = []
        for version, value in enumerate((1, 1, 2)):
            write_wheel(directory, value)
            (directory / "model.py").write_text(f"import answer  # {version}\n{EVALUATES}")
            self.assertIn(
                "requirements.txt is installed", troupe("model", "push", "needy", str(directory)).stdout
            )
            address = serving.deploy(serving.python_config("needy", *settings), "--port", "0")
            self.assertEqual(evaluate(address, "answer.VALUE"), value)
            environments.append(evaluate(address, "sys.prefix, os.stat(answer.__file__).st_ctime_ns"))
        self.assertEqual(environments[0], environments[1])
        self.assertNotEqual(environments[1][0], environments[2][0])

        serving.push("needy", {"model.py": EVALUATES, "requirements.txt": "no-such-package"})
        self.assertIn("no-such-package", serving.deploy_error(serving.python_config("needy", *settings)))
        self.assertEqual(evaluate(address, "answer.VALUE"), 2)
        serving.deploy(serving.python_config("needy", "requirements: false"))
        self.assertEqual(evaluate(address, "'answer' in sys.modules"), False)

    def test_a_cleaned_temporary_directory_is_restored(self):
        address = serving.deploy(serving.python_config("shell"), "--port", "0", "--name", "cleaned")
        directory, pid = evaluate(address, "os.getcwd(), os.getpid()")
        shutil.rmtree(directory)
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: evaluate(address, "os.path.exists('model.py')") is True)

    def test_children_end_with_the_replica_and_with_the_gateway(self):
        start = "os.getpid(), subprocess.Popen(['sleep', '1000'], start_new_session=True).pid"
        for placement in ("", "cpus: 0.5"):
            address = serving.deploy(
                serving.python_config("shell", placement), "--port", "0", "--name", "parent"
            )
            for victim in ("replica", "gateway"):
                wait_until(lambda address=address: evaluate(address, "1") == 1)
                replica, child = evaluate(address, start)
                os.kill(replica if victim == "replica" else serving.pid_of("::Gateway"), signal.SIGKILL)
                wait_until(lambda child=child: not is_running(child), (placement, victim))

    def test_children_end_with_a_replica_that_hangs(self):
        address = serving.deploy(
            serving.python_config("shell", "timeout: 1s", "hang_timeout: 1s"), "--port", "0", "--name", "hung"
        )
        ignore_sigterm = "__import__('signal').signal(15, lambda *_: 0)"
        start = f"({ignore_sigterm}, subprocess.Popen(['sleep', '1000'], start_new_session=True).pid)[1]"
        child = next(
            result for result in (evaluate(address, start) for _ in range(60)) if isinstance(result, int)
        )
        wait_until(lambda: evaluate(address, "__import__('time').sleep(1000)") and not is_running(child))

    def test_exit_handlers_run_when_a_deployment_is_deleted(self):
        for number, placement in enumerate(("", "cpus: 0.5")):
            mark = serving.temporary_directory() / "mark"
            address = serving.deploy(
                serving.python_config("shell", placement), "--port", "0", "--name", f"polite{number}"
            )
            evaluate(address, f"__import__('atexit').register(os.mkdir, '{mark}') and 1")
            troupe("serve", "delete", f"polite{number}")
            wait_until(mark.exists, placement)

    def test_a_file_with_the_name_of_the_model_does_not_hide_it(self):
        os.chdir(serving.temporary_directory())
        shutil.copy(shutil.which("sleep"), "shell")
        self.assertEqual(evaluate(serving.deploy("shell", "--port", "0"), "2"), 2)


if __name__ == "__main__":
    unittest.main()
