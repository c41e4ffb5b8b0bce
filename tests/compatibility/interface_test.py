#!/usr/bin/env python3
"""Compares this build with the recorded interface of each release, and tests that comparison. README.md describes it."""

import re
import shutil
import tempfile
import unittest
from collections.abc import Callable, Iterable
from pathlib import Path

from interface import command, declarations, entries, file_keys, flags, python_names, routes
from interface.entries import Entries
from old_builds import TOP

TROUPE = Path(shutil.which("troupe"))
BUILD = TROUPE.parents[1]
RELEASES = entries.read_releases()
# TROUPE_API_LEVEL restores the members that an aggregate had in these releases (release_02_test.cpp).
RESTORED_BY_API_LEVEL = ("0.1", "0.2")


def recorded(kind: str) -> Entries:
    """Returns the entries of all releases. Of an aggregate that grew before release 0.3, it keeps the longest form."""
    merged: Entries = {}
    for release, listed in reversed(RELEASES.items()):
        for section, lines in entries.of_kind(listed, kind).items():
            later = merged.setdefault(section, set())
            later |= {line for line in lines if not (release in RESTORED_BY_API_LEVEL and has_grown(line, later))}
    return merged


def has_grown(line: str, later: set[str]) -> bool:
    return line.startswith("aggregate ") and any(other.startswith(line.removesuffix("}") + ", ") for other in later)


class Promise(unittest.TestCase):
    def check(self, kind: str, find_breaks: Callable[[Entries], Iterable[tuple[str, str]]]) -> None:
        listed = recorded(kind)
        self.assertTrue(listed)
        if breaks := [f"[{f'{kind} {section}'.strip()}] {line}" for section, line in find_breaks(listed)]:
            self.fail("this build has removed or changed these entries of a release (see CONTRIBUTING.md):\n" + "\n".join(breaks))

    def test_declarations(self) -> None:
        torch_options = declarations.torch_options(BUILD)
        names = [name for name in declarations.public_headers(TOP) if torch_options or not declarations.needs_torch(name)]
        headers = declarations.read_headers(TOP, names, [*declarations.compiler_options(BUILD), *torch_options])
        for kind in ("c++", "torch"):
            with self.subTest(kind):
                if kind == "torch" and not torch_options:
                    self.skipTest("these headers need libtorch")
                self.check(kind, lambda listed: declarations.find_breaks(listed, headers))

    def test_python_package(self) -> None:
        self.check("python", lambda listed: python_names.find_breaks(listed, python_names.record(TOP)))

    def test_commands_and_flags(self) -> None:
        with command.isolated(TROUPE) as troupe:
            self.check("command", lambda listed: flags.find_breaks(listed, troupe))

    def test_file_keys(self) -> None:
        with command.isolated(TROUPE) as troupe:
            self.check("file", lambda listed: file_keys.find_breaks(listed, troupe))

    def test_routes(self) -> None:
        with command.isolated(TROUPE) as troupe, routes.running_servers(troupe) as servers:
            self.check("routes", lambda listed: routes.find_breaks(listed, servers))
            # These routes show that the comparison can fail. They are here because the servers take time to start.
            gone = [("dashboard", "GET /api/gone"), ("dashboard", "POST /api/gone"), ("gateway", "GET /v2/health/gone")]
            gone += [("gateway", "GET /v2/models/model/infer"), ("gateway", "POST /v1/gone")]
            for server, route in gone:
                self.assertEqual(list(routes.find_breaks({server: {route}}, servers)), [(server, route)])


