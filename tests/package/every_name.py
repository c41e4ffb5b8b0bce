#!/usr/bin/env python3
"""Compiles a program with an actor class named after every type-like identifier in Troupe's public headers and in the
headers that they include, so that no name that Troupe adds can break a user's class.

Usage: every_name.py COMPILER SOURCE_DIR BUILD_DIR BOOST_DIR"""

import pathlib
import re
import subprocess
import sys

# Descriptions may use these without `troupe::`, so a user's class of such a name needs `::`. Never add to this list.
RESERVED = {"ActorCallback", "ActorId", "Device", "DType", "Future", "Group", "Handle", "Object", "ObjectRef"}
RESERVED |= {"SharedFuture", "Stream", "Task", "Tensor", "Dims", "Generator", "JobId", "NodeId", "ReduceOp"}


def declared_names(headers):
    declaration = re.compile(r"\b(?:class|struct|using|concept) (?:\[\[nodiscard\]\] )?([A-Z][a-z]\w*)")
    return {name for path in headers for name in declaration.findall(path.read_text())}


def program(includes, names):
    lines = [includes]
    for name in names:
        own = f"::{name}" if name in RESERVED else name
        lines.append(f"struct {name} {{ int user_method(int n) {{ return n; }} }};")
        lines.append(f"template <> inline constexpr auto troupe::actor<{own}> = ")
        lines.append(f'    troupe::describe<{own}>("{name}").methods<&{own}::user_method>();')
        lines.append(f"static_assert(std::is_same_v<decltype(troupe::actor<::{name}>)::Type, ::{name}>);")
    lines.append("int main(int argc, char** argv) {")
    lines.append("  troupe::Runtime runtime(argc, argv, troupe::classes<Work, PlacementGroup>);")
    lines.append("  return troupe::spawn<Work>(troupe::ActorOptions()).call<&Work::user_method>(1).get();")
    lines.append("}")
    return "\n".join(lines) + "\n"


def main():
    compiler, source, build, boost = sys.argv[1:]
    command = [
        compiler,
        "-std=c++23",
        f"-I{source}/actors",
        f"-I{source}",
        f"-I{build}",
        "-idirafter",
        boost,
        "-xc++",
        "-",
    ]
    includes = "".join(
        f"#include <troupe/{path.name}>\n"
        for path in sorted(pathlib.Path(source, "actors/troupe").glob("*.h"))
    )
    used = subprocess.run(
        [*command, "-MM"], input=includes, capture_output=True, text=True, check=True
    ).stdout.split()
    names = declared_names(pathlib.Path(path) for path in used if path.endswith(".h"))
    assert {"Work", "Bundle", "PlacementGroup", "Tokenizer", "Metrics", "Result"} <= names, names
    names -= {"ArrowArray", "ArrowSchema"}  # Arrow's C data interface prescribes these global names.
    names |= {"Structure", "Inside", "Outside"}
    return subprocess.run(
        [*command, "-fsyntax-only"], input=program(includes, sorted(names)), text=True, check=False
    ).returncode


if __name__ == "__main__":
    sys.exit(main())
