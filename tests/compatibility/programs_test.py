"""Compiles and runs the examples, the snippets and the Python pages of release 0.5 against this build.

The files come from git. A program is compiled and linked with the commands that this build has for the
program of that name. Where its files have not changed since the release, the build's own results are used."""

import functools
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from support import TOP, skip_script
from support.cluster import ClusterCase

RELEASE = "6cf14cd4"
BUILD = Path(shutil.which("troupe")).resolve().parents[1]


class UpgradeStep(NamedTuple):
    """A change that a file of the release needs."""

    changelog_entry: str  # The text with which CHANGELOG.md announces the break.
    file: str
    old: str
    new: str


# The exceptions to the promise that these programs keep working unchanged.
UPGRADE_STEPS: list[UpgradeStep] = []

SNIPPETS = """builds coordination data devices first function gang handler jobs metrics model own_class
    records sweep torch_parallel torch_training training unit_test work workflow""".split()
SMALL_EXAMPLES = """bank halo_exchange monte_carlo order publish_subscribe tree_reduction warehouse
    word_count""".split()
DATASET = "examples/digits/dataset.cpp"
PERCEPTRON = "examples/sweep_digits/perceptron.cpp"
SOURCES = {
    **{f"snippet_{name}": [f"docs/snippets/{name}.cpp"] for name in SNIPPETS},
    **{name: [f"examples/programs/{name}.cpp"] for name in SMALL_EXAMPLES},
    "snippets": ["docs/snippets/tour.cpp"],
    "augmenter": ["examples/end_to_end/augmenter.cpp"],
    "conv": ["examples/conv/main.cpp", DATASET],
    "digits": ["examples/digits/main.cpp", "examples/digits/network.cpp", DATASET],
    "hello": ["examples/hello/main.cpp"],
    "pbt_digits": ["examples/sweep_digits/pbt.cpp", PERCEPTRON, DATASET],
    "reinforcement": ["examples/reinforcement/main.cpp"],
    "sort_records": ["examples/sort/main.cpp"],
    "sweep_digits": ["examples/sweep_digits/main.cpp", PERCEPTRON, DATASET],
}
# This build has no target for these programs, so they take the commands of another one.
BUILT_LIKE = {"augmenter": "snippet_first"}
WITH_TORCH = {"conv", "snippet_torch_parallel", "snippet_torch_training"}

LOCAL = "troupe run --local --cpus 4"
TWO_NODES = f"{LOCAL} --nodes 2"
SWEEP = f"rm -rf sweeps && {LOCAL} troupe sweep run examples/sweep_digits"
# Each command runs in a shell in the release's directory, and must exit with status 0. The programs that are
# missing here need a driver of their own or a long time, and are only compiled.
SNIPPET_COMMANDS = [
    f'test "$({LOCAL} snippet_first)" = 42',
    f"{LOCAL} --gpus 2 snippets",
    f"{LOCAL} --gpus 2 snippet_work",
    *(
        f"{LOCAL} snippet_{name}"
        for name in ("builds", "coordination", "function", "gang", "jobs", "metrics", "own_class", "training")
    ),
    f"{LOCAL} snippet_data docs",
    f"{LOCAL} snippet_sweep $PWD/snippet_sweep",
    "snippet_unit_test",
    "mkdir workflow && cd workflow && snippet_workflow",
]
EXAMPLE_COMMANDS = [
    f'test "$({LOCAL} hello)" = 42',
    *(f"{LOCAL} {name}" for name in ("halo_exchange", "monte_carlo", "publish_subscribe")),
    f"{LOCAL} sh -c 'warehouse && order'",
    f"{LOCAL} tree_reduction 20000000",
    f"{LOCAL} word_count examples/README.md",
    f"{TWO_NODES} sort_records 16 4",
    f"{TWO_NODES} digits --kill --verify",
    f"{SWEEP}/sweep.yaml --trials 4",
    f"{SWEEP}/pbt.yaml",
    f"{SWEEP}/python.yaml --trials 2",
    f"{LOCAL} python3 examples/serve_digits/update.py",
    "python3 examples/autoscale/grow.py",
    "troupe plan train examples/plan/30b.yaml --cluster examples/plan/64-gpus.yaml",
]
TORCH_COMMANDS = [
    f"{LOCAL} snippet_torch_training",
    f"{LOCAL} snippet_torch_parallel 2,2,1,0",
    f"{TWO_NODES} conv",
]


def output_of(*command, cwd=None, **options):
    done = subprocess.run(command, cwd=cwd, capture_output=True, check=False, **options)
    assert done.returncode == 0, f"{shlex.join(map(str, command))} has failed:\n{done.stderr.decode()}"
    return done.stdout


@functools.cache
def compilations():
    """Returns the entries of compile_commands.json by their object files."""
    entries = json.loads((BUILD / "compile_commands.json").read_text())
    return {(BUILD / entry["output"]).resolve(): entry for entry in entries}


def link_command(program):
    ninja = re.search(r"(?m)^CMAKE_MAKE_PROGRAM:\w+=(.+)$", (BUILD / "CMakeCache.txt").read_text())[1]
    steps = output_of(ninja, "-t", "commands", "-s", f"bin/{program}", cwd=BUILD).decode().split("&&")
    return next(words for words in map(shlex.split, steps) if "-o" in words)


def with_output(command, path):
    """Returns the command with all of its outputs moved out of the build directory."""
    words = [re.sub(r"(--dependency-file=).*", rf"\g<1>{path}.d", word) for word in command]
    for option, value in (("-o", path), ("-MF", f"{path}.d")):
        if option in words:
            words[words.index(option) + 1] = str(value)
    return words


