"""Usage: runs_test.py CPU_METER. A run of tools/test measures its tests, keeps its budget, and continues where it stopped.

The runs use a small repository with shell commands as tests. TROUPE_SEEDS sets the number of histories."""

import os
import random
import shutil
import signal
import sys
import unittest
from pathlib import Path

from checks import costs, progress
from checks.changes import Repository
from support import TOP
from support.cluster import ClusterCase
from support.processes import run
from support.waiting import wait_until

METER = Path(sys.argv.pop(1))
NAMES = ["First.One", "Second.With/Parameter (1, 2)", "Third.Extended", "Fourth.Extended"]
# A test logs its name. The files `fail` and `block` name the tests that fail and that never end.
SCRIPT = 'echo "$0" >>started; echo "a part of $0" >>"$TROUPE_NOT_RUN"; ! grep -qxF "$0" block || exec sleep 1000; ! grep -qxF "$0" fail'
BURN = "import time\nwhile time.process_time() < 0.3: pass"


class Meter(ClusterCase):
    def measure(self, script, status=0):
        run(
            METER,
            self.work / "costs",
            "Some.Name",
            "sh",
            "-c",
            script,
            status=status,
            cwd=self.work,
            BURN=BURN,
        )
        return costs.read_costs(self.work / "costs")["Some.Name"]

    def test_the_time_includes_children_and_orphans(self):
        orphan = '(python3 -c "$BURN" & echo $! >pid); while [ -e /proc/$(cat pid) ]; do sleep 0.05; done'
        self.assertGreater(self.measure(f'python3 -c "$BURN"; {orphan}').cpu_seconds, 0.55)

    def test_it_ends_as_the_command_did(self):
        self.measure("exit 77", status=77)
        self.measure("kill -TERM $$", status=-signal.SIGTERM)
        self.measure("exec ./missing", status=127)


class Budget(unittest.TestCase):
    def test_only_growth_by_more_than_a_quarter_warns_on_a_machine_of_any_speed(self):
        for seed in range(200):
            choose = random.Random(seed)
            seconds = {f"component{index}": choose.uniform(50, 100) for index in range(8)} | {"large": 500}
            budget = {name: value / sum(seconds.values()) for name, value in seconds.items()}
            grown, growth, speed = (
                choose.choice(sorted(seconds)),
                choose.choice([0.5, 1, 1.2, 1.3, 3]),
                choose.uniform(0.3, 3),
            )
            totals = {
                name: value * speed * (growth if name == grown else 1) for name, value in seconds.items()
            }
            warned = [warning.split()[0] for warning in costs.budget_warnings(totals, budget)]
            self.assertEqual(warned, [grown] if growth > 1.25 else [], seed)

    def test_a_new_component_warns(self):
        self.assertEqual(len(costs.budget_warnings({"old": 10, "new": 1}, {"old": 1})), 1)

    def test_the_remaining_time_follows_the_pace(self):
        self.assertAlmostEqual(progress.remaining_seconds(0, 400, 0, 4), 100)
        self.assertAlmostEqual(progress.remaining_seconds(200, 200, 50, 4), 50)
        self.assertGreater(progress.remaining_seconds(200, 200, 500, 4), 400)
        self.assertEqual(progress.remaining_seconds(400, 0, 100, 4), 0)


