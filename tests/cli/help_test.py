"""The --help of every command, the usage errors, and the completion and man page that are built from the same data."""

import functools
import gzip
import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path

from support import TOP
from support.processes import troupe

Command = tuple[str, ...]

PARSER_TYPES = re.compile(r"\b(TEXT|U?INT|FLOAT|BOOLEAN|ENUM|REQUIRED|FOLDER)\b| in \[|Needs:|Excludes:")
# These commands use only this machine's files, or start a cluster themselves. All others need --head.
WITHOUT_HEAD = re.compile(
    r"head|restore|bench|simulate|completion|version|model \w+|slurm \w+|checkpoint \w+|plan \w+|data (?!prepare)\w+|sweep (?!run|resume)\w+"
)
# Everything after the first argument of these commands belongs to the user's program.
RUNS_A_PROGRAM = {("run",), ("job", "submit")}


def without_cluster(*arguments: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("TROUPE_")}
    with tempfile.TemporaryDirectory() as home:
        environment["TROUPE_HOME"] = home
        return troupe(*arguments, status=None, timeout=60, env=environment, cwd=home)


@functools.cache
def help_of(command: Command) -> str:
    done = without_cluster(*command, "--help")
    assert (done.returncode, done.stderr) == (0, ""), done
    return done.stdout


def section(command: Command, title: str) -> str:
    found = re.search(rf"^{title}:\n((?:.+\n)+)", help_of(command), re.MULTILINE)
    return found[1] if found else ""


def entries(command: Command, title: str) -> dict[str, str]:
    """Maps a synopsis such as "-n, --lines N" to its description."""
    found = re.findall(r"^  (\S+(?: \S+)*)(.*\n(?: {30}.*\n)*)", section(command, title), re.MULTILINE)
    return {synopsis: " ".join(text.split()) for synopsis, text in found}


def subcommands(command: Command) -> dict[str, str]:
    """All sections between the usage line and the arguments list subcommands."""
    titles = re.findall(r"(?m)^(\w.*):$", re.split(r"(?m)^(?:Positionals|Options):$", help_of(command))[0])
    return {name: text for title in titles for name, text in entries(command, title).items()}


def flags(command: Command) -> dict[str, bool]:
    """Maps each flag to whether it takes a value."""
    return {
        word.rstrip(","): not synopsis.split()[-1].startswith("-")
        for synopsis in entries(command, "Options")
        for word in synopsis.split()
        if word.startswith("-")
    }


def commands(command: Command = ()) -> Iterator[Command]:
    yield command
    for name in subcommands(command):
        yield from commands((*command, name))


class Help(unittest.TestCase):
    def test_nested_commands_are_found(self) -> None:
        self.assertLessEqual(
            {("head",), ("job", "submit"), ("sweep", "tell"), ("model", "pull")}, set(commands())
        )

    def test_commands_have_headings_and_internal_ones_are_hidden(self) -> None:
        self.assertIn("head", entries((), "Cluster"))
        self.assertIn("sweep", entries((), "Machine learning"))
        self.assertIn("submit", entries(("job",), "Subcommands"))
        self.assertNotIn("local", subcommands(()))
        self.assertIn("\nUsage: troupe local [OPTIONS]", help_of(("local",)))

    def test_the_usage_line_has_the_full_path(self) -> None:
        for command in commands():
            self.assertIn(f"\nUsage: {' '.join(('troupe', *command))} [OPTIONS]", help_of(command))
        self.assertIn("\nUsage: troupe job submit [OPTIONS] COMMAND...\n", help_of(("job", "submit")))
        self.assertIn(
            "\nUsage: troupe sweep tell [OPTIONS] DIR NUMBER [VALUE...]\n", help_of(("sweep", "tell"))
        )

    def test_lines_are_wrapped_and_have_no_parser_types(self) -> None:
        for command in commands():
            for line in help_of(command).splitlines():
                with self.subTest(command=command, line=line):
                    self.assertLessEqual(len(line), 80)
                    self.assertNotRegex(line, PARSER_TYPES)

    def test_options_have_a_description_and_a_default(self) -> None:
        for command in commands():
            for synopsis, text in (entries(command, "Options") | entries(command, "Positionals")).items():
                with self.subTest(command=command, option=synopsis):
                    self.assertRegex(text, r"^\S+ \w")
                    self.assertNotRegex(text, r"^(that|what|it|its|of|how|where|only|else)\b|; else ")
                    if flags(command).get(synopsis.split()[0].rstrip(",")):
                        self.assertRegex(synopsis, r" [A-Z][A-Z=]*(\[=[A-Z]+\])?(\.\.\.)?$")
                        self.assertRegex(text, r" \((default: \S.*|required)\)$")
        submit = entries(("job", "submit"), "Options")
        self.assertIn("(default: 1)", submit["--cpus N"])
        self.assertIn("does not stop the job", submit["--estimate DURATION"])

    def test_every_command_that_uses_a_cluster_has_head(self) -> None:
        for command in commands():
            if not subcommands(command):
                self.assertEqual(
                    "--head" in flags(command), not WITHOUT_HEAD.fullmatch(" ".join(command)), command
                )

    def test_examples_use_existing_flags_and_valid_values(self) -> None:
        for command in commands():
            examples = section(command, "Examples").splitlines()
            self.assertTrue(examples, command)
            for example in examples:
                with self.subTest(example=example):
                    self.check_example(command, shlex.split(example.partition(" > ")[0]))

    def check_example(self, command: Command, words: list[str]) -> None:
        self.assertEqual(words[: len(command) + 1], ["troupe", *command])
        arguments = words[len(command) + 1 :]
        while below := subcommands(command):
            self.assertIn(arguments[0], below)
            command += (arguments.pop(0),)
        rest = iter(arguments)
        for word in rest:
            if word == "--" or (command in RUNS_A_PROGRAM and not word.startswith("-")):
                break
            if word.startswith("-"):
                self.assertIn(word, flags(command))
                if flags(command)[word]:
                    next(rest)
        # The parser validates the values before it prints the help.
        self.assertEqual(without_cluster(*command, "--help", *arguments).stdout, help_of(command))

    def test_a_group_without_a_subcommand_lists_its_subcommands(self) -> None:
        for command in commands():
            if subcommands(command):
                done = without_cluster(*command)
                self.assertEqual((done.returncode, done.stdout, done.stderr), (2, "", help_of(command)))