class Release:
    """The files of the release in a directory, with its programs where its examples expect them."""

    def __init__(self, directory):
        self.directory = directory
        self.programs = directory / "build/release/bin"
        self.programs.mkdir(parents=True)
        self.programs.with_name("python").symlink_to(BUILD / "python")
        archive = output_of("git", "archive", RELEASE, "docs", "examples", cwd=TOP)
        output_of("tar", "-x", cwd=directory, input=archive)

    def apply(self, step):
        changelog = " ".join((TOP / "CHANGELOG.md").read_text().split())
        assert step.changelog_entry in changelog, f"CHANGELOG.md lacks the entry {step.changelog_entry!r}"
        text = (self.directory / step.file).read_text()
        assert step.old in text, f"{step.file} of the release lacks {step.old!r}"
        (self.directory / step.file).write_text(text.replace(step.old, step.new))

    def is_unchanged(self, name):
        """Compares a file and the local headers that it includes with those of this build."""
        text = (self.directory / name).read_text()
        if not (TOP / name).is_file() or (TOP / name).read_text() != text:
            return False
        headers = re.findall(r'(?m)^#include "(.+)"', text)
        return all(self.is_unchanged(os.path.normpath(Path(name).parent / header)) for header in headers)

    def compile(self, program, source, own_objects):
        """Returns the object file. `own_objects` are those of the build's program, by their sources."""
        if source in own_objects and self.is_unchanged(source):
            return own_objects[source]
        entry = compilations()[own_objects.get(source) or next(iter(own_objects.values()))]
        output = self.directory / "build" / f"{program}_{Path(source).stem}.o"
        command = with_output(shlex.split(entry["command"]), output)
        command[command.index(entry["file"])] = str(self.directory / source)
        output_of(*command, "-Wno-error", cwd=entry["directory"])
        return output

    def build(self, program):
        if program not in BUILT_LIKE and all(map(self.is_unchanged, SOURCES[program])):
            assert (BUILD / "bin" / program).exists(), f"the target {program} has not been built"
            return
        command = link_command(BUILT_LIKE.get(program, program))
        own_objects = {}
        for word in [word for word in command if word.endswith(".o")]:
            path = (BUILD / word).resolve()
            source = os.path.relpath(Path(compilations()[path]["file"]).resolve(), TOP)
            if source.startswith(("docs/", "examples/")):
                own_objects[source] = path
                command.remove(word)
        objects = [str(self.compile(program, source, own_objects)) for source in SOURCES[program]]
        position = command.index("-o")  # The libraries follow it.
        command[position:position] = objects
        output_of(*with_output(command, self.programs / program), cwd=BUILD)

    def build_all(self, programs):
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(self.build, programs))
        for program in (BUILD / "bin").iterdir():
            if not (self.programs / program.name).exists():
                (self.programs / program.name).symlink_to(program)


class Programs(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.release = Release(Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve())
        for step in UPGRADE_STEPS:
            cls.release.apply(step)
        cls.has_torch = any(entry["file"].endswith("conv/main.cpp") for entry in compilations().values())
        cls.release.build_all(name for name in SOURCES if cls.has_torch or name not in WITH_TORCH)

    def setUp(self):
        super().setUp()
        self.work = self.release.directory
        self.env["PATH"] = f"{self.release.programs}:{Path(sys.executable).parent}:{self.env['PATH']}"
        self.env["TROUPE_BLOBS"] = str(self.directory / "blobs")

    def run_all(self, commands):
        for command in commands:
            with self.subTest(command):
                self.call("bash", "-c", command)

    def require_python_package(self):
        if not (BUILD / "python/troupe").is_dir():
            self.skipTest("this build has no Python package")

    def test_every_source_belongs_to_a_program(self):
        paths = [*self.work.glob("docs/**/*.cpp"), *self.work.glob("examples/**/*.cpp")]
        found = {path.relative_to(self.work).as_posix() for path in paths}
        self.assertEqual(found, {source for sources in SOURCES.values() for source in sources})

    def test_snippets(self):
        self.run_all(SNIPPET_COMMANDS)

    def test_examples(self):
        self.run_all(EXAMPLE_COMMANDS)

    def test_programs_with_libtorch(self):
        if not self.has_torch:
            self.skipTest("this build has no libtorch")
        self.run_all(TORCH_COMMANDS)

    def test_python_blocks_of_the_concepts(self):
        """The blocks of a page run in order, as one program."""
        self.require_python_package()
        self.env["PYTHONPATH"] = str(BUILD / "python")
        commands = []
        for page in sorted(self.work.glob("docs/concepts/*.md")):
            if blocks := re.findall(r"(?ms)^```python\n(.*?)^```", page.read_text()):
                (self.directory / f"{page.stem}_page.py").write_text("\n".join(blocks))
                commands.append(f"{LOCAL} --gpus 1 python3 {page.stem}_page.py")
        self.assertEqual(len(commands), 10)
        self.work = self.directory
        self.run_all(commands)

    def test_first_steps_with_python(self):
        self.require_python_package()
        self.run_all(
            f"python3 docs/guides/run docs/start/{page}.md {self.release.programs}"
            for page in ("python", "serving", "sweeps")
        )


if __name__ == "__main__":
    lookup = subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=TOP, capture_output=True, check=False)
    if lookup.returncode != 0:
        skip_script(f"this clone lacks the commit {RELEASE} of release 0.5; run `git fetch --unshallow`")
    unittest.main()
