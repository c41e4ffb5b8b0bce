#!/usr/bin/env python3
"""Compares this build with the recorded interface of each release, and tests that comparison. README.md describes it."""

import re
import shutil
import tempfile
import unittest
from collections.abc import Callable, Iterable
from pathlib import Path

from interface import command, declarations, entries, file_keys, flags, routes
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
            r"virtual void generate\(": "virtual bool generate(",
            # These edits keep every program working.
            r"void save\(const std::string& path\)": "void added(); bool save(std::string path, int added = 0)",
            r"struct DenseLayer \{": "struct Layer; using DenseLayer = Layer; struct Layer {",
        }
        self.assertEqual(
            self.breaks_after(edits),
            [
                ("serve", "run_model(serve::Model&, int, char**) -> int"),
                ("serve::Model", "abstract {predict, signature}"),
                ("serve::Model", "virtual generate(std::string, std::function<bool(std::string)>) -> void"),
                ("serve::Port", "aggregate {name, datatype, shape}"),
                ("serve::Signature", "takes_rows() const -> bool"),
            ],
        )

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
