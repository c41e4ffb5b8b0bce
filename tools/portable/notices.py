"""Collects the licenses of the third-party software in a package."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parents[2]
# The packages whose headers or static libraries are compiled into Troupe.
COMPILED_IN = (
    "asio",
    "capnproto",
    "cereal",
    "cli11",
    "dlpack",
    "eigen",
    "fmt",
    "libboost-headers",
    "libopenssl-static",
    "libstdcxx",
    "nlohmann_json",
    "simdjson",
    "spdlog",
    "xxhash",
    "yaml",
    "zlib",
)
INTRODUCTION = """\
This package contains the software below, in the builds of conda-forge unless noted. Each directory beside this file has the
license of one entry. The recipe of a build, at https://github.com/conda-forge, names its source code and its patches.

The shared libraries differ from those builds only in their names, their search paths and the removal of debugging symbols.
You may replace them, including those under the LGPL, with your own builds.

"""
# The LGPL 3 and GCC's runtime exception add to the GPL 3, whose text their packages lack.
PACKAGE_WITH_GPL_3 = "binutils_impl_linux-64"


class Notices:
    def __init__(self, toolchain: Path) -> None:
        self.toolchain = toolchain
        records = (json.loads(path.read_text()) for path in (toolchain / "conda-meta").glob("*.json"))
        self._records: dict[str, dict[str, Any]] = {record["name"]: record for record in records}
        self._owners = {
            toolchain.resolve() / file: name
            for name, record in self._records.items()
            for file in record["files"]
        }

    def write(self, directory: Path, copied: Iterable[Path], has_troupe: bool) -> None:
        """`copied` are the toolchain's files in the package. `has_troupe` adds what is compiled into Troupe's programs."""
        names = {self._owners[path] for path in copied} | set(COMPILED_IN if has_troupe else ())
        lines = []
        for name in sorted(names):
            record = self._records[name]
            self._copy(self._license_files(name), directory / name)
            lines.append(f"{name} {record['version']} (build {record['build']}): {record['license']}\n")
        if has_troupe:
            for name, description, files in self._others():
                self._copy(files, directory / name)
                lines.append(f"{name}: {description}\n")
            self._copy(
                [path for path in self._license_files(PACKAGE_WITH_GPL_3) if path.name == "COPYING3"],
                directory / "GPL-3.0",
            )
        (directory / "NOTICES.txt").write_text(INTRODUCTION + "".join(lines))

    def _license_files(self, name: str) -> list[Path]:
        record = self._records[name]
        files = [
            path
            for path in Path(record["extracted_package_dir"], "info/licenses").rglob("*")
            if path.is_file()
        ]
        if name == "pugixml":  # Its package has the license only at the end of this header.
            files.append(self.toolchain / "include/pugixml.hpp")
        return files + [
            self.toolchain / file
            for file in record["files"]
            if re.match(r"share/(licenses/|doc/[^/]+/LICEN[CS]E)", file)
        ]

    def _others(self) -> list[tuple[str, str, list[Path]]]:
        cache = self.toolchain.parent
        others = [
            ("chart.js", "MIT, not from conda-forge", [TOP / "tools/cmake/chart.js.LICENSE"]),
            (
                "valkey-server-parts",
                "BSD, MIT and Boost, parts of valkey-server",
                [TOP / "tools/portable/valkey.NOTICES"],
            ),
            ("nanobind", "BSD-3-Clause, from PyPI", list(cache.glob("nanobind/*.dist-info/licenses/*"))),
            (
                "robin-map",
                "MIT, part of nanobind",
                [cache / "nanobind/nanobind/ext/robin_map/include/tsl/robin_map.h"],
            ),
        ]
        for metadata in sorted(cache.glob("cuda/*.dist-info")):
            others.append(
                (
                    metadata.stem,
                    "only declarations from its headers, from PyPI",
                    list(metadata.glob("licenses/*")),
                )
            )
        return others

    @staticmethod
    def _copy(files: list[Path], directory: Path) -> None:
        if not files:
            raise SystemExit(
                f"found no license for {directory.name}; if conda's package cache has been cleaned, delete the toolchain's directory"
            )
        directory.mkdir(parents=True, exist_ok=True)
        for number, file in enumerate(files):
            is_taken = (directory / file.name).exists()
            shutil.copyfile(file, directory / (f"{number}-{file.name}" if is_taken else file.name))
