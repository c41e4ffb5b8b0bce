"""Usage: tiers_test.py BUILD. The tiers of tools/test miss no changed file, no dependency and no requested test."""

import contextlib
import dataclasses
import io
import os
import random
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from checks import components, results, tiers
from checks.build_graph import Dependencies, read_units
from checks.changes import LAST_PASSED, LINTED_COMMIT, VERIFIED_COMMIT, Repository
from checks.cpp_lint import regrouped_targets
from checks.selection import Filters, affected_components, components_for_ci, neighbors, select_suites
from checks.suites import EXTENDED, SLOW, Test, gtest_names, read_ctest_tests, read_suites, read_tests
from support import TOP
from support.sanitizers import SANITIZER

BUILD = Path(sys.argv.pop(1)).resolve()
FILES = Repository(TOP).files(Repository(TOP).snapshot())
UNITS, SUITES, DEPENDENCIES = read_units(TOP, BUILD), read_suites(BUILD), Dependencies(TOP, FILES)
COMPONENTS = {suite.labels[0] for suite in SUITES}


def components_after(*paths):
    return affected_components(DEPENDENCIES.with_dependents(paths), UNITS, SUITES)


def components_in_ci(*paths):
    return components_for_ci(set(paths), FILES, DEPENDENCIES, UNITS, SUITES)


def suites_of(tier, components=None):
    filters = Filters()
    filters.restrict_to_tier(tier)
    if components:
        filters.require_one_of(components)
    return {suite for suite in SUITES if filters.accepts_labels(suite.labels)}