class Runs(ClusterCase):
    def setUp(self):
        super().setUp()
        self.top, self.build = self.work / "clone", self.work / "clone/build/release"
        shutil.copytree(TOP / "tools/lib/checks", self.top / "tools/lib/checks")
        for directory in (self.build / "bin", self.top / "tests"):
            directory.mkdir(parents=True)
        (self.build / "bin" / METER.name).symlink_to(METER)
        (self.top / ".gitignore").write_text("build\n")
        (self.build / "compile_commands.json").write_text("[]")
        labels = {name: name.split(".")[0] + (";extended" if "Extended" in name else "") for name in NAMES}
        (self.build / "tests.tsv").write_text("".join(f"{name}\t{labels[name]}\t\t\n" for name in NAMES))
        (self.build / "CTestTestfile.cmake").write_text(
            "".join(f"add_test([[{name}]] sh -c [[{SCRIPT}]] [[{name}]])\n" for name in NAMES)
        )
        Repository(self.top).git("init", "--quiet")
        Repository(self.top).git("add", "--all")
        self.env |= {
            "PYTHONPATH": str(self.top / "tools/lib"),
            "TROUPE_JOBS": "1",
            "TROUPE_NOT_RUN": str(self.work / "not_run"),
        }

    def begin(self, tier, *options, fail=(), block=(), during_the_build=lambda: None):
        for name, lines in {"started": (), "fail": fail, "block": block}.items():
            (self.build / name).write_text("".join(f"{line}\n" for line in lines))
        step = (sys.executable, "-B", "-m", "checks.tiers")
        self.call(*step, "plan", self.build, self.work, tier, "")
        during_the_build()
        return self.start(*step, "run", self.build, self.work, tier, "", *options, start_new_session=True)

    def started(self):
        return sorted((self.build / "started").read_text().splitlines())

    def recorded(self):
        return set((self.build / "passed_tests").read_text().splitlines()[1:])

    def test_a_long_check_runs_exactly_the_tests_that_have_not_passed_with_these_files(self):
        for seed in range(int(os.environ.get("TROUPE_SEEDS", "1"))):
            choose, passed = random.Random(seed), set()
            (self.build / "passed_tests").unlink(missing_ok=True)
            endings = ["fail", "interrupt", "pass", *choose.choices(["fail", "interrupt"], k=4)]
            for step, ending in enumerate(endings):
                if step >= 4 and (step == 5 or choose.random() < 0.3):
                    (self.top / "source.cpp").write_text(f"{seed} {step}")
                    passed = set()
                expected = sorted(set(NAMES) - passed)
                stuck = choose.sample(expected, min(2, len(expected))) if ending == "fail" else [expected[-1]]
                if ending == "interrupt":
                    process = self.begin("all", block=stuck)
                    wait_until(lambda: set(stuck) <= set(self.started()), process.output)
                    os.killpg(process.pid, choose.choice([signal.SIGINT, signal.SIGKILL]))
                    process.wait(self.timeout)
                    self.assertLessEqual(set(self.started()), set(expected), (seed, step))
                    self.assertLessEqual(passed, self.recorded(), (seed, step))
                    self.assertLessEqual(
                        self.recorded(), passed | set(self.started()) - set(stuck), (seed, step)
                    )
                    passed = self.recorded()
                else:
                    self.finish(
                        self.begin("all", fail=stuck if ending == "fail" else ()), int(ending == "fail")
                    )
                    self.assertEqual(self.started(), expected, (seed, step))
                    passed = set(NAMES) - set(stuck) if ending == "fail" else set()

    def test_results_are_forgotten_if_a_file_changes_during_the_run_even_if_it_is_changed_back(self):
        process = self.begin("full", block=NAMES[-1:])
        wait_until(lambda: NAMES[-1] in self.started(), process.output)
        (self.top / "source.cpp").touch()
        wait_until(lambda: "files have changed" in process.output(), process.output)
        os.killpg(process.pid, signal.SIGKILL)
        (self.top / "source.cpp").unlink()
        self.finish(self.begin("full"))
        self.assertEqual(self.started(), sorted(NAMES))

    def test_no_result_is_reused_or_recorded_if_a_file_is_written_during_the_build(self):
        self.finish(self.begin("all", fail=NAMES[:1]), 1)
        earlier = self.recorded()
        self.finish(self.begin("all", during_the_build=(self.top / ".gitignore").touch))
        self.assertEqual((self.started(), self.recorded()), (sorted(NAMES), earlier))

    def test_a_continued_run_names_what_its_earlier_tests_left_out(self):
        self.finish(self.begin("all", fail=NAMES[1:2]), 1)
        self.finish(self.begin("quick"))
        (self.work / "not_run").unlink()
        self.finish(self.begin("all"))
        self.assertEqual(
            sorted((self.work / "not_run").read_text().splitlines()),
            sorted(f"a part of {name}" for name in NAMES),
        )

    def test_the_quick_tier_reports_its_costs_and_what_it_left_out_and_only_warns_of_the_budget(self):
        output = self.finish(self.begin("quick"))
        self.assertEqual(self.started(), NAMES[:2])
        self.assertRegex(
            output,
            r"(?s)progress: .*CPU time by component.*%  First\n.*most expensive.* s  First.One\n.*warning: First used",
        )
        self.assertEqual((self.work / "not_run").read_text().splitlines()[0], "the tests of Fourth, Third")
        self.finish(self.begin("quick", "--record-budget"))
        self.assertAlmostEqual(sum(costs.read_budget(self.top / costs.BUDGET).values()), 1, places=2)

    def test_a_failed_extended_test_fails_the_second_step_of_ci(self):
        self.finish(self.begin("remaining", fail=["Third.Extended"]), 1)
        self.assertEqual(self.started(), sorted(NAMES[2:]))


if __name__ == "__main__":
    unittest.main()