class UsageErrors(unittest.TestCase):
    def test_errors_name_the_option_the_value_and_what_is_allowed(self) -> None:
        for line, message in {
            "head --port 70000": '--port: expected an integer from 0 to 65535, got "70000"',
            "head --port": "--port requires a value: --port PORT",
            "head --port 1 --port 2": '--port takes one value, got "1", "2"',
            "head --grace 500ms": '--grace: expected a duration from 1s to 1000000s, got "500ms"',
            "head --heartbeat-timeout 5": 'from 100ms to 1h, got "5"; a number without a unit is in milliseconds',
            "status --json=maybe": '--json takes no value, got "maybe"',
            "status --head ''": "--head: expected HOST:PORT",
            "list actor": 'KIND: expected nodes, actors, jobs or objects, got "actor"; did you mean actors?',
            "list nodes --state up": '--state: expected alive or gone for nodes, got "up"',
            "timeline --record 2h": 'to 1h, got "2h"',
            "run --object-memory much true": "--object-memory: expected a size",
            "job submit --cpus nan true": '--cpus: expected a finite number >= 0, got "nan"',
            "job submit --estimate soon true": "--estimate: expected a duration",
            "job submit --workdri . true": "unknown option --workdri; did you mean --workdir?",
            "job submit": "see `troupe job submit --help`",
            "job logs": "JOB is required",
            "job --json list": "--json must come after `troupe job list`",
            "sweep tell here 1 high": 'VALUE: expected a number, got "high"',
        }.items():
            with self.subTest(line):
                done = without_cluster(*shlex.split(line))
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn(message, done.stderr)


class Generated(unittest.TestCase):
    def test_completion_offers_the_documented_words(self) -> None:
        script = without_cluster("completion", "bash").stdout
        for command in list(commands())[1:]:
            request = f"COMP_WORDS=(troupe {' '.join(command)} ''); COMP_CWORD={len(command) + 1}; _troupe; echo ${{COMPREPLY[@]}}"
            offered = subprocess.run(
                ["bash", "-c", script + request], capture_output=True, text=True, check=True
            ).stdout.split()
            with self.subTest(command):
                self.assertEqual(
                    {word for word in offered if word.startswith("--")},
                    {flag for flag in flags(command) if flag.startswith("--")},
                )
                self.assertLessEqual(set(subcommands(command)), set(offered))

    def test_the_man_page_has_every_option(self) -> None:
        with tempfile.TemporaryDirectory() as share:
            subprocess.run([sys.executable, TOP / "tools/debian/describe", "troupe", share], check=True)
            page = (
                gzip.decompress(Path(share, "man/man1/troupe.1.gz").read_bytes())
                .decode()
                .replace("\\&", "")
                .replace("\\-", "-")
            )
        for command in commands():
            self.assertIn(f".SS {' '.join(('troupe', *command))}\n", page)
            for synopsis, text in entries(command, "Options").items():
                if "--help" not in synopsis:
                    self.assertIn(f".B {synopsis}\n{text}\n", page)


if __name__ == "__main__":
    unittest.main()