class Comparison(unittest.TestCase):
    """Shows that the comparison reports a break, and only a break."""

    def breaks_after(self, edits: dict[str, str]) -> list[tuple[str, str]]:
        """Replaces each pattern in a copy of <troupe/serve.h>, and compares what the copy declares."""
        copy = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (copy / "actors" / "troupe").mkdir(parents=True)
        text = (TOP / "actors" / "troupe" / "serve.h").read_text()
        for pattern, replacement in edits.items():
            text, count = re.subn(pattern, replacement, text)
            self.assertEqual(count, 1, pattern)
        (copy / "actors" / "troupe" / "serve.h").write_text(text)
        options = [f"-I{TOP}", f"-I{TOP}/actors", *declarations.compiler_options(BUILD)]
        listed = {scope: lines for scope, lines in recorded("c++").items() if scope.partition("::")[0] == "serve"}
        return list(declarations.find_breaks(listed, declarations.read_headers(copy, ["troupe/serve.h"], options)))

    def test_declarations(self) -> None:
        edits = {
            r"int run_model\(.*;": "",
            r"bool takes_rows\(\) const;": "int takes_rows() const;",
            r"struct Port \{": "struct Port { int added;",
            r"virtual bool is_quick": "virtual void added() = 0; virtual bool is_quick",
            # These edits keep every program working.
            r"void save\(const std::string& path\)": "void added(); void save(std::string path, int added = 0)",
            r"struct DenseLayer \{": "struct Layer; using DenseLayer = Layer; struct Layer {",
        }
        self.assertEqual(
            self.breaks_after(edits),
            [
                ("serve", "run_model(serve::Model&, int, char**) -> int"),
                ("serve::Model", "abstract {predict, signature}"),
                ("serve::Port", "aggregate {name, datatype, shape}"),
                ("serve::Signature", "takes_rows() const -> bool"),
            ],
        )

    def python_breaks_after(self, *edits: tuple[str, str, str]) -> list[tuple[str, str]]:
        """Each edit is a file in a copy of the Python package's sources, a text in it, and the replacement."""
        copy = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(TOP / python_names.SOURCES, copy / python_names.SOURCES)
        for file, old, new in edits:
            path = copy / python_names.SOURCES / file
            self.assertEqual(path.read_text().count(old), 1, old)
            path.write_text(path.read_text().replace(old, new))
        return list(python_names.find_breaks(recorded("python"), python_names.record(copy)))

    def test_removed_python_names(self) -> None:
        breaks = self.python_breaks_after(
            ("troupe/__init__.py", "get_actor = find", ""),
            ("troupe/__init__.py", '"put", ', ""),
            ("troupe/_actors.py", "def options(self, **options: Any) -> ActorMethod", "def gone(self) -> ActorMethod"),
            ("troupe/_native.pyi", "def barrier(", "def gone("),
            ("troupe/_options.py", '"num_gpus": "gpus"', ""),
            ("troupe/_placement.py", "@property\n    def bundle_count", "def bundle_count"),
            ("troupe/_placement.py", "placement_group_bundle_index: int = -1", "placement_group_bundle_index: int"),
            ("troupe/exceptions.py", "NotFoundError(TroupeError, ValueError)", "NotFoundError(TroupeError)"),
            ("troupe/exceptions.py", "class GetTimeoutError", "GetTimeoutError = None\nclass Gone"),
            ("troupe/jobs.py", "def stop(", "async def stop("),
            ("native/bind_jobs.cpp", 'setter("priority"', 'setter("gone"'),
        )
        self.assertEqual(
            breaks,
            [
                ("troupe", "def get_actor(name)"),
                ("troupe", "def put(value)"),
                ("troupe", "option num_gpus of a function"),
                ("troupe", "option num_gpus of an actor"),
                ("troupe.ActorMethod", "def options(**options)"),
                ("troupe.Group", "def barrier()"),
                ("troupe.PlacementGroup", "attribute bundle_count"),
                ("troupe.PlacementGroupSchedulingStrategy", "def __init__(placement_group, placement_group_bundle_index=...)"),
                ("troupe.exceptions.GetTimeoutError", "class"),
                ("troupe.exceptions.NotFoundError", "base ValueError"),
                ("troupe.jobs", "option priority of a job"),
                ("troupe.jobs.Client", "def stop(job)"),
            ],
        )

    def test_python_changes_that_keep_programs_working(self) -> None:
        breaks = self.python_breaks_after(
            ("troupe/__init__.py", "__all__ = [", 'def added(): ...\n__all__ = ["added",'),
            ("troupe/_objects.py", "def put(value: T)", "def put(value: T, added: int = 0)"),
            ("troupe/_placement.py", "@property\n    def bundle_count", "bundle_count = 0\n    def added"),
            ("troupe/exceptions.py", "class TroupeError(Exception)", "class Renamed(Exception)"),
            ("troupe/exceptions.py", "class TaskError(", "TroupeError = Renamed\nclass TaskError("),
            ("troupe/jobs.py", "class Client:", "class _Base:\n    def stop(self, job): ...\nclass Client(_Base):"),
            ("troupe/jobs.py", "def stop(self, job: int)", "def added(self, job: int)"),
        )
        self.assertEqual(breaks, [])

    def test_python_parameters(self) -> None:
        def breaks(old: str, new: str) -> bool:
            return any(python_names.find_breaks({"troupe": {f"def f({old})"}}, {"troupe": {f"def f({new})"}}))

        compatible = [
            ("a", "a=..."),
            ("a", "a, b=..., *args, c=..., **kwargs"),
            ("a, /", "b"),
            ("a, *, b", "a, b"),
            ("*, a, b", "*, b, a"),
            ("*args, **kwargs", "*values, **options"),
        ]
        incompatible = [
            ("a, b=...", "a"),
            ("a, b=...", "a, *args, **kwargs"),
            ("a", "b"),
            ("a, b", "b, a"),
            ("a, c=...", "a, b=..., c=..."),
            ("a=...", "a"),
            ("a", "a, b"),
            ("a", "a, *, b"),
            ("a", "a, /"),
            ("a", "*, a"),
            ("*, a=...", "**kwargs"),
            ("*, a=...", "*, a"),
            ("*, a", "a, /"),
            ("a, /, *, b", "b"),
            ("*args", ""),
            ("*args", "a=..., *args"),
            ("**kwargs", ""),
        ]
        self.assertEqual([pair for pair in compatible if breaks(*pair)], [])
        self.assertEqual([pair for pair in incompatible if not breaks(*pair)], [])

    def test_commands_and_flags(self) -> None:
        listed = {"job gone": {"--help"}, "job submit": {"--folder=", "--gone", "--wait", "--wait="}, "simulate": {"--gone="}}
        with command.isolated(TROUPE) as troupe:
            breaks = list(flags.find_breaks(listed, troupe))
        self.assertEqual(breaks, [("job gone", "the command"), ("job submit", "--gone"), ("job submit", "--wait="), ("simulate", "--gone=")])

    def test_file_keys(self) -> None:
        with command.isolated(TROUPE) as troupe:
            self.assertEqual(list(file_keys.find_breaks({"job": {"cpus", "folder", "gone"}}, troupe)), [("job", "gone")])
            self.assertEqual([section for section in recorded("file") if file_keys.accepts(troupe, section, ["gone"])], [])


if __name__ == "__main__":
    unittest.main()
