"""Workflows: the files that a job is observed to use."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from support.job_cluster import TIMEOUT_SECONDS, UNTIL_GO

from workflow_case import WorkflowCase

PYTHON = f"{sys.executable} -E"
READER = '#include <stdio.h>\nint main(void) { return fopen("hid" "den", "r") == NULL; }\n'


class Observation(WorkflowCase):
    def script(self, name, text):
        """The suffix keeps the names in the script from being found without running it."""
        self.write(f"{name}.code", text)
        return {"command": f"{PYTHON} {name}.code"}

    def compile(self, *options, source=READER):
        if (
            subprocess.run(
                ["cc", "-x", "c", "-", *options], input=source, text=True, cwd=self.cluster.work, check=False
            ).returncode
            != 0
        ):
            self.skipTest(f"the compiler lacks {options}")

    def test_an_editable_package_outside_of_the_project_is_tracked_through_its_bytecode(self):
        self.write("../library/project/network.py", "WIDTH = 1")
        self.define(
            {
                "a": self.script(
                    "a",
                    "import importlib.metadata, site; site.addsitedir('.'); import project.network; importlib.metadata.entry_points()",
                )
            }
        )
        self.write("project.pth", "../library")
        self.assert_runs("a")
        self.assert_runs("a", options=["--force"])
        self.assertTrue(self.path("../library/project/__pycache__").exists())
        self.write("../library/project/unused.py", "")
        self.assert_runs()
        self.write("../library/project/network.py", "WIDTH = 200")
        self.assertIn("network.py has changed", self.assert_runs("a"))

    def test_only_what_a_step_uses_counts(self):
        for name in ("rows/1", "real/x", "helper.py"):
            self.write(name, "")
        self.path("link").symlink_to("real")
        self.define(
            {
                "imports": self.script("imports", "import helper"),
                "lists": self.script("lists", "import glob; glob.glob('rows/*')"),
                "probes": self.script("probes", "import os; os.path.exists('optional')"),
                "follows": self.script("follows", "open('link/x')"),
                "clears": self.script("clears", "import os; os.environ.clear(); os.system('cat real/x')"),
                "renames": self.script(
                    "renames", "import os; open('t', 'w'); os.rename('t', 'scratch'); open('scratch')"
                ),
            }
        )
        self.assert_runs("imports", "lists", "probes", "follows", "clears", "renames")
        for name, steps in {
            "notes.py": [],
            "scratch": [],
            "rows/1": [],
            "rows/2": ["lists"],
            "optional": ["probes"],
            "real/x": ["follows", "clears"],
            "helper.py": ["imports"],
        }.items():
            self.write(name, "1")
            self.assert_runs(*steps)

    def test_code_beside_the_directories_of_the_system_is_tracked(self):
        modules = [
            Path(self.enterContext(tempfile.TemporaryDirectory(dir=base)), "setting")
            for base in ("/var/tmp", "/dev/shm")
        ]
        for module in modules:
            module.write_text("1")
        self.define({"a": self.script("a", "\n".join(f"open('{module}')" for module in modules))})
        self.assert_runs("a")
        for module in modules:
            module.write_text("22")
            self.assert_runs("a")

    def test_native_libraries_and_their_files_are_tracked(self):
        self.write("hidden", "")
        self.compile("-shared", "-fPIC", "-o", "reader.so")
        self.define({"a": self.script("a", "import ctypes; assert ctypes.CDLL('./reader.so').main() == 0")})
        self.assert_runs("a")
        self.write("hidden", "1")
        self.assert_runs("a")
        self.compile("-shared", "-fPIC", "-o", "reader.so", source=READER + "int more;")
        self.assertIn("reader.so has changed", self.assert_runs("a"))

    def test_a_library_is_found_through_the_search_path_of_its_caller(self):
        self.write("plugins/hidden", "")
        self.compile("-shared", "-fPIC", "-o", "plugins/reader.so")
        self.compile(
            "-ldl",
            "-Wl,--enable-new-dtags,-rpath,$ORIGIN/plugins",
            "-o",
            "host",
            source='#include <dlfcn.h>\nint main(void) { return !dlopen("reader.so", RTLD_NOW); }',
        )
        self.define({"a": {"command": "./host"}})
        self.assert_runs("a")

    def test_a_program_with_a_sanitizer_is_observed(self):
        self.compile("-fsanitize=address", "-o", "reader")
        self.define({"a": {"command": "./reader; env -i ./reader"}})
        for content in "12":
            self.write("hidden", content)
            self.assertNotIn("observed", self.assert_runs("a"))

    def test_a_static_program_is_reported_by_every_run(self):
        self.write("hidden", "")
        self.compile("-static", "-o", "reader")
        steps = {"a": {"command": "./reader; no-such-program || true"}}
        self.define(steps)
        for names in (["a"], []):
            text = self.assert_runs(*names)
            self.assertIn("a: warning: the files that the program reader reads are not tracked", text)
            self.assertNotIn("no-such-program", text)
        self.define({"a": steps["a"] | {"observe": False, "inputs": "hidden"}})
        self.assertNotIn("reader", self.assert_runs("a"))

    def test_a_directory_with_spaces_and_a_link_to_it(self):
        self.write("my project/w.yaml", "steps: {a: {command: 'echo a >> ../starts; cat $(echo x)y'}}")
        self.path("short").symlink_to("my project")
        self.write("starts", "")
        for content, directory in (("1", "my project"), ("1", "short"), ("2", "short"), ("2", "my project")):
            self.write("my project/xy", content)
            self.assertNotIn("observed", self.cluster.text("workflow", "run", f"{directory}/w.yaml"))
        self.assertEqual(self.cluster.lines("starts"), ["a", "a"])

    def test_a_job_reveals_its_dependencies_and_parameters(self):
        self.write("settings.py", "import os\nRATE = os.environ.get('rate', 'none')\n")
        use = self.script(
            "use",
            "import settings\ntry: open('result', 'w').write(open('rows').read() + settings.RATE)\nfinally: open('go', 'w')",
        )
        steps = {
            "use": use | {"outputs": "result"},
            "make": {"command": f"{UNTIL_GO}; echo $n > rows", "outputs": "rows"},
        }
        self.define(steps, parameters={"n": 1, "rate": 5}, untracked=["go"])
        self.assert_runs("use", "make", "use")
        self.assertEqual(self.path("result").read_text().split(), ["1", "5"])
        self.assert_runs("make", "use", options=["use", "--set", "n=2"])
        self.assert_runs("use", options=["--set", "n=2", "--set", "rate=6"])
        self.assertEqual(self.path("result").read_text().split(), ["2", "6"])
        steps["make"]["command"] = "false"
        self.define(steps, parameters={"n": 1, "rate": 6}, untracked=["go"])
        self.assertIn("use: skipped: it needs make", self.assert_runs("make", status=1))
        self.script("use", "open('result', 'w')")
        self.assert_runs("make", "use", status=1)

    def test_an_edit_during_the_job_and_its_revert(self):
        self.write("hidden", "old")
        self.define(
            {"a": {"command": f"cat $(echo hid)den > out; echo > ready; {UNTIL_GO}", "outputs": "out"}}
        )
        run = self.cluster.start("troupe", "workflow", "run", "w.yaml")
        self.cluster.wait_for_lines("ready")
        self.write("hidden", "newer")
        self.cluster.go()
        self.assertEqual(run.wait(TIMEOUT_SECONDS), 0, run.output())
        self.assertEqual(self.path("out").read_text().split(), ["newer"])
        for content, names in (("third", ["a"]), ("newer", [])):
            self.write("hidden", content)
            self.assert_runs(*names)
            self.assertEqual(self.path("out").read_text().split(), [content])
        shutil.rmtree(self.path(".troupe-workflow/w.yaml/observations"))
        self.assertIn("is missing", self.assert_runs("a"))

    def test_a_file_that_a_later_step_adds_is_no_damage(self):
        evaluate = self.script(
            "evaluate",
            "import os; os.makedirs('model/plots', exist_ok=True); open('model/t', 'w'); os.rename('model/t', 'model/eval.json')",
        )
        self.define(
            {
                "train": {"command": "mkdir model; echo 1 > model/w", "outputs": "model"},
                "evaluate": evaluate | {"inputs": "model"},
                "export": {"command": "cat model/w", "inputs": "model"},
            }
        )
        self.assertIn(
            "evaluate: warning: the file model/eval.json is not tracked",
            self.assert_runs("train", "evaluate", "export"),
        )
        self.assert_runs()
        self.assert_runs("train", "evaluate", options=["--force", "train"])
        self.write("model/stray", "")
        self.assertEqual(self.states()["train"], "pending")

    def test_a_cache_of_the_step_and_a_removed_exception_are_noticed(self):
        self.write("raw", "1")
        steps = {
            "a": self.script(
                "a",
                "import os; os.path.exists('cache') or open('cache', 'w').write(open('raw').read()); open('cache'); open('raw')",
            )
        }
        self.define(steps, untracked=["raw"])
        self.assert_runs("a")
        self.define(steps)
        self.assertIn("the file cache is not tracked", self.assert_runs("a"))


if __name__ == "__main__":
    unittest.main()