class Changes(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def create(self, name):
        repository = Repository(self.root / name)
        (repository.top / VERIFIED_COMMIT).parent.mkdir(parents=True)
        repository.git("init", "--quiet", "--initial-branch=main")
        (repository.top / "first.cpp").write_text("first")
        self.commit(repository)
        return repository

    def commit(self, repository):
        repository.git("add", "--all")
        repository.git(
            "-c",
            "user.name=test",
            "-c",
            "user.email=test@localhost",
            "commit",
            "--quiet",
            "--allow-empty",
            "--message=change",
        )

    def clone(self, repository, *options):
        directory = tempfile.mkdtemp(dir=self.root)
        repository.git("clone", "--quiet", *options, f"file://{repository.top}", directory)
        return Repository(Path(directory))

    def unverified(self, repository):
        return repository.changed(repository.verified_commit(), repository.snapshot()) - {
            VERIFIED_COMMIT,
            LINTED_COMMIT,
        }

    def unlinted(self, repository):
        return repository.changed(repository.linted_commit(), repository.snapshot()) - {
            VERIFIED_COMMIT,
            LINTED_COMMIT,
        }

    def test_random_histories_report_exactly_the_files_that_differ_from_the_verified_commit(self):
        for seed in range(int(os.environ.get("TROUPE_SEEDS", "4"))):
            choose = random.Random(seed)
            repository = self.create(str(seed))
            files, verified, history = {"first.cpp": "first"}, {}, []
            committed = dict(files)
            for step in range(20):
                action, name = (
                    choose.choice(["write", "write", "move", "commit", "verify"]),
                    choose.choice(["a.cpp", "b b.h", "ü.py"]),
                )
                history.append((action, name))
                if action == "write":
                    files[name] = str(step)
                    (repository.top / name).write_text(files[name])
                elif action == "move" and name not in files:
                    old = choose.choice(sorted(files))
                    files[name] = files.pop(old)
                    (repository.top / old).rename(repository.top / name)
                elif action == "commit":
                    self.commit(repository)
                    committed = dict(files)
                elif action == "verify":
                    self.assertEqual(
                        repository.record_verified(repository.snapshot()), files == committed, (seed, history)
                    )
                    verified = dict(files) if files == committed else verified
                expected = {
                    name for name in files.keys() | verified.keys() if files.get(name) != verified.get(name)
                }
                self.assertEqual(self.unverified(repository), expected, (seed, history))
            self.commit(repository)
            self.assertEqual(self.unverified(self.clone(repository)), expected, (seed, history))

    def test_linting_advances_only_the_linted_commit_and_verifying_advances_both(self):
        repository = self.create("origin")
        self.assertTrue(repository.record_verified(repository.snapshot()))
        (repository.top / "a.cpp").write_text("a")
        self.assertFalse(repository.record_linted(repository.snapshot()))
        self.commit(repository)
        self.assertEqual(self.unlinted(repository), {"a.cpp"})
        self.assertTrue(repository.record_linted(repository.snapshot()))
        (repository.top / "b.cpp").write_text("b")
        self.commit(repository)
        clone = self.clone(repository)
        self.assertEqual((self.unlinted(clone), self.unverified(clone)), ({"b.cpp"}, {"a.cpp", "b.cpp"}))
        self.assertTrue(clone.record_verified(clone.snapshot()))
        self.assertEqual((self.unlinted(clone), self.unverified(clone)), (set(), set()))

    def test_a_clone_without_the_verified_commit_checks_every_file(self):
        repository = self.create("origin")
        self.assertTrue(repository.record_verified(repository.snapshot()))
        self.commit(repository)
        self.assertEqual(self.unverified(self.clone(repository)), set())
        self.assertEqual(self.unverified(self.clone(repository, "--depth=1")), {"first.cpp"})

    def test_changes_count_from_the_last_passing_run_and_otherwise_from_the_main_branch(self):
        clone, build = self.clone(self.create("origin")), self.root

        def changed():
            return clone.changed(clone.base_of_changes(build)[0], clone.snapshot())

        (clone.top / "a.cpp").write_text("a")
        self.commit(clone)
        (clone.top / "b.cpp").write_text("b")
        self.assertEqual(changed(), {"a.cpp", "b.cpp"})
        (build / LAST_PASSED).write_text(clone.snapshot())
        (clone.top / "b.cpp").write_text("changed")
        self.assertEqual(changed(), {"b.cpp"})


class Components(unittest.TestCase):
    def test_every_header_that_the_compiler_read_is_a_known_dependency(self):
        listing = subprocess.run(
            ["ninja", "-C", BUILD, "-t", "deps"], capture_output=True, text=True, check=True
        ).stdout
        batches = {frozenset(unit.sources) for unit in UNITS if unit.sources}
        compared = 0
        for block in listing.split("\n\n"):
            title, *paths = block.split("\n")
            read = {os.path.relpath(BUILD / path.strip(), TOP) for path in paths} & FILES
            sources = frozenset(name for name in read if name.endswith(".cpp"))
            output = BUILD / title.split(":")[0]
            if (
                sources in batches
                and output.exists()
                and all((TOP / name).stat().st_mtime < output.stat().st_mtime for name in read)
            ):
                precompiled = ["core/codec/json_instances.h", "actors/troupe/troupe.h"]
                overrides = [
                    "tools/cmake/include/kj/string.h"
                ]  # Cap'n Proto includes it. A change selects every component.
                self.assertLessEqual(
                    read, DEPENDENCIES.with_dependencies([*sources, *precompiled, *overrides]), title
                )
                compared += 1
        self.assertGreater(compared, 0)

    def test_the_rules_name_existing_files_and_labels_and_reach_every_component(self):
        labels = {label for suite in SUITES for label in suite.labels} | {
            "gpu",
            "python",
            "torch",
        }  # These are optional.
        for prefix, selected in components.RULES.items():
            self.assertTrue(any(name.startswith(prefix) for name in FILES), prefix)
            self.assertLessEqual(set(selected.split()), labels, prefix)
        self.assertLessEqual(COMPONENTS, set(" ".join(components.RULES.values()).split()) | components.ALWAYS)

    def test_every_source_of_the_product_selects_tests(self):
        for name in FILES:
            if name.startswith(
                ("core/", "gcs/", "runtime/", "actors/", "tools/troupe/")
            ) and not name.endswith(".md"):
                self.assertNotEqual(components.components_of(name), frozenset(), name)

    def test_every_source_of_an_example_selects_the_tests_that_run_it(self):
        sources = [
            name for unit in UNITS for name in unit.sources[:1] if name.startswith(("examples/", "docs/"))
        ]
        self.assertEqual(
            [name for name in sources if affected_components({name}, UNITS, SUITES) == components.ALWAYS], []
        )

    def test_a_change_selects_its_component_and_those_that_use_the_file(self):
        self.assertEqual(components_after("actors/sweep/storage/results.cpp"), {"lint", "sweep"})
        self.assertEqual(components_after("tests/unit/sweep/report_test.cpp"), {"lint", "sweep"})
        self.assertEqual(components_after("docs/snippets/gang.cpp"), {"lint", "jobs", "compatibility"})
        self.assertIn("integration", components_after("examples/programs/word_count.cpp"))
        self.assertEqual(components_after("README.md"), {"lint"})
        self.assertLessEqual({"sweep", "train"}, components_after("actors/troupe/sweep.h"))
        self.assertLessEqual({"data", "serve"}, components_after("tests/support/packages.py"))
        self.assertLessEqual({"dashboard", "serve", "shipping"}, components_after("tests/support/serving.py"))
        self.assertLessEqual(
            {"autoscaler", "gpu", "jobs", "security"}, components_after("tests/support/__init__.py")
        )
        self.assertEqual(components_after("tests/support/s3_server.py"), {"lint", "data", "train"})
        self.assertEqual(components_after("tests/support/pytorch/networks.py"), {"lint", "torch"})
        self.assertLessEqual({"gcs", "runtime", "jobs"}, components_after("core/protocol/jobs.capnp"))

    def test_a_deleted_source_selects_the_programs_that_it_was_part_of(self):
        choose = random.Random(0)
        for unit in choose.sample(
            [unit for unit in UNITS if unit.is_batch and unit.target.startswith("test_unit_")], 10
        ):
            deleted = choose.choice(unit.sources)
            rest = [dataclasses.replace(one, sources=tuple(set(one.sources) - {deleted})) for one in UNITS]
            self.assertLessEqual(
                components_after(deleted),
                affected_components({deleted} | neighbors(deleted, rest), rest, SUITES),
                deleted,
            )

    def test_a_build_file_regroups_only_the_targets_whose_batches_differ(self):
        first, second = "troupe_batch(one a FILES a/*)\n", "troupe_batch(one b\n  FILES *)\n"
        self.assertEqual(regrouped_targets(first + second, f"set(x y)\n{first}{second}"), set())
        self.assertEqual(regrouped_targets(first + second, second + first), {"one"})
        self.assertEqual(
            regrouped_targets(first, first + "  troupe_batch(unit_${name} all FILES *)"), {"unit_*"}
        )

    def test_build_files_and_unknown_files_select_everything(self):
        for name in (
            "CMakeLists.txt",
            "tools/cmake/troupe_options.cmake",
            "tests/unit/tests.cmake",
            "tests/run",
            "new/file.cpp",
        ):
            self.assertEqual(components_after(name), COMPONENTS, name)


class Tiers(unittest.TestCase):
    def test_the_quick_tier_has_every_component_and_all_unit_tests(self):
        quick = suites_of("quick")
        unregistered = (
            {"package"} if SANITIZER else set()
        )  # Its quick test is not registered in a build with a sanitizer.
        self.assertEqual({suite.labels[0] for suite in quick} | unregistered, COMPONENTS)
        # A suite with a prefix repeats unit tests in another environment.
        self.assertLessEqual(
            {
                suite
                for suite in SUITES
                if suite.is_gtest and suite.needs[0].startswith("test_unit_") and not suite.name
            },
            quick,
        )
        self.assertTrue(
            any(suite.needs[:1] == ("test_sim",) and suite.has_gtest("Sim/Seeds.Hold/0") for suite in quick)
        )

    def test_the_two_steps_of_ci_run_every_test_but_the_slow_ones_once(self):
        quick, remaining = suites_of("quick"), suites_of("remaining", COMPONENTS)
        self.assertEqual(quick & remaining, set())
        self.assertEqual(quick | remaining, {suite for suite in SUITES if SLOW not in suite.labels})
        self.assertEqual(quick | remaining, suites_of("full"))
        self.assertEqual(suites_of("all"), set(SUITES))

    def test_every_test_of_ctest_belongs_to_a_suite(self):
        owned = {test.name for tests in read_tests(BUILD, SUITES).values() for test in tests}
        self.assertEqual(owned, {test["name"] for test in read_ctest_tests(BUILD)})

    def test_a_change_of_the_foundations_affects_every_suite_in_ci(self):
        for name in FILES:
            if name.startswith(
                ("core/", "gcs/", "runtime/", "actors/api/", "tools/troupe/cluster/")
            ) and not name.endswith(".md"):
                self.assertEqual(components_in_ci(name), COMPONENTS, name)

    def test_ci_runs_an_extended_script_after_it_changes(self):
        for suite, tests in read_tests(BUILD, SUITES).items():
            words = [] if suite.is_gtest or EXTENDED not in suite.labels else tests[0].command
            for script in {os.path.relpath(word, TOP) for word in words if word.startswith(str(TOP))} & FILES:
                self.assertIn(suite, suites_of("remaining", components_in_ci(script)), script)

    def test_ci_selects_the_users_of_a_changed_library(self):
        self.assertLessEqual(
            {"jobs", "workflow", "compatibility"}, components_in_ci("actors/jobs/queries.cpp")
        )
        self.assertIn("compatibility", components_in_ci("actors/python/troupe/__init__.py"))
        self.assertNotIn("gpu", components_in_ci("actors/sweep/storage/results.cpp"))
        self.assertEqual(components_in_ci("README.md"), {"lint"})


class Selection(unittest.TestCase):
    def needs(self, *arguments):
        suites = select_suites(SUITES, tiers.parse_filters(list(arguments))[0], tiers.TestNames(BUILD, UNITS))
        return {target for suite in suites for target in suite.needs}

    def test_the_sources_name_every_test_that_the_built_programs_list(self):
        listed = {
            test.name: Path(test.command[0]).name
            for tests in read_tests(BUILD, SUITES).values()
            for test in tests
            if test.command
        }
        compared = 0
        for program in {suite.needs[0] for suite in SUITES if suite.is_gtest}:
            sources = [TOP / name for unit in UNITS if unit.target == program for name in unit.sources]
            path = BUILD / "bin" / program
            if not path.exists() or any(source.stat().st_mtime > path.stat().st_mtime for source in sources):
                continue
            prefixes = {suite.name for suite in SUITES if suite.is_gtest and suite.needs[0] == program}
            defined = gtest_names("".join(source.read_text() for source in sources))
            names = {prefix + name for prefix in prefixes for name in defined}
            for name in (name for name, owner in listed.items() if owner == program):
                self.assertTrue(
                    name.split("<")[0] in names
                    or name.startswith(tuple(one for one in names if one[-1] == "/")),
                    name,
                )
                compared += 1
        self.assertGreater(compared, 0)

    def test_filters_need_only_the_programs_of_their_tests(self):
        self.assertEqual(self.needs("-R", r"^Lint\.Docs$"), set())
        self.assertEqual(self.needs("-R", r"^Jobs\.Submit$"), {"troupe", "hello", "snippet_gang"})
        self.assertEqual(self.needs("-R", r"^Policies/HistoryTest\."), {"test_unit_gcs"})
        self.assertEqual(self.needs("-L", "^finetune$", "-LE", "fuzz"), {"test_unit_finetune"})

    def test_only_known_options_reach_ctest(self):
        arguments = ["-j2", "-R", "x", "-V", "--repeat", "until-fail:3"]
        self.assertEqual(
            tiers.parse_filters(arguments), (Filters("x"), ["-j", "2", "-V", "--repeat", "until-fail:3"])
        )
        for word in ("--asna", "Lint.Layers", "-N", "--print-labels", "--output-junit=x"):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as message:
                tiers.parse_filters(["-R", "x", word])
            self.assertIn(word, message.getvalue())

    def test_filters_select_the_same_tests_as_ctest(self):
        scripts = [suite for suite in SUITES if not suite.is_gtest]
        labels = sorted({label for suite in scripts for label in suite.labels})
        for seed in range(int(os.environ.get("TROUPE_SEEDS", "4"))):
            choose = random.Random(seed)
            filters = Filters(
                choose.choice([None, "s$", r"\.[a-m]"]),
                choose.choice([None, "^J"]),
                [],
                choose.sample(labels, 2),
            )
            filters.require_one_of(choose.sample(labels, 12))
            options = [
                "-R",
                filters.name or ".",
                "-E",
                filters.excluded_name or "^$",
                "-L",
                *filters.labels,
                "-LE",
                "|".join(filters.excluded_labels),
            ]
            listing = subprocess.run(
                ["ctest", "--test-dir", BUILD, "-N", *options], capture_output=True, text=True
            ).stdout
            expected = {suite.name for suite in scripts if f": {suite.name}\n" in listing}
            self.assertEqual(
                {suite.name for suite in select_suites(scripts, filters, lambda suite: [suite.name])},
                expected,
                filters,
            )

    def test_the_verdict_names_every_test_that_did_not_run(self):
        labels = {
            "A.one": "a",
            "A.two": "a",
            "B.one": "b",
            "C.one": "c slow",
            "D.one": "d",
            "D.two": "d extended",
        }
        tests = [Test(name, tuple(text.split())) for name, text in labels.items()]
        ran = [results.Result("A.one"), results.Result("D.one", is_skipped=True)]
        expected = ["the tests of b", "some tests of a", "extended tests of d", "the slow tests C.one"]
        self.assertEqual(results.describe_unselected(tests, ran), expected)
        self.assertEqual(results.describe_skipped(ran), ["skipped tests: 1 in D"])


if __name__ == "__main__":
    unittest.main()
